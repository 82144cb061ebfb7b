/**
 * A Prometheus native histogram: counts of observations in exponential or custom buckets.
 *
 * Bucket `i` of schema `s` covers `(b^(i-1), b^i]`, where `b` is `2^(2^-s)`. Two adjacent buckets
 * therefore form one bucket of the next lower schema, and histograms with different schemas can be
 * added in the lowest:
 *
 * ```text
 * schema 1    | 1: (1, 1.41]  2: (1.41, 2] | 3: (2, 2.83]  4: (2.83, 4] |
 * schema 0    | 1: (1, 2]                  | 2: (2, 4]                  |
 * ```
 *
 * Values up to the zero threshold are counted in the zero bucket. A sum of histograms uses the
 * largest threshold, raised to the end of any bucket that it would split.
 *
 * A histogram with custom buckets lists its bounds instead, as a classic histogram does. A sum of
 * such histograms keeps the bounds that all of them have. The two sorts cannot be added to each
 * other.
 *
 * Histograms are immutable. The semantics are those of Prometheus' `model/histogram`.
 */
export interface NativeHistogram {
  /**
   * The period that the counts cover:
   *
   * - `counter`: all observations since the process started.
   * - `delta`: the observations since the previous sample.
   * - `gauge`: the current distribution.
   */
  readonly kind: "counter" | "delta" | "gauge";
  /** Whether the sender reports a counter reset since the previous sample. */
  readonly hasReset: boolean;
  readonly count: number;
  readonly sum: number;
  /**
   * The resolution of the buckets, from {@link schemaMin} to {@link schemaMax}, or
   * {@link customSchema}.
   */
  readonly schema: number;
  /**
   * The upper bounds of custom buckets, in ascending order and without +Inf; absent if the buckets
   * are exponential. Custom buckets are all in `positive`, indexed from 0, and there is no zero
   * bucket.
   */
  readonly customValues?: readonly number[] | undefined;
  readonly zeroThreshold: number;
  readonly zeroCount: number;
  readonly positive: Buckets;
  /** The buckets of negative observations, indexed by absolute value like the positive ones. */
  readonly negative: Buckets;
}

/** The non-empty buckets of a native histogram on one side of zero. */
export interface Buckets {
  /** The bucket indexes, in ascending order. */
  readonly indexes: readonly number[];
  readonly counts: readonly number[];
}

/** An empty list of buckets. */
export const noBuckets: Buckets = { indexes: [], counts: [] };

/** The coarsest schema: each bucket's upper bound is 65536 times its lower bound. */
export const schemaMin = -4;
/**
 * The finest schema that Prometheus stores: each bucket's upper bound is 1.0027 times its lower
 * bound.
 */
export const schemaMax = 8;
/** The schema number that marks a native histogram with custom buckets. */
export const customSchema = -53;

/** Whether two histograms can be added: both have exponential buckets, or both custom ones. */
export function canAddHistograms(one: NativeHistogram, other: NativeHistogram): boolean {
  return (one.schema === customSchema) === (other.schema === customSchema);
}

/**
 * Whether `one` has a bucket boundary that its sum with `other` would lose. They must be addable.
 */
export function isFinerHistogram(one: NativeHistogram, other: NativeHistogram): boolean {
  if (one.customValues !== undefined)
    return commonBounds(one.customValues, other.customValues).length < one.customValues.length;
  // A sum may raise a zero threshold to the end of its bucket, so less than one bucket is no
  // difference.
  const raised = one.zeroThreshold * 2 ** (2 ** -other.schema);
  return one.schema > other.schema || (other.zeroThreshold > 0 && raised <= other.zeroThreshold);
}

/**
 * Halves the resolution of a histogram until it has at most `maxBuckets` non-empty buckets.
 *
 * @param maxBuckets - At least 268, which the coarsest schema needs for all floats.
 * @returns The same object if the histogram is within the limit.
 */
export function limitBuckets(histogram: NativeHistogram, maxBuckets: number): NativeHistogram {
  const { schema, customValues, positive, negative } = histogram;
  if (positive.indexes.length + negative.indexes.length <= maxBuckets) return histogram;
  if (schema === schemaMin) {
    // Only buckets beyond the range of floats can exceed the limit here.
    const clamp = (index: number): number => Math.max(-68, Math.min(65, index));
    return { ...histogram, positive: merged(positive, clamp), negative: merged(negative, clamp) };
  }
  const bounds = customValues?.filter((_, at) => at % 2 === 1);
  const halved = bounds ? toBounds(histogram, bounds) : toSchema(histogram, schema - 1);
  return limitBuckets(halved, maxBuckets);
}

