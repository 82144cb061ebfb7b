/** Turns the rules that match an input series into the plans of its outputs. */
import {
  type Aggregate,
  type AggregateOutput,
  type AggregationVersion,
  type AppliedPipeline,
  applyDropPolicies,
  formatStoragePolicy,
  type MatchResult,
  type Metric,
  needsType,
  parseStoragePolicy,
  type RuleOptions,
  type Stage,
  typeOfName,
} from "@quorate/rules";
import type { SeriesKey } from "@quorate/samples";
import { aggregationSpec } from "./aggregation-specs.ts";
import {
  conversionSpecs,
  defaultAggregationsOf,
  increaseSpecs,
  isStep,
  orDefault,
  m3Specs,
} from "./m3-specs.ts";
import { keepsNameOf, type Matched } from "./match.ts";
import type { PassCause, PassedDespite } from "./pass-cause.ts";
import { convertedPolicy, keyOfId, type Plan, planOf, type Timing } from "./plan.ts";
import type { OutputSpec, SeriesType } from "./output-spec.ts";

/** The aggregator's settings that affect planning. */
export interface PlanOptions {
  /** Whether input series pass through to the receivers, unless a rule drops or replaces them. */
  readonly passesOriginals: boolean;
  /** The default lateness: how long a window stays open after its end. A rule can ask for more. */
  readonly latenessMillis: number;
  /**
   * The storage policies that receivers ask for. An M3 rule is computed at their resolutions, and
   * always at its own finest resolution.
   */
  readonly storagePolicies?: readonly string[] | undefined;
}

/** An input series, with everything about it that planning needs. */
export interface PlannedSeries {
  readonly metric: Metric;
  /** The labels of `metric`, encoded as a series key. */
  readonly key: SeriesKey;
  readonly stream: string;
  readonly tenant: string;
  /** The type; undefined if neither the sender nor the name tells it. */
  readonly type: SeriesType | undefined;
  /**
   * `fromMillis` is the latest time at which a change took effect in the rules that can apply to
   * the series. `waitedMillis` is the time until which the windows from before that change stay
   * open.
   */
  readonly scope: { readonly fromMillis: number; readonly waitedMillis: number };
}

/**
 * The outcome of planning one input series: the outputs it goes into, and whether it passes
 * through.
 */
export interface Planned {
  readonly plans: readonly Plan[];
  /** Whether the samples of the series pass through to the receivers unchanged. */
  readonly isPassedOn: boolean;
  /**
   * Whether some plan is specific to this input series, so that other series cannot reuse the list
   * of plans.
   */
  readonly isOwn: boolean;
  /**
   * Whether rules match the series, but none of their outputs is defined for its type, such as
   * `max` of a native histogram.
   */
  readonly isUnfit: boolean;
  /**
   * Whether an aggregation rule drops the input series, so that only the rule's outputs are sent.
   */
  readonly isReplaced: boolean;
  /**
   * Whether the input series reaches the receivers: unchanged, or converted if Prometheus cannot
   * store it.
   */
  readonly isKept: boolean;
  /**
   * The aggregation rules that match the series but leave out a result. Such a rule does not drop
   * the series. If it keeps the name, the series passes through in place of the result, even
   * without {@link PlanOptions.passesOriginals}, unless a drop rule matches it.
   */
  readonly passedDespite: readonly PassedDespite[];
}

type Source = AppliedPipeline | AggregationVersion;

/** The window length for an M3 rule that names no storage policy. */
const defaultWindowMillis = 60_000;
/**
 * The timing for series that are converted instead of passed through. 10 s is StatsD's usual flush
 * interval.
 */
const convertedWindow: Timing = {
  windowMillis: 10_000,
  delayMillis: 0,
  hold: undefined,
  storagePolicies: [convertedPolicy],
  isFinest: true,
};
/**
 * Caches the window lengths and delays computed for each rule or M3 pipeline, because many input
 * series match the same rule.
 */
const knownTimings = new WeakMap<PlanOptions, WeakMap<Source, readonly Timing[]>>();

/**
 * Plans an input series: decides from its matching rules which outputs it goes into, and whether
 * its samples also pass through.
 */
