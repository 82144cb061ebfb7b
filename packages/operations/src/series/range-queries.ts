import { setTimeout as sleep } from "node:timers/promises";
import { parseFields, toFields } from "@quorate/platform";
import { type Allowance, type Curve, withinShare } from "@quorate/rule-tools";
import type { Tag } from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";
import { request } from "../io/http-request.ts";
import { listOf, selectorOfName } from "./prometheus-forms.ts";
import {
  ask,
  checked,
  listingComment,
  mostMetrics,
  statusOf,
  timeoutMillis,
} from "./prometheus.ts";
import { countsQueries } from "./query-statistics.ts";
import { type RemoteSource, requestTo } from "./remote-source.ts";

const warningsMax = 10;

/** A source that gets at most so many queries a second. */
export function paced(source: RemoteSource, perSecond: number): RemoteSource {
  let nextMillis = 0;
  const waitForTurn = async (): Promise<void> => {
    const nowMillis = performance.now();
    const waitMillis = nextMillis - nowMillis;
    nextMillis = Math.max(nextMillis, nowMillis) + 1_000 / perSecond;
    if (waitMillis > 0) await sleep(waitMillis);
  };
  return { ...source, waitForTurn };
}

/** Returns the message of a server's refusal, and throws any other error. */
export function refusalOf(error: unknown): string {
  if (error instanceof OperationError && error.code === "invalid-input") return error.message;
  throw error;
}

/** Some series of a server: those in which each of these labels has one of its values. */
export type Share = ReadonlyMap<string, readonly string[]>;

/** Sends range queries to one server. */
export class RangeQueries {
  /** The server's first warnings, which may mark partial responses. */
  readonly warnings: Set<string> = new Set();
  readonly #source: RemoteSource;
  readonly #hidden: readonly Tag[];
  readonly #share: Share;

  /**
   * @param hidden - Labels that are left out of the responses.
   * @param share - The only series that queries read.
   */
  constructor(source: RemoteSource, hidden: readonly Tag[], share: Share = new Map()) {
    this.#source = source;
    this.#hidden = hidden;
    this.#share = share;
  }

  /** Whether a query can be kept to the share. For that it must be parsed. */
  canAsk(query: string): boolean {
    return withinShare(query, this.#share) !== undefined;
  }

  /**
   * @param stepsMax - A longer range is asked in pieces, so that the server holds less at once.
   * @throws {@link OperationError}, with `invalid-input` if the server refuses this query.
   */
  async ask(whole: string, range: Allowance, stepsMax: number = Infinity): Promise<Curve[]> {
    const query = this.#narrowed(whole);
    const pieceMillis = stepsMax * range.stepMillis;
    const curves = new Map<string, Curve>();
    for (let at = range.startMillis; at <= range.endMillis; at += pieceMillis) {
      const endMillis = Math.min(range.endMillis, at + pieceMillis - range.stepMillis);
      const piece = await this.#askPiece(query, { ...range, startMillis: at, endMillis });
      for (const { labels, points } of piece) {
        const key = JSON.stringify(labels);
        curves.set(key, { labels, points: [...(curves.get(key)?.points ?? []), ...points] });
      }
    }
    return [...curves.values()].map(({ labels, points }) => ({
      labels: this.#shownOf(labels),
      points,
    }));
  }

  /** The names of the metrics that may have series in a range. */
  async metricNames(range: Allowance): Promise<readonly string[]> {
    const { data } = await ask(this.#source, "label/__name__/values", boundsOf(range));
    return listOf(data).map(String);
  }

  /** The labels of a metric's series. A server may add those of the hours around the range. */
  async labelNames(metric: string, range: Allowance): Promise<readonly string[]> {
    const match = ["match[]", this.#narrowed(selectorOfName(metric, []))] as const;
    const { data } = await ask(this.#source, "labels", [match, ...boundsOf(range)]);
    return listOf(data).map(String);
  }

  /**
   * The values of a label among all series or those of a selector, from the server's index.
   */
  async labelValues(
    label: string,
    selector: string | undefined,
    range: Allowance,
  ): Promise<readonly string[]> {
    const match = selector === undefined ? [] : [["match[]", selector] as const];
    const path = `label/${encodeURIComponent(label)}/values`;
    const { data } = await ask(this.#source, path, [...match, ...boundsOf(range)]);
    return listOf(data).map(String);
  }

  /** The numbers of series of the largest metrics; none if the server does not say. */
  async largestMetrics(): Promise<ReadonlyMap<string, number>> {
    return sizesOf(await statusOf(this.#source, "tsdb"));
  }

  /** The numbers of series that VictoriaMetrics' index has of some metrics on the day of a time. */
  async indexedSeries(selector: string, atMillis: number): Promise<ReadonlyMap<string, number>> {
    const date = new Date(atMillis).toISOString().slice(0, 10);
    const selection = Object.entries({ "match[]": this.#narrowed(selector), date });
    const { data } = await ask(this.#source, "status/tsdb", [...selection, mostMetrics]);
    return sizesOf(toFields(data));
  }

  /** Whether the server would take our queries for those of a reader. */
  async countsQueries(): Promise<boolean> {
    return await countsQueries(this.#source);
  }

  async version(): Promise<string | undefined> {
    const { version } = await statusOf(this.#source, "buildinfo");
    return typeof version === "string" ? version : undefined;
  }

  #narrowed(query: string): string {
    const narrowed = withinShare(query, this.#share);
    if (narrowed !== undefined) return narrowed;
    throw new OperationError("invalid-input", `Cannot keep to one sender's series in ${query}`);
  }

  async #askPiece(query: string, range: Allowance): Promise<readonly Curve[]> {
    const source = this.#source;
    await source.waitForTurn?.();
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

  #shownOf(labels: Curve["labels"]): Curve["labels"] {
    const shown = Object.entries(labels).filter(
      ([name, value]) => !this.#hidden.some((it) => it.name === name && it.value === value),
    );
    return Object.fromEntries(shown);
  }

  /** A series of native histograms gives two curves: its count and its sum. */
  #curvesOf(item: unknown): readonly Curve[] {
    const { metric, values, histograms } = toFields(item);
    const pairs = Object.entries(toFields(metric)).map(
      ([name, value]) => [name, String(value)] as const,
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

function sizesOf(status: ReturnType<typeof toFields>): ReadonlyMap<string, number> {
  const listed = listOf(status["seriesCountByMetricName"]).map(toFields);
  return new Map(listed.map(({ name, value }) => [String(name), Number(value)]));
}

/** A series counts for five minutes after its last sample. */
function boundsOf({ startMillis, endMillis }: Allowance): ReadonlyArray<readonly [string, string]> {
  return Object.entries({
    start: String(Math.max(0, startMillis / 1_000 - 300)),
    end: String(endMillis / 1_000),
  });
}
