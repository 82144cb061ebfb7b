import type { Counter, Gauge, Histogram } from "@quorate/platform";

/**
 * A counter that is a plain number: writing to it takes nanoseconds, and everything else happens at
 * the scrape. Those of prom-client take 150 to 270 ns with labels, several times per request.
 */
export class CounterSeries implements Counter {
  value = 0;

  /** Ignores negative amounts: a counter never decreases. */
  add(amount = 1): void {
    if (amount > 0) this.value += amount;
  }
}

/** One series of a gauge, as {@link CounterSeries} is one of a counter. */
export class GaugeSeries implements Gauge {
  value = 0;

  set(value: number): void {
    this.value = value;
  }

  /** Adds to the value. The amount may be negative. */
  shift(amount: number): void {
    this.value += amount;
  }
}

/**
 * See {@link CounterSeries}. `counts` has one more element than `bounds`, for values above them
 * all.
 */
export class HistogramSeries implements Histogram {
  readonly bounds: Float64Array;
  readonly counts: Float64Array;
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = Float64Array.from(bounds);
    this.counts = new Float64Array(bounds.length + 1);
  }

  /** Ignores NaN. Bounds are inclusive. */
  observe(value: number): void {
    if (value !== value) return;
    const { bounds } = this;
    let index = 0;
    while (index < bounds.length && value > Number(bounds[index])) index += 1;
    this.counts[index] = Number(this.counts[index]) + 1;
    this.sum += value;
  }
}
