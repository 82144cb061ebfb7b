/**
 * Native histograms in outputs. They are added up: as counters, with what each series has grown by,
 * or as gauges, with the last one of each. Nothing else that rules can ask for has a meaning for them.
 */
import {
  type SeriesKey,
  increaseOfHistogram,
  type NativeHistogram,
  noBuckets,
  sumOfHistograms,
} from "@quorate/samples";
import type { Plan } from "./plan.ts";

/** What an output has for them. */
export interface HistogramOutput {
  readonly plan: Plan;
  readonly keys: readonly SeriesKey[];
  /** All histograms so far, if the results are totals. */
  histogramTotal: NativeHistogram | undefined;
}

/** What a window has for them. */
export interface HistogramWindow {
  readonly endMillis: number;
  /** One for each series that has them. */
  histograms: Map<SeriesKey, NativeHistogram> | undefined;
}

/** The aggregation type by which histograms of a kind count; undefined if the plan has no such. */
export function histogramType(
  { mode, aggregations, steps }: Plan,
  kind: NativeHistogram["kind"],
): "Sum" | "Last" | undefined {
  // Such a plan keeps one series under its own id, with one histogram for each window.
  const type = mode === "samples" && kind !== "delta" ? "Last" : "Sum";
  const [step] = steps;
  const isTotal = step?.type === "transformation" && step.transformation === "Add";
  const isPlain = step === undefined || (mode === "increases" && isTotal && steps.length === 1);
  return isPlain && aggregations.includes(type) ? type : undefined;
}

/**
 * What has been observed since the last histogram of a series.
 *
 * @param isNew - Whether all of the first one counts.
 */
export function growthOf(
  histogram: NativeHistogram,
  last: NativeHistogram | undefined,
  isNew: boolean,
): NativeHistogram {
  if (histogram.kind === "delta") return histogram;
  if (last !== undefined) return increaseOfHistogram(histogram, last);
  return { ...(isNew ? histogram : emptied(histogram)), kind: "delta" };
}

/** Adds a histogram of a series to the window that it belongs to. */
export function contributeHistogram(
  window: HistogramWindow,
  { mode }: Plan,
  key: SeriesKey,
  histogram: NativeHistogram,
  growth: NativeHistogram,
): void {
  const histograms = (window.histograms ??= new Map());
  const isLast = mode === "gauge" || (mode === "samples" && histogram.kind !== "delta");
  const before = isLast ? undefined : histograms.get(key);
  const next = isLast ? histogram : growth;
  histograms.set(key, before === undefined ? next : sumOfHistograms([before, next]));
}

/** Emits the sum of the histograms in a window, if it has any. */
export function finishHistograms(
  output: HistogramOutput,
  { histograms, endMillis }: HistogramWindow,
  results: { emit(key: SeriesKey, timestampMillis: number, value: NativeHistogram): void },
): void {
  const { plan, keys } = output;
  if (histograms === undefined) return;
  // Fractions add up to the same number only in the same order, and replicas have to agree.
  const inOrder = [...histograms]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, histogram]) => histogram);
  const sum = sumOfHistograms(inOrder);
  const type = histogramType(plan, sum.kind);
  const key = type === undefined ? undefined : keys[plan.aggregations.indexOf(type)];
  if (key === undefined) return;
  if (plan.mode !== "counter" && plan.steps.length === 0) {
    results.emit(key, endMillis, sum);
    return;
  }
  const before = output.histogramTotal ?? { ...emptied(sum), kind: "counter" };
  if (output.histogramTotal === undefined) results.emit(key, beginningOf(plan, endMillis), before);
  const total = sumOfHistograms([before, sum]);
  results.emit(key, endMillis, total);
  output.histogramTotal = total;
  if (Number.isFinite(total.sum)) return;
  // A source that has observed NaN or Infinity does not say any more what it adds to the sum. The
  // others do, and it will again after a restart.
  const known = inOrder.filter(({ sum: each }) => Number.isFinite(each));
  const knownSum = known.reduce((all, { sum: each }) => all + each, before.sum);
  output.histogramTotal = { ...total, sum: knownSum };
}

/**
 * When a total is 0, before the first window that counts in it. Receivers see how much a counter has
 * grown only from its second sample on. If there was another total before, as after a change of rules
 * or shards, its last sample is at the start of the window, so this one lies in the middle.
 */
export function beginningOf({ windowMillis }: Plan, endMillis: number): number {
  return endMillis - Math.ceil(windowMillis / 2);
}

function emptied(histogram: NativeHistogram): NativeHistogram {
  const none = { count: 0, sum: 0, zeroCount: 0, positive: noBuckets, negative: noBuckets };
  return { ...histogram, ...none, hasReset: false };
}