/**
 * Adds native histograms, using their lowest schema and widest zero bucket, or their common bounds.
 *
 * @param histograms - At least one, all of the same kind. Their order can affect the rounding of
 *   float counts.
 * @throws RangeError if some have custom buckets and others exponential ones.
 */
export function sumOfHistograms(histograms: readonly NativeHistogram[]): NativeHistogram {
  const [first] = histograms;
  if (first === undefined) throw new RangeError("Cannot add up histograms: there is none");
  if (histograms.length === 1) return first;
  let { schema, zeroThreshold, customValues: bounds } = first;
  for (const each of histograms) {
    if (!canAddHistograms(first, each))
      throw new RangeError("Cannot add up histograms: only some have custom buckets");
    bounds &&= commonBounds(bounds, each.customValues);
    schema = Math.min(schema, each.schema);
    zeroThreshold = Math.max(zeroThreshold, each.zeroThreshold);
  }
  // Raising the threshold for one histogram may split a bucket of another, so repeat until it is
  // stable.
  for (let before = Number.NaN; before !== zeroThreshold;) {
    before = zeroThreshold;
    for (const each of histograms) zeroThreshold = wholeThreshold(each, zeroThreshold);
  }
  let count = 0;
  let sum = 0;
  let zeroCount = 0;
  let positive = noBuckets;
  let negative = noBuckets;
  for (const each of histograms) {
    const part = bounds ? toBounds(each, bounds) : widen(each, schema, zeroThreshold);
    count += each.count;
    sum += each.sum;
    zeroCount += part.zeroCount;
    positive = combine(positive, part.positive, 1);
    negative = combine(negative, part.negative, 1);
  }
  const layout = bounds ? { customValues: bounds } : { schema, zeroThreshold };
  return { ...first, ...layout, count, sum, zeroCount, positive, negative };
}

/**
 * Returns the increase between two samples of a histogram. After a counter reset, that is all of
 * `current`.
 */
export function increaseOfHistogram(
  current: NativeHistogram,
  previous: NativeHistogram,
): NativeHistogram {
  return { ...(subtract(current, previous) ?? current), kind: "delta", hasReset: false };
}

/** Converts a histogram to an equal or lower schema by merging buckets. */
export function toSchema(histogram: NativeHistogram, schema: number): NativeHistogram {
  return { ...histogram, ...widen(histogram, schema, histogram.zeroThreshold), schema };
}

/**
 * Subtracts `previous` from `current`. Returns undefined after a counter reset, which shows as a
 * reset hint, a decreased count, narrower exponential buckets, or a change to or from custom
 * buckets. Custom buckets are compared at the bounds that both samples have.
 */
function subtract(
  current: NativeHistogram,
  previous: NativeHistogram,
): NativeHistogram | undefined {
  if (!canAddHistograms(current, previous)) return undefined;
  if (current.customValues === undefined) return subtractBuckets(current, previous);
  const bounds = commonBounds(current.customValues, previous.customValues);
  return subtractBuckets(toBounds(current, bounds), toBounds(previous, bounds));
}

function subtractBuckets(
  current: NativeHistogram,
  previous: NativeHistogram,
): NativeHistogram | undefined {
  const { schema, zeroThreshold } = current;
  const isNarrower = schema > previous.schema || zeroThreshold < previous.zeroThreshold;
  if (current.hasReset || isNarrower) return undefined;
  if (wholeThreshold(previous, zeroThreshold) !== zeroThreshold) return undefined;
  const before = widen(previous, schema, zeroThreshold);
  const count = current.count - previous.count;
  const zeroCount = current.zeroCount - before.zeroCount;
  const positive = combine(current.positive, before.positive, -1);
  const negative = combine(current.negative, before.negative, -1);
  const isLess = (each: number): boolean => each < 0;
  const hasDecreased = [count, zeroCount].some(isLess) || positive.counts.some(isLess);
  if (hasDecreased || negative.counts.some(isLess)) return undefined;
  const sum = current.sum - previous.sum;
  return { ...current, count, sum, zeroCount, positive, negative };
}

