/**
 * Spreads increases that accumulated over more time than one window, because a target could not be scraped or
 * its samples were delayed. Counting such an increase in one window would cause a spike in `rate()` that the
 * raw samples do not have. Dropping it would hide the errors of a pod that is in trouble.
 *
 * Where `companions.ts` cannot put it at its true times, the increase is counted at the rate at which it accumulated. Together with its
 * new samples, the series then contributes twice its rate. If all input series were silent, the results have
 * a gap too. The increase is then counted at once, and `rate()` spreads it over that gap, as with raw
 * samples.
 *
 * ```text
 * pod b           100    ·      ·     130    140    150    160
 * with pod a                    0      10     20     20     10     30 in three windows, beside the new 10
 * by itself        x                   30     10     10     10     no results meanwhile
 * ```
 *
 * A series that is absent for more than five minutes has ended, as in PromQL, and the rest of its gap's
 * increase is dropped.
 */
import type { Buckets, NativeHistogram } from "@quorate/samples";
import { lookbackMillis } from "./counter.ts";
import { type Gap, GapTable } from "./gap-table.ts";
import { sumOfActive } from "./histogram-total.ts";
import type { Window } from "./kinds/accumulator.ts";

/** A sample is overdue when the time since the one before it is this many of the series' usual intervals. */
export const overdueIntervals = 1.5;
/** The shares of an integer increase are rounded to multiples of `1 / fractions`. */
const fractions = 1_024;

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

/** The times after the newest sample of a window at which a sample was due, and has not come. */
export function missedAfter({ missed = [], newestMillis }: Window): readonly number[] {
  if (missed.every((entry) => entry > 0)) return missed.filter((entry) => entry > newestMillis);
  const counts = new Map<number, number>();
  for (const entry of missed)
    counts.set(Math.abs(entry), (counts.get(Math.abs(entry)) ?? 0) + Math.sign(entry));
  return [...counts.keys()].filter((due) => (counts.get(due) ?? 0) > 0 && due > newestMillis);
}

/**
 * The time that a total stands for if its samples break off. Any time before the first missed sample is true.
 * But `rate()` is steady only if the samples are as old then as they usually are at a window's end.
 */
export function breakMillisOf({ newestMillis, period }: Window, missed: readonly number[]): number {
  const roomMillis = missed.reduce((min, due) => Math.min(min, due), Infinity) - newestMillis;
  const intervalMillis = missed.reduce((max, due) => Math.max(max, due), 0) - newestMillis;
  // Stored intervals are rounded up, while real ones mostly divide the window.
  const windowMillis = period.endMillis - period.startMillis;
  const stepMillis = windowMillis / Math.round(windowMillis / intervalMillis);
  const ageMillis = (period.endMillis - newestMillis - 1) % stepMillis;
  return newestMillis + 1 + Math.floor(ageMillis < roomMillis ? ageMillis : roomMillis / 2);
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
  else gaps.set(row, mergeGaps(known, gap, weight));
}

export function mergeGaps(known: Gap, gap: Gap, weight: 1 | -1): Gap {
  const histograms = [known.histogram ?? [], gap.histogram ?? []].flat();
  return {
    ...gap,
    increase: Math.max(0, known.increase + weight * gap.increase),
    histogram: histograms.length === 0 ? undefined : sumOfActive(histograms),
    fromMillis: Math.min(known.fromMillis, gap.fromMillis),
    toMillis: Math.max(known.toMillis, gap.toMillis),
    intervalMillis: gap.intervalMillis || known.intervalMillis,
    isLate: known.isLate || gap.isLate,
  };
}

/** The part of a gap's increase that its output has yet to count. */
export interface Debt extends Pick<Gap, "increase" | "histogram" | "series"> {
  readonly row: number;
  /** The time until the series' earlier debts are paid, and the time over which this debt is then spread. */
  readonly waitMillis: number;
  readonly leftMillis: number;
}

/** What {@link spreadGaps} needs to know about a window's output. */
export interface GapContext {
  /** The timestamp of the window's result, and the time since the result before it. */
  readonly atMillis: number;
  readonly sinceResultMillis: number;
}

/**
 * Adds to a window its share of the output's debts and of the window's own gaps.
 *
 * @param isLast - Whether a row's rule or shard changes after this window. If so, its whole debt counts now.
 * @returns The remaining debts, and the increase that is dropped because its series had ended.
 */
export function spreadGaps(
  { gaps, accumulator, period }: Window,
  before: readonly Debt[],
  { atMillis, sinceResultMillis }: GapContext,
  isLast: (row: number) => boolean,
): { readonly debts: readonly Debt[]; readonly leftOut: number } {
  const debts: Debt[] = [];
  const busyMillis = new Map(before.map((debt) => [debt.row, debt.waitMillis + debt.leftMillis]));
  let leftOut = 0;
  const pay = (debt: Debt, hasEnded: boolean): void => {
    const { row, series, waitMillis, leftMillis } = debt;
    const millis = Math.min(leftMillis, Math.max(0, sinceResultMillis - waitMillis));
    // A gap in the results starts a little after the series' gap, and holds no other increase of the series.
    const isWhole = millis === leftMillis || (hasEnded ? 2 * millis >= leftMillis : isLast(row));
    const share = isWhole ? 1 : millis / leftMillis;
    const [part, histogram] = debt.histogram ? divide(debt.histogram, share) : [];
    const paid = part?.count ?? shareOf(debt.increase, share);
    if (part === undefined) accumulator.add(paid, 1, row, atMillis);
    else accumulator.addHistogram?.(part, series);
    if (share === 1) return;
    const increase = debt.increase - paid;
    if (hasEnded) return void (leftOut += increase);
    const times = {
      waitMillis: Math.max(0, waitMillis - sinceResultMillis),
      leftMillis: leftMillis - millis,
    };
    debts.push({ row, increase, histogram, series, ...times });
  };
  for (const debt of before) pay(debt, false);
  gaps?.forEach((row, increase, { histogram, series, fromMillis, toMillis, intervalMillis }) => {
    const leftMillis = intervalMillis === 0 ? 0 : toMillis - fromMillis;
    const debt = {
      row,
      increase,
      histogram,
      series,
      waitMillis: busyMillis.get(row) ?? 0,
      leftMillis,
    };
    pay(debt, Math.max(toMillis, period.startMillis) - fromMillis > lookbackMillis);
  });
  return { debts, leftOut };
}

/**
 * A share of an increase. The shares of an integer sum to it exactly, and keep its ratio to other increases.
 */
export function shareOf(increase: number, share: number): number {
  const isExact = share < 1 && Number.isInteger(increase * fractions);
  return isExact ? Math.round(share * increase * fractions) / fractions : share * increase;
}

/** Divides a histogram's observations into a share and the rest. Integer counts stay integers. */
export function divide(
  histogram: NativeHistogram,
  share: number,
): readonly [part: NativeHistogram, rest?: NativeHistogram] {
  if (share === 1) return [histogram];
  const partOf = (count: number): number =>
    Number.isInteger(count) ? Math.round(count * share) : count * share;
  return [mapCounts(histogram, partOf), mapCounts(histogram, (count) => count - partOf(count))];
}

function mapCounts(histogram: NativeHistogram, map: (count: number) => number): NativeHistogram {
  let count = 0;
  const scale = (observations: number): number => {
    count += map(observations);
    return map(observations);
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
