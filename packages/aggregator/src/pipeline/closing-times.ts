import type { Clock } from "@quorate/platform";

/**
 * Decides up to when windows may be closed, so that nothing that is still on its way is missing.
 *
 * Samples arrive some seconds after their time: a scrape takes a while, and Prometheus collects what
 * it sends. So a window is closed some time after its end, the lateness:
 *
 * ```text
 * 12:00:00         12:01:00        12:01:15
 *    | the window     | lateness      | closed
 * ```
 *
 * That time must have come both by our clock and by that of a sender, so no single wrong clock closes
 * a window early.
 *
 * After an interruption, senders first deliver what they have kept, which may take minutes. While a
 * sender catches up, no window is closed that it has not passed. One that stays as far behind as it is
 * has a wrong clock or old timestamps, and is not waited for.
 */
export class ClosingTimes {
  readonly #latenessMillis: number;
  readonly #clock: Clock;
  readonly #behind = new Map<string, Sender>();
  /** The time of the foremost sender less the monotonic time. */
  #senderBaseMillis = -Infinity;
  /** Monotonic: when a sender last told its time. */
  #observedMillis = -Infinity;
  /** Monotonic: since when we are there without an interruption, and when we last were. */
  #awakeMillis = -Infinity;
  #seenMillis = -Infinity;
  #wakingMillis = 0;
  #closedMillis = -Infinity;
  /** When the process before this one last took samples; Infinity if that is of no interest. */
  #restoredMillis = Infinity;

  /** @param clock - Its wall time makes no steps. */
  constructor(latenessMillis: number, clock: Clock) {
    this.#latenessMillis = latenessMillis;
    this.#clock = clock;
  }

  /** The earlier of our time and that of the foremost sender. */
  get nowMillis(): number {
    const ourMillis = this.#clock.wallMillis();
    if (this.#senderBaseMillis === -Infinity) return ourMillis;
    return Math.min(ourMillis, this.#senderBaseMillis + this.#clock.monotonicMillis());
  }

  /** Notes up to when a restored state is closed, and when it last took samples. */
  restored(closedMillis: number, receivedMillis: number): void {
    this.#restoredMillis = receivedMillis;
    this.#closedMillis = closedMillis;
  }

  /** Notes what has arrived. @param newestMillis - Time of the newest sample */
  received(source: string, newestMillis: number): void {
    const now = this.#clock.monotonicMillis();
    const driftMillis = maxDrift * (now - this.#observedMillis);
    this.#senderBaseMillis = Math.max(this.#senderBaseMillis - driftMillis, newestMillis - now);
    this.#observedMillis = now;
    const lagMillis = this.#clock.wallMillis() - newestMillis;
    if (lagMillis <= this.#latenessMillis) {
      this.#behind.delete(source);
      return;
    }
    const known = this.#behind.get(source);
    if (known === undefined || now - known.seenMillis > silenceMillis) {
      const isWaking = this.#isInterrupted(now) || this.#isWaking(now);
      const gainedMillis = isWaking || newestMillis >= this.#closedMillis ? now : -Infinity;
      const sender = { sinceMillis: now, seenMillis: now, gainedMillis, lagMillis, newestMillis };
      if (this.#behind.size < maxSenders) this.#behind.set(source, sender);
      return;
    }
    known.seenMillis = now;
    known.newestMillis = Math.max(known.newestMillis, newestMillis);
    if (lagMillis > known.lagMillis - this.#latenessMillis) return;
    known.lagMillis = lagMillis;
    known.gainedMillis = now;
  }

  /** Windows that end by then may be closed. Must be asked several times in each lateness. */
  closableMillis(): number {
    const now = this.#clock.monotonicMillis();
    if (this.#isInterrupted(now)) this.#wake(now);
    this.#seenMillis = now;
    // Senders try again every few seconds. Until then, nobody knows what they have kept.
    if (this.#isWaking(now)) return -Infinity;
    let until = this.nowMillis;
    for (const [source, { sinceMillis, seenMillis, gainedMillis, newestMillis }] of this.#behind) {
      if (now - seenMillis > silenceMillis) this.#behind.delete(source);
      else if (now - gainedMillis < silenceMillis && now - sinceMillis < patienceMillis)
        until = Math.min(until, newestMillis);
    }
    this.#closedMillis = Math.max(this.#closedMillis, until - this.#latenessMillis);
    return until - this.#latenessMillis;
  }

  #isInterrupted(now: number): boolean {
    return now - this.#seenMillis > this.#latenessMillis / 2;
  }

  #isWaking(now: number): boolean {
    // After a start, a long time without windows may as well be a wrong clock, which senders would show.
    const gapMillis = this.#clock.wallMillis() - this.#closedMillis;
    const isUnsure = this.#senderBaseMillis === -Infinity && gapMillis > patienceMillis;
    const isDoubtful = isUnsure && gapMillis < Infinity;
    return now - this.#awakeMillis < this.#wakingMillis + (isDoubtful ? silenceMillis : 0);
  }

  /** All senders have fallen behind, and get their chance to catch up. */
  #wake(now: number): void {
    this.#awakeMillis = now;
    // Senders double their pause after each failure, so it is about as long as the interruption was.
    const isFirst = this.#seenMillis === -Infinity;
    const awayMillis = isFirst
      ? this.#clock.wallMillis() - this.#restoredMillis
      : now - this.#seenMillis;
    const pauseMillis = Math.min(1.1 * awayMillis, maxRetryMillis);
    this.#wakingMillis = Math.max(pauseMillis, Math.min(this.#latenessMillis, retryMillis));
    for (const sender of this.#behind.values())
      Object.assign(sender, { sinceMillis: now, gainedMillis: now, lagMillis: Infinity });
  }
}

/** A sender that delivers old samples. The first three times are monotonic. */
interface Sender {
  sinceMillis: number;
  seenMillis: number;
  /** When it last came nearer by the lateness, and how far behind it was then. */
  gainedMillis: number;
  lagMillis: number;
  newestMillis: number;
}

/** After a short interruption, senders try again within so long. */
const retryMillis = 15_000;
/** The longest pause of vmagent, with its jitter. */
const maxRetryMillis = 70_000;
/** A sender that is silent for so long is gone; one that comes no nearer does not catch up. */
const silenceMillis = 30_000;
/** Longest wait for a sender that catches up. */
const patienceMillis = 600_000;
/** By so much our clock may run faster than those of senders, without closing windows early. */
const maxDrift = 0.1;
/** That are waited for at a time. */
const maxSenders = 100_000;
