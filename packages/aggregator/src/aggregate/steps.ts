import type { Transformation } from "@quorate/rules";

/**
 * The state that a transformation keeps between windows: a total for `Add`, the last value for
 * `Increase`.
 */
export interface StepMemory {
  total: number;
  previous: number;
  previousMillis: number;
}

export function createMemory(): StepMemory {
  return { total: 0, previous: Number.NaN, previousMillis: Number.NaN };
}

/**
 * Applies one of M3's transformations to the value of a window.
 *
 * ```text
 * Add     window until 12:01: 30 → total 30     until 12:02: 25 → total 55
 * ```
 *
 * @returns Undefined if there is no result.
 */
export function transform(
  transformation: Transformation,
  value: number,
  endMillis: number,
  memory: StepMemory,
): number | undefined {
  const { previous, previousMillis } = memory;
  switch (transformation) {
    case "Absolute":
      return Math.abs(value);
    case "Add":
      // NaN and Inf are skipped, since one of them would stay in the total for good.
      if (Number.isFinite(memory.total + value)) memory.total += value;
      return memory.total;
    case "Increase":
    case "PerSecond": {
      memory.previous = value;
      memory.previousMillis = endMillis;
      const increase = value - previous;
      if (!(increase >= 0)) return undefined;
      return transformation === "Increase"
        ? increase
        : increase / ((endMillis - previousMillis) / 1000);
    }
    default:
      return value;
  }
}
