import type { Matched, PassCause, Prediction } from "@quorate/planner";
import {
  prometheusMetric,
  resultLabels,
  type CompiledRules,
  type ExplainedRule,
  type Metric,
} from "@quorate/rules";

/** Whether one version of a rule matches a series, and if not, why. */
export type RuleVerdict = Omit<ExplainedRule, "kind" | "uuid" | "pipelines"> & {
  readonly kind: ExplainedRule["kind"] | "aggregation" | "thinning";
};

/** What the planner has decided of the rules that match a series now. */
export type Applied = Required<Pick<Matched, "outranked">> & Pick<Prediction, "passedDespite">;

const causes: Readonly<Record<PassCause, string>> = {
  unknown_type:
    "neither the rule nor the name tells its type, and explain sees no metadata: " +
    "if its sender's metadata gives one, the series is summed; " +
    'otherwise write "type: gauge" or "type: counter" in the rule',
  quantile: "quantiles are not summed",
  unfit_histogram: "an output is not defined for native histograms",
  series_limit: "the aggregator has no room for it",
  late: "its samples come after their result",
};

/** Lists the aggregation rules that match a series or fail in one condition, now and later. */
export function explainAggregations(
  { aggregations }: CompiledRules,
  metric: Metric,
  atMillis: number,
  { outranked, passedDespite }: Applied,
): readonly RuleVerdict[] {
  return aggregations.versions.flatMap((version) => {
    const { snapshot, selector, fromMillis, untilMillis } = version;
    if (untilMillis <= atMillis) return [];
    const checked = selector.alternatives.map((matchers) =>
      matchers.map((matcher) => {
        const value = metric.labels.find(({ name }) => name === matcher.label)?.value;
        const { label: tag, operator } = matcher;
        const pattern = operator === "=" ? matcher.value : `${operator}"${matcher.value}"`;
        return { tag, pattern, value, holds: matcher.matches(value ?? "") };
      }),
    );
    const failing = (count: number): (typeof checked)[number] | undefined =>
      checked.find((clauses) => clauses.filter(({ holds }) => !holds).length === count);
    const clauses = failing(0) ?? failing(1);
    if (clauses === undefined) return [];
    const reasons = clauses
      .filter(({ holds }) => !holds)
      .map(({ tag, pattern, value }) =>
        value === undefined ? `label ${tag} is absent` : `value ${value} does not fit ${pattern}`,
      );
    const lost = outranked.find((each) => each.version === version);
    if (lost !== undefined) {
      const why = lost.reason === "named" ? "names the metric" : "is earlier";
      reasons.push(`only one rule may keep its name, and "${lost.by.snapshot.name}" ${why}`);
    }
    const applies = reasons.length === 0;
    const passed = passedDespite.find(({ rule }) => rule === snapshot.name);
    if (applies && passed !== undefined && fromMillis <= atMillis)
      reasons.push(causes[passed.cause]);
    return {
      kind: "aggregation",
      name: snapshot.name,
      filter: snapshot.filter,
      fromMillis,
      state: fromMillis > atMillis ? "future" : "live",
      outcome: applies ? "matches" : "almost",
      clauses,
      newIds: (reasons.length === 0 ? snapshot.aggregate.outputs : []).map(
        (output) => prometheusMetric(resultLabels(snapshot, metric, output)).id,
      ),
      reasons,
    };
  });
}
