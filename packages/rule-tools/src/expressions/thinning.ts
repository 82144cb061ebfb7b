/** Decides whether a PromQL expression still works once the series that it reads are thinned. */
import { durationMillis } from "./replacement.ts";
import type { Duration, Use } from "./uses.ts";

/**
 * A range of so many intervals always holds two samples. One of two intervals does not: the kept
 * samples are not quite evenly spaced, and the newest may still be on its way.
 */
const intervalsPerRange = 3;

/** The functions whose value grows with the number of samples. */
const countingFunctions = ["count_over_time", "sum_over_time"];

/**
 * Explains why a reader does not survive one sample an interval, as a phrase to follow its
 * selector; undefined if it does.
 *
 * @param scrapeIntervalMillis - That of Grafana's data source, for `$__rate_interval`.
 */
export function whyThinningBreaks(
  { reading, timing, merge }: Use,
  intervalMillis: number,
  scrapeIntervalMillis = 15_000,
): string | undefined {
  const { range, subqueryStep, function: reader = "" } = reading;
  const every = `thinned to a sample every ${intervalMillis / 1000}s`;
  const millisOf = (duration: Duration): number =>
    durationMillis(duration, timing, scrapeIntervalMillis);
  if (range === undefined) {
    if (merge === "presence") return undefined;
    if (subqueryStep !== undefined && millisOf(subqueryStep) < intervalMillis)
      return `is in a subquery whose steps repeat a value once it is ${every}`;
    const { pendingMillis = 0 } = timing ?? {};
    return pendingMillis > 0 && pendingMillis < 2 * intervalMillis
      ? `is in an alert with "for: ${pendingMillis / 1000}s", which one sample decides once it is ${every}`
      : undefined;
  }
  if (countingFunctions.includes(reader))
    return `is read by ${reader}(), which gives less once it is ${every}`;
  const neededMillis = intervalsPerRange * intervalMillis;
  if (millisOf(range) >= neededMillis) return undefined;
  const length = `${typeof range === "number" ? "" : "a variable that can be "}${millisOf(range) / 1000}s`;
  return `has a range of ${length}, but needs ${neededMillis / 1000}s once it is ${every}`;
}
