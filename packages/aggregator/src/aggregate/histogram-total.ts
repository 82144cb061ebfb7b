/**
 * Sums of native histograms, and their running total.
 *
 * A sum is as coarse as its coarsest part, and a total contains all that it has ever counted. So
 * once the increases are finer than the total, the total restarts from 0, which `rate()` treats as
 * a counter reset:
 *
 * ```text
 * window                 1      2      3      4
 * schema of increases    5      0      5      5      a pod with coarse buckets is active in window 2
 * schema of the total    5      0      5      5
 * count of the total    10     20   0 10     20
 * ```
 *
 * Each decision follows from a window's increases and from `OutputTotals`, so replicas decide
 * alike.
 */
import {
  canAddHistograms,
  isFinerHistogram,
  type NativeHistogram,
  sumOfHistograms,
} from "@quorate/samples";

/** The most non-empty buckets of a result. Beyond that, its resolution is halved until it fits. */
export const maxBuckets = 1_024;

/**
 * A total restarts for finer buckets at most once in this many windows. The resolution of OTLP's
 * deltas can change with every window, and each reset costs the receiver a sample and a chunk.
 */
export const windowsBetweenRestarts = 10;

/** Why a result is not the plain sum of its inputs; the `cause` of a metric. */
export type HistogramAdjustment = "bucket_limit" | "mixed_buckets" | "restart";

/** Whether some observations are in custom buckets and others in exponential ones. */
export function hasMixedBuckets(histograms: readonly NativeHistogram[]): boolean {
  const active = histograms.filter(({ count }) => count > 0);
  return active.some(isCustom) && !active.every(isCustom);
}

/**
 * Adds up at least one histogram. Histograms without observations do not lower the resolution.
 * Custom buckets cannot be added to exponential ones, and are left out if there are both.
 */
export function sumOfActive(histograms: readonly NativeHistogram[]): NativeHistogram {
  const active = withoutIdle(histograms);
  const exponential = active.filter((each) => !isCustom(each));
  return sumOfHistograms(exponential.length > 0 ? exponential : active);
}

/**
 * Whether a total has to restart from 0 before a window's increase is added.
 *
 * @param mayRefine - Whether a restart that only regains resolution is allowed in this window.
 */
export function needsRestart(
  total: NativeHistogram,
  increase: NativeHistogram,
  mayRefine: boolean,
): boolean {
  if (increase.count === 0 || total.count === 0) return false;
  if (!canAddHistograms(total, increase)) return true;
  // Observations of NaN are in no bucket, and gain nothing from finer ones.
  const { zeroCount, positive, negative } = increase;
  const isInBuckets = zeroCount > 0 || positive.indexes.length + negative.indexes.length > 0;
  return mayRefine && isInBuckets && isFinerHistogram(increase, total);
}

/** Adds a window's increase to a total that needs no restart. */
export function addToTotal(total: NativeHistogram, increase: NativeHistogram): NativeHistogram {
  if (increase.count === 0) return total;
  return { ...sumOfActive([total, increase]), kind: "counter", hasReset: false };
}

function isCustom({ customValues }: NativeHistogram): boolean {
  return customValues !== undefined;
}

/** The histograms that have observations, or all if none has. */
function withoutIdle(histograms: readonly NativeHistogram[]): readonly NativeHistogram[] {
  const active = histograms.filter(({ count }) => count > 0);
  return active.length > 0 ? active : histograms;
}
