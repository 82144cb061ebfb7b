/**
 * What each sample of a counter adds to a total, and when. That is the increase since the sample
 * before, as in PromQL.
 */
import type { AggregatorTiming } from "../history/aggregator-history.ts";
import type { Terms } from "../history/aggregator-terms.ts";
import { endOf, type Point, type Series, spacing } from "./aggregator-inputs.ts";

/** The part of one sample in a total. Windows are named by their ends. */
export interface Increase {
  /** The window of its sample, and the last one in which it can count. */
  readonly ownMillis: number;
  readonly lastMillis: number;
  /** The window in which it began to build up; undefined if it is on time and follows no gap. */
  readonly beganMillis: number | undefined;
  /** When its sample, or a newer one that brings it too, was first sent. */
  readonly sentMillis: number;
  /** The least and the most that it adds. */
  readonly least: number;
  readonly most: number;
}

/**
 * The increases of a counter, for the windows from one cut-over to the next.
 * @param terms - Those of the first
 */
export function increasesOf(
  series: Series,
  terms: Terms,
  timing: AggregatorTiming,
): readonly Increase[] {
  const finite = series.filter(({ value }) => Number.isFinite(value));
  const isAbsorbable = (point: Point): boolean => mayBeSkipped(point, terms);
  return finite.slice(1).map((point, index) => {
    const before = finite[index] ?? point;
    // The next sample that arrives for sure brings the increase of those that do not.
    // If none is sure, the last one that the owner may have had can.
    const later = finite.slice(index + 1);
    const next =
      later.find((each) => !isAbsorbable(each)) ??
      later.findLast(({ atMillis, ackedMillis }) => {
        return atMillis < terms.knownMillis && ackedMillis < Infinity;
      });
    const baselines = finite.slice(0, index + 1);
    const sure = baselines.findLastIndex((each) => !isAbsorbable(each));
    const lowers = baselines.slice(sure).map((from) => growthOf(from, point));
    const fromMillis = (baselines[Math.max(0, sure)] ?? point).atMillis;
    const hasGap = point.atMillis - fromMillis > spacing.max * point.scrapeMillis;
    const isUsual = !hasGap && !point.isLate && !isAbsorbable(point);
    return {
      ownMillis: endOf(point.atMillis, timing),
      lastMillis: endOf(countedMillis(point, next), timing),
      beganMillis: isUsual ? undefined : endOf(fromMillis, timing),
      sentMillis: Math.min(...later.map((each) => each.sentMillis)),
      least: !isAbsorbable(point) && sure >= 0 ? Math.min(...lowers) : 0,
      most: growthOf(before, point),
    };
  });
}

/** A fall is a reset, also across staleness markers. */
function growthOf(from: Point, to: Point): number {
  const before = Number(from.value);
  const after = Number(to.value);
  return after < before ? after : after - before;
}

/** Whether the owner may go from the sample before this one straight to the one after it. */
function mayBeSkipped(point: Point, { knownMillis }: Terms): boolean {
  const isDoubtful = point.ackedMillis === Infinity || (point.isLate && point.isOvertaken);
  return isDoubtful || point.atMillis < knownMillis;
}

/**
 * The latest time at which the increase of a sample counts: a late one counts in the first window
 * that is open.
 */
function countedMillis(point: Point, next: Point | undefined): number {
  const ownOf = ({ isLate, ackedMillis, atMillis }: Point) => (isLate ? ackedMillis : atMillis);
  if (next === undefined) return ownOf(point);
  return point.ackedMillis === Infinity ? ownOf(next) : Math.max(ownOf(point), ownOf(next));
}
