/**
 * Turns the outputs of aggregation rules into output specs, which say how an output is computed.
 * Most outputs have one stage of computation. Some have several, and each feeds its results to the
 * next. These are the stages of a `sum` rule whose input series are counters:
 *
 * - A plain sum: `growth-sum` adds up the counters' increases in each window.
 * - A sum over `rate(5m)`: `series-samples` computes each series' rate, and `latest-values` adds up
 *   the rates.
 * - A sum with `replicaLabel` and `maxSeries`: `series-samples` deduplicates the samples of HA
 *   scrapers, `growth-sum` adds up the increases, and a second `growth-sum` merges the output
 *   series beyond the limit into one overflow series.
 *
 * In the first and third case, the step `Add` turns the last stage's results into a running total.
 */
import {
  type Aggregate,
  type AggregateOutput,
  type AggregationVersion,
  type Metric,
  resultLabels,
} from "@quorate/rules";
import { encodeLabels } from "@quorate/samples";
import { m3Specs } from "./m3-specs.ts";
import {
  addStep,
  type Collecting,
  type Feed,
  type OutputKindName,
  type OutputSpec,
  type SeriesFeed,
  type SeriesType,
  type Statistic,
} from "./output-spec.ts";

/**
 * Returns the spec (labels and computation) of one output of an aggregation rule, for one input
 * series. Returns undefined if the output is not defined for the series' type, such as `max` of a
 * native histogram.
 */
export function aggregationSpec(
  { uuid, snapshot, fromMillis }: AggregationVersion,
  output: AggregateOutput,
  metric: Metric,
  type: SeriesType,
): OutputSpec | undefined {
  const { aggregate, tags } = snapshot;
  const method = methodOf(aggregate, output, type);
  if (method === undefined) return undefined;
  const { quantity = "samples", isTotal = false } = method;
  const { over, replicaLabel = "", dedupMillis = 0, maxSeries } = aggregate;
  let { kind, aggregations } = method;
  const feeds: Feed[] = [];
  if (output.type === "histogram_bucket") {
    feeds.push({ type: "buckets", kind: "growth-sum", aggregations });
  } else if (maxSeries !== undefined) {
    const labels = tags.map(({ name }) => name);
    const rule = `${uuid} ${output.type}`;
    feeds.push({ type: "cap", maxSeries, rule, labels, ...mergingOf(method) });
  }
  const isShardedByName = feeds.length > 0 ? true : undefined;
  const isScraped = type === "counter" || type === "gauge" || type.endsWith("-histogram");
  if (quantity !== "samples" || (isScraped && (replicaLabel !== "" || dedupMillis > 0))) {
    if (type.endsWith("-histogram") || type === "set") return undefined;
    feeds.unshift({
      type: "series",
      kind,
      aggregations,
      quantity,
      rangeMillis: "rangeMillis" in over && over.type === quantity ? over.rangeMillis : 0,
      replicaLabel: isScraped ? replicaLabel : "",
      dedupMillis: isScraped ? dedupMillis : 0,
      isDelta: type === "delta",
      rule: uuid,
      sinceMillis: fromMillis,
    });
    kind = "series-samples";
    aggregations = [];
  }
  return {
    key: encodeLabels(resultLabels(snapshot, metric, output)),
    kind,
    aggregations,
    typeLabel: output.type === "quantiles" ? "quantile" : "none",
    steps: isTotal ? [addStep] : [],
    feeds: feeds.length > 0 ? feeds : undefined,
    isShardedByName,
  };
}

interface Method extends Collecting {
  /** Whether the output is a counter: the running total of the values of all windows so far. */
  readonly isTotal?: boolean;
  readonly quantity?: SeriesFeed["quantity"];
}

const statistics = {
  sum: "Sum",
  min: "Min",
  max: "Max",
  avg: "Mean",
  count: "Count",
  stddev: "Stddev",
  stdvar: "Stdvar",
} as const;

function methodOf(
  { over }: Aggregate,
  output: AggregateOutput,
  type: SeriesType,
): Method | undefined {
  const isHistogram = type.endsWith("-histogram");
  switch (output.type) {
    case "sum":
    case "min":
    case "max":
    case "avg":
    case "count":
    case "stddev":
    case "stdvar":
      return operatorOf(statistics[output.type], over.type, type);
    case "total":
    case "total_prometheus":
    case "increase":
    case "increase_prometheus": {
      if (type === "timer" || type === "set") return undefined;
      const kind = output.type.endsWith("_prometheus")
        ? "growth-sum-without-first"
        : "growth-sum-with-first";
      const isTotal = output.type.startsWith("total");
      return { ...collecting(isHistogram ? "histogram-growth" : kind, "Sum"), isTotal };
    }
    case "count_series":
      return { ...collecting("latest-values", "Count"), quantity: "presence" };
    case "rate_sum":
    case "rate_avg": {
      const statistic = output.type === "rate_sum" ? "Sum" : "Mean";
      return type === "timer"
        ? undefined
        : { ...collecting("latest-values", statistic), quantity: "window-rate" };
    }
    default:
      return isHistogram ? undefined : sampleMethodOf(output);
  }
}

function sampleMethodOf(output: AggregateOutput): Method {
  switch (output.type) {
    case "quantiles":
      return {
        kind: "sample-quantiles",
        aggregations: output.shares.map((share) => `Q${share}` as const),
      };
    case "histogram_bucket":
      return { ...collecting("bucket-counts", "Sum"), isTotal: true };
    case "unique_samples":
      return collecting("sample-values", "Unique");
    case "sum_samples_total":
      return { ...collecting("number-statistics", "Sum"), isTotal: true };
    case "last":
      return collecting("number-statistics", "Last");
    default:
      return collecting("number-statistics", output.type === "sum_samples" ? "Sum" : "Count");
  }
}

function operatorOf(
  statistic: Statistic,
  over: Aggregate["over"]["type"],
  type: SeriesType,
): Method | undefined {
  if (over !== "values" && over !== "samples")
    return { ...collecting("latest-values", statistic), quantity: over };
  if (over === "values" && statistic === "Sum") {
    const [sum] = m3Specs("", type, ["Sum"], [], false);
    return sum && { ...collecting(sum.kind, "Sum"), isTotal: sum.steps.length > 0 };
  }
  if (type.endsWith("-histogram"))
    return over === "values" && statistic === "Count"
      ? collecting("latest-values", statistic)
      : undefined;
  // Deltas, timers and sets are events without a current value, so all their samples are
  // aggregated.
  if (over === "values" && type !== "delta" && type !== "timer" && type !== "set")
    return collecting("latest-values", statistic);
  return collecting(statistic.startsWith("Std") ? "sample-values" : "number-statistics", statistic);
}

/**
 * Returns how results beyond a rule's `maxSeries` limit are merged into the single overflow series:
 * by minimum for a `min` output, by maximum for `max`, and otherwise by sum.
 */
function mergingOf({ kind, aggregations, isTotal = false }: Method): Collecting {
  if (kind.startsWith("histogram")) return { kind, aggregations };
  const [statistic] = aggregations;
  if (statistic === "Min" || statistic === "Max") return collecting("sample-statistics", statistic);
  return collecting(isTotal ? "growth-sum" : "sample-statistics", "Sum");
}

function collecting(kind: OutputKindName, statistic: Statistic): Collecting {
  return { kind, aggregations: [statistic] };
}
