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
 */
import type { SeriesBatch } from "@quorate/samples";
import { acceptedMillis, formerOwnerMillis, patienceMillis } from "../../model/times.ts";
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
  /** Whether the former leader fell silent, so that requests to it hang until they time out. */
  readonly isFrozen: boolean;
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
  /** When the first request came, if the former leader is frozen. */
  #frozenMillis = -Infinity;
  /** Whether a request has been missing in this term, and so may hang at a frozen former leader. */
  #isHanging = false;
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
    let endMillis = found.waitEndMillis;
    if (Math.abs(nowMillis - endMillis) >= patienceMillis) {
      const millis = this.#retryMillis(request, found, arrival);
      if (millis <= 0) return undefined;
      endMillis = this.#begin(nowMillis, millis);
    }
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
    if (former.isFrozen) this.#frozenMillis = nowMillis;
  }

  /** How long the retries that fill a request's holes may still take; 0 if none is expected. */
  #retryMillis(request: SeriesBatch, found: Position, { nowMillis, mayOvertake }: Arrival): number {
    const holeAgeMillis = nowMillis - found.holeMillis;
    if (!mayOvertake || found.holes === 0 || holeAgeMillis > acceptedMillis) return 0;
    const isOutage = this.#followsOutage(request, found, nowMillis);
    this.#isHanging ||= isOutage || found.isHoleSure;
    const hangMillis = backoffMillis - Math.abs(nowMillis - this.#frozenMillis);
    // Pauses grow with the outage.
    return Math.max(this.#isHanging ? hangMillis : 0, isOutage ? 2 * holeAgeMillis : 0);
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
    const isMissing = areMostHoled || (found.isHoleSure && this.#wasPaused);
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
    const endMillis = nowMillis + Math.min(backoffMillis, millis);
    const leastMillis = Math.min(backoffMillis - sharedMillis, millis - this.#usualMillis);
    const shared = this.#ends.find((each) => each > nowMillis + Math.max(0, leastMillis));
    if (shared === undefined) this.#ends = [...this.#ends, endMillis];
    return shared ?? endMillis;
  }
}

interface Arrival {
  readonly nowMillis: number;
  readonly mayOvertake: boolean;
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
