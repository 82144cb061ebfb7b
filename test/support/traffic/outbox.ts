/**
 * What a sender still has to deliver to one receiver. Some requests overtake others, as with
 * vmagent's parallel queues, and some are sent twice because the response was lost.
 */
import type { SeededRandom } from "../sim/index.ts";
import type { ScrapedSample } from "./scraper.ts";

/** What was scraped in some time, oldest sample first. */
type Scrapes = readonly ScrapedSample[];

export class Outbox {
  readonly #random: SeededRandom;
  readonly #overtakeMillis: number;
  #waiting: Scrapes[] = [];

  /** @param overtakeMillis - The most that a sample may be newer than one which it overtakes. */
  constructor(random: SeededRandom, overtakeMillis: number) {
    this.#random = random;
    this.#overtakeMillis = overtakeMillis;
  }

  /** The time of the oldest sample that waits; Infinity if none does. */
  get oldestMillis(): number {
    return this.#waiting[0]?.[0]?.atMillis ?? Infinity;
  }

  push(scrapes: Scrapes): void {
    if (scrapes.length > 0) this.#waiting.push(scrapes);
  }

  /**
   * Chooses what to send as one request; it stays until it is confirmed.
   *
   * A reset of a counter keeps its place. Of 5, 1, 7 without the 1, nobody can tell that there was
   * one, and the aggregator rejects the 1 when it comes later.
   */
  next(countMax: number): readonly Scrapes[] {
    const latestMillis = this.oldestMillis + this.#overtakeMillis;
    const fixed = this.#waiting.findIndex((scrapes) =>
      scrapes.some(({ atMillis, isReset }) => isReset || atMillis > latestMillis),
    );
    const first = this.#random.nextInt(Math.max(1, fixed < 0 ? this.#waiting.length : fixed));
    return this.#waiting.slice(first, first === 0 ? countMax : first + 1);
  }

  /** Notes that the receiver has taken a request. One response in twenty is lost. */
  confirm(request: readonly Scrapes[]): void {
    if (!this.#random.chance(0.05))
      this.#waiting = this.#waiting.filter((scrapes) => !request.includes(scrapes));
  }
}
