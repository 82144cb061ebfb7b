/**
 * Native histograms of Prometheus: how many values were observed of each size, in buckets that nobody
 * has to choose.
 *
 * Bucket `i` of schema `s` has the values in `(b^(i-1), b^i]`, where `b` is `2^(2^-s)`. So two buckets
 * are one of the schema below, and histograms of different schemas can be added up in the lowest:
 *
 * ```text
 * schema 1    | 1: (1, 1.41]  2: (1.41, 2] | 3: (2, 2.83]  4: (2.83, 4] |
 * schema 0    | 1: (1, 2]                  | 2: (2, 4]                  |
 * ```
 *
 * Values around 0 are in a bucket of their own, up to the zero threshold. It is widened to that of
 * others, and on to the end of a bucket that would otherwise be cut.
 *
 * Histograms do not change. The meaning is that of Prometheus' `model/histogram`.
 */
export interface NativeHistogram {
  /**
   * - `counter`: everything since the source began.
   * - `delta`: what was observed since the last one.
   * - `gauge`: present values.
   */
  readonly kind: "counter" | "delta" | "gauge";
  /** Whether the source says that it has begun anew since the last one. */
  readonly hasReset: boolean;
  readonly count: number;
  readonly sum: number;
  /** From {@link schemaMin} to {@link schemaMax}. */
  readonly schema: number;
  readonly zeroThreshold: number;
  readonly zeroCount: number;
  readonly positive: Buckets;
  /** By their distance from 0, as those of positive values. */
  readonly negative: Buckets;
}

/** Those of one sign that are not empty. */
export interface Buckets {
  /** Ascending. */
  readonly indexes: readonly number[];
  readonly counts: readonly number[];
}

/** Buckets without counts. */
export const noBuckets: Buckets = { indexes: [], counts: [] };

/** Each bucket ends at 65536 times its begin. */
export const schemaMin = -4;
/** Each bucket ends at 1.0027 times its begin. */
export const schemaMax = 8;

/**
 * Adds up histograms.
 *
 * @param histograms - At least one, all of one kind. With fractions for counts, their order matters
 *   to the last bit.
 */
export function sumOfHistograms(histograms: readonly NativeHistogram[]): NativeHistogram {
  const [first] = histograms;
  if (first === undefined) throw new RangeError("Cannot add up histograms: there is none");
  if (histograms.length === 1) return first;
  let { schema, zeroThreshold } = first;
  for (const each of histograms) {
    schema = Math.min(schema, each.schema);
    zeroThreshold = Math.max(zeroThreshold, each.zeroThreshold);
  }
  // What one of them needs may cut a bucket of another.
  for (let before = Number.NaN; before !== zeroThreshold;) {
    before = zeroThreshold;
    for (const each of histograms) zeroThreshold = wholeThreshold(each, zeroThreshold);
  }
  let [count, sum, zeroCount] = [0, 0, 0];
  let [positive, negative] = [noBuckets, noBuckets];
  for (const each of histograms) {
    const part = widen(each, schema, zeroThreshold);
    count += each.count;
    sum += each.sum;
    zeroCount += part.zeroCount;
    positive = combine(positive, part.positive, 1);
    negative = combine(negative, part.negative, 1);
  }
  return { ...first, count, sum, schema, zeroThreshold, zeroCount, positive, negative };
}

/** What has been observed since an earlier histogram of the same source; all if it began anew. */
export function increaseOfHistogram(
  current: NativeHistogram,
  previous: NativeHistogram,
): NativeHistogram {
  return { ...(grownBy(current, previous) ?? current), kind: "delta", hasReset: false };
}

/** The same in another schema, which must not be a higher one. */
export function toSchema(histogram: NativeHistogram, schema: number): NativeHistogram {
  return { ...histogram, ...widen(histogram, schema, histogram.zeroThreshold), schema };
}

/** Undefined if the source has begun anew: otherwise no count falls and no bucket gets narrower. */
function grownBy(current: NativeHistogram, previous: NativeHistogram): NativeHistogram | undefined {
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
  const hasFallen = [count, zeroCount].some(isLess) || positive.counts.some(isLess);
  if (hasFallen || negative.counts.some(isLess)) return undefined;
  const sum = current.sum - previous.sum;
  return { ...current, count, sum, zeroCount, positive, negative };
}

/** The least threshold from this one on that cuts no bucket of a histogram. */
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

/** Merges buckets into those of a lower schema and into a wider zero bucket. */
function widen(
  { schema, zeroThreshold, zeroCount, positive, negative }: NativeHistogram,
  toLower: number,
  threshold: number,
): Pick<NativeHistogram, "zeroCount" | "positive" | "negative"> {
  if (schema === toLower && zeroThreshold === threshold) return { zeroCount, positive, negative };
  let zeros = zeroCount;
  const shift = schema - toLower;
  const merge = (buckets: Buckets): Buckets => {
    const indexes: number[] = [];
    const counts: number[] = [];
    for (const [at, index] of buckets.indexes.entries()) {
      const count = buckets.counts[at] ?? 0;
      const merged = ((index - 1) >> shift) + 1;
      const last = counts.length - 1;
      if (threshold > zeroThreshold && isWithin(index, schema, threshold)) zeros += count;
      else if (indexes[last] === merged) counts[last] = (counts[last] ?? 0) + count;
      else {
        indexes.push(merged);
        counts.push(count);
      }
    }
    return { indexes, counts };
  };
  const merged = { positive: merge(positive), negative: merge(negative) };
  return { zeroCount: zeros, ...merged };
}

/** Adds the counts of the second buckets to the first ones, or takes them away. */
function combine(a: Buckets, b: Buckets, sign: 1 | -1): Buckets {
  if (b.indexes.length === 0) return a;
  const indexes: number[] = [];
  const counts: number[] = [];
  let [atA, atB] = [0, 0];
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

/** The largest value of a bucket. */
function endOf(index: number, schema: number): number {
  return Math.min(2 ** (index / 2 ** schema), Number.MAX_VALUE);
}

/** Whether the zero bucket has all values of another one. */
function isWithin(index: number, schema: number, threshold: number): boolean {
  return endOf(index, schema) <= threshold * rounding;
}

/** Others work out the ends of buckets with other last digits. */
const rounding = 1 + 1e-14;
