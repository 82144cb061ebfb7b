import { numbers } from "../../model/record-codec.ts";
import { addTo, type ExactSum, totalOf } from "../exact-sum.ts";
import type { Accumulator } from "./accumulator.ts";

type Saved = readonly [high: number, low: number, count: number];

/** What all counters have grown by. With the step `Add` behind it, that is a counter again. */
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
    // Many counters stand still, and each number of the sum is an object elsewhere in memory.
    if (increase !== 0) addTo(this, increase * weight);
    this.#count += weight;
  }

  result(_type: unknown, isLive: boolean): number | undefined {
    return isLive || this.#count > 0 ? totalOf(this) : undefined;
  }

  save(): Saved {
    return [this.high, this.low, this.#count];
  }
}

/** As vmagent's `increase`, it has no result for a window without samples. Its totals go on. */
class SampledIncreaseSum extends IncreaseSum {
  override result(type: unknown): number | undefined {
    return super.result(type, false);
  }
}

/** As vmagent's `total`: a new series counts with all of its first value. */
export class IncreaseSumWithFirst extends SampledIncreaseSum {
  static readonly firstValue = "always";
}

/** As vmagent's `total_prometheus`: a new series counts from its first value on. */
export class IncreaseSumWithoutFirst extends SampledIncreaseSum {
  static readonly firstValue = "never";
}
