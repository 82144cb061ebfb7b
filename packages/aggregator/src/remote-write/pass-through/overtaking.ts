/**
 * Notices a request that has overtaken older ones after an outage. vmagent and OpenTelemetry's
 * collector send with several workers. The first to retry delivers the whole backlog, while the
 * others still back off:
 *
 * ```text
 * before the outage   0 10 20
 * first worker                      50 60 70 80     50 is late, and follows a hole
 * other workers               30 40                 up to a minute later
 * ```
 *
 * Such a request waits behind a gate (see `gated-queue.ts`), and so does each later one that shares
 * a series with a waiting one. Series tell senders apart even if all come through one proxy.
 *
 * A request to a silent replica or router may fail at once, or hang for a minute. So the sure
 * holes that show soon afterwards wait until they are filled.
 */
import type { SeriesBatch } from "@quorate/samples";
import { acceptedMillis, formerOwnerMillis, patienceMillis } from "../../model/times.ts";
import { hashAt } from "./series-hashes.ts";
import type { Position } from "./series-order.ts";

/**
 * More than the longest default pause between two tries: 45 s for the collector, and 66 s for
 * vmagent. A request that gets no response is repeated within this time too, by vmagent after 62 s.
 */
const backoffMillis = 70_000;

/** The longest wait may be this much shorter, to end with the one before. */
const sharedMillis = 3_000;

/**
 * The `movedMillis` of requests that wait until a time. It lies before every cut-over whose gate can
 * still be closed, since that gate must not hold these requests too. In turn, the series that have
 * moved since then share the wait.
 */
export function gateOfWait(endMillis: number): number {
  return endMillis - backoffMillis - formerOwnerMillis;
}

/** The inverse of {@link gateOfWait}. */
export function endOfWait(gateMillis: number): number {
  return gateMillis + backoffMillis + formerOwnerMillis;
}

/** What a leader knows of the senders before its term. */
export interface FormerTerm {
  /** When the former leader last ingested samples. */
  readonly receivedMillis: number;
  /** The longest usual pause between two requests. */
  readonly pauseMillis: number;
}

/** Decides on the waits of one leader. The next leader sends what has waited at once. */
export class Overtaking {
  /**
   * When the wait of each request ends, by its number in `SeriesOrder`. Series pass that time on to
   * their next requests for ten minutes, and do not wait again meanwhile.
   */
  readonly waits: Map<number, number> = new Map();
  readonly #usualMillis: number;
  /** The former term; undefined once this leader has had a request. */
  #former: FormerTerm | undefined;
  /** The time until which holes in most series of a request show that a failover was an outage. */
  #doubtEndMillis = -Infinity;
  /** Whether the failover took so long that, until then, one sure hole shows an outage too. */
  #wasPaused = false;
  /** The number of samples that may hang at a silent entrance, by the hashes of their series. */
  readonly #missing = new Map<number, number>();
  /** When the first of those was missed; undefined once their wait is over. */
  #missedMillis: number | undefined;
  /** The time after which all waits end early, if no sample is missing. */
  #neededMillis = -Infinity;
  /** The last end of the waits that have ended early. */
  #spentMillis = -Infinity;
  /** When an outage last showed. */
  #outageMillis = -Infinity;
  /** The ends of the waits that are not over, in ascending order. */
  #ends: readonly number[] = [];

  /** @param usualMillis - The longest that samples are held back at other times. */
  constructor(usualMillis: number, former: FormerTerm | undefined) {
    this.#usualMillis = usualMillis;
    this.#former = former;
  }