export function planFor(matched: Matched, series: PlannedSeries, options: PlanOptions): Planned {
  const { result, aggregations: versions } = matched;
  const { key, tenant, metric } = series;
  const plans: Plan[] = [];
  let isOwn = false;
  let hasMatch = false;
  const add = (source: Source, specs: readonly OutputSpec[], stream = ""): void => {
    hasMatch = true;
    const { keepsTotal } = ("snapshot" in source ? source.snapshot.options : source) ?? {};
    for (const each of timingsOf(source, options)) {
      const timing = withHold(each, series.scope, options);
      for (const spec of specs)
        plans.push(
          planOf(spec.key, stream, tenant, keepsTotal ? { ...spec, keepsTotal } : spec, timing),
        );
    }
  };
  let isReplaced = false;
  let isInPlaceOfResult = false;
  const passedDespite: PassedDespite[] = [];
  for (const version of versions) {
    const { name, aggregate, options: ruleOptions = {} } = version.snapshot;
    const type = effectiveType(ruleOptions, series.type);
    const specs: OutputSpec[] = [];
    let cause: PassCause | undefined;
    for (const output of aggregate.outputs) {
      const doubt = doubtOf(aggregate, output, metric, type);
      cause ??= doubt;
      if (doubt !== undefined) continue;
      // An output that needs no type is the same for counters and gauges.
      const spec = aggregationSpec(version, output, metric, type ?? "gauge");
      if (spec !== undefined) specs.push(spec);
      else if (type?.endsWith("-histogram")) cause ??= "unfit_histogram";
    }
    if (specs.length > 0) add(version, specs);
    hasMatch ||= aggregate.outputs.length > 0 && cause !== "unknown_type" && cause !== "quantile";
    // A rule drops an input series only if all the rule's outputs can be computed from that series.
    isReplaced ||= aggregate.dropsInputs && specs.length === aggregate.outputs.length;
    if (cause === undefined) continue;
    passedDespite.push({ rule: name, cause });
    isInPlaceOfResult ||= keepsNameOf(aggregate, metric) && !dropsSamples(matched);
  }
  isReplaced &&= !isInPlaceOfResult;
  const mayPassThrough = isInPlaceOfResult || (options.passesOriginals && !isReplaced);
  let isDownsampled = false;
  for (const pipeline of pipelinesOf(result.existing)) {
    const { ops, aggregations, storagePolicies } = pipeline;
    const type = m3TypeOf(pipeline, series);
    const [first, second] = ops;
    if (isStep(first, "Increase") && second?.type === "rollup") {
      add(pipeline, increaseSpecs(keyOfId(second.id), type, second.aggregations, ops.slice(2)));
    } else if (ops.some((op) => op.type === "rollup")) {
      // This pipeline has steps before its rollup. They run separately for each input series, and
      // give one value per series and window.
      const types = orDefault(
        aggregations,
        type === "timer" ? ["Sum"] : defaultAggregationsOf(type, true),
      );
      add(pipeline, m3Specs(key, type, types, ops, true), series.stream);
      isOwn = true;
    } else if (mayPassThrough && storagePolicies.length > 0) {
      const types = orDefault(aggregations, defaultAggregationsOf(type, true));
      const specs = m3Specs(key, type, types, ops, true);
      add(pipeline, specs);
      isDownsampled ||= specs.length > 0;
      isOwn = true;
    }
  }
  for (const { id, stages } of result.newMetrics) {
    for (const pipeline of pipelinesOf(stages)) {
      const type = m3TypeOf(pipeline, series);
      const types = orDefault(pipeline.aggregations, defaultAggregationsOf(type, false));
      add(pipeline, m3Specs(keyOfId(id), type, types, pipeline.ops, false));
    }
  }
  const isUnfit = hasMatch && plans.length === 0;
  const isKept = mayPassThrough && keepsSamples(result, isDownsampled);
  const converted = isKept && series.type !== undefined ? conversionSpecs(key, series.type) : [];
  for (const spec of converted) plans.push(planOf(spec.key, "", tenant, spec, convertedWindow));
  const isConverted = converted.length > 0;
  return {
    plans,
    isPassedOn: isKept && !isConverted,
    isOwn: isOwn || isConverted,
    isUnfit,
    isReplaced,
    isKept,
    passedDespite,
  };
}

/** Why an output would be wrong for a series, although it could be computed. */
function doubtOf(
  aggregate: Aggregate,
  output: AggregateOutput,
  metric: Metric,
  type: SeriesType | undefined,
): PassCause | undefined {
  const isQuantile = metric.labels.some(({ name }) => name === "quantile");
  if (isQuantile && output.type === "sum" && keepsNameOf(aggregate, metric)) return "quantile";
  return type === undefined && needsType(aggregate, output) ? "unknown_type" : undefined;
}

/**
 * Whether a drop rule matches the series: an aggregation rule without outputs, or an M3 drop
 * policy.
 */
export function dropsSamples({
  result: { existing, keepOriginal },
  aggregations,
}: Matched): boolean {
  if (aggregations.some(({ snapshot }) => snapshot.aggregate.outputs.length === 0)) return true;
  const stage = existing.at(-1);
  if (stage === undefined || stage.tombstoned || keepOriginal) return false;
  return applyDropPolicies(stage.pipelines).result === "dropped";
}

/**
 * Whether M3's rules let the raw samples of a series pass through. They do not if a mapping rule
 * drops the series, or replaces it with a downsampled version.
 *
 * @param canDownsample - False if no mapping rule has an output for the series' type.
 */
