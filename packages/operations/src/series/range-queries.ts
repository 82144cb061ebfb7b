import { setTimeout as sleep } from "node:timers/promises";
import { parseFields, toFields } from "@quorate/platform";
import type { Allowance, Curve } from "@quorate/rule-tools/internal";
import type { Tag } from "@quorate/rules";
import { OperationError, request } from "../io/index.ts";
import { listOf } from "./prometheus-forms.ts";
import { checked, listingComment, timeoutMillis } from "./prometheus.ts";
import { type RemoteSource, requestTo } from "./remote-source.ts";

const warningsMax = 10;

/** Sends range queries to one server, at a bounded rate. */
export class RangeQueries {
  /** The server's first warnings, which may mark partial responses. */
  readonly warnings: Set<string> = new Set();
  readonly #source: RemoteSource;
  readonly #perSecond: number;
  readonly #hidden: readonly Tag[];
  #nextMillis = 0;

  /** @param hidden - Labels that are left out of the responses. */
  constructor(source: RemoteSource, perSecond: number, hidden: readonly Tag[]) {
    this.#source = source;
    this.#perSecond = perSecond;
    this.#hidden = hidden;
  }

  /** @throws {@link OperationError}, with `invalid-input` if the server refuses this query. */
  async ask(query: string, range: Allowance): Promise<readonly Curve[]> {
    const source = this.#source;
    const waitMillis = this.#nextMillis - performance.now();
    if (waitMillis > 0) await sleep(waitMillis);
    this.#nextMillis = performance.now() + 1_000 / this.#perSecond;
    const parameters = Object.entries({
      query: listingComment + query,
      start: String(range.startMillis / 1_000),
      end: String(range.endMillis / 1_000),
      step: String(range.stepMillis / 1_000),
    });
    const sent = requestTo(source, "api/v1/query_range", parameters, timeoutMillis);
    const { body, ...head } = await request(sent);
    const { origin } = sent.url;
    if ([400, 414, 422].includes(head.status)) {
      const { error } = parseFields(body);
      // A server that expects HTTPS says so in plain text.
      const text = typeof error === "string" ? error : `status ${head.status}: ${body}`;
      const reason = text.slice(0, 300).trim();
      throw new OperationError("invalid-input", `${origin} refuses the query: ${reason}`);
    }
    const { data, warnings } = checked(source, head, body);
    for (const each of listOf(warnings))
      if (this.warnings.size < warningsMax) this.warnings.add(`${origin} warns: ${String(each)}`);
    return listOf(toFields(data)["result"]).flatMap((item) => this.#curvesOf(item));
  }

  /** A series of native histograms gives two curves: its count and its sum. */
  #curvesOf(item: unknown): readonly Curve[] {
    const { metric, values, histograms } = toFields(item);
    const pairs = Object.entries(toFields(metric))
      .map(([name, value]) => [name, String(value)] as const)
      .filter(
        ([name, value]) => !this.#hidden.some((it) => it.name === name && it.value === value),
      );
    const curve = (list: unknown, part?: string): Curve => ({
      labels: { ...Object.fromEntries(pairs), ...(part !== undefined && { __histogram__: part }) },
      points: listOf(list).map((point) => {
        const [seconds, value] = listOf(point);
        const text = String(part === undefined ? value : toFields(value)[part]);
        return [Math.round(1_000 * Number(seconds)), Number(text.replace("Inf", "Infinity"))];
      }),
    });
    const all = [curve(values), curve(histograms, "count"), curve(histograms, "sum")];
    return all.filter(({ points }) => points.length > 0);
  }
}
