/**
 * Makes the output specs for M3's mapping and rollup rules, and for input series that Prometheus cannot
 * store unconverted: deltas, and StatsD's gauges, sets and timers.
 */
import { type AggregationType, type AppliedOp, defaultAggregationTypes } from "@quorate/rules";
import { decodeLabels, encodeLabels, type SeriesKey } from "@quorate/samples";
import { keyOfId } from "./plan.ts";
import { addStep, type OutputKindName, type Recipe, type SeriesType } from "./output-spec.ts";

/**
 * Returns the output specs that compute M3's aggregation `types`, and then `steps`, for an input series.
 * `Sum` depends on the series' type: a running total of increases for counters, the sum of the latest
 * values for gauges. The other aggregations are computed over all samples of the window.
 *
 * @param isAlone - Whether this is the output's only input series. `Sum` then adds up the window's
 *   samples, except that deltas still become a running total.
 */
export function recipesOf(
  key: SeriesKey,
  type: SeriesType,
  types: readonly AggregationType[],
  steps: readonly AppliedOp[],
  isAlone: boolean,
): readonly Recipe[] {
  const typeLabel = types.length > 1 ? "agg" : "none";
  const recipe = (kind: OutputKindName, aggregations = types, all = steps): readonly Recipe[] =>
    aggregations.length === 0 ? [] : [{ key, kind, aggregations, typeLabel, steps: all }];
  if (type === "set") return recipe("distinct-count");
  const isDelta = type === "delta" || type === "delta-histogram";
  const sum = types.filter((each) => each === "Sum");
  // An M3 pipeline with an `Add` or `Reset` step already turns deltas into a counter: add no second
  // `Add`.
  const hasTotal = isDelta && steps.some((step) => isStep(step, "Add") || isStep(step, "Reset"));
  const totalSteps = hasTotal ? steps : [addStep, ...steps];
  if (type.endsWith("-histogram")) {
    if (isAlone && !isDelta) {
      const last = types.filter((each) => each === "Last");
      return steps.length === 0 ? recipe("histogram-latest", last) : [];
    }
    if (type === "gauge-histogram")
      return steps.length === 0 ? recipe("histogram-latest", sum) : [];
    return isTotalOnly(totalSteps) ? recipe("histogram-growth", sum, totalSteps) : [];
  }
  const isForwarded = steps[0]?.type === "rollup";
  if (type === "timer" || (isAlone && (!isDelta || isForwarded)))
    return recipe("sample-statistics");
  const others = recipe(
    "sample-statistics",
    types.filter((each) => each !== "Sum"),
  );
  if (type === "gauge" || type === "level") return [...recipe("latest-sum", sum), ...others];
  const [next, ...rest] = steps;
  // Merge two sums in a row into one. A sum of intermediate totals would drop when one of them goes
  // stale, and look like a counter reset. A single total over all input series never drops.
  if (
    types.join() === "Sum" &&
    next?.type === "rollup" &&
    ["", "Sum"].includes(next.aggregations.join())
  )
    return recipesOf(keyOfId(next.id), type, types, rest, false);
  return [...recipe("growth-sum", sum, totalSteps), ...others];
}

/**
 * Returns the output specs for an M3 pipeline that has `Increase` before a rollup. The rollup aggregates
 * the increase of each input series.
 */
export function increasesOf(
  key: SeriesKey,
  type: SeriesType,
  asked: readonly AggregationType[],
  steps: readonly AppliedOp[],
): readonly Recipe[] {
  const types = orDefault(asked, ["Sum"]);
  const common = { key, steps, typeLabel: types.length > 1 ? "agg" : "none" } as const;
  const isHistogram = type.endsWith("-histogram");
  const others = types.filter((each) => each !== "Sum");
  const recipes: Recipe[] = [];
  if (others.length < types.length && (!isHistogram || steps.length === 0 || isTotalOnly(steps))) {
    const kind = isHistogram ? "histogram-growth" : "growth-sum";
    recipes.push({ ...common, kind, aggregations: ["Sum"] });
  }
  if (others.length > 0 && !isHistogram)
    recipes.push({ ...common, kind: "growth-statistics", aggregations: others });
  return recipes;
}

/**
 * Returns the output specs that convert deltas and StatsD's gauges, sets and timers into series that
 * Prometheus can store: counters, gauges and summaries. Returns none for types that need no conversion.
 */
export function conversionOf(key: SeriesKey, type: SeriesType): readonly Recipe[] {
  if (type === "level") return recipesOf(key, type, ["Sum"], [], false);
  if (type === "delta" || type === "delta-histogram" || type === "set")
    return recipesOf(key, type, ["Sum"], [], true);
  if (type !== "timer") return [];
  const total = (suffix: string, aggregation: AggregationType): readonly Recipe[] => {
    const labels = decodeLabels(key).map(({ name, value }) => ({
      name,
      value: name === "__name__" ? value + suffix : value,
    }));
    return recipesOf(encodeLabels(labels), type, [aggregation], [addStep], true);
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
 * @param isAlone - Whether this is the output's only input series. A counter then defaults to `Last`,
 *   not to `Sum`.
 */
export function defaultsOf(type: SeriesType, isAlone: boolean): readonly AggregationType[] {
  if (type === "timer") return defaultAggregationTypes.timer;
  const isSummed = type.startsWith("delta") || (type.startsWith("counter") && !isAlone);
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
