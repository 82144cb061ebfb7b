import { randomUUID } from "node:crypto";
import {
  checkRules,
  NamespaceNotFoundError,
  type RuleStore,
  type StoredRuleSet,
} from "@quorate/rule-store";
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
} from "@quorate/rules";
import type { RuleFile } from "./rule-file.ts";

/** What a file would change in a namespace. */
export interface PlannedChange {
  readonly file: RuleFile;
  /** Undefined if there is no such namespace. */
  readonly stored: StoredRuleSet | undefined;
  /** The stored rules, without those of a deleted namespace. */
  readonly ruleSet: RuleSet;
  readonly changes: readonly RuleChange[];
  readonly differences: readonly RuleDifference[];
  /** Rules that are stored, and stay although the file does not name them. */
  readonly kept: readonly string[];
}

/** Compares a file with the stored rules. */
export async function planFile(
  store: RuleStore,
  file: RuleFile,
  isPruned: boolean,
): Promise<PlannedChange> {
  const stored = await readIfThere(store, file.namespace);
  const ruleSet = stored?.ruleSet ?? emptyRuleSet(file.namespace);
  const all = planChanges(ruleSet, file.rules);
  const changes = isPruned ? all : all.filter(({ op }) => op !== "delete");
  const before = definitionsOf(ruleSet);
  const differences = diffRules(before, file.rules);
  // Rules of a file may be right by themselves, but not beside those that are stored.
  checkRules(ruleSet, changedRuleSet(ruleSet, changes, 0n), store.validation);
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

/** The rule set with the changes, in force from an instant on. For a preview. */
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

async function readIfThere(
  store: RuleStore,
  namespace: string,
): Promise<StoredRuleSet | undefined> {
  try {
    const stored = await store.get(namespace);
    return stored.ruleSet.tombstoned ? undefined : stored;
  } catch (error) {
    if (error instanceof NamespaceNotFoundError) return undefined;
    throw error;
  }
}

/** Rules that no store has yet. */
export function emptyRuleSet(namespace: string): RuleSet {
  const options = { nowNanos: 0n, cutoverNanos: 0n, author: "", newId: randomUUID };
  return createNamespace({ namespaces: [] }, namespace, undefined, options).ruleSet;
}
