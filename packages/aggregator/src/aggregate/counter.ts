/**
 * The state of an input counter, and its increase from one sample to the next.
 *
 * The state is a baseline, which is the last finite value, and two flags. An increase is the new
 * value minus the baseline. A value below the baseline is a counter reset, as in PromQL, and counts
 * in full.
 *
 * The first value of a series needs more care. It may hold years of counting, as when a sender adds
 * a label to all its series, or a few seconds, as in a new pod. It counts only with a recent start
 * time, which all counters of a process share. A guess from the values would differ between them,
 * and so distort their ratios.
 *
 * ```text
 * sample                 state afterwards            increase
 * 30      a new pod      baseline 30                 0
 * 55                     baseline 55                 25
 * 4       a reset        baseline 4                  4
 *
 * 900     started 20 s   baseline 0, hasRestarted, before the sample is applied;
 *         ago            then baseline 900           900
 * ```
 *
 * `tracker.ts` keeps this state in the series table, and `feeds/series-feeder.ts` on the heap. Both
 * change it only through the functions here.
 */
import { increaseOfHistogram, type NativeHistogram, noBuckets } from "@quorate/samples";
import { seriesFlags, type SeriesState } from "../series/series-state.ts";
import type { OutputKind } from "./kinds/accumulator.ts";

/** The part of a series' state from which increases are computed. */
export type CounterState = Pick<SeriesState, "baseline" | "flags" | "lastMillis">;

/** How long a sample stays the value of its series: PromQL's lookback delta. */
export const lookbackMillis = 300_000;

const { hasRestarted, mayBeNew } = seriesFlags;

/** The increase from a state to the next sample, whose value must be finite. */
export function increaseOf(before: CounterState, value: number, atMillis: number): number {
  const { baseline, flags } = before;
  if (value < baseline) return Math.max(0, value);
  // Prometheus can send a start time as a first sample of 0, however long ago the start was.
  const isStart = (flags & mayBeNew) !== 0 && baseline === 0;
  if (isStart && atMillis - before.lastMillis > lookbackMillis) return 0;
  const increase = value - baseline;
  return Number.isNaN(increase) ? 0 : increase;
}

/**
 * The increase for a rule that says itself whether first values count, as vmagent's `total` and
 * `total_prometheus` do.
 *
 * @param isSettled - Whether `--settling` has passed, so that a series that first appears now is
 *   new.
 */
export function plainIncreaseOf(
  { baseline }: CounterState,
  value: number,
  firstValue: NonNullable<OutputKind["firstValue"]>,
  isSettled: boolean,
): number {
  if (Number.isNaN(baseline)) return firstValue === "always" && isSettled ? value : 0;
  return value < baseline ? value : value - baseline;
}

/** Makes a finite value the new baseline. */
export function advanceCounter(state: CounterState, value: number): void {
  state.flags = Number.isNaN(state.baseline) && value === 0 ? mayBeNew : 0;
  state.baseline = value;
}

/** Records that the counter started from 0 after its last sample, as a start time has shown. */
export function restartCounter(state: CounterState): void {
  state.baseline = 0;
  state.flags = (state.flags & ~mayBeNew) | hasRestarted;
}

/** Drops the baseline, so that the next value is treated as the first one. */
export function forgetCounter(state: CounterState): void {
  state.baseline = Number.NaN;
  state.flags &= ~mayBeNew;
}

/** The increase of a native histogram. Its count serves as the counter's value. */
export function histogramIncreaseOf(
  before: SeriesState,
  histogram: NativeHistogram,
  last: NativeHistogram | undefined,
  atMillis: number,
): NativeHistogram {
  const isKnown = !Number.isNaN(before.baseline);
  if (isKnown && increaseOf(before, histogram.count, atMillis) === histogram.count)
    return { ...histogram, kind: "delta", hasReset: false };
  if (isKnown && last !== undefined && before.baseline > 0)
    return increaseOfHistogram(histogram, last);
  return { ...emptied(histogram), kind: "delta" };
}

/** A histogram with the same schema and zero threshold, and no observations. */
export function emptied(histogram: NativeHistogram): NativeHistogram {
  const none = { count: 0, sum: 0, zeroCount: 0, positive: noBuckets, negative: noBuckets };
  return { ...histogram, ...none, hasReset: false };
}
