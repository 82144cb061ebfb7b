/**
 * Defines output specs. A spec says which labels an output series has and how its values are
 * computed, but not its window length or receivers. The aggregator saves the strings and field
 * names of this file in its checkpoints, so they must not change.
 */
import type { AggregationType, AppliedOp, Metric, RangeFunction } from "@quorate/rules";
import type { SeriesKey } from "@quorate/samples";

/**
 * The types of input series.
 *
 * - `counter`, `gauge`, `delta`, `timer`: see `SeriesKind` in `@quorate/samples`.
 * - `level`: a StatsD gauge. It has no timestamps of its own, and may be sent as relative changes.
 * - `set`: a StatsD set, whose distinct members are counted.
 * - `…-histogram`: native histograms.
 */
export const seriesTypes = [
  "counter",
  "gauge",
  "delta",
  "timer",
  "level",
  "set",
  "counter-histogram",
  "gauge-histogram",
  "delta-histogram",
] as const;

/** The type of an input series: one of {@link seriesTypes}. */
export type SeriesType = (typeof seriesTypes)[number];

/** The label in which Prometheus 3 can send the type of a metric. */
export const typeLabel = "__type__";

/**
 * Returns the value of a series' `__type__` label if it is `counter` or `gauge`, and otherwise
 * undefined.
 */
export function labelledType({ labels }: Metric): "counter" | "gauge" | undefined {
  const type = labels.find(({ name }) => name === typeLabel)?.value;
  return type === "counter" || type === "gauge" ? type : undefined;
}

/**
 * The kinds of output. A kind decides which state an output collects during a window. The
 * aggregator implements each kind. The names are stored; `growth` in them means a counter's
 * increase.
 */
export const outputKindNames = [
  "growth-sum",
  "growth-sum-with-first",
  "growth-sum-without-first",
  "growth-statistics",
  "latest-sum",
  "latest-values",
  "sample-statistics",
  "sample-values",
  "sample-quantiles",
  "number-statistics",
  "distinct-count",
  "histogram-growth",
  "histogram-latest",
  "series-samples",
  "bucket-counts",
] as const;

/** The kind of an output: one of {@link outputKindNames}. */
export type OutputKindName = (typeof outputKindNames)[number];

/**
 * A statistic that is computed for each window: an M3 aggregation type, the population's standard
 * deviation or variance, the number of distinct values, or a quantile such as `Q0.99`.
 */
export type Statistic = AggregationType | "Stddev" | "Stdvar" | "Unique" | `Q${number}`;

/**
 * The state that an output collects during a window (`kind`), and the statistics computed from that
 * state.
 */
export interface Collecting {
  readonly kind: OutputKindName;
  readonly aggregations: readonly Statistic[];
}

/**
 * A link in an output that is computed in several stages: it passes one stage's results to the next
 * stage instead of to receivers. Its `kind` and `aggregations` say what that next stage computes.
 */
export type Feed = SeriesFeed | CapFeed | BucketFeed;

/**
 * Feeds the next stage with the deduplicated samples of each input series, or with one number per
 * series and window, such as its rate.
 */
export interface SeriesFeed extends Collecting {
  readonly type: "series";
  /**
   * The value that each input series contributes to the next stage:
   *
   * - `samples`: its samples.
   * - `window-rate`: its increase in the window, per second.
   * - `presence`: 1 if it has a sample in the window.
   * - a PromQL range function such as `rate`: that function over `rangeMillis`.
   */
  readonly quantity: "samples" | "window-rate" | "presence" | RangeFunction;
  /** The range of a range function, such as the 5 minutes of `rate(5m)`; 0 for other quantities. */
  readonly rangeMillis: number;
  /**
   * The label that distinguishes HA scrapers, whose samples are deduplicated; empty if there is
   * none.
   */
  readonly replicaLabel: string;
  /**
   * The deduplication interval: one sample per series is kept in each such interval. 0 turns this
   * off.
   */
  readonly dedupMillis: number;
  /** Whether each sample is an increase (a delta), and not a cumulative value. */
  readonly isDelta: boolean;
  /**
   * `rule` is the rule's id. `sinceMillis` is the time at which this version of the rule took
   * effect; samples from before that time were not collected.
   */
  readonly rule: string;
  readonly sinceMillis: number;
}

/**
 * Enforces a rule's `maxSeries`: feeds each result to the output series with the same labels, or to
 * the overflow series once the limit is reached.
 */
export interface CapFeed extends Collecting {
  readonly type: "cap";
  readonly maxSeries: number;
  /**
   * Identifies the rule and its output. Series with the same `rule`, metric name and tenant share
   * one limit, and so do the parts of a histogram.
   */
  readonly rule: string;
  /**
   * The names of the labels that the overflow series keeps, besides `__name__` and those of buckets
   * and quantiles.
   */
  readonly labels: readonly string[];
}

/**
 * Feeds the count of each histogram bucket to its own output series, which has the label `vmrange`.
 */
export interface BucketFeed extends Collecting {
  readonly type: "buckets";
}

/**
 * The labels of an output and how its values are computed: a plan without its windows and
 * receivers.
 */
export interface OutputSpec extends Collecting {
  readonly key: SeriesKey;
  /**
   * The name of the label that tells the output series apart when several statistics are computed,
   * as in `agg="Max"` or `quantile="0.99"`. `none` adds no label.
   */
  readonly typeLabel: "none" | "agg" | "quantile";
  /**
   * The M3 transformations and rollups that are applied, first to last, to each window's result. If
   * the output is computed in several stages (`feeds`), they apply only to the last stage's result.
   */
  readonly steps: readonly AppliedOp[];
  /**
   * The later stages of the computation, each fed with the results of the stage before it. Absent
   * if no such stage follows.
   */
  readonly feeds?: readonly Feed[] | undefined;
  /**
   * Whether all output series with this metric name are computed on one shard, so that they can be
   * counted against one `maxSeries` limit.
   */
  readonly isShardedByName?: true | undefined;
  /**
   * Whether all that a counter has increased by in a gap counts at once, although `rate()` then
   * shows a spike.
   */
  readonly keepsTotal?: true | undefined;
}

/**
 * M3's `Add` transformation, which turns the results of successive windows into a running total.
 */
export const addStep: AppliedOp = { type: "transformation", transformation: "Add" };

/** The quantile, from 0 to 1, that each of M3's percentile aggregations stands for. */
const quantileShares: Readonly<Partial<Record<Statistic, number>>> = {
  Median: 0.5,
  P10: 0.1,
  P20: 0.2,
  P25: 0.25,
  P30: 0.3,
  P40: 0.4,
  P50: 0.5,
  P60: 0.6,
  P70: 0.7,
  P75: 0.75,
  P80: 0.8,
  P90: 0.9,
  P95: 0.95,
  P99: 0.99,
  P999: 0.999,
  P9999: 0.9999,
};

/**
 * Returns the quantile of a statistic, such as 0.99 for `P99`; undefined if the statistic is no
 * quantile.
 */
export function shareOf(statistic: Statistic): number | undefined {
  return statistic.startsWith("Q") ? Number(statistic.slice(1)) : quantileShares[statistic];
}
