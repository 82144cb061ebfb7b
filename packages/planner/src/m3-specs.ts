/**
 * Makes the output specs for M3's mapping and rollup rules, and for input series that Prometheus
 * cannot store unconverted: deltas, and StatsD's gauges, sets and timers.
 */
import { type AggregationType, type AppliedOp, defaultAggregationTypes } from "@quorate/rules";
import { decodeLabels, encodeLabels, type SeriesKey } from "@quorate/samples";
import { keyOfId } from "./plan.ts";
import { addStep, type OutputKindName, type OutputSpec, type SeriesType } from "./output-spec.ts";

/**
 * Returns the output specs that compute M3's aggregation `types`, and then `steps`, for an input
 * series. `Sum` depends on the series' type: a running total of increases for counters, the sum of
 * the latest values for gauges. The other aggregations are computed over all samples of the window.
 *
 * @param isOnlyInput - Whether this is the output's only input series. `Sum` then adds up the
 *   window's samples, except that deltas still become a running total.
 */
export function m3Specs(
  key: SeriesKey,
  type: SeriesType,
  types: readonly AggregationType[],
  steps: readonly AppliedOp[],
  isOnlyInput: boolean,
): readonly OutputSpec[] {
  const typeLabel = types.length > 1 ? "agg" : "none";
  const spec = (kind: OutputKindName, aggregations = types, all = steps): readonly OutputSpec[] =>
    aggregations.length === 0 ? [] : [{ key, kind, aggregations, typeLabel, steps: all }];
  if (type === "set") return spec("distinct-count");
  const isDelta = type === "delta" || type === "delta-histogram";
  const sum = types.filter((each) => each === "Sum");
  // If the rule's own steps include `Add` or `Reset`, they already turn deltas into a counter, so
  // no further `Add` (running total) step is put in front.
  const hasTotal = isDelta && steps.some((step) => isStep(step, "Add") || isStep(step, "Reset"));
  const totalSteps = hasTotal ? steps : [addStep, ...steps];
  if (type.endsWith("-histogram")) {
    if (isOnlyInput && !isDelta) {
      const last = types.filter((each) => each === "Last");
      return steps.length === 0 ? spec("histogram-latest", last) : [];
    }
    if (type === "gauge-histogram") return steps.length === 0 ? spec("histogram-latest", sum) : [];
    return isTotalOnly(totalSteps) ? spec("histogram-growth", sum, totalSteps) : [];
  }
  const isForwarded = steps[0]?.type === "rollup";
  if (type === "timer" || (isOnlyInput && (!isDelta || isForwarded)))
    return spec("sample-statistics");
  const others = spec(
    "sample-statistics",
    types.filter((each) => each !== "Sum"),
  );
  if (type === "gauge" || type === "level") return [...spec("latest-sum", sum), ...others];
  const [next, ...rest] = steps;
  // If this `Sum` feeds a rollup that also sums, compute both as one sum. Otherwise the rollup
  // would add up intermediate totals, and would fall like a counter reset whenever one of those
  // went stale.
  if (
    types.join() === "Sum" &&
    next?.type === "rollup" &&
    ["", "Sum"].includes(next.aggregations.join())
  )
    return m3Specs(keyOfId(next.id), type, types, rest, false);
  return [...spec("growth-sum", sum, totalSteps), ...others];
}

/**
 * Returns the output specs for an M3 pipeline that has `Increase` before a rollup. The rollup
 * aggregates the increase of each input series.
 */
export function increaseSpecs(
  key: SeriesKey,
  type: SeriesType,
  asked: readonly AggregationType[],
  steps: readonly AppliedOp[],
): readonly OutputSpec[] {
  const types = orDefault(asked, ["Sum"]);
  const common = { key, steps, typeLabel: types.length > 1 ? "agg" : "none" } as const;
  const isHistogram = type.endsWith("-histogram");
  const others = types.filter((each) => each !== "Sum");
  const specs: OutputSpec[] = [];
  if (others.length < types.length && (!isHistogram || steps.length === 0 || isTotalOnly(steps))) {
    const kind = isHistogram ? "histogram-growth" : "growth-sum";
    specs.push({ ...common, kind, aggregations: ["Sum"] });
  }
  if (others.length > 0 && !isHistogram)
    specs.push({ ...common, kind: "growth-statistics", aggregations: others });
  return specs;
}

/**
 * Returns the output specs that convert deltas and StatsD's gauges, sets and timers into series
 * that Prometheus can store: counters, gauges and summaries. Returns none for types that need no
 * conversion.
 */
export function conversionSpecs(key: SeriesKey, type: SeriesType): readonly OutputSpec[] {
  if (type === "level") return m3Specs(key, type, ["Sum"], [], false);
  if (type === "delta" || type === "delta-histogram" || type === "set")
    return m3Specs(key, type, ["Sum"], [], true);
  if (type !== "timer") return [];
  const total = (suffix: string, aggregation: AggregationType): readonly OutputSpec[] => {
    const labels = decodeLabels(key).map(({ name, value }) => ({
      name,
      value: name === "__name__" ? value + suffix : value,
    }));
    return m3Specs(encodeLabels(labels), type, [aggregation], [addStep], true);
  };
  const aggregations = ["P50", "P90", "P99"] as const;
  return [
    { key, kind: "sample-statistics", aggregations, typeLabel: "quantile", steps: [] },
    ...total("_sum", "Sum"),
    ...total("_count", "Count"),
  ];
}

/**
 * Returns the default aggregation types for an M3 rule that names none.
 *
 * @param isOnlyInput - Whether this is the output's only input series. A counter then defaults to
 *   `Last`, not to `Sum`.
 */
export function defaultAggregationsOf(
  type: SeriesType,
  isOnlyInput: boolean,
): readonly AggregationType[] {
  if (type === "timer") return defaultAggregationTypes.timer;
  const isSummed = type.startsWith("delta") || (type.startsWith("counter") && !isOnlyInput);
  return defaultAggregationTypes[isSummed ? "counter" : "gauge"];
}

/** Returns the aggregation types that a rule names, or `defaults` if it names none. */
export function orDefault(
  types: readonly AggregationType[],
  defaults: readonly AggregationType[],
): readonly AggregationType[] {
  return types.length > 0 ? types : defaults;
}

/** Whether a pipeline step is the M3 transformation called `name`, such as `Add`. */
export function isStep(step: AppliedOp | undefined, name: string): boolean {
  return step?.type === "transformation" && step.transformation === name;
}

function isTotalOnly(steps: readonly AppliedOp[]): boolean {
  return steps.length === 1 && isStep(steps[0], "Add");
}
