/**
 * A sum that does not depend on the order of its addends, up to a precision of about 100 bits.
 *
 * A result must not depend on the order in which samples arrive. With plain addition it would:
 * `0.1 + 0.2 + 0.3` and `0.3 + 0.2 + 0.1` differ in the last bit. So what each addition rounds off
 * is kept as a second number (Knuth's TwoSum).
 */
export interface ExactSum {
  high: number;
  low: number;
}

export function addTo(sum: ExactSum, value: number): void {
  const high = sum.high + value;
  const part = high - sum.high;
  sum.low += sum.high - (high - part) + (value - part);
  sum.high = high;
}

/** The sum rounded to one number; infinite if any addend was. */
export function totalOf({ high, low }: ExactSum): number {
  return Number.isFinite(high) ? high + low : high;
}
