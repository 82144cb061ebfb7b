/**
 * Decides whether a PromQL expression keeps its value when aggregated series replace the series it
 * reads.
 *
 * Values are compared at the aggregate's resolution: at the end of each window, and for `rate()`
 * within the error of Prometheus' extrapolation. Anything not known to stay the same counts as a
 * change.
 */
import { type AggregateOutput, defaultLatenessMillis, type Quantity } from "@quorate/rules";
import { offsetFor } from "../delay/result-age.ts";
import { nameLabel } from "../labels.ts";
import { hasLabel } from "./label-set.ts";
import type { Duration, Timing, Use } from "./uses.ts";

/** An aggregation whose output series replace their input series under the same metric name. */
export interface Replacement {
  /** The input labels that the output series lack, and the labels that the rule sets. */
  readonly removedLabels: readonly string[];
  /** The input labels that the output series keep unchanged. */
  readonly keptLabels: readonly string[];
  readonly output: AggregateOutput["type"];
  /** The rule's `over`: what the operator aggregates from each series. @default "values" */
  readonly over?: Quantity["type"];
  /** The type that the aggregator treats the input series as. */
  readonly type: "counter" | "gauge";
  readonly intervalMillis: number;
  /** The delay between the end of a window and the sending of its result. @default 15 s */
  readonly latenessMillis?: number;
  /**
   * The scrape interval set in Grafana's data source; used for `$__rate_interval`. @default 15 s
   */
  readonly scrapeIntervalMillis?: number;
  /** The timing of the input series' samples, as far as it is known. @default none */
  readonly cadences?: readonly Cadence[] | undefined;
}

/** The timing of a metric's samples from one job. */
export interface Cadence {
  readonly job: string;
  /** The interval between samples; undefined if there are too few samples to tell. */
  readonly everyMillis: number | undefined;
  /** The delay between a sample's timestamp and its arrival. */
  readonly lateMillis: number;
}

/** The advice for a counter that neither its name nor its metadata identifies as one. */
export const counterAdvice = 'counters need "type: counter" in their rule';

/**
 * Five minutes is both Prometheus' lookback delta and the shortest time range that Grafana offers.
 */
const fiveMinutes = 300_000;
/**
 * The samples that a `rate()` range should hold: the usual advice, which `$__rate_interval` also
 * follows.
 */
export const samplesPerRange = 4;
/**
 * The largest relative error in a rate that is tolerated when a window has one scrape more or less.
 */
const rateTolerance = 0.1;

/**
 * Explains why an expression's value changes, as a phrase to follow the selector; undefined if it
 * stays the same.
 */
export function whyValueChanges(use: Use, given: Replacement): string | undefined {
  // A receiver removes this label when it deduplicates, so no reader sees it on the inputs either.
  const removedLabels = given.removedLabels.filter((label) => label !== "__replica__");
  const replacement = { ...given, removedLabels };
  return (
    whyLabelsDiffer(use, replacement) ??
    (use.merge === "presence" ? undefined : whyValuesDiffer(use, replacement)) ??
    whyTooSparse(use, replacement) ??
    whyOutOfStep(use, replacement) ??
    (use.merge === "presence" ? undefined : whyBetweenWindows(use, replacement))
  );
}

/**
 * Explains why samples would arrive too late for their windows, as a phrase to follow a metric
 * name. Returns undefined if they arrive in time.
 */
export function whyTooLate({
  cadences = [],
  latenessMillis = defaultLatenessMillis,
}: Pick<Replacement, "cadences" | "latenessMillis">): string | undefined {
  const lateMillis = Math.max(0, ...cadences.map((each) => each.lateMillis));
  if (lateMillis <= latenessMillis) return undefined;
  const seconds = Math.floor(lateMillis / 1000);
  return `has samples that come ${seconds}s after their time, so a rule needs a longer lateness`;
}

/** Stands for the labels of a supposed series that nobody mentions, which a rule with `by` removes. */
export const otherLabel = "any_other";

