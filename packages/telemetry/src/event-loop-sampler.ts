/** A shorter delay is no stall: other work of a turn takes as long. */
export const stallMillis = 10;
/** The period of the timer in an idle process. */
const restMillis = 500;

/** How late the timer of an {@link EventLoopSampler} was. */
export interface EventLoopSample {
  /** When it was set, by `performance.now()`. */
  readonly beginMillis: number;
  readonly endMillis: number;
  readonly delayMillis: number;
  /** The samples that were left out before this one while the loop waited. They had no delay. */
  readonly skippedCount: number;
}

/**
 * Measures how late a periodic timer fires, which shows how long the event loop was blocked.
 *
 * Waking up for this would be most of what an idle process costs. So the timer slows down to
 * {@link restMillis} while all work in that time together is too short for a stall. The first stall
 * after such a rest counts only from when the timer is due.
 *
 * Node's `monitorEventLoopDelay` has no buckets that Prometheus could sum over several members. It
 * also never rests, or with `samplePerIteration` misses the time in callbacks of I/O.
 */
export class EventLoopSampler {
  readonly #periodMillis: number;
  readonly #listeners: ((sample: EventLoopSample) => void)[] = [];
  #timer: NodeJS.Timeout;
  #isResting = false;
  #lastMillis = performance.now();
  /** When the load was last judged, and how long the loop had waited by then. */
  #judged = { atMillis: this.#lastMillis, idleMillis: performance.nodeTiming.idleTime };

  /** @param periodMillis - The period of the timer while the process works. */
  constructor(periodMillis: number) {
    this.#periodMillis = periodMillis;
    this.#timer = this.#startTimer();
  }

  onSample(listener: (sample: EventLoopSample) => void): void {
    this.#listeners.push(listener);
  }

  /** Idempotent. */
  close(): void {
    clearInterval(this.#timer);
  }

  get #timerMillis(): number {
    return this.#isResting ? restMillis : this.#periodMillis;
  }

  #startTimer(): NodeJS.Timeout {
    return setInterval(() => this.#onTick(), this.#timerMillis).unref();
  }

  #onTick(): void {
    const beginMillis = this.#lastMillis;
    const endMillis = (this.#lastMillis = performance.now());
    const delayMillis = Math.max(0, endMillis - beginMillis - this.#timerMillis);
    let skippedCount = 0;
    if (this.#isResting) {
      const idleMillis = Math.min(this.#judgeLoad(endMillis), restMillis);
      skippedCount = Math.max(0, Math.round(idleMillis / this.#periodMillis) - 1);
    } else if (endMillis >= this.#judged.atMillis + restMillis) this.#judgeLoad(endMillis);
    const sample = { beginMillis, endMillis, delayMillis, skippedCount };
    for (const listener of this.#listeners) listener(sample);
  }

  /** Begins or ends a rest. Returns how long the loop has waited since the last call. */
  #judgeLoad(atMillis: number): number {
    const before = this.#judged;
    this.#judged = { atMillis, idleMillis: performance.nodeTiming.idleTime };
    const idleMillis = this.#judged.idleMillis - before.idleMillis;
    const isIdle = atMillis - before.atMillis - idleMillis < stallMillis;
    if (isIdle !== this.#isResting) {
      this.#isResting = isIdle;
      clearInterval(this.#timer);
      this.#timer = this.#startTimer();
    }
    return idleMillis;
  }
}
