import type { Random } from "../random.ts";

/**
 * A random delay in whole milliseconds, from 0 to below a bound. Unlike `nextInt` it takes any
 * bound, as a duration that a user has set may be: a fraction, 0, or more than 49 days.
 */
export function randomMillis(random: Pick<Random, "nextInt">, boundMillis: number): number {
  if (!(boundMillis > 0)) return 0;
  if (boundMillis <= 2 ** 32) return random.nextInt(Math.ceil(boundMillis));
  const bound = Math.min(boundMillis, Number.MAX_SAFE_INTEGER);
  return Math.floor((random.nextInt(2 ** 32) / 2 ** 32) * bound);
}
