/**
 * What each sample of a counter adds to a total, and when. That is the increase since the sample before, as in
 * PromQL. The increase of a gap counts at its own rate, from the last result or the end of the gap before it.
 */
import type { AggregatorTiming } from "../history/aggregator-history.ts";
import type { Terms } from "../history/aggregator-terms.ts";
import { endOf, isRegular, type Point, type Series, spacing } from "./aggregator-inputs.ts";

export type Bounds = readonly [lower: number, upper: number];

/** The part of one sample in a total. */
export interface Increase {
  /** The end of the first window in which it can count. */
  readonly firstMillis: number;
  /** When its sample, or a newer one that brings it too, was first sent. */
  readonly sentMillis: number;
  /** The increase has counted in full at the first result from this time on. */
  readonly lastMillis: number;
  /** Whether it may be spread over several windows, which then have results even if all inputs have ended. */
  readonly maySpread: boolean;
  /** The least and the most that it adds in the end. */
  readonly bounds: Bounds;
  /**
   * @param sinceMillis - The earliest and the latest time of the result before its own window.
   * @returns The share of it that has counted at a result before `lastMillis`.
   */
  course(sinceMillis: Bounds): (atMillis: number) => Bounds;
}

/** The increases of a counter, for the windows from one cut-over to the next. @param terms - Those of the first */
export function increasesOf(
  series: Series,
  terms: Terms,
  timing: AggregatorTiming,
): readonly Increase[] {
  const finite = series.filter(({ value }) => Number.isFinite(value));
  const isAbsorbable = (point: Point): boolean => mayBeSkipped(point, terms);
  /** The time by which the gaps so far are spread for sure, and the bounds on that time by the results. */
  let [spreadMillis, busyMillis]: [number, Bounds] = [-Infinity, [-Infinity, -Infinity]];
  const all = finite.slice(1).map((point, index) => {
    const before = finite[index] ?? point;
    // The next sample that arrives for sure brings the increase of those that do not.
    const next = finite.slice(index + 1).find((each) => !isAbsorbable(each));
    const firstMillis = endOf(point.atMillis, timing);
    const countedEndMillis = endOf(countedMillis(point, next), timing);
    const baselines = finite.slice(0, index + 1);
    const sure = baselines.findLastIndex((each) => !isAbsorbable(each));
    const lowers = baselines.slice(sure).map((from) => growthOf(from, point));
    const isOwed = !isAbsorbable(point) && sure >= 0;
    const bounds: Bounds = [isOwed ? Math.min(...lowers) : 0, growthOf(before, point)];
    const gap = gapBefore(series, point, terms, timing);
    const isDoubtful = point.isLate || isAbsorbable(point);
    const isPast = countedEndMillis <= (terms.freshMillis ?? -Infinity);
    const maySpread = terms.rule?.keepsTotal !== true && !isPast && (isDoubtful || gap.mayReachIn);
    if (maySpread) spreadMillis = Math.max(spreadMillis, countedEndMillis) + gap.millis;
    const earlier = firstMillis < terms.endMillis;
    const increase = {
      ...{ firstMillis, maySpread, bounds, isDoubtful },
      sentMillis: Math.min(...finite.slice(index + 1).map((each) => each.sentMillis)),
      // A result in which samples break off lies before the end of its window.
      lastMillis: maySpread ? spreadMillis : countedEndMillis - timing.windowMillis + 2,
      course: ([earliest, latest]: Bounds): ((atMillis: number) => Bounds) => {
        if (maySpread && (isDoubtful || earlier)) busyMillis = [busyMillis[0], increase.lastMillis];
        if (!maySpread || isDoubtful || earlier) return () => [0, 1];
        const from = [Math.max(earliest, busyMillis[0]), Math.max(latest, busyMillis[1])] as const;
        if (bounds[1] > 0 || !gap.isCertain)
          busyMillis = [gap.isCertain ? from[0] + gap.millis : busyMillis[0], from[1] + gap.millis];
        const shareAt = (millis: number) => Math.min(1, Math.max(0, millis / gap.millis));
        return (at) => [shareAt(at - from[1]), gap.isCertain ? shareAt(at - from[0]) : 1];
      },
    };
    return increase;
  });
  // Late samples that arrive together are spread as one, and so are skipped ones with the sample after them.
  for (let index = all.length - 2; index >= 0; index--) {
    const [own, next] = [all[index], all[index + 1]];
    if (own?.isDoubtful === true && next?.maySpread === true) own.lastMillis = next.lastMillis;
  }
  return all;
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

/** The longest time since the sample before that the owner may see, and whether that is a gap from an earlier window. */
function gapBefore(series: Series, point: Point, terms: Terms, timing: AggregatorTiming) {
  const { atMillis, scrapeMillis } = point;
  // NaN and Inf add nothing, but they are no gap.
  const values = series.filter((each) => each.value !== "stale" && each.atMillis < atMillis);
  const last = values.findLast((each) => !mayBeSkipped(each, terms)) ?? values[0] ?? point;
  const millis = atMillis - last.atMillis;
  const startMillis = endOf(atMillis, timing) - timing.windowMillis;
  const mayReachIn = millis > spacing.max * scrapeMillis && last.atMillis < startMillis;
  const index = series.indexOf(last);
  // A staleness marker shows the gap, unless an earlier one without a marker has lengthened the series' interval.
  const isMarked = series.slice(0, index + 2).every((each, at) => {
    const before = series[at - 1] ?? each;
    const isNext = each.atMillis - before.atMillis <= spacing.max * scrapeMillis;
    const isKnown = !each.isLate && each.atMillis >= terms.knownMillis;
    return (
      isKnown && (isNext || before.value === "stale") && (at <= index || each.value === "stale")
    );
  });
  const isCertain = last === values.at(-1) && (isMarked || isRegular(series, index, terms));
  return { millis, mayReachIn, isCertain };
}