/** The bounds that are in both lists. */
function commonBounds(one: readonly number[], other: readonly number[] = []): readonly number[] {
  if (one.every((bound, at) => bound === other[at])) return one;
  const others = new Set(other);
  return one.filter((bound) => others.has(bound));
}

/** Merges custom buckets so that only `bounds` remain, which must be among the histogram's own. */
function toBounds(histogram: NativeHistogram, bounds: readonly number[]): NativeHistogram {
  const { customValues = [] } = histogram;
  if (bounds.length === customValues.length) return histogram;
  let at = 0;
  const positive = merged(histogram.positive, (index) => {
    while ((bounds[at] ?? Infinity) < (customValues[index] ?? Infinity)) at += 1;
    return at;
  });
  return { ...histogram, customValues: bounds, positive };
}

/**
 * Moves each bucket to a new index, and merges those that get the same one.
 *
 * @param indexOf - Is called in ascending order and must keep that order. Undefined removes the
 *   bucket.
 */
function merged(
  buckets: Buckets,
  indexOf: (index: number, count: number) => number | undefined,
): Buckets {
  const indexes: number[] = [];
  const counts: number[] = [];
  for (const [at, before] of buckets.indexes.entries()) {
    const count = buckets.counts[at] ?? 0;
    const index = indexOf(before, count);
    if (index === undefined) continue;
    const last = counts.length - 1;
    if (indexes[last] === index) counts[last] = (counts[last] ?? 0) + count;
    else {
      indexes.push(index);
      counts.push(count);
    }
  }
  return { indexes, counts };
}

/** Raises a zero threshold just enough that it splits no non-empty bucket of the histogram. */
function wholeThreshold(histogram: NativeHistogram, threshold: number): number {
  const { schema, zeroThreshold, positive, negative } = histogram;
  if (threshold === zeroThreshold) return threshold;
  let whole = threshold;
  for (const { indexes } of [positive, negative]) {
    const index = indexes.find((each) => !isWithin(each, schema, threshold));
    if (index === undefined || endOf(index - 1, schema) * rounding >= threshold) continue;
    whole = Math.max(whole, endOf(index, schema));
  }
  return whole;
}

/** Merges a histogram's buckets to fit a lower schema and a larger zero threshold. */
function widen(
  { schema, zeroThreshold, zeroCount, positive, negative }: NativeHistogram,
  toLower: number,
  threshold: number,
): Pick<NativeHistogram, "zeroCount" | "positive" | "negative"> {
  if (schema === toLower && zeroThreshold === threshold) return { zeroCount, positive, negative };
  let zeros = zeroCount;
  const shift = schema - toLower;
  const indexOf = (index: number, count: number): number | undefined => {
    if (threshold <= zeroThreshold || !isWithin(index, schema, threshold))
      return ((index - 1) >> shift) + 1;
    zeros += count;
    return undefined;
  };
  const sides = { positive: merged(positive, indexOf), negative: merged(negative, indexOf) };
  return { zeroCount: zeros, ...sides };
}

/**
 * Returns the bucket counts `a + b` if `sign` is 1, or `a - b` if it is -1, without empty buckets.
 */
function combine(a: Buckets, b: Buckets, sign: 1 | -1): Buckets {
  if (b.indexes.length === 0) return a;
  const indexes: number[] = [];
  const counts: number[] = [];
  let atA = 0;
  let atB = 0;
  while (atA < a.indexes.length || atB < b.indexes.length) {
    const indexA = a.indexes[atA] ?? Infinity;
    const indexB = b.indexes[atB] ?? Infinity;
    let count = 0;
    if (indexA <= indexB) count += a.counts[atA++] ?? 0;
    if (indexB <= indexA) count += sign * (b.counts[atB++] ?? 0);
    if (count === 0) continue;
    indexes.push(Math.min(indexA, indexB));
    counts.push(count);
  }
  return { indexes, counts };
}

/** Returns the upper bound of a bucket. */
function endOf(index: number, schema: number): number {
  return Math.min(2 ** (index / 2 ** schema), Number.MAX_VALUE);
}

/** Whether the bucket `index` lies entirely within a zero bucket with this threshold. */
function isWithin(index: number, schema: number, threshold: number): boolean {
  return endOf(index, schema) <= threshold * rounding;
}

/** The tolerance for comparing bucket bounds, which other implementations round differently. */
const rounding = 1 + 1e-14;
