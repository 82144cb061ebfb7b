import { type RuleKind } from "../change/rule-change.ts";
import {
  type MappingDefinition,
  type RollupDefinition,
  type RuleDefinition,
  type RuleDocument,
} from "../change/rule-definition.ts";
import { plainRuleOptions } from "../document/rule-options.ts";
import { defaultNamespace } from "../metric/metric.ts";
import { shorten, type RuleProblem } from "../problem.ts";
import { checkAggregation } from "./check-aggregation.ts";
import { checkBudget } from "./check-budget.ts";
import { checkFilter } from "./check-filter.ts";
import { checkDrops, checkNewMetrics, checkResults, type Selecting } from "./check-overlaps.ts";
import { checkPipeline } from "./check-pipeline.ts";
import { checkAggregations, checkStoragePolicies } from "./check-policies.ts";
import { checkThinning } from "./check-thinning.ts";
import { OverlapSearch } from "./overlap-search.ts";
import { type MatchedMetrics, RuleCheck } from "./rule-check.ts";
import { mayOverlap, oneOf, setOfFilter, type SeriesSet } from "./series-set.ts";
import { type ValidationSettings } from "./validation-settings.ts";

/** The key under which a document lists the rules of each kind. */
const documentKeys = {
  aggregation: "rules",
  mapping: "mappingRules",
  rollup: "rollupRules",
  budget: "budgets",
  thinning: "thinning",
} as const;

/**
 * Checks rules, and reports every problem.
 *
 * Errors are what M3's rule service refuses, and what would give wrong numbers or lose series.
 * Warnings are what works in a way that hardly anybody means, such as a filter that matches every
 * metric, or what is wrong only if certain series exist.
 */
export function validateRules(
  rules: RuleDocument,
  settings: ValidationSettings = {},
): RuleProblem[] {
  const problems: RuleProblem[] = [];
  const { namespace } = rules;
  const { namespaces } = settings;
  if (namespace !== undefined && namespaces?.includes(namespace) === false) {
    const message = `there is no namespace "${namespace}"; expected one of ${namespaces.join(", ")}`;
    problems.push({ severity: "error", path: "namespace", message });
  }
  const { aggregations, mappings, rollups } = checkEach(rules, settings, problems);
  const search = new OverlapSearch();
  checkNewMetrics(rollups, search);
  checkResults(aggregations, aggregations, search);
  checkDrops(mappings, rollups, aggregations, search);
  return search.isComplete ? problems : [...problems, unfinished];
}

/**
 * Checks the rules of a namespace beside the aggregation rules of `default`, which also apply to
 * its series.
 *
 * @returns Only warnings, since each namespace is changed by itself.
 */
export function validateBesideDefault(
  rules: RuleDocument & { readonly namespace: string },
  { aggregationRules = [] }: RuleDocument,
): RuleProblem[] {
  if (aggregationRules.length === 0) return [];
  const problems: RuleProblem[] = [];
  const own = checkEach(rules, {}, problems);
  const common = checkEach({ aggregationRules }, {}, [], ` of "${defaultNamespace}"`).aggregations;
  const inNamespace = [oneOf("namespace", [rules.namespace])];
  const within = <Definition>(each: Selecting<Definition>): Selecting<Definition> => ({
    ...each,
    set: [...each.set, ...inNamespace],
  });
  const earlier = common
    .filter(({ set }) => mayOverlap(set, inNamespace))
    .map((each) => ({ ...each, order: -1 }));
  const search = new OverlapSearch();
  problems.length = 0;
  checkResults(own.aggregations.map(within), earlier, search);
  checkDrops(own.mappings, own.rollups, earlier.map(within), search);
  if (!search.isComplete) problems.push(unfinished);
  return problems.map((problem) => ({ ...problem, severity: "warning" }));
}

const unfinished: RuleProblem = {
  severity: "warning",
  path: "",
  message:
    "too many rules may match the same series, so not all were compared; " +
    "begin the names or values that tell them apart with plain text",
};

