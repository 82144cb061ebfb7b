import {
  prometheusMetric,
  resultLabels,
  type CompiledRules,
  type ExplainedRule,
  type Metric,
} from "@quorate/rules";

/** Whether one version of a rule matches a series, and if not, why. */
export type RuleVerdict = Omit<ExplainedRule, "kind" | "uuid" | "pipelines"> & {
  readonly kind: ExplainedRule["kind"] | "aggregation";
};

/** Lists the aggregation rules that match a series or fail in one condition, now and later. */
export function explainAggregations(
  { aggregations }: CompiledRules,
  metric: Metric,
  atMillis: number,
): readonly RuleVerdict[] {
  return aggregations.versions.flatMap(({ snapshot, selector, fromMillis, untilMillis }) => {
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
    return {
      kind: "aggregation",
      name: snapshot.name,
      filter: snapshot.filter,
      fromMillis,
      state: fromMillis > atMillis ? "future" : "live",
      outcome: reasons.length === 0 ? "matches" : "almost",
      clauses,
      newIds: (reasons.length === 0 ? snapshot.aggregate.outputs : []).map(
        (output) => prometheusMetric(resultLabels(snapshot, metric, output)).id,
      ),
      reasons,
    };
  });
}
