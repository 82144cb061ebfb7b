/**
 * Whether an expression keeps its value when aggregates take the place of the series that it reads.
 *
 * "The same value" is meant at the resolution of the aggregate: at the end of each window, and for
 * `rate()` within what Prometheus extrapolates. Whatever is not known to be the same counts as a change.
 */
import type { AggregateOutput, Quantity } from "@quorate/rules";
import { nameLabel } from "../labels.ts";
import { hasLabel } from "./label-set.ts";
import type { Duration, Use } from "./uses.ts";

/** Aggregates that have the name of their inputs, which are dropped. */
export interface Replacement {
  /** Labels of the inputs that the results lack, and labels that the rule sets. */
  readonly removedLabels: readonly string[];
  /** The other labels of the inputs. */
  readonly keptLabels: readonly string[];
  readonly output: AggregateOutput["type"];
  /** @default "values" */
  readonly over?: Quantity["type"];
  /** What the aggregator takes the inputs for. */
  readonly type: "counter" | "gauge";
  readonly intervalMillis: number;
  /** How long after its window a result is sent. @default 15 s */
  readonly latenessMillis?: number;
  /** As Grafana's data source has it, which makes `$__rate_interval` of it. @default 15 s */
  readonly scrapeIntervalMillis?: number;
  /** Of the inputs, as far as they are known. @default none */
  readonly cadences?: readonly Cadence[] | undefined;
}

/** When the samples of a metric come from one job. */
export interface Cadence {
  readonly job: string;
  /** Undefined if there are too few to tell. */
  readonly everyMillis: number | undefined;
  /** They come so long after their timestamps. */
  readonly lateMillis: number;
}

/** For counters that neither their name nor their metadata gives away. */
export const counterAdvice = 'counters need "type: counter" in their rule';

/** How far back Prometheus looks for the latest sample, and Grafana's shortest range of time. */
const fiveMinutes = 300_000;
/** The usual advice for `rate()`, and what `$__rate_interval` provides for. */
const samplesPerRange = 4;
/** By so much one scrape more or less may move a rate. */
const rateTolerance = 0.1;

/** @returns Why the value changes, to follow the selector's text; undefined if it does not. */
export function whyValueChanges(use: Use, replacement: Replacement): string | undefined {
  return (
    whyLabelsDiffer(use, replacement) ??
    (use.merge === "presence" ? undefined : whyValuesDiffer(use, replacement)) ??
    whyTooSparse(use, replacement) ??
    whyOutOfStep(use, replacement) ??
    (use.merge === "presence" ? undefined : whyBetweenWindows(use, replacement))
  );
}

/** @returns Why samples would miss their windows, to follow a name; undefined if they would not. */
export function whyTooLate({
  cadences = [],
  latenessMillis = 15_000,
}: Pick<Replacement, "cadences" | "latenessMillis">): string | undefined {
  const lateMillis = Math.max(0, ...cadences.map((each) => each.lateMillis));
  if (lateMillis <= latenessMillis) return undefined;
  const seconds = Math.floor(lateMillis / 1000);
  return `has samples that come ${seconds}s after their time, so a rule needs a longer lateness`;
}

function whyLabelsDiffer(use: Use, { removedLabels, keptLabels }: Replacement): string | undefined {
  if (removedLabels.length === 0) return undefined;
  if (use.obstacle !== undefined) return `goes through ${use.obstacle} series by series`;
  const lost = removedLabels.find((label) => hasLabel(use.labels, label));
  if (lost !== undefined) {
    const isNamed = use.labels.kind === "only" || use.merge !== "none";
    return isNamed ? `needs the label ${lost}` : `is read series by series, with the label ${lost}`;
  }
  const set = use.overwrittenLabels.find((each) => each === nameLabel || keptLabels.includes(each));
  return set === undefined ? undefined : `can have series that collide once ${set} is overwritten`;
}

function whyValuesDiffer({ merge, reading }: Use, replacement: Replacement): string | undefined {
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
    return `is merged by ${merge}(), which cannot be taken in two steps`;
  const isGrowth = reading.function === "rate" || reading.function === "increase";
  if (isTotal) {
    if (isGrowth) return undefined;
    return reading.function === undefined
      ? "is read without rate(), but a sum of counters only grows as they do: it has another value"
      : `is read by ${reading.function}(), which gives another value of a sum of counters`;
  }
  const isLatest = over === "values" && ["sum", "min", "max", "avg"].includes(output);
  if (reading.function === undefined) {
    if (reading.range !== undefined) return "is read sample by sample";
    return isLatest || (isAlone && output === "last") ? undefined : `becomes a ${what}`;
  }
  const isExtreme = (output === "min" || output === "max") && over === "samples";
  if (isExtreme && reading.function === `${output}_over_time`) return undefined;
  if (isGrowth && isAlone && output === "last") return undefined;
  return `is read by ${reading.function}(), which gives another value of a ${what}${isGrowth ? ` of gauges; ${counterAdvice}` : ""}`;
}

/** A rate is nearly the same a little earlier; a value or an extreme is not. */
function whyBetweenWindows({ reading }: Use, { intervalMillis }: Replacement): string | undefined {
  if (reading.function === "rate" || reading.function === "increase") return undefined;
  const odd = [...(reading.shifts ?? []), reading.range].find(
    (each) => typeof each === "number" && each % intervalMillis !== 0,
  );
  return typeof odd === "number"
    ? `has an offset, step or range of ${odd / 1000}s, which is no multiple of the interval of ${intervalMillis / 1000}s`
    : undefined;
}

/** Windows that do not all get as many scrapes make a steady rate rise and fall. */
function whyOutOfStep(use: Use, replacement: Replacement): string | undefined {
  const { intervalMillis } = replacement;
  const cadences = (replacement.cadences ?? []).filter(({ job }) =>
    use.matchers.every((each) => each.label !== "job" || each.matches(job)),
  );
  const { function: reader, range } = use.reading;
  const isGrowth = range !== undefined && (reader === "rate" || reader === "increase");
  const spanMillis = isGrowth ? durationMillis(range, use, replacement) - intervalMillis : Infinity;
  const odd = cadences
    .flatMap(({ everyMillis }) => everyMillis ?? [])
    .find((each) => intervalMillis % each !== 0 && each > rateTolerance * spanMillis);
  return odd === undefined
    ? whyTooLate({ ...replacement, cadences })
    : `has a sample every ${odd / 1000}s, so its rate would rise and fall unless the interval is a multiple of that`;
}

/** The least that a duration can be. */
function durationMillis(
  duration: Duration,
  { timing = {} }: Use,
  { scrapeIntervalMillis = 15_000 }: Replacement,
): number {
  const stepMillis = Math.min(scrapeIntervalMillis, timing.minIntervalMillis ?? Infinity);
  if (duration === "dashboardRange") return Math.min(fiveMinutes, timing.rangeMillis ?? Infinity);
  if (duration === "rateInterval") return samplesPerRange * stepMillis;
  return duration === "unknown" ? stepMillis : duration;
}

function whyTooSparse(use: Use, replacement: Replacement): string | undefined {
  const { intervalMillis, latenessMillis = 15_000, scrapeIntervalMillis = 15_000 } = replacement;
  const { reading, timing: { pendingMillis = 0 } = {} } = use;
  const every = `a sample every ${intervalMillis / 1000}s`;
  const millisOf = (duration: Duration): number => durationMillis(duration, use, replacement);
  const { range, subqueryStep: step } = reading;
  if (step !== undefined && millisOf(step) < intervalMillis)
    return `is in a subquery with shorter steps than ${every}`;
  // One value would stand for too much of the time that the condition must hold.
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