function whyLabelsDiffer(use: Use, { removedLabels, keptLabels }: Replacement): string | undefined {
  if (removedLabels.length === 0) return undefined;
  if (use.obstacle !== undefined) return `goes through ${use.obstacle} series by series`;
  const lost = removedLabels.find((label) => hasLabel(use.labels, label));
  if (lost === otherLabel) return "keeps labels that the rule removes";
  if (lost !== undefined) {
    const isNamed = use.labels.kind === "only" || use.merge !== "none";
    return isNamed ? `needs the label ${lost}` : `is read series by series, with the label ${lost}`;
  }
  const set = use.overwrittenLabels.find((each) => each === nameLabel || keptLabels.includes(each));
  return set === undefined ? undefined : `can have series that collide once ${set} is overwritten`;
}

function whyValuesDiffer(use: Use, replacement: Replacement): string | undefined {
  const { merge, reading } = use;
  const { output, over = "values", type, removedLabels } = replacement;
  const isAlone = removedLabels.length === 0;
  const isTotal =
    output === "total" ||
    output === "total_prometheus" ||
    (output === "sum" && over === "values" && type === "counter");
  const made = isTotal ? "sum" : output;
  const what = over === "values" || isTotal ? made : `${made} over ${over}`;
  if (!isAlone && merge !== made) return `is merged by ${merge}(), but becomes a ${what}`;
  if (!isAlone && !["sum", "min", "max"].includes(merge))
    return `is merged by ${merge}(), which cannot be computed in two steps`;
  const isIncrease = reading.function === "rate" || reading.function === "increase";
  if (isTotal) {
    if (isIncrease) return undefined;
    if (reading.function === "irate") return whyIrateDiffers(use, replacement);
    return reading.function === undefined
      ? "is read without rate(), but a sum of counters adds up their increases, not their values"
      : `is read by ${reading.function}(), which gives a different value for a sum of counters`;
  }
  const isLatest = over === "values" && ["sum", "min", "max", "avg"].includes(output);
  if (reading.function === undefined) {
    if (reading.range !== undefined) return "is read sample by sample";
    return isLatest || (isAlone && output === "last") ? undefined : `becomes a ${what}`;
  }
  const isExtreme = (output === "min" || output === "max") && over === "samples";
  if (isExtreme && reading.function === `${output}_over_time`) return undefined;
  if (isIncrease && isAlone && output === "last") return undefined;
  return `is read by ${reading.function}(), which gives a different value for a ${what}${isIncrease ? ` of gauges; ${counterAdvice}` : ""}`;
}

/**
 * Objects unless each window holds exactly one scrape. Only then do the last two results span the
 * same increases as the last two samples of each input series, which is all that `irate()` reads.
 */
function whyIrateDiffers(use: Use, replacement: Replacement): string | undefined {
  const { intervalMillis, scrapeIntervalMillis = 15_000 } = replacement;
  const measured = cadencesOf(use, replacement).flatMap(({ everyMillis }) => everyMillis ?? []);
  const other = (measured.length > 0 ? measured : [scrapeIntervalMillis]).find(
    (each) => each !== intervalMillis,
  );
  return other === undefined
    ? undefined
    : `is read by irate(), which keeps its value only if the interval is that of the scrapes, ${other / 1000}s`;
}

/** Returns the timing of the jobs that a selector can read. */
function cadencesOf({ matchers }: Use, { cadences = [] }: Replacement): readonly Cadence[] {
  return cadences.filter(({ job }) =>
    matchers.every((each) => each.label !== "job" || each.matches(job)),
  );
}

/**
 * Whether a selector has just the offset that is advised in place of `rule_query_offset`. It asks
 * for the newest result that has surely arrived, not for a certain instant.
 */
export function waitsForResults({ reading }: Use, latenessMillis = defaultLatenessMillis): boolean {
  return (
    reading.shifts?.length === 1 &&
    reading.subqueryStep === undefined &&
    reading.shifts[0] === offsetFor(latenessMillis)
  );
}

