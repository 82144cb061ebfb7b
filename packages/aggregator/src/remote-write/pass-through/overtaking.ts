/**
 * Holds a request that has overtaken older ones after an outage. vmagent and OpenTelemetry's
 * collector send with several workers. The first to retry delivers the whole backlog, while the
 * others still back off, or wait for a frozen process to respond:
 *
 * ```text
 * before the outage   0 10 20
 * first worker                      50 60 70 80     50 is late, and follows a hole
 * other workers               30 40                 up to a minute later
 * ```
 *
 * A request with a hole is held for as long as its sender may still retry. So is each later one
 * that shares a series with it: series tell senders apart even if all come through one proxy.
 * `gated-queue.ts` lets the other requests go ahead.
 */
import type { SeriesBatch } from "@quorate/samples";
import { type Backoff, longestPauseMillis, pauseOf } from "../../model/backoff.ts";
import { acceptedMillis, formerOwnerMillis, patienceMillis } from "../../model/times.ts";
import type { Position } from "./series-order.ts";

/** What is known of a sender's retries when its request arrives. */
export interface Retries {
  readonly nowMillis: number;
  /** The backoff of a recent sender that sends newer requests while older ones await retries. */
  readonly backoff: Backoff | undefined;
  /** How much longer requests that have failed at an entrance may be retried; see `Watermarks`. */
  readonly retryMillis: number;
}

/** A hold may be this much shorter, to end with the one before. */
const sharedMillis = 4_000;

/**
 * The gate of a hold that ends at a time. It lies before every cut-over whose gate can still be
 * closed. Such a gate must not withhold samples from before its cut-over, since other shard sets
 * are told that those have been sent.
 */
export function gateOfHold(endMillis: number): number {
  return endMillis - longestPauseMillis - formerOwnerMillis;
}

/** Decides on the holds of one leader. The next leader sends what was held at once. */
export class Overtaking {
  /**
   * Until when each request is held, by its number in `SeriesOrder`. Series pass that time on to
   * their next requests for ten minutes, so that no gate lets those go first.
   */
  readonly holds: Map<number, number> = new Map();
  readonly #usualMillis: number;
  /** When a late request with a hole last showed an outage of its sender. */
  #outageMillis = -Infinity;
  #ends: readonly number[] = [];

  /** @param usualMillis - The longest that samples are held back at other times. */
  constructor(usualMillis: number) {
    this.#usualMillis = usualMillis;
  }

  /** The ends of the holds that are not over, in ascending order. */
  ends(nowMillis: number): readonly number[] {
    // An end can be farther away only if the clock was set back.
    const isAhead = (end: number) => end > nowMillis && end <= nowMillis + longestPauseMillis;
    return (this.#ends = this.#ends.filter(isAhead));
  }

  /** The end of a request's hold; undefined if none of its series has been held lately. */
  heldUntilMillis(request: SeriesBatch, found: Position, retries: Retries): number | undefined {
    const { nowMillis } = retries;
    for (const [number, endMillis] of this.holds) {
      if (Math.abs(nowMillis - endMillis) < patienceMillis) break;
      this.holds.delete(number);
    }
    const wasHeld = Math.abs(nowMillis - found.heldUntilMillis) < patienceMillis;
    let endMillis = wasHeld ? found.heldUntilMillis : undefined;
    const isHeld = wasHeld && found.heldUntilMillis > nowMillis;
    const millis = isHeld ? 0 : this.#retryMillis(request, found, retries);
    if (millis > 0) endMillis = this.#endAfter(nowMillis, millis);
    if (endMillis !== undefined) this.holds.set(found.request, endMillis);
    return endMillis;
  }

  /** How much longer the samples that a request has skipped may be retried; 0 if none are due. */
  #retryMillis(request: SeriesBatch, found: Position, retries: Retries): number {
    const { nowMillis, backoff, retryMillis } = retries;
    const ageMillis = nowMillis - found.holeMillis;
    if (backoff === undefined || found.holes === 0 || ageMillis > acceptedMillis) return 0;
    // No entrance notices an outage on the sender's side, but its backlog is late. A process that
    // restarts leaves a hole too, but then delivers on time. Targets such as cAdvisor always have a
    // few old timestamps.
    const atMillis = 2 * found.holes > request.seriesCount ? request.numbers[0] : newestOf(request);
    if (nowMillis - (atMillis ?? 0) > this.#usualMillis) this.#outageMillis = nowMillis;
    // The other holes of that time count too. If only some series were held, a retried request
    // would be held with those, and come too late for the others.
    const isOutage = Math.abs(nowMillis - this.#outageMillis) < this.#usualMillis;
    return Math.max(retryMillis, isOutage ? pauseOf(backoff, ageMillis) : 0);
  }

  /** Holds end together where they can, since each end makes the queue be read again. */
  #endAfter(nowMillis: number, millis: number): number {
    const shared = this.ends(nowMillis).find((end) => end > nowMillis + millis - sharedMillis);
    if (shared === undefined) this.#ends = [...this.#ends, nowMillis + millis];
    return shared ?? nowMillis + millis;
  }
}

/** The newest timestamp in a batch; 0 if it has no samples. */
// A function of its own: V8 compiles all of a function that has a hot loop, and again for each new
// shape in it.
export function newestOf({ numbers, sampleCount }: SeriesBatch): number {
  let newestMillis = 0;
  for (let at = 0; at < sampleCount; at++)
    newestMillis = Math.max(newestMillis, numbers[2 * at] ?? 0);
  return newestMillis;
}
