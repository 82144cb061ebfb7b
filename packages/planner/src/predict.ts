import {
  type AggregationVersion,
  type CompiledRules,
  type Metric,
  prometheusMetric,
  typeOfName,
} from "@quorate/rules";
import { decodeLabels, encodeLabels } from "@quorate/samples";
import { familyKeyOf, familyNameOf } from "./histogram-family.ts";
import { matchSeries } from "./match.ts";
import { type Meaning, meaningOf } from "./meaning.ts";
import type { PassedDespite } from "./pass-cause.ts";
import { fedPlanOf, nextPlanOf, overflowKeyOf, type Plan, resultKeysOf } from "./plan.ts";
import { planFor, type PlanOptions } from "./planner.ts";
import { labelledType, type SeriesType, type Statistic } from "./output-spec.ts";
import { thinningOf } from "./thinning.ts";

/** The series that receivers will get as a consequence of one input series. */
export interface Prediction {
  /** Whether the input series itself passes through to the receivers. */
  readonly isPassedOn: boolean;
  /** The interval to which it is thinned out; absent if it keeps all samples. */
  readonly thinnedMillis?: number | undefined;
  readonly results: readonly PredictedResult[];
  /** The aggregation rules that apply to the input series. Only one of them keeps its name. */
  readonly aggregations: readonly AggregationVersion[];
  /** The rules that leave out a result, and why. They do not drop the series. */
  readonly passedDespite: readonly PassedDespite[];
}

/** An output series that the aggregator will compute from the input series. */
export interface PredictedResult {
  readonly metric: Metric;
  /**
   * The chain of plans: first the one that ingests the input series, last the one whose results are
   * sent.
   */
  readonly plans: readonly [Plan, ...Plan[]];
  readonly statistic: Statistic;
  readonly meaning: Meaning;
  /**
   * Present if the rule has `maxSeries`. Once a `group` has that many output series, further ones
   * are merged into the `overflow` series. The series of one histogram or summary have the same
   * `group` and `unit`, and count once.
   */
  readonly cap?: {
    readonly maxSeries: number;
    readonly group: string;
    readonly unit: string;
    readonly overflow: Metric;
  };
  /**
   * Whether this prediction stands for several output series: one for each non-empty histogram
   * bucket, told apart by the label `vmrange`.
   */
  readonly hasBuckets: boolean;
}

/**
 * Options of {@link predict}. Reuse one object for many series, because timings are cached per
 * object.
 */
export interface PredictOptions extends PlanOptions {
  readonly atMillis: number;
  /** The namespace whose rules apply. @default the series' own namespace */
  readonly namespace?: string;
}

const anyTime = { fromMillis: -Infinity, waitedMillis: -Infinity };

/**
 * Predicts which series the aggregator sends for an input series, using the same plans as the
 * aggregator.
 *
 * @param type - The type that the sender declares. By default it comes from the label `__type__` or
 *   from the suffix `_total` or `_bucket`, and is otherwise unknown.
 */
export function predict(
  namespaces: ReadonlyMap<string, CompiledRules>,
  metric: Metric,
  options: PredictOptions,
  type: SeriesType | undefined = labelledType(metric) ?? typeOfName(metric.name),
): Prediction {
  const matched = matchSeries(namespaces, metric, options.atMillis, options.namespace);
  const series = {
    metric,
    key: encodeLabels(metric.labels),
    stream: "",
    tenant: "",
    type,
    scope: anyTime,
  };
  const { plans, isPassedOn, passedDespite } = planFor(matched, series, options);
  const thinning = isPassedOn && thinningOf(namespaces, metric, options.atMillis, matched);
  return {
    isPassedOn,
    ...(thinning && { thinnedMillis: thinning.snapshot.thinning.intervalMillis }),
    results: plans.flatMap((plan) => resultsOf(metric, plan)),
    aggregations: matched.aggregations,
    passedDespite,
  };
}

function resultsOf(input: Metric, first: Plan): readonly PredictedResult[] {
  const plans: [Plan, ...Plan[]] = [first];
  let last = first;
  for (
    let next;
    (next = last.feeds === undefined ? nextPlanOf(last) : fedPlanOf(last));
    last = next
  )
    plans.push(next);
  const feed = first.feeds?.at(-1);
  const metricOf = (key: string): Metric => prometheusMetric(decodeLabels(key));
  return resultKeysOf(last).map((key, index) => {
    const metric = metricOf(key);
    const cap = feed?.type === "cap" && {
      maxSeries: feed.maxSeries,
      group: `${feed.rule} ${familyNameOf(metric.name)}`,
      unit: familyKeyOf(key),
      overflow: metricOf(overflowKeyOf(key, feed)),
    };
    const statistic = last.aggregations[index] ?? "Unknown";
    const meaning = meaningOf(input, plans, statistic);
    return {
      metric,
      plans,
      statistic,
      meaning,
      ...(cap && { cap }),
      hasBuckets: feed?.type === "buckets",
    };
  });
}
