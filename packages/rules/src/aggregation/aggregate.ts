/**
 * What an aggregation rule makes of the series that it selects. In PromQL's terms:
 *
 * ```text
 * sum without (pod) (rate(requests_total[5m]))
 *  │      │     │     │        └ the rule's selector
 *  │      │     │     └ over
 *  │      │     └ labels
 *  │      └ grouping
 *  └ outputs
 * ```
 */
export interface Aggregate {
  /** The length of its windows. */
  readonly intervalMillis: number;
  /** `without` and no labels keeps each series by itself; `by` and none merges all of a name. */
  readonly grouping: "by" | "without";
  readonly labels: readonly string[];
  /** The rule's outputs; none if the rule only drops. */
  readonly outputs: readonly AggregateOutput[];
  /** What {@link operators} work on. */
  readonly over: Quantity;
  /**
   * The name of results, in which `${name}` stands for that of the input and `${output}` for the
   * output. `${name}` alone keeps the name.
   */
  readonly record: string;
  /** Whether the selected series are no longer passed on. */
  readonly dropsInputs: boolean;
  /**
   * Series that differ only in this label are one, scraped twice. `__replica__` and
   * `prometheus_replica` need no mention.
   */
  readonly replicaLabel?: string;
  /** Of the samples of a series within each such interval, only the last counts. */
  readonly dedupMillis?: number;
  /**
   * Further results of one name go into an overflow series. Buckets of a histogram count as one.
   */
  readonly maxSeries?: number;
}

/** Outputs that mean what they mean in PromQL, of the {@link Quantity} of the rule. */
export const operators = ["sum", "min", "max", "avg", "count", "stddev", "stdvar"] as const;

/** Outputs that mean what they mean in vmagent, whatever the {@link Quantity} is. */
export const streamOutputs = [
  "total",
  "total_prometheus",
  "increase",
  "increase_prometheus",
  "rate_sum",
  "rate_avg",
  "last",
  "sum_samples",
  "sum_samples_total",
  "count_samples",
  "count_series",
  "unique_samples",
  "histogram_bucket",
] as const;

/** One result for each group of series, or several that a label tells apart. */
export type AggregateOutput =
  | { readonly type: (typeof operators)[number] | (typeof streamOutputs)[number] }
  | { readonly type: "quantiles"; readonly shares: readonly number[] };

/** The functions of PromQL that a rule can apply to each series. */
export const rangeFunctions = [
  "rate",
  "irate",
  "increase",
  "delta",
  "avg_over_time",
  "min_over_time",
  "max_over_time",
  "sum_over_time",
  "count_over_time",
  "last_over_time",
] as const;

/** One of {@link rangeFunctions}. */
export type RangeFunction = (typeof rangeFunctions)[number];

/**
 * - `values`: the value of each series at the end of the window. A sum of counters is a counter: it
 *   grows by what they grow.
 * - `samples`: all samples in the window that are not NaN.
 * - A function of each series' samples in a range before the end of the window.
 */
export type Quantity =
  | { readonly type: "values" | "samples" }
  | { readonly type: RangeFunction; readonly rangeMillis: number };

/**
 * Outputs whose results can be merged into an overflow series, as {@link Aggregate.maxSeries}
 * needs.
 */
export const mergeableOutputs: readonly AggregateOutput["type"][] = [
  "sum",
  "min",
  "max",
  "count",
  "total",
  "total_prometheus",
  "increase",
  "increase_prometheus",
  "rate_sum",
  "sum_samples",
  "count_samples",
  "count_series",
];

/**
 * The label, with the value `true`, of the series that takes what is beyond
 * {@link Aggregate.maxSeries}.
 */
export const overflowLabel = "quorate_overflow";

/** The value of {@link Aggregate.record} that gives outputs the names of their input series. */
export const sameName = "${name}";

/** Whether an output is computed in one way for counters, and in another for gauges. */
export function needsType({ over }: Aggregate, output: AggregateOutput): boolean {
  return output.type === "sum" && over.type === "values";
}

/** The most that rules may ask for. */
export const aggregateLimits = {
  /** Each series keeps its samples for so long. */
  rangeMillis: 21_600_000,
  intervalMillis: 86_400_000,
  quantiles: 30,
} as const;
