import {
  formatMillis,
  formatOutput,
  formatQuantity,
  formatStoragePolicy,
  sameName,
  type AggregationDefinition,
  type Budget,
  type BudgetDefinition,
  plainRuleOptions,
  type MappingDefinition,
  type PipelineOp,
  type RollupDefinition,
  type RuleOptions,
  type StoragePolicy,
  type Thinning,
  type ThinningDefinition,
} from "@quorate/rules";

type Definition =
  | MappingDefinition
  | RollupDefinition
  | AggregationDefinition
  | BudgetDefinition
  | ThinningDefinition;

/** Says in a few words what a rule does: `Sum by service as requests_by_service; 1m:40d`. */
export function describeRule(rule: Definition): string {
  return describeEffect(rule) + describeOptions(rule.options);
}

/** ` (type gauge, lateness 6m)`, or nothing if there are no options. */
export function describeOptions(options: RuleOptions | undefined): string {
  const parts = Object.entries(plainRuleOptions(options)).map((entry) => entry.join(" "));
  return parts.length === 0 ? "" : ` (${parts.join(", ")})`;
}

function describeEffect(rule: Definition): string {
  if ("budget" in rule) return describeBudget(rule.budget);
  if ("thinning" in rule) return describeThinning(rule.thinning);
  if ("aggregate" in rule) return describeAggregate(rule);
  if ("targets" in rule) {
    return rule.targets
      .map(({ pipeline, storagePolicies }) => {
        return `${pipeline.map(describeStep).join(", ")}; ${policiesText(storagePolicies)}`;
      })
      .join("\n");
  }
  switch (rule.dropPolicy) {
    case "drop_must":
      return "drop";
    case "drop_if_only_match":
      return "drop, but not what other rules make of it";
    case "none": {
      const types = rule.aggregations.length === 0 ? "" : `${rule.aggregations.join(", ")}; `;
      return `${types}${policiesText(rule.storagePolicies)}`;
    }
  }
}

function describeThinning({ intervalMillis, except }: Thinning): string {
  const keeps = `keeps one sample in ${formatMillis(intervalMillis)} of what no other rule takes`;
  return except.length === 0 ? keeps : `${keeps}, except ${except.join(", ")}`;
}

function describeBudget({ total, share, limit, per, tenant }: Budget): string {
  if (total !== undefined) return `pools may borrow up to ${total} series in all`;
  return [
    `a share of ${share} series`,
    per === undefined ? "" : ` for each ${per}`,
    tenant === undefined ? "" : ` of the tenant ${JSON.stringify(tenant)}`,
    limit === undefined ? "" : `, at most ${limit}`,
  ].join("");
}

function describeAggregate({ aggregate, tags }: AggregationDefinition): string {
  const { outputs, over, grouping, labels, record, intervalMillis, dropsInputs } = aggregate;
  const { replicaLabel, dedupMillis, maxSeries } = aggregate;
  if (outputs.length === 0) return "drop";
  return [
    outputs.map(formatOutput).join(", "),
    over.type === "values" ? "" : ` over ${formatQuantity(over)}`,
    grouping === "by" || labels.length > 0 ? ` ${grouping} (${labels.join(", ")})` : "",
    record === sameName ? "" : ` as ${record}`,
    ` every ${formatMillis(intervalMillis)}`,
    dropsInputs ? ", in place of its inputs" : "",
    ...tags.map(({ name, value }) => `, with ${name}=${JSON.stringify(value)}`),
    replicaLabel === undefined ? "" : `, once for all values of ${replicaLabel}`,
    dedupMillis === undefined ? "" : `, one sample in ${formatMillis(dedupMillis)}`,
    maxSeries === undefined ? "" : `, at most ${maxSeries} series`,
  ].join("");
}

function describeStep(step: PipelineOp): string {
  switch (step.type) {
    case "aggregation":
      return step.aggregation;
    case "transformation":
      return step.transformation;
    case "rollup": {
      const types = step.aggregations.length === 0 ? "roll up" : step.aggregations.join("+");
      const tags = step.tags.length === 0 ? "" : ` ${step.tags.join(", ")}`;
      const by = step.by === "exclude" ? " without" : " by";
      return `${types}${tags === "" ? "" : by}${tags} as ${step.newName}`;
    }
  }
}

function policiesText(policies: readonly StoragePolicy[]): string {
  return policies.map(formatStoragePolicy).join(" ");
}