  /** The gate of the first wait that is not over; Infinity if there is none. */
  gateMillis(nowMillis: number): number {
    this.#ends = this.#ends.filter((end) => end > nowMillis && end <= nowMillis + backoffMillis);
    const isNeeded = this.#missing.size > 0 || nowMillis <= this.#neededMillis;
    if (this.#ends.length > 0 ? !isNeeded : this.#missedMillis !== undefined) this.#release();
    return gateOfWait(this.#ends[0] ?? Infinity);
  }

  /** The end of a request's wait for older ones; undefined if its series have not waited lately. */
  waitUntil(request: SeriesBatch, found: Position, arrival: Arrival): number | undefined {
    const { nowMillis } = arrival;
    if (this.#former !== undefined) this.#noteFailover(this.#former, nowMillis);
    this.#former = undefined;
    for (const [number, endMillis] of this.waits) {
      if (Math.abs(nowMillis - endMillis) < patienceMillis) break;
      this.waits.delete(number);
    }
    const hasWaited = Math.abs(nowMillis - found.waitEndMillis) < patienceMillis;
    // The wait for hanging requests begins first, so that the other one can share its end.
    const endMillis = Math.max(
      this.#waitForHanging(request, found, arrival),
      hasWaited ? found.waitEndMillis : this.#waitForRetries(request, found, arrival),
    );
    this.#noteArrived(request, found, arrival);
    if (endMillis === -Infinity) return undefined;
    this.waits.set(found.request, endMillis);
    return endMillis;
  }

  /** Judges the pause before a leader's first request, whose backlog may not be late yet. */
  #noteFailover(former: FormerTerm, nowMillis: number): void {
    const pauseMillis = nowMillis - former.receivedMillis;
    // A retry can take as long again as the pause.
    const isLong = 2 * pauseMillis > this.#usualMillis;
    // The pause alone proves nothing if the senders are infrequent anyway.
    this.#wasPaused = isLong && pauseMillis > 1.5 * former.pauseMillis;
    this.#doubtEndMillis = nowMillis + this.#usualMillis;
  }

  /** The end of a wait for the retries after an outage; -Infinity if none is expected. */
  #waitForRetries(request: SeriesBatch, found: Position, arrival: Arrival): number {
    const { nowMillis, mayOvertake } = arrival;
    const holeAgeMillis = nowMillis - found.holeMillis;
    if (!mayOvertake || found.holes === 0 || holeAgeMillis > acceptedMillis) return -Infinity;
    if (!this.#followsOutage(request, found, nowMillis) || holeAgeMillis <= 0) return -Infinity;
    // Pauses grow with the outage.
    const pauseMillis = 2 * holeAgeMillis;
    const endMillis = this.#begin(nowMillis, pauseMillis);
    this.#neededMillis = Math.max(this.#neededMillis, Math.min(endMillis, nowMillis + pauseMillis));
    return endMillis;
  }

  /** The latest end of a wait for what may hang at a silent entrance; -Infinity if nothing does. */
  #waitForHanging({ layout }: SeriesBatch, found: Position, arrival: Arrival): number {
    const { sureHoles, waitEndMillis } = found;
    const { nowMillis, mayOvertake, failedAgoMillis } = arrival;
    if (!mayOvertake || sureHoles.length === 0 || failedAgoMillis >= backoffMillis)
      return -Infinity;
    for (const { series, samples } of sureHoles) {
      const hash = hashAt(layout, series);
      this.#missing.set(hash, (this.#missing.get(hash) ?? 0) + samples);
    }
    this.#missedMillis ??= nowMillis;
    if (waitEndMillis > nowMillis) return waitEndMillis;
    return this.#begin(nowMillis, backoffMillis - failedAgoMillis);
  }

  /** Counts the missing samples that a request has brought. */
  #noteArrived({ layout }: SeriesBatch, { lateSeries }: Position, arrival: Arrival): void {
    const { nowMillis, failedAgoMillis } = arrival;
    if (this.#missing.size === 0) return;
    // Requests that have left no sure hole hang about as long as the others. But a short wait must
    // end at once, so that its samples are sorted with newer ones that have not waited.
    if (nowMillis - (this.#missedMillis ?? nowMillis) > this.#usualMillis)
      this.#neededMillis = Math.max(this.#neededMillis, nowMillis + this.#usualMillis);
    for (const series of lateSeries) {
      const hash = hashAt(layout, series);
      const left = (this.#missing.get(hash) ?? 0) - 1;
      if (left > 0) this.#missing.set(hash, left);
      else this.#missing.delete(hash);
    }
    // The entrance is back, or its requests are overdue.
    if (failedAgoMillis >= backoffMillis) this.#missing.clear();
  }

  /**
   * Once an outage has shown, every hole counts. If only some series waited, a retried request
   * would wait with those, and come too late for the others.
   */
  #followsOutage(request: SeriesBatch, found: Position, nowMillis: number): boolean {
    // Some targets, such as cAdvisor, always have a few old timestamps and uneven steps.
    const areMostHoled = 2 * found.holes > request.seriesCount;
    const atMillis = areMostHoled ? request.numbers[0] : newestOf(request);
    // A process or a sender that restarts leaves a hole too, but then delivers on time.
    const isLate = nowMillis - (atMillis ?? 0) > this.#usualMillis;
    const isMissing = areMostHoled || (found.sureHoles.length > 0 && this.#wasPaused);
    if (isLate || (isMissing && nowMillis < this.#doubtEndMillis)) this.#outageMillis = nowMillis;
    return Math.abs(nowMillis - this.#outageMillis) < this.#usualMillis;
  }

  /**
   * Waits end together where they can. Otherwise a retried request may wait for longer than newer
   * samples of its series, and each end makes the queue be read again.
   *
   * @returns The end of the new wait.
   */
  #begin(nowMillis: number, millis: number): number {
    // The new gate must not hold what an early end has let go, since newer samples go ahead.
    const pastSpentMillis = this.#spentMillis + 1 - nowMillis;
    const endMillis = nowMillis + Math.min(backoffMillis, Math.max(millis, pastSpentMillis));
    const leastMillis = Math.min(backoffMillis - sharedMillis, millis - this.#usualMillis);
    const shared = this.#ends.find((each) => each > nowMillis + Math.max(0, leastMillis));
    if (shared === undefined) this.#ends = [...this.#ends, endMillis];
    return shared ?? endMillis;
  }

  /** Ends all waits, and lets their series wait again. */
  #release(): void {
    this.#spentMillis = Math.max(this.#spentMillis, ...this.#ends);
    this.#ends = [];
    this.#missedMillis = undefined;
    this.#missing.clear();
    this.waits.clear();
  }
}

interface Arrival {
  readonly nowMillis: number;
  readonly mayOvertake: boolean;
  readonly failedAgoMillis: number;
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
