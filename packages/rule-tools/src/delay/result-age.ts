/**
 * Says how old an output series' newest result can be when a query runs, and what that does to
 * PromQL's functions of a range.
 *
 * ```text
 *  result     result     window ends   query    that window's result arrives
 * ───●──────────●────────────○───────────┬─────────┬──►
 *               ├─ interval ─┼─── lag ───┤
 * ```
 *
 * The lag is at most the lateness and the time to send, less any offset of the query. The formulas
 * follow `extrapolatedRate` in Prometheus' `promql/functions.go`.
 */

/** The timing of the series of one metric that a selector reads. */
export interface Stream {
  readonly metric: string;
  /** The interval of the rule; 0 for series that are not aggregated. */
  readonly intervalMillis: number;
  readonly latenessMillis: number;
}

/** The stream of series that pass through. */
export const rawStream: Stream = { metric: "", intervalMillis: 0, latenessMillis: 0 };

/** The time from closing a window until the receiver has its results. */
export const sendingMillis = 1_000;
/** The most time that a recommended offset allows for a change of leader. */
const takeoverMillis = 15_000;
/**
 * Prometheus extrapolates to a range's end only from a sample that is less than 1.1 intervals old.
 */
const extrapolatedIntervals = 1.1;

/**
 * The lag of a stream's newest window, for a query that is evaluated `offsetMillis` in the past.
 */
export function lagOf({ intervalMillis, latenessMillis }: Stream, offsetMillis: number): number {
  return intervalMillis === 0 ? 0 : Math.max(0, latenessMillis + sendingMillis - offsetMillis);
}

/**
 * The query offset to recommend: it covers the lateness and a change of leader, in steps of 5 s.
 */
export function offsetFor(latenessMillis: number): number {
  const millis = latenessMillis + sendingMillis + Math.min(latenessMillis, takeoverMillis);
  return Math.ceil(millis / 5_000) * 5_000;
}

/**
 * How many milliseconds of its range a function can fail to count, because results are still to
 * come.
 */
export function uncountedMillis(name: string, intervalMillis: number, lagMillis: number): number {
  if (name === "sum_over_time" || name === "count_over_time")
    return Math.ceil(lagMillis / intervalMillis) * intervalMillis;
  const isShort = intervalMillis + lagMillis > extrapolatedIntervals * intervalMillis;
  return isExtrapolating(name) && isShort ? intervalMillis / 2 + lagMillis : 0;
}

/** The shortest range that always holds as many results as a function needs. */
export function shortestRange(name: string, intervalMillis: number, lagMillis: number): number {
  return (name.endsWith("_over_time") ? 1 : 2) * intervalMillis + lagMillis;
}

/** Whether a function scales the change between its first and last sample up to the whole range. */
export function isExtrapolating(name: string): boolean {
  return name === "rate" || name === "increase" || name === "delta";
}
