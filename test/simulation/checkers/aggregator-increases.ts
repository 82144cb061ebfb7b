/**
 * What each sample of a counter adds to a total, at least and at most, and in which windows. Both bounds are the
 * increase since the sample before, as in PromQL, except where the manual's "What the results mean" leaves a choice.
 */
import type { AggregatorTiming } from "../history/aggregator-history.ts";
import type { Terms } from "../history/aggregator-terms.ts";
import { endOf, isRegular, type Point, type Series, spacing } from "./aggregator-inputs.ts";

export type Bounds = readonly [lower: number, upper: number];

/** The part of one sample in a total. */
export interface Increase {
  /** The ends of the first and the last window in which it can count. */
  readonly firstMillis: number;
  readonly lastMillis: number;
  /** @param sinceMillis - The earliest and the latest time of the result before its own window. */
  bounds(sinceMillis: Bounds): Bounds;
}

/** A counter that returns adds its share of the time since the last result, and of at most so many scrapes more. */
const returnScrapes = 3.5;

/** The increases of a counter, for the windows from one cut-over to the next. @param terms - Those of the first */
export function increasesOf(
  series: Series,
  terms: Terms,
  timing: AggregatorTiming,
): readonly Increase[] {
  const finite = series.filter(({ value }) => Number.isFinite(value));
  const isAbsorbable = (point: Point): boolean => mayBeSkipped(point, terms);
  return finite.slice(1).map((point, index): Increase => {
    const before = finite[index] ?? point;
    const growth = growthOf(before, point);
    // The next sample that arrives for sure brings the increase of those that do not.
    const next = finite.slice(index + 1).find((each) => !isAbsorbable(each));
    const firstMillis = endOf(point.atMillis, timing);
    const lastMillis = endOf(countedMillis(point, next), timing);
    const baselines = finite.slice(0, index + 1);
    const sure = baselines.findLastIndex((each) => !isAbsorbable(each));
    const isOwed = !isAbsorbable(point) && (!point.isLate || terms.rule?.keepsTotal === true);
    const share = (from: Point, since: Bounds) =>
      shareOf(series, [from, point], since, terms, timing);
    const bounds = (since: Bounds): Bounds => {
      const lowers = baselines
        .slice(sure)
        .map((from) => growthOf(from, point) * share(from, since)[0]);
      const upper = growth * (point.isLate ? 1 : share(before, since)[1]);
      return [isOwed && sure >= 0 ? Math.floor(Math.min(...lowers)) : 0, Math.ceil(upper)];
    };
    return { firstMillis, lastMillis, bounds };
  });
}

/** A fall is a reset, also across staleness markers. */
function growthOf(from: Point, to: Point): number {
  const [before, after] = [Number(from.value), Number(to.value)];
  return after < before ? after : after - before;
}

/** Whether the owner may go from the sample before this one straight to the one after it. */
function mayBeSkipped(point: Point, { knownMillis }: Terms): boolean {
  const isDoubtful = point.ackedMillis === Infinity || (point.isLate && point.isOvertaken);
  return isDoubtful || point.atMillis < knownMillis;
}

/** The latest time at which the increase of a sample counts: a late one counts in the first window that is open. */
function countedMillis(point: Point, next: Point | undefined): number {
  const ownOf = ({ isLate, ackedMillis, atMillis }: Point) => (isLate ? ackedMillis : atMillis);
  if (next === undefined) return ownOf(point);
  return point.ackedMillis === Infinity ? ownOf(next) : Math.max(ownOf(point), ownOf(next));
}

/**
 * The share that counts of the increase between two samples. It is less than 1 only if scrapes are missing in
 * between, and the total has had a result meanwhile.
 */
function shareOf(
  series: Series,
  [from, to]: readonly [Point, Point],
  [earliestMillis, latestMillis]: Bounds,
  terms: Terms,
  timing: AggregatorTiming,
): Bounds {
  if (terms.rule?.keepsTotal === true) return [1, 1];
  const { atMillis, scrapeMillis } = to;
  // NaN and Inf add nothing, but they are no gap.
  const values = series.filter(
    (each) =>
      each.value !== "stale" &&
      each.atMillis < atMillis &&
      (each === from || !mayBeSkipped(each, terms)),
  );
  const last = values.at(-1) ?? from;
  const gapMillis = atMillis - last.atMillis;
  if (gapMillis <= spacing.max * scrapeMillis) return [1, 1];
  // Where a gap began is known only as well as the interval of the series, which earlier gaps lengthen.
  const spacings = values.slice(1).flatMap((each, index) => {
    const before = values[index] ?? each;
    const isMarked = series[series.indexOf(before) + 1]?.value === "stale";
    return isMarked ? [] : each.atMillis - before.atMillis;
  });
  const slackMillis = Math.max(0, 1.1 * (spacings.at(-1) ?? 0) - spacing.min * scrapeMillis);
  const startMillis = endOf(atMillis, timing) - timing.windowMillis;
  const wasSilent = latestMillis <= last.atMillis + 1 && slackMillis < scrapeMillis / 2;
  if (wasSilent || last.atMillis - slackMillis >= startMillis) return [1, 1];
  const lower = (atMillis - latestMillis) / (gapMillis + slackMillis);
  const upper = (atMillis - earliestMillis + returnScrapes * scrapeMillis) / gapMillis;
  const isRecognized = isRegular(series, series.indexOf(last), terms);
  return [Math.min(1, lower), isRecognized ? Math.min(1, upper) : 1];
}
