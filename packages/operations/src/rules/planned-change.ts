import { randomUUID } from "node:crypto";
import { checkRules, type StoredRuleSet } from "@quorate/rule-store";
import {
  applyChanges,
  createNamespace,
  definitionsOf,
  diffRules,
  planChanges,
  type RuleChange,
  type RuleDefinitions,
  type RuleDifference,
  type RuleSet,
  type ValidationSettings,
} from "@quorate/rules";
import type { RuleFile } from "./rule-file.ts";

/** What a file would change in a namespace. */
export interface PlannedChange {
  readonly file: RuleFile;
  /** The stored namespace; undefined if it does not exist or was deleted. */
  readonly stored: StoredRuleSet | undefined;
  /** The rules before the change. A new or deleted namespace has none. */
  readonly ruleSet: RuleSet;
  readonly changes: readonly RuleChange[];
  readonly differences: readonly RuleDifference[];
  /** The names of stored rules that stay although the file lacks them. */
  readonly kept: readonly string[];
  /** The cut-over in the past, if these are the first rules of a store that no aggregator uses. */
  readonly firstCutoverNanos?: bigint | undefined;
}

/**
 * Compares a file with the stored rules of its namespace.
 *
 * @param found - The stored rules; undefined if the namespace has never existed.
 * @throws {@link InvalidRulesError} if the file conflicts with stored rules that stay.
 */
export function planFile(
  found: StoredRuleSet | undefined,
  file: RuleFile,
  { prune, validation }: { readonly prune: boolean; readonly validation: ValidationSettings },
): PlannedChange {
  const plan = compareFile(found, file, prune);
  checkPlan(plan, validation);
  return plan;
}

/**
 * Checks the rules as they would be after a change. Those of a file may be right by themselves, but
 * not beside the stored ones.
 *
 * @throws {@link InvalidRulesError}
 */
export function checkPlan(
  { ruleSet, changes }: PlannedChange,
  validation: ValidationSettings,
): void {
  checkRules(ruleSet, changedRuleSet(ruleSet, changes, 0n), validation);
}

/** The first half of {@link planFile}: the plan, not yet checked. */
export function compareFile(
  found: StoredRuleSet | undefined,
  file: RuleFile,
  isPruned: boolean,
): PlannedChange {
  const stored = found?.ruleSet.tombstoned === false ? found : undefined;
  const ruleSet = stored?.ruleSet ?? emptyRuleSet(file.namespace);
  const all = planChanges(ruleSet, file.rules);
  const changes = isPruned ? all : all.filter(({ op }) => op !== "delete");
  const before = definitionsOf(ruleSet);
  const differences = diffRules(before, file.rules);
  return {
    file,
    stored,
    ruleSet,
    changes,
    differences: isPruned ? differences : differences.filter(({ after }) => after !== undefined),
    kept: isPruned
      ? []
      : differences.flatMap(({ before, after }) =>
          before !== undefined && after === undefined ? [before.name] : [],
        ),
  };
}

/** The rules as they would be after the change. */
export function definitionsAfter({ ruleSet, changes }: PlannedChange): RuleDefinitions {
  return definitionsOf(changedRuleSet(ruleSet, changes, 0n));
}

/** Previews a rule set with changes that take effect at `cutoverNanos`. Nothing is stored. */
export function changedRuleSet(
  ruleSet: RuleSet,
  changes: readonly RuleChange[],
  cutoverNanos: bigint,
  author = "",
): RuleSet {
  return applyChanges(ruleSet, changes, {
    nowNanos: cutoverNanos,
    cutoverNanos,
    author,
    newId: randomUUID,
    scheduled: "replace",
  });
}

/** The rule set of a namespace that has just been created. */
export function emptyRuleSet(namespace: string): RuleSet {
  const options = { nowNanos: 0n, cutoverNanos: 0n, author: "", newId: randomUUID };
  return createNamespace({ namespaces: [] }, namespace, undefined, options).ruleSet;
}