/**
 * Objects to an offset, step or range that is not a multiple of the interval. Rates are exempt,
 * because a rate barely changes when it is read slightly earlier.
 */
function whyBetweenWindows(
  use: Use,
  { intervalMillis, latenessMillis }: Replacement,
): string | undefined {
  const { reading } = use;
  if (reading.function === "rate" || reading.function === "increase") return undefined;
  const shifts = waitsForResults(use, latenessMillis) ? [] : (reading.shifts ?? []);
  const odd = [...shifts, reading.range].find(
    (each) => typeof each === "number" && each % intervalMillis !== 0,
  );
  return typeof odd === "number"
    ? `has an offset, step or range of ${odd / 1000}s, which is no multiple of the interval of ${intervalMillis / 1000}s`
    : undefined;
}

/**
 * Objects if the interval is not a multiple of the scrape interval. Windows then hold different
 * numbers of scrapes, and a steady rate appears to fluctuate.
 */
function whyOutOfStep(use: Use, replacement: Replacement): string | undefined {
  const { intervalMillis } = replacement;
  const cadences = cadencesOf(use, replacement);
  const { function: reader, range } = use.reading;
  const isIncrease = range !== undefined && (reader === "rate" || reader === "increase");
  const spanMillis = isIncrease
    ? durationMillis(range, use.timing, replacement.scrapeIntervalMillis) - intervalMillis
    : Infinity;
  const odd = cadences
    .flatMap(({ everyMillis }) => everyMillis ?? [])
    .find((each) => intervalMillis % each !== 0 && each > rateTolerance * spanMillis);
  return odd === undefined
    ? whyTooLate({ ...replacement, cadences })
    : `has a sample every ${odd / 1000}s, so its rate would rise and fall unless the interval is a multiple of that`;
}

/**
 * Converts a duration to milliseconds. A Grafana variable gives the smallest value that it can
 * have.
 */
export function durationMillis(
  duration: Duration,
  timing: Timing = {},
  scrapeIntervalMillis = 15_000,
): number {
  const stepMillis = Math.min(scrapeIntervalMillis, timing.minIntervalMillis ?? Infinity);
  if (duration === "dashboardRange") return Math.min(fiveMinutes, timing.rangeMillis ?? Infinity);
  if (duration === "rateInterval") return samplesPerRange * stepMillis;
  if (duration !== "unknown") return duration;
  return Math.min(stepMillis, timing.panelIntervalMillis ?? Infinity);
}

function whyTooSparse(use: Use, replacement: Replacement): string | undefined {
  const {
    intervalMillis,
    latenessMillis = defaultLatenessMillis,
    scrapeIntervalMillis = 15_000,
  } = replacement;
  const { reading, timing: { pendingMillis = 0 } = {} } = use;
  const every = `a sample every ${intervalMillis / 1000}s`;
  const millisOf = (duration: Duration): number =>
    durationMillis(duration, use.timing, scrapeIntervalMillis);
  const { range, subqueryStep: step } = reading;
  if (step !== undefined && millisOf(step) < intervalMillis)
    return `is in a subquery with shorter steps than ${every}`;
  // An alert's `for` must span several samples; otherwise a single value decides whether it fires.
  const isBrief = pendingMillis > 0 && pendingMillis < samplesPerRange * intervalMillis;
  if (
    range === undefined &&
    use.merge !== "presence" &&
    isBrief &&
    intervalMillis > scrapeIntervalMillis
  )
    return `is in an alert with "for: ${pendingMillis / 1000}s", which needs more than ${every}`;
  if (range === undefined)
    return intervalMillis + latenessMillis < fiveMinutes
      ? undefined
      : `has gaps with ${every}: Prometheus looks back only five minutes`;
  const needed = Math.max(samplesPerRange * intervalMillis, 2 * intervalMillis + latenessMillis);
  if (millisOf(range) >= needed) return undefined;
  const length = `${typeof range === "number" ? "" : "a variable that can be "}${millisOf(range) / 1000}s`;
  return `has a range of ${length}, but needs ${needed / 1000}s with ${every}`;
}
