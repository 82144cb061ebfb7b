import { numbers } from "../../model/record-codec.ts";
import { addTo, totalOf } from "../exact-sum.ts";
import type { Accumulator } from "./accumulator.ts";

type Saved = readonly [high: number, low: number, nans: number, above: number, below: number];

/** PromQL's `sum()` of gauges at the end of the window. */
export class LatestSum implements Accumulator {
  static readonly consumes = "latest";
  readonly #sum = { high: 0, low: 0 };
  /**
   * NaN, +Inf and -Inf are counted apart, because they could not be subtracted from the sum again.
   */
  #nans = 0;
  #above = 0;
  #below = 0;

  constructor(_types: unknown, saved?: unknown) {
    if (saved === undefined) return;
    const sum = this.#sum;
    [sum.high, sum.low, this.#nans, this.#above, this.#below] = numbers<Saved>(5).read(saved);
  }

  add(value: number, weight: number): void {
    if (Number.isFinite(value)) addTo(this.#sum, value * weight);
    else if (value > 0) this.#above += weight;
    else if (value < 0) this.#below += weight;
    else this.#nans += weight;
  }

  result(_type: unknown, isLive: boolean): number | undefined {
    if (!isLive) return undefined;
    if (this.#nans > 0) return Number.NaN;
    const infinite = (this.#above > 0 ? Infinity : 0) - (this.#below > 0 ? Infinity : 0);
    return totalOf(this.#sum) + infinite;
  }

  save(): Saved {
    return [this.#sum.high, this.#sum.low, this.#nans, this.#above, this.#below];
  }
}
