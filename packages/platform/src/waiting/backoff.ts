import type { Random } from "../random.ts";
import { randomMillis } from "./random-millis.ts";

/** Bounds of the delays between attempts, in milliseconds. */
export interface BackoffBounds {
  /** Upper end of the first delay. */
  readonly firstMillis: number;
  /** Upper end that no delay exceeds. */
  readonly lastMillis: number;
}

/**
 * The delay after an attempt, counted from 0: `d = min(first * 2^attempt, last)`.
 *
 * @param random - Makes it random in `[d/2, d]`. Half is fixed, so that nobody retries in a hot
 *   loop. The other half is random, so that those who failed together do not retry together.
 */
export function backoffMillis(
  attempt: number,
  { firstMillis, lastMillis }: BackoffBounds,
  random?: Pick<Random, "nextInt">,
): number {
  const ceiling = Math.min(firstMillis * 2 ** Math.min(attempt, 30), lastMillis);
  if (random === undefined) return ceiling;
  const half = Math.max(1, Math.floor(ceiling / 2));
  return half + randomMillis(random, half + 1);
}

/** Counts attempts for {@link backoffMillis}. */
export class Backoff {
  readonly #bounds: BackoffBounds;
  readonly #random: Pick<Random, "nextInt">;
  #attempt = 0;

  constructor(bounds: BackoffBounds, random: Pick<Random, "nextInt">) {
    this.#bounds = bounds;
    this.#random = random;
  }

  /** The next delay in milliseconds, at least 1. */
  next(): number {
    return backoffMillis(this.#attempt++, this.#bounds, this.#random);
  }

  /** Starts again at the first delay. Call it after a success. */
  reset(): void {
    this.#attempt = 0;
  }
}
