/**
 * Keeps aside the increases that built up over more time than one window, because a target could
 * not be scraped or its samples were delayed. Such a late increase has one of three fates:
 *
 * 1. If all inputs of its output are silent, the output waits for them; see `lags.ts`.
 * 2. Otherwise it is written at its true times, into a companion; see `companions.ts`.
 * 3. Where no companion is possible, it counts at once, and `rate()` shows a spike.
 */
import type { Buckets, NativeHistogram } from "@quorate/samples";
import { type Gap, GapTable } from "./gap-table.ts";
import { sumOfActive } from "./histogram-total.ts";
import type { Window } from "./kinds/accumulator.ts";

/**
 * A sample is overdue when the time since the one before it is this many of the series' usual
 * intervals.
 */
const overdueIntervals = 1.5;
/** The shares of an integer increase are rounded to multiples of `1 / fractions`. */
const fractions = 1_024;

/** Whether a series with this usual interval has missed a sample in so much time. */
export function isGap(millis: number, intervalMillis: number): boolean {
  return intervalMillis > 0 && millis > overdueIntervals * intervalMillis;
}

/**
 * The usual interval of an input series at its last gap in the windows that begin by `atMillis`.
 *
 * @returns 0 if it has no gap there.
 */
export function intervalAtGap(windows: readonly Window[], row: number, atMillis: number): number {
  const window = windows.findLast(
    ({ period, gaps }) => period.startMillis <= atMillis && gaps?.timesOf(row) !== undefined,
  );
  return window?.gaps?.timesOf(row)?.intervalMillis ?? 0;
}

/**
 * Whether a gap reaches into a window from before it. A series that has returned in the window has
 * no second one.
 */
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

export function hasGaps({ gaps }: Window): boolean {
  return (gaps?.size ?? 0) > 0;
}

/** Whether a gap has begun by the end of a window, and ends in one of the later ones. */
export function isInGap(
  window: Window | undefined,
  endMillis: number,
  later: readonly Window[],
): boolean {
  return window?.isInGap === true || later.some((each) => hasGapBefore(each, endMillis));
}

/** Whether a gap that ends in a window has begun before a time. */
function hasGapBefore({ gaps }: Window, millis: number): boolean {
  let isEarlier = false;
  gaps?.forEach((_row, _increase, { fromMillis }) => (isEarlier ||= fromMillis < millis));
  return isEarlier;
}

/** Adds the whole increase of a window's gaps to the window itself. */
export function countAtOnce({ gaps, accumulator, period }: Window): void {
  gaps?.forEach((row, increase, { histogram, series }) => {
    if (histogram === undefined) accumulator.add(increase, 1, row, period.endMillis);
    else accumulator.addHistogram?.(histogram, series);
  });
}

/**
 * A share of an increase. The shares of an integer sum to it exactly, and keep its ratio to other
 * increases.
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
  const positive = scaleAll(histogram.positive);
  const negative = scaleAll(histogram.negative);
  const sum = count === 0 ? 0 : (histogram.sum * count) / histogram.count;
  return { ...histogram, count, sum, zeroCount, positive, negative };
}
