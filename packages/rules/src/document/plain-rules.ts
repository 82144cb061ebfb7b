import {
  type MappingDefinition,
  type RollupDefinition,
  type RuleDocument,
} from "../change/rule-definition.ts";
import { type PipelineOp, type RollupTarget } from "../model.ts";
import { formatStoragePolicy } from "../text/storage-policy.ts";
import { plainAggregationRule } from "./aggregation-rule.ts";
import { plainBudget } from "./budget.ts";
import { type Plain, type PlainObject, type PlainOptions, withoutEmpty } from "./plain.ts";
import { plainRuleOptions } from "./rule-options.ts";
import { plainThinning } from "./thinning.ts";

/** Turns rules into what a document holds, in the order in which people read it. */
export function plainRules(rules: RuleDocument, options: PlainOptions = {}): PlainObject {
  return withoutEmpty({
    namespace: rules.namespace,
    rules: rules.aggregationRules?.map((rule) => plainAggregationRule(rule, options)),
    mappingRules: rules.mappingRules?.map((rule) => plainMappingRule(rule, options)),
    rollupRules: rules.rollupRules?.map((rule) => plainRollupRule(rule, options)),
    budgets: rules.budgets?.map((budget) => plainBudget(budget, options)),
    thinning: rules.thinningRules?.map((rule) => plainThinning(rule, options)),
  });
}

/** Turns a mapping rule into what a document holds. */
export function plainMappingRule(rule: MappingDefinition, options: PlainOptions = {}): PlainObject {
  return withoutEmpty({
    id: options.ids === true ? rule.id : undefined,
    name: rule.name,
    filter: rule.filter,
    ...plainRuleOptions(rule.options),
    dropPolicy: rule.dropPolicy === "none" ? undefined : rule.dropPolicy,
    aggregation: unlessEmpty(rule.aggregations),
    storagePolicies: unlessEmpty(rule.storagePolicies.map(formatStoragePolicy)),
    tags: unlessEmpty(rule.tags.map(({ name, value }) => ({ name, value }))),
  });
}

/** Turns a rollup rule into what a document holds. */
export function plainRollupRule(rule: RollupDefinition, options: PlainOptions = {}): PlainObject {
  return withoutEmpty({
    id: options.ids === true ? rule.id : undefined,
    name: rule.name,
    filter: rule.filter,
    ...plainRuleOptions(rule.options),
    keepOriginal: rule.keepOriginal || undefined,
    targets: rule.targets.map(plainTarget),
    tags: unlessEmpty(rule.tags.map(({ name, value }) => ({ name, value }))),
  });
}

function plainTarget(target: RollupTarget): PlainObject {
  return withoutEmpty({
    pipeline: target.pipeline.map(plainPipelineOp),
    storagePolicies: target.storagePolicies.map(formatStoragePolicy),
    resendEnabled: target.resendEnabled || undefined,
  });
}

function plainPipelineOp(op: PipelineOp): PlainObject {
  if (op.type === "aggregation") return { aggregation: op.aggregation };
  if (op.type === "transformation") return { transformation: op.transformation };
  const { newName, tags, by, aggregations } = op;
  return {
    rollup: withoutEmpty({
      newName,
      [by === "group" ? "groupBy" : "excludeBy"]: tags,
      aggregation: unlessEmpty(aggregations),
    }),
  };
}

function unlessEmpty(list: readonly Plain[]): readonly Plain[] | undefined {
  return list.length === 0 ? undefined : list;
}
