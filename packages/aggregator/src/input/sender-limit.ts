import type { Clock } from "@quorate/platform";

/**
 * The burst allowance: a sender may be this far ahead of its rate, as a whole scrape arrives at
 * once.
 */
const aheadMillis = 30_000;
/** When this many senders are tracked, the idle ones are removed. */
const sendersMax = 10_000;

/** Limits the samples per second of each sender, so that one sender cannot starve the others. */
export class SenderLimit {
  readonly #perSecond: number;
  readonly #clock: Pick<Clock, "monotonicMillis">;
  /** The monotonic time up to which each sender has used up its rate. */
  readonly #usedMillis = new Map<string, number>();

  /** @param perSecond - The samples per second allowed for each sender; 0 for no limit. */
  constructor(perSecond: number, clock: Pick<Clock, "monotonicMillis">) {
    this.#perSecond = perSecond;
    this.#clock = clock;
  }

  /** Whether a sender is over its limit, and must be asked to retry later. */
  isExceeded(sender: string): boolean {
    return (this.#usedMillis.get(sender) ?? 0) - this.#clock.monotonicMillis() > aheadMillis;
  }

  /** Charges ingested samples to a sender's limit. */
  add(sender: string, samples: number): void {
    if (this.#perSecond === 0) return;
    const nowMillis = this.#clock.monotonicMillis();
    const usedMillis = Math.max(nowMillis, this.#usedMillis.get(sender) ?? 0);
    this.#usedMillis.set(sender, usedMillis + (samples / this.#perSecond) * 1_000);
    if (this.#usedMillis.size < sendersMax) return;
    for (const [each, millis] of this.#usedMillis)
      if (millis < nowMillis) this.#usedMillis.delete(each);
  }
}
