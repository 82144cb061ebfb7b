/**
 * Handles gaps as the first version of the log does: one window's share of the increase is counted, and the
 * rest is dropped. A replica needs this to replay a journal of 0.3.0 or to run beside a 0.3.0 replica, or
 * their totals would differ.
 */
import { addTo, totalOf } from "./exact-sum.ts";
import type { GapTimes } from "./gap-table.ts";
import { divide, type GapContext, overdueIntervals } from "./gaps.ts";
import type { Window } from "./kinds/accumulator.ts";

interface FirstGapContext extends GapContext {
  /** Whether the accumulator needs the increase of each series separately, and not only their sum. */
  readonly isByRow: boolean;
  /** A bit for each of the last 16 windows that had late samples. */
  readonly lateWindows: number;
  /** The timestamp of the newest sample of the series in the given row. */
  lastMillisOf(row: number): number;
}

/** Adds a closed window to a bit mask that says which of the last 16 windows had late samples. */
export function noteLateness(mask: number, window: Window | undefined): number {
  const hasLate = (window?.gaps?.count(({ isLate }) => isLate) ?? 0) > 0;
  return ((mask << 1) | Number(hasLate)) & 0xffff;
}

/** Adds the counted share of each gap's increase to the window. @returns The increase that is dropped. */
export function cutGaps({ gaps, accumulator }: Window, context: FirstGapContext): number {
  const counted = { high: 0, low: 0 };
  let [all, isWhole] = [0, true];
  gaps?.forEach((row, increase, gap) => {
    const share = gap.intervalMillis === 0 ? 1 : shareOf(gap, row, context);
    all += increase;
    isWhole &&= Number.isInteger(increase);
    addTo(counted, share * increase);
    if (gap.histogram !== undefined)
      accumulator.addHistogram?.(divide(gap.histogram, share)[0], gap.series);
    else if (context.isByRow) accumulator.add(share * increase, 1, row, context.atMillis);
  });
  // An integer count stays an integer. Rounding up keeps a single error visible and the buckets monotonic.
  const sum = isWhole ? Math.ceil(totalOf(counted)) : totalOf(counted);
  if (!context.isByRow) accumulator.add(sum, 1, 0, context.atMillis);
  return Math.max(0, all - sum);
}

/** The share of a gap's increase that counts, from 0 to 1. */
function shareOf(gap: GapTimes, row: number, context: FirstGapContext): number {
  const { fromMillis, toMillis, intervalMillis, isLate } = gap;
  const { atMillis, sinceResultMillis } = context;
  // Estimate the series' last sample in the window, so that the result does not depend on later samples.
  const lastMillis = isLate
    ? Math.max(toMillis, Math.min(context.lastMillisOf(row), atMillis))
    : toMillis + Math.floor((atMillis - toMillis) / intervalMillis) * intervalMillis;
  const allowedMillis = Math.max(sinceResultMillis, intervalMillis);
  // A sender that is often late delivers a sample more in one window and one less in the next.
  const isUsual = isLate && context.lateWindows.toString(2).replaceAll("0", "").length >= 3;
  const toleranceMillis = (isUsual ? overdueIntervals : overdueIntervals - 1) * intervalMillis;
  if (lastMillis - fromMillis <= allowedMillis + toleranceMillis) return 1;
  return Math.max(0, (toMillis - (lastMillis - allowedMillis)) / (toMillis - fromMillis));
}
