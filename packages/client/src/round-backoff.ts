import { Backoff, type BackoffBounds, type Random } from "@quorate/platform";

/**
 * Delays before a stream is reopened: one pause for each round over all endpoints.
 *
 * With three endpoints a client tries the second and the third at once and pauses only then. So it
 * finds the one endpoint that works without delay, however many others are down.
 */
export class RoundBackoff {
  readonly #backoff: Backoff;
  #tries = 0;

  constructor(bounds: BackoffBounds, random: Random) {
    this.#backoff = new Backoff(bounds, random);
  }

  /**
   * The next delay in milliseconds; 0 within a round.
   *
   * @param endpoints - How many endpoints there are.
   */
  next(endpoints: number): number {
    this.#tries += 1;
    if (this.#tries < endpoints) return 0;
    this.#tries = 0;
    return this.#backoff.next();
  }

  /**
   * Starts again at the first delay. The round is not reset: a server that accepts streams and soon
   * ends them would otherwise be flooded with new ones.
   */
  reset(): void {
    this.#backoff.reset();
  }
}
