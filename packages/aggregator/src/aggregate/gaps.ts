/**
 * Increases that built up over more time than their window covers: while a target could not be scraped, or
 * while its samples were on their way. Counting such an increase in one window would show as a spike in
 * `rate()`, which the raw samples do not have.
 *
 * So a series contributes only as much time as has passed since the output's last result, and the rest of
 * its increase is left out. If all input series were silent, the output had no results meanwhile either, and
 * nothing is left out: `rate()` spreads the increase over the hole, as it does for the raw samples.
 *
 * ```text
 * pod b           100    ·      ·      ·     140     40 in four windows
 * with pod a       x     x      x      x      x      results went on: 10 counts, 30 is left out
 * by itself        x                          x      no results meanwhile: 40 counts
 * ```
 */
import type { Buckets, NativeHistogram } from "@quorate/samples";
import { addTo, totalOf } from "./exact-sum.ts";
import { type Gap, GapTable, type GapTimes } from "./gap-table.ts";
import { sumOfActive } from "./histogram-total.ts";
import type { Window } from "./kinds/accumulator.ts";

/** A sample is overdue when the time since the one before it is this many of the series' usual intervals. */
const overdueIntervals = 1.5;

/** Whether a series with this usual interval has missed a sample in so much time. */
export function isGap(millis: number, intervalMillis: number): boolean {
  return intervalMillis > 0 && millis > overdueIntervals * intervalMillis;
}

/** Notes that a series' samples in a window end before one that was due. Weight -1 takes that back. */
export function addMissed(window: Window, dueMillis: number, weight: 1 | -1): void {
  // Only times after the newest sample matter, and that never moves back.
  if (dueMillis <= Math.max(0, window.newestMillis)) return;
  if (window.missed === undefined) window.missed = [weight * dueMillis];
  else window.missed.push(weight * dueMillis);
}

/** Whether a sample was due after the newest one of a window, and has not come. */
export function breaksOffIn({ missed, newestMillis }: Window): boolean {
  if (missed === undefined) return false;
  if (missed.every((entry) => entry > 0)) return missed.some((entry) => entry > newestMillis);
  const counts = new Map<number, number>();
  for (const entry of missed)
    counts.set(Math.abs(entry), (counts.get(Math.abs(entry)) ?? 0) + Math.sign(entry));
  return [...counts].some(([dueMillis, count]) => count > 0 && dueMillis > newestMillis);
}

/** Whether a gap reaches into a window from before it. A series that has returned in the window has no second one. */
export function isFirstGap(
  window: Window,
  row: number,
  fromMillis: number,
  toMillis: number,
): boolean {
  const returnedMillis = window.gaps?.timesOf(row)?.toMillis ?? toMillis;
  return fromMillis < window.period.startMillis && returnedMillis >= toMillis;
}

/**
 * Keeps an increase aside until its window is closed.
 *
 * @param row - Tells the input series of the window apart.
 * @param weight - -1 takes an increase back.
 */
export function addGap(window: Window, row: number, gap: Gap, weight: 1 | -1): void {
  const gaps = (window.gaps ??= new GapTable());
  const known = gaps.get(row);
  if (known === undefined) {
    if (weight === 1) gaps.set(row, gap);
  } else if (weight === -1 && !known.isLate) gaps.delete(row);
  else {
    const histograms = [known.histogram ?? [], gap.histogram ?? []].flat();
    gaps.set(row, {
      ...gap,
      increase: Math.max(0, known.increase + weight * gap.increase),
      histogram: histograms.length === 0 ? undefined : sumOfActive(histograms),
      fromMillis: Math.min(known.fromMillis, gap.fromMillis),
      toMillis: Math.max(known.toMillis, gap.toMillis),
      intervalMillis: gap.intervalMillis || known.intervalMillis,
      isLate: known.isLate || gap.isLate,
    });
  }
}