function keepsSamples({ existing, keepOriginal }: MatchResult, canDownsample = true): boolean {
  const stage = existing.at(-1);
  if (stage === undefined || stage.tombstoned) return true;
  const { result, pipelines } = applyDropPolicies(stage.pipelines);
  if (result === "dropped") return keepOriginal;
  // If a drop rule and another rule both match, drop the raw samples and keep only the other rule's
  // output, as M3's coordinator does. `keepOriginal` overrides the drop.
  if (result === "not_the_only_match" && !keepOriginal) return false;
  return (
    !canDownsample ||
    !pipelines.some(
      ({ ops, storagePolicies }) =>
        storagePolicies.length > 0 && !ops.some(({ type }) => type === "rollup"),
    )
  );
}

function timingsOf(source: Source, options: PlanOptions): readonly Timing[] {
  const known = knownTimings.get(options) ?? new WeakMap<Source, readonly Timing[]>();
  const timings =
    known.get(source) ??
    ("snapshot" in source ? [timingOf(source, options)] : makeTimings(source, options));
  knownTimings.set(options, known.set(source, timings));
  return timings;
}

/**
 * Returns the timing of an aggregation rule. The rule has no retention, so it gets every storage
 * policy of the receivers whose resolution equals the rule's interval.
 */
function timingOf({ snapshot }: AggregationVersion, options: PlanOptions): Timing {
  const windowMillis = snapshot.aggregate.intervalMillis;
  const storagePolicies = [...new Set(options.storagePolicies)].filter(
    (name) => parseStoragePolicy(name).windowNanos === BigInt(windowMillis) * 1_000_000n,
  );
  const delayMillis = delayOf(snapshot.options ?? {}, windowMillis, options);
  return { windowMillis, delayMillis, hold: undefined, storagePolicies, isFinest: true };
}

function delayOf(
  { latenessMillis = 0 }: RuleOptions,
  windowMillis: number,
  options: PlanOptions,
): number {
  return (
    Math.ceil(Math.max(0, latenessMillis - options.latenessMillis) / windowMillis) * windowMillis
  );
}

function withHold(
  timing: Timing,
  { fromMillis, waitedMillis }: PlannedSeries["scope"],
  { latenessMillis }: PlanOptions,
): Timing {
  const { windowMillis, delayMillis } = timing;
  const lastFlushMillis = waitedMillis - latenessMillis;
  if (!(lastFlushMillis > fromMillis + delayMillis)) return timing;
  // Delay the new windows by two more window lengths: one because the older windows' end is rounded
  // up to a window boundary, and one for the staleness marker that follows their last result.
  const startMillis = Math.floor(fromMillis / windowMillis) * windowMillis;
  return { ...timing, hold: [startMillis, lastFlushMillis + 2 * windowMillis] };
}

function makeTimings(pipeline: AppliedPipeline, options: PlanOptions): readonly Timing[] {
  const byLength = new Map<number, string[]>();
  for (const policy of pipeline.storagePolicies) {
    const windowMillis = Number(policy.windowNanos / 1_000_000n);
    const asked = options.storagePolicies?.filter((name) => name === formatStoragePolicy(policy));
    byLength.set(windowMillis, [...(byLength.get(windowMillis) ?? []), ...new Set(asked)]);
  }
  if (byLength.size === 0) byLength.set(defaultWindowMillis, []);
  const finestMillis = Math.min(...byLength.keys());
  return [...byLength]
    .filter(([windowMillis, names]) => windowMillis === finestMillis || names.length > 0)
    .map(([windowMillis, names]) => ({
      windowMillis,
      delayMillis: delayOf(pipeline, windowMillis, options),
      hold: undefined,
      storagePolicies: names,
      isFinest: windowMillis === finestMillis,
    }));
}

/**
 * Returns the type that a rule treats a series as. The rule's `inputType` overrides the sender's
 * choice of counter or gauge. Deltas, timers and sets keep their type.
 */
function effectiveType(
  { inputType }: RuleOptions,
  type: SeriesType | undefined,
): SeriesType | undefined {
  if (inputType === undefined) return type;
  if (type === undefined || type === "counter" || type === "gauge" || type === "level")
    return inputType;
  const isHistogram = type === "counter-histogram" || type === "gauge-histogram";
  return isHistogram ? `${inputType}-histogram` : type;
}

/**
 * Returns the type that one of M3's rules treats a series as. M3 aggregates series of unknown type
 * too, and its rule sets drop the inputs by a separate rule, so a series that was left out of a
 * rollup would be lost. Such a series is a gauge, as all of Prometheus' series are in M3. A rule for
 * counters says so with `Increase` or `PerSecond`, which need no type.
 */
function m3TypeOf(options: RuleOptions, { type, metric }: PlannedSeries): SeriesType {
  return effectiveType(options, type) ?? typeOfName(metric.name) ?? "gauge";
}

function pipelinesOf(stages: readonly Stage[]): readonly AppliedPipeline[] {
  const stage = stages.at(-1);
  return stage === undefined || stage.tombstoned
    ? []
    : applyDropPolicies(stage.pipelines).pipelines;
}
