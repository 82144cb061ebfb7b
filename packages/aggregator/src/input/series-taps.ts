/**
 * Serves `/arrivals`, which lists each series that arrives within a period once, for
 * `quoratectl rules suggest`. The response looks like a `/metrics` page without values:
 *
 * ```text
 * # The series that arrive within 70 s, also at http://r2:7206     where else senders write, if anywhere
 * # TYPE queue_count gauge      the sender's metadata, whenever it arrives
 * # STATED orders delta         the type of the following series of this name
 * orders{shop="a"}
 * # EOF                         or "# CUT" with the reason why series are missing
 * ```
 */
import type { ServerResponse } from "node:http";
import { FingerprintSet } from "@quorate/encoding";
import { type Access, type Call, HttpError, type Route, route } from "@quorate/http";
import { messageOf, type Timers } from "@quorate/platform";
import { prometheusMetric } from "@quorate/rules";
import {
  decodeLabels,
  familyTypes,
  listSeries,
  parseTenant,
  type SeriesBatch,
  type StatedType,
} from "@quorate/samples";
import type { MetricTypes } from "../aggregate/matching/series-type.ts";

/** The limits on concurrent callers of `/arrivals`, and on each call. */
export interface TapLimits {
  readonly callers: number;
  readonly seconds: number;
  /** The most series listed for one caller. Remembering one takes up to 64 bytes. */
  readonly series: number;
  /**
   * If this many bytes are waiting to be sent to a caller, new series are skipped until their next
   * sample.
   */
  readonly unsentBytes: number;
}

const defaultLimits: TapLimits = {
  callers: 2,
  seconds: 3_600,
  series: 2_000_000,
  unsentBytes: 16 * 1024 * 1024,
};

/** An empty line is sent this often, so that proxies do not close an idle response. */
const keepAliveMillis = 5_000;
/** How long a caller may take to read the rest of the response after its period has ended. */
const drainMillis = 30_000;

/** Streams the names and labels of arriving series to the callers of `/arrivals`. */
export class SeriesTaps {
  readonly #timers: Timers;
  readonly #limits: TapLimits;
  readonly #taps = new Set<Tap>();

  constructor(timers: Timers, limits: TapLimits = defaultLimits) {
    this.#timers = timers;
    this.#limits = limits;
  }

  /**
   * @param others - Finds the URLs of the other processes that get a part of the senders' requests.
   */
  route(access: Access<undefined>, others?: () => Promise<readonly string[]>): Route {
    const handle = async (call: Call): Promise<void> => this.#serve(call, (await others?.()) ?? []);
    return route({ methods: ["GET"], path: "/arrivals", access, handle });
  }

  /**
   * Shows a batch to the current callers. Call it for every batch; it costs nothing if there are
   * none.
   */
  offer(tenant: string, batch: SeriesBatch, types: MetricTypes): void {
    for (const tap of this.#taps) if (tap.tenant === tenant) tap.list(batch, types);
  }

  close(): void {
    for (const tap of this.#taps) tap.end("the instance stops");
  }

  async #serve({ request, response, query }: Call, others: readonly string[]): Promise<void> {
    const limits = this.#limits;
    const seconds = Number(query.get("seconds") ?? 70);
    if (!(seconds > 0 && seconds <= limits.seconds))
      throw new HttpError(400, `"seconds" is invalid: expected above 0, up to ${limits.seconds}`);
    if (this.#taps.size >= limits.callers)
      throw new HttpError(429, `${limits.callers} callers list series already: try again later`);
    const tap = new Tap(tenantOf(request.headers["x-scope-orgid"]), response, limits);
    this.#taps.add(tap);
    response.writeHead(200, { "content-type": "text/plain; charset=utf-8" });
    tap.write(
      `# The series that arrive within ${seconds} s${others.length > 0 ? `, also at ${others.join(" ")}` : ""}\n`,
    );
    const keepAlive = (): void => {
      tap.write("\n");
      beat = this.#timers.setTimer(keepAliveMillis, keepAlive);
    };
    let beat = this.#timers.setTimer(keepAliveMillis, keepAlive);
    const timers = [
      this.#timers.setTimer(seconds * 1_000, () => tap.end()),
      this.#timers.setTimer(seconds * 1_000 + drainMillis, () => response.destroy()),
    ];
    if (!response.destroyed) await new Promise((resolve) => response.once("close", resolve));
    for (const timer of [beat, ...timers]) timer.cancel();
    this.#taps.delete(tap);
  }
}

function tenantOf(header: string | string[] | undefined): string {
  try {
    return parseTenant(header) ?? "";
  } catch (error) {
    throw new HttpError(400, messageOf(error));
  }
}

class Tap {
  readonly tenant: string;
  readonly #response: ServerResponse;
  readonly #limits: TapLimits;
  readonly #seen = new FingerprintSet();
  readonly #sent = new FingerprintSet();
  readonly #families = new FingerprintSet();
  /** The metric name and type in the last `# STATED` line. */
  #stated = "";

  constructor(tenant: string, response: ServerResponse, limits: TapLimits) {
    this.tenant = tenant;
    this.#response = response;
    this.#limits = limits;
  }

  list(batch: SeriesBatch, types: MetricTypes): void {
    if (this.#response.writableEnded) return;
    const { series: seriesMax, unsentBytes } = this.#limits;
    const room = unsentBytes - this.#response.writableLength;
    const bytes = Buffer.from(batch.bytes.buffer, batch.bytes.byteOffset, batch.bytes.length);
    let text = "";
    for (const { name, type } of batch.metadata) {
      if (text.length >= room || this.#families.size >= seriesMax || /\s/.test(name)) continue;
      const line = `# TYPE ${name} ${familyTypes[type] ?? "unknown"}\n`;
      if (this.#families.begin().text(line).add()) text += line;
    }
    listSeries(batch, (begin, end, type) => {
      if (this.#seen.size > seriesMax || this.#sent.begin().bytes(bytes, begin, end).has()) return;
      this.#seen.begin().bytes(bytes, begin, end).add();
      if (text.length >= room || this.#seen.size > seriesMax) return;
      this.#sent.add();
      text += this.#linesOf(bytes.toString("latin1", begin, end), type, types);
    });
    this.write(text);
    if (this.#seen.size > seriesMax) this.end(`there are more than ${seriesMax}`);
  }

  write(text: string): void {
    if (text !== "" && !this.#response.writableEnded) this.#response.write(text);
  }

  end(problem?: string): void {
    if (this.#response.writableEnded) return;
    const missed = this.#seen.size - this.#sent.size;
    const reason =
      problem ?? (missed > 0 ? `${missed} came faster than they were read; listen longer` : "");
    this.#response.end(reason === "" ? "# EOF\n" : `# CUT ${reason}\n`);
  }

  #linesOf(key: string, stated: StatedType | undefined, types: MetricTypes): string {
    const { id, name } = prometheusMetric(decodeLabels(key));
    const type = stated ?? types.exceptionOf(this.tenant, name);
    const now = type === undefined || /\s/.test(name) ? "" : `${name} ${type}`;
    const isChanged = now !== this.#stated;
    this.#stated = now;
    return isChanged ? `${`# STATED ${now}`.trimEnd()}\n${id}\n` : `${id}\n`;
  }
}