/** Adds a closed window to a bit mask that says which of the last 16 windows had late samples. */
export function noteLateness(mask: number, window: Window | undefined): number {
  const hasLate = (window?.gaps?.count(({ isLate }) => isLate) ?? 0) > 0;
  return ((mask << 1) | Number(hasLate)) & 0xffff;
}

/** Whether at least three windows in such a mask had late samples. */
export function isOftenLate(mask: number): boolean {
  return mask.toString(2).replaceAll("0", "").length >= 3;
}

/** What {@link settleGaps} needs to know of a window's output. */
export interface GapContext {
  /** The timestamp of the window's result, and the time since the result before it. */
  readonly atMillis: number;
  readonly sinceResultMillis: number;
  /** Whether the accumulator needs the increase of each series by itself, and not only their sum. */
  readonly isByRow: boolean;
  /** Whether several recent windows of the output had late samples, so that those are no backlog. */
  readonly isOftenLate: boolean;
  /** The timestamp of the newest sample of the series in a row. */
  lastMillisOf(row: number): number;
}

/** Adds the part of each gap that counts to its window. @returns The increase that is left out. */
export function settleGaps({ gaps, accumulator }: Window, context: GapContext): number {
  const counted = { high: 0, low: 0 };
  let [all, isWhole] = [0, true];
  gaps?.forEach((row, increase, gap) => {
    const share = gap.intervalMillis === 0 ? 1 : shareOf(gap, row, context);
    all += increase;
    isWhole &&= Number.isInteger(increase);
    addTo(counted, share * increase);
    if (gap.histogram !== undefined)
      accumulator.addHistogram?.(scaled(gap.histogram, share), gap.series);
    else if (context.isByRow) accumulator.add(share * increase, 1, row, context.atMillis);
  });
  // A count stays a whole number. Rounding up keeps a single error visible, and buckets in their order.
  const sum = isWhole ? Math.ceil(totalOf(counted)) : totalOf(counted);
  if (!context.isByRow) accumulator.add(sum, 1, 0, context.atMillis);
  return Math.max(0, all - sum);
}

/** The share of a gap's increase that counts, from 0 to 1. */
function shareOf(gap: GapTimes, row: number, context: GapContext): number {
  const { fromMillis, toMillis, intervalMillis, isLate } = gap;
  const { atMillis, sinceResultMillis } = context;
  // The series' last sample in the window is estimated, so that it does not matter whether later ones have arrived.
  const lastMillis = isLate
    ? Math.max(toMillis, Math.min(context.lastMillisOf(row), atMillis))
    : toMillis + Math.floor((atMillis - toMillis) / intervalMillis) * intervalMillis;
  const allowedMillis = Math.max(sinceResultMillis, intervalMillis);
  // A sender that is often late delivers a sample more in one window and one less in the next.
  const isUsual = isLate && context.isOftenLate;
  const toleranceMillis = (isUsual ? overdueIntervals : overdueIntervals - 1) * intervalMillis;
  if (lastMillis - fromMillis <= allowedMillis + toleranceMillis) return 1;
  return Math.max(0, (toMillis - (lastMillis - allowedMillis)) / (toMillis - fromMillis));
}

/** A share of a histogram's observations. Whole counts stay whole. */
function scaled(histogram: NativeHistogram, share: number): NativeHistogram {
  if (share === 1) return histogram;
  let count = 0;
  const scale = (observations: number): number => {
    const part = observations * share;
    const rounded = Number.isInteger(observations) ? Math.round(part) : part;
    count += rounded;
    return rounded;
  };
  const scaleAll = ({ indexes, counts }: Buckets): Buckets => {
    const parts = counts.map(scale);
    return {
      indexes: indexes.filter((_, at) => parts[at] !== 0),
      counts: parts.filter((part) => part !== 0),
    };
  };
  const zeroCount = scale(histogram.zeroCount);
  const [positive, negative] = [scaleAll(histogram.positive), scaleAll(histogram.negative)];
  const sum = count === 0 ? 0 : (histogram.sum * count) / histogram.count;
  return { ...histogram, count, sum, zeroCount, positive, negative };
}
