import { numbers } from "../../model/record-codec.ts";
import { addTo, type ExactSum, totalOf } from "../exact-sum.ts";
import type { Accumulator } from "./accumulator.ts";

type Saved = readonly [high: number, low: number, count: number];

/**
 * The sum of the increases of all input counters in a window. The step `Add` turns it into a total.
 */
export class IncreaseSum implements Accumulator, ExactSum {
  static readonly consumes = "increase";
  high = 0;
  low = 0;
  #count = 0;

  constructor(_types: unknown, saved?: unknown) {
    if (saved === undefined) return;
    [this.high, this.low, this.#count] = numbers<Saved>(3).read(saved);
  }

  add(increase: number, weight: number): void {
    // Many counters do not change. Skipping them saves touching the sum's two heap-allocated
    // numbers.
    if (increase !== 0) addTo(this, increase * weight);
    this.#count += weight;
  }

  /** Adds an `ExactSum` of `count` increases. */
  merge(high: number, low: number, count: number): void {
    addTo(this, high);
    this.low += low;
    this.#count += count;
  }

  result(_type: unknown, isLive: boolean): number | undefined {
    return isLive || this.#count > 0 ? totalOf(this) : undefined;
  }

  save(): Saved {
    return [this.high, this.low, this.#count];
  }
}

/**
 * Like vmagent's `increase`, this sum has no result for a window without samples. A running total
 * built on it repeats its value there.
 */
class SampledIncreaseSum extends IncreaseSum {
  override result(type: unknown): number | undefined {
    return super.result(type, false);
  }
}

/**
 * The sum for vmagent's `total`: the whole first value of a new series counts as an increase, but
 * only once `--settling` has passed since the first sample ever and since the rule took effect.
 */
export class IncreaseSumWithFirst extends SampledIncreaseSum {
  static readonly firstValue = "always";
}

/**
 * The sum for vmagent's `total_prometheus`, in which the first value of a new series is only the
 * baseline.
 */
export class IncreaseSumWithoutFirst extends SampledIncreaseSum {
  static readonly firstValue = "never";
}