/** Checks each rule by itself, and finds the series that it is for. */
function checkEach(
  rules: RuleDocument,
  settings: ValidationSettings,
  problems: RuleProblem[],
  place = "",
) {
  const checkKind = <Definition extends RuleDefinition>(
    kind: RuleKind,
    all: readonly Definition[] | undefined,
    checkOne: (rule: Definition, check: RuleCheck) => readonly SeriesSet[],
  ): readonly Selecting<Definition>[] => {
    const key = documentKeys[kind];
    const checked = (all ?? []).map((rule, order) => {
      const named = `${kind} rule "${shorten(rule.name)}"${place}`;
      return { rule, order, check: new RuleCheck(settings, `${key}[${order}]`, named, problems) };
    });
    checkNames(checked, kind);
    return checked.flatMap((each) =>
      checkOne(each.rule, each.check).map((set) => ({ ...each, set })),
    );
  };
  checkKind("thinning", rules.thinningRules, (rule, check) => {
    checkThinning(rule, rules, check);
    return [];
  });
  checkKind("budget", rules.budgets, (rule, check) => {
    checkBudget(rule, rules, check);
    return [];
  });
  return {
    aggregations: checkKind("aggregation", rules.aggregationRules, (rule, check) => {
      checkOptions(rule, check);
      return checkAggregation(rule, check);
    }),
    mappings: checkKind("mapping", rules.mappingRules, (rule, check) => {
      const matched = checkFilter(rule.filter, check);
      checkMappingRule(rule, matched, check);
      return matched.filter === undefined ? [] : [setOfFilter(matched.filter)];
    }),
    rollups: checkKind("rollup", rules.rollupRules, (rule, check) => {
      const matched = checkFilter(rule.filter, check);
      checkRollupRule(rule, matched, check);
      return [matched.filter === undefined ? [] : setOfFilter(matched.filter)];
    }),
  };
}

function checkNames(
  rules: readonly { rule: RuleDefinition; check: RuleCheck }[],
  kind: RuleKind,
): void {
  const names = new Set<string>();
  const remedy = kind === "aggregation" ? 'give this one another "name"' : "rename or remove one";
  for (const {
    rule: { name },
    check,
  } of rules) {
    if (name.trim() === "") check.error("name", "the rule has no name; give it one");
    else if (names.has(name))
      check.error("name", `another rule has the same name; ${remedy}`, true);
    names.add(name);
  }
}

function checkMappingRule(
  rule: MappingDefinition,
  { types }: MatchedMetrics,
  check: RuleCheck,
): void {
  checkOptions(rule, check);
  const { aggregations, storagePolicies, dropPolicy } = rule;
  const matchesAll = rule.filter.trim() === "";
  if (dropPolicy === "none") {
    if (matchesAll) check.warn("filter", "an empty filter matches every metric");
    if (rule.tags.length > 0)
      check.warn(
        "tags",
        'only M3 adds the tags of a mapping rule; for Quorate, use "labels" in a rule under "rules"',
      );
    checkAggregations(aggregations, { types, isFirst: true }, "aggregation", check);
    checkStoragePolicies(storagePolicies, types, "storagePolicies", check);
    return;
  }
  if (matchesAll) {
    const extent =
      dropPolicy === "drop_must" ? "every metric" : "every metric without another rule";
    check.warn("filter", `an empty filter matches all: this drops ${extent}`);
  }
  for (const key of Object.keys(plainRuleOptions(rule.options))) {
    check.warn(key, `${key} has no effect on what is dropped; move it to the rule that aggregates`);
  }
  const remedy = "remove it, or the drop policy";
  if (aggregations.length > 0) {
    check.error("aggregation", `what is dropped has no aggregation; ${remedy}`);
  }
  if (storagePolicies.length > 0) {
    check.error("storagePolicies", `what is dropped has no storage policy; ${remedy}`);
  }
}

function checkRollupRule(rule: RollupDefinition, matched: MatchedMetrics, check: RuleCheck): void {
  const { inputType } = rule.options ?? {};
  const metrics =
    inputType === undefined ? matched : { ...matched, areGauges: inputType === "gauge" };
  checkOptions(rule, check);
  if (rule.filter.trim() === "") check.warn("filter", "an empty filter matches every metric");
  if (rule.targets.length === 0) check.error("targets", "the rule makes nothing; add a target");
  for (const [index, target] of rule.targets.entries()) {
    const path = `targets[${index}]`;
    checkPipeline(target.pipeline, metrics, `${path}.pipeline`, check);
    checkStoragePolicies(target.storagePolicies, metrics.types, `${path}.storagePolicies`, check);
  }
}

/** The greatest lateness of a rule, which is also the limit of the aggregator's `--lateness`. */
const latenessMaxMillis = 86_400_000;

function checkOptions({ options = {} }: RuleDefinition, check: RuleCheck): void {
  const { latenessMillis: millis } = options;
  if (
    millis === undefined ||
    (Number.isInteger(millis) && millis > 0 && millis <= latenessMaxMillis)
  )
    return;
  check.error("lateness", "expected whole milliseconds, more than 0s and at most 24h, such as 6m");
}
