/**
 * Notices a request that has overtaken older ones after an outage. vmagent and OpenTelemetry's collector
 * send with several workers. The first to retry delivers the whole backlog, while the others still back off:
 *
 * ```text
 * before the outage   0 10 20
 * first worker                      50 60 70 80     50 is late, and follows a hole
 * other workers               30 40                 up to a minute later
 * ```
 */
import type { SeriesBatch } from "@quorate/samples";
import { acceptedMillis, patienceMillis } from "../../model/times.ts";
import type { Position } from "./series-order.ts";

/** More than the longest default pause between two tries: 45 s for the collector, and 66 s for vmagent. */
const backoffMillis = 70_000;

/** Decides on the waits of one leader. */
export class Overtaking {
  readonly #usualMillis: number;
  #firstRequestMillis: number | undefined;
  /** When the waits for the last outage began and end, and the oldest timestamp before its holes. */
  #waits = { fromMillis: -Infinity, untilMillis: -Infinity, holeMillis: Infinity };

  /** @param usualMillis - The longest that samples are held back at other times. */
  constructor(usualMillis: number) {
    this.#usualMillis = usualMillis;
  }

  /** How far back samples can still be put in order. */
  heldMillis(nowMillis: number): number {
    const { untilMillis, holeMillis } = this.#waits;
    return Math.max(this.#usualMillis, nowMillis < untilMillis ? nowMillis - holeMillis : 0);
  }

  /** How long a request should wait for older ones; undefined if it has overtaken none. */
  waitFor(
    request: SeriesBatch,
    { holes, holeMillis }: Position,
    { nowMillis, mayOvertake }: { readonly nowMillis: number; readonly mayOvertake: boolean },
  ): number | undefined {
    const isNewLeader = nowMillis - (this.#firstRequestMillis ??= nowMillis) < this.#usualMillis;
    if (!mayOvertake || 2 * holes <= request.seriesCount || nowMillis - holeMillis > acceptedMillis)
      return undefined;
    // A process or a sender that restarts leaves a hole too, but then delivers on time.
    if (!isNewLeader && nowMillis - (request.numbers[0] ?? 0) <= this.#usualMillis)
      return undefined;
    if (nowMillis - this.#waits.fromMillis > patienceMillis)
      this.#waits = { fromMillis: nowMillis, untilMillis: nowMillis, holeMillis };
    const waits = this.#waits;
    // A sender that is always late and irregular must not delay the others for good.
    if (nowMillis - waits.fromMillis > backoffMillis) return undefined;
    // Pauses grow with the outage.
    const waitMillis = Math.min(backoffMillis, 2 * (nowMillis - holeMillis));
    waits.untilMillis = Math.max(waits.untilMillis, nowMillis + waitMillis);
    waits.holeMillis = Math.min(waits.holeMillis, holeMillis);
    return waitMillis;
  }
}
