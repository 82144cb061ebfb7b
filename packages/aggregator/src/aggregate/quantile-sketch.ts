/**
 * Quantiles of any number of values in little memory, within half a percent of the true value.
 *
 * It is DDSketch (Masson, Rim and Lee, 2019): bucket `i` counts the values in `(γ^(i-1), γ^i]`,
 * where γ is slightly above 1. All of them lie close to the middle of their bucket. The counts do
 * not depend on the order of the values. Few values are kept as they are, so their quantiles are
 * exact.
 *
 * ```text
 * γ = 1.01    0.98 → bucket -2    250 → bucket 555    251 → bucket 555    0 → counted by itself
 * ```
 */
export interface QuantileSketch {
  count: number;
  /** The exact values, until there are too many and they move into the buckets. */
  values: number[] | undefined;
  readonly positive: Map<number, number>;
  readonly negative: Map<number, number>;
  zeros: number;
}

const accuracy = 0.005;
const gamma = (1 + accuracy) / (1 - accuracy);
const logGamma = Math.log(gamma);
/** Values of a smaller magnitude count as 0. This bounds the number of buckets. */
const smallestValue = 1e-12;

export function createSketch(): QuantileSketch {
  return { count: 0, values: [], positive: new Map(), negative: new Map(), zeros: 0 };
}

/** Adds a value, which must not be NaN. @param weight - How many observations it stands for. */
export function addToSketch(
  sketch: QuantileSketch,
  value: number,
  weight: number,
  maxExactValues = 64,
): void {
  // Weights are rounded to multiples of 2^-20, so that their sums are exact in any order.
  const exactWeight = Math.round(weight * 2 ** 20) / 2 ** 20;
  sketch.count += exactWeight;
  if (sketch.values !== undefined) {
    if (weight === 1 && sketch.values.length < maxExactValues) {
      sketch.values.push(value);
      return;
    }
    for (const each of sketch.values) addToBucket(sketch, each, 1);
    sketch.values = undefined;
  }
  addToBucket(sketch, value, exactWeight);
}

/**
 * The nearest-rank quantile: exact while the sketch holds its values, otherwise within 0.5 %. NaN
 * if the sketch is empty.
 *
 * @param share - Between 0 and 1: 0.99 for the 99th percentile.
 */
export function quantileOf(sketch: QuantileSketch, share: number): number {
  const rank = Math.min(sketch.count, Math.max(1, Math.ceil(share * sketch.count)));
  if (sketch.values !== undefined) {
    return sketch.values.toSorted((a, b) => a - b)[rank - 1] ?? Number.NaN;
  }
  let seen = 0;
  for (const [bucket, count] of [...sketch.negative].sort(([a], [b]) => b - a)) {
    seen += count;
    if (seen >= rank) return -middleOf(bucket);
  }
  seen += sketch.zeros;
  if (seen >= rank) return 0;
  for (const [bucket, count] of [...sketch.positive].sort(([a], [b]) => a - b)) {
    seen += count;
    if (seen >= rank) return middleOf(bucket);
  }
  return Number.NaN;
}

function addToBucket(sketch: QuantileSketch, value: number, weight: number): void {
  const size = Math.abs(value);
  if (size < smallestValue) {
    sketch.zeros += weight;
    return;
  }
  const buckets = value > 0 ? sketch.positive : sketch.negative;
  const bucket = Math.ceil(Math.log(Math.min(size, Number.MAX_VALUE)) / logGamma);
  buckets.set(bucket, (buckets.get(bucket) ?? 0) + weight);
}

function middleOf(bucket: number): number {
  return (2 * gamma ** bucket) / (gamma + 1);
}
