import { map, number } from "../../model/record-codec.ts";
import type { Accumulator } from "./accumulator.ts";

const codec = map(number, number);

const leastPower = -9;
const greatestPower = 18;
const bucketsPerPower = 18;
const bucketCount = (greatestPower - leastPower) * bucketsPerPower;

/**
 * Counts samples in the `vmrange` buckets of VictoriaMetrics' histograms, which ignore negative
 * values.
 */
export class BucketCounts implements Accumulator {
  static readonly consumes = "samples";
  /**
   * The count for each bucket index. Index -1 is below the lowest bound, and `bucketCount` above
   * the highest.
   */
  readonly counts: Map<number, number>;

  constructor(_types: unknown, saved?: unknown) {
    this.counts = saved === undefined ? new Map() : codec.read(saved);
  }

  add(value: number, weight: number): void {
    if (!(value >= 0)) return;
    const place = (Math.log10(value) - leastPower) * bucketsPerPower;
    // A bucket includes its upper bound.
    const inner = Math.max(0, Math.ceil(place) - 1);
    const bucket = place < 0 ? -1 : place >= bucketCount ? bucketCount : inner;
    this.counts.set(bucket, (this.counts.get(bucket) ?? 0) + weight);
  }

  result(): undefined {
    return undefined;
  }

  save(): unknown {
    return codec.write(this.counts);
  }
}

/** The value of the label `vmrange`: `8.799e-01...1.000e+00`. */
export function rangeOf(bucket: number): string {
  const boundOf = (index: number): string =>
    (10 ** (leastPower + index / bucketsPerPower)).toExponential(3).replace(/(e.)(\d)$/, "$10$2");
  return `${bucket < 0 ? 0 : boundOf(bucket)}...${bucket < bucketCount ? boundOf(bucket + 1) : "+Inf"}`;
}
