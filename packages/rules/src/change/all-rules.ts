import type { RuleKind } from "./rule-change.ts";

/** Lists the rules of all kinds in a rule set or a document, aggregation rules first. */
export function allRules<
  Mapping = never,
  Rollup = never,
  Aggregation = never,
  Budget = never,
  Thinning = never,
>(rules: {
  readonly mappingRules?: readonly Mapping[];
  readonly rollupRules?: readonly Rollup[];
  readonly aggregationRules?: readonly Aggregation[];
  readonly budgets?: readonly Budget[];
  readonly thinningRules?: readonly Thinning[];
}): readonly {
  readonly kind: RuleKind;
  readonly rule: Mapping | Rollup | Aggregation | Budget | Thinning;
}[] {
  const { mappingRules = [], rollupRules = [], aggregationRules = [], budgets = [] } = rules;
  return [
    ...aggregationRules.map((rule) => ({ kind: "aggregation" as const, rule })),
    ...mappingRules.map((rule) => ({ kind: "mapping" as const, rule })),
    ...rollupRules.map((rule) => ({ kind: "rollup" as const, rule })),
    ...budgets.map((rule) => ({ kind: "budget" as const, rule })),
    ...(rules.thinningRules ?? []).map((rule) => ({ kind: "thinning" as const, rule })),
  ];
}
