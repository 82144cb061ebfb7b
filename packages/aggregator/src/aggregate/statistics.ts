import { shareOf, type Statistic } from "@quorate/planner";
import { addTo, totalOf, type ExactSum } from "./exact-sum.ts";
import { addToSketch, createSketch, quantileOf, type QuantileSketch } from "./quantile-sketch.ts";

/**
 * Running statistics of the values in a window, from which all of M3's aggregations can be read.
 */
export interface Statistics {
  count: number;
  readonly sum: ExactSum;
  readonly squares: ExactSum;
  min: number;
  max: number;
  last: number;
  lastMillis: number;
  readonly sketch: QuantileSketch | undefined;
}

/**
 * @param types - The statistics that will be read. A quantile sketch is kept only if one of them
 *   needs it.
 */
export function createStatistics(types: readonly Statistic[]): Statistics {
  const hasQuantile = types.some((type) => shareOf(type) !== undefined);
  return {
    count: 0,
    sum: { high: 0, low: 0 },
    squares: { high: 0, low: 0 },
    min: Infinity,
    max: -Infinity,
    last: Number.NaN,
    lastMillis: -Infinity,
    sketch: hasQuantile ? createSketch() : undefined,
  };
}

/**
 * Adds a value. As in PromQL, a NaN makes sums NaN and is ignored by minimum and maximum.
 *
 * @param weight - How many values it stands for.
 */
export function addValue(
  to: Statistics,
  value: number,
  weight: number,
  timestampMillis: number,
): void {
  to.count += weight;
  addTo(to.sum, value * weight);
  addTo(to.squares, value * value * weight);
  if (value < to.min) to.min = value;
  if (value > to.max) to.max = value;
  // Among samples with the same timestamp the greatest is "last", so that their order does not
  // matter.
  const isLast =
    timestampMillis > to.lastMillis ||
    (timestampMillis === to.lastMillis && (value > to.last || Number.isNaN(to.last)));
  if (isLast) {
    to.last = value;
    to.lastMillis = timestampMillis;
  }
  if (to.sketch !== undefined && !Number.isNaN(value)) addToSketch(to.sketch, value, weight);
}

/** Reads one statistic; undefined if there are no values. */
export function statisticOf(of: Statistics, type: Statistic): number | undefined {
  const { count } = of;
  if (count === 0) return undefined;
  const hasOnlyNaN = of.min > of.max;
  const sum = totalOf(of.sum);
  switch (type) {
    case "Count":
      return count;
    case "Sum":
      return sum;
    case "SumSq":
      return totalOf(of.squares);
    case "Mean":
      return sum / count;
    case "Stdev": {
      if (count === 1) return 0;
      const variance = (count * totalOf(of.squares) - sum * sum) / (count * (count - 1));
      return Math.sqrt(Math.max(0, variance));
    }
    case "Min":
      return hasOnlyNaN ? Number.NaN : of.min;
    case "Max":
      return hasOnlyNaN ? Number.NaN : of.max;
    case "Last":
      return of.last;
    default: {
      const share = shareOf(type);
      return share === undefined || of.sketch === undefined
        ? Number.NaN
        : quantileOf(of.sketch, share);
    }
  }
}
