/** Finds the dashboards, alerts and queries that need what stored rules remove or drop. */
import type { PlacedExpression } from "@quorate/rule-tools";
import {
  type Conflict,
  ConflictCheck,
  maySelect,
  type RulesByNamespace,
} from "@quorate/rule-tools/internal";
import { definitionsOf, parseSelector, type RuleDifference, type RuleSet } from "@quorate/rules";
import type { StoredRules } from "../rules/namespaces.ts";

export type { Conflict };

const quicklyParsed = 10_000;

/** How the rules of a namespace are about to change. */
export interface NamespaceDifferences {
  readonly namespace: string;
  readonly differences: readonly RuleDifference[];
}

/**
 * Finds the conflicts that changes add to those of the rules before, and the unchecked readers that
 * they concern.
 */
export type ConflictFinder = (
  ruleSets: readonly RuleSet[],
  changes: readonly NamespaceDifferences[],
) => CheckedReaders;

/** What the rules take from readers, and the readers of which that is not known. */
export interface CheckedReaders {
  readonly conflicts: readonly Conflict[];
  /** Each as `place: reason`. */
  readonly unchecked: readonly string[];
}

/**
 * Finds the conflicts of the newest rules, and the expressions that cannot be checked. No series
 * are needed.
 *
 * @param options - With `parsesAll`, `unchecked` also has the expressions that no rule concerns.
 *   That is the default, unless there are so many that it would take more than some seconds.
 */
export function checkReaders(
  stored: StoredRules,
  expressions: readonly PlacedExpression[],
  { parsesAll = expressions.length <= quicklyParsed }: { readonly parsesAll?: boolean } = {},
): CheckedReaders {
  const rules = rulesOf(Array.from(stored.values(), ({ ruleSet }) => ruleSet));
  const check = new ConflictCheck(parsesAll ? expressions : concernedBy(rules, expressions));
  return { conflicts: check.find(rules), unchecked: check.unchecked };
}

/** Checks several changes. If all expressions are rules, they are parsed only once. */
export function newConflictFinder(expressions: readonly PlacedExpression[]): ConflictFinder {
  const shared = expressions.every(({ rule }) => rule) ? new ConflictCheck(expressions) : undefined;
  return (ruleSets, changes) => {
    const before = rulesOf(ruleSets);
    const after = new Map(before);
    for (const { namespace, differences } of changes) {
      const own = differences.filter((each) => each.kind === "aggregation");
      const gone = new Set(own.map((each) => (each.before ?? each.after)?.name));
      const kept = (after.get(namespace) ?? []).filter(({ name }) => !gone.has(name));
      after.set(namespace, [...kept, ...own.flatMap((each) => each.after ?? [])]);
    }
    const check = shared ?? new ConflictCheck(concernedBy(after, expressions));
    const written = changes.flatMap(({ differences }) =>
      differences.flatMap((each) => (each.kind === "aggregation" ? (each.after ?? []) : [])),
    );
    const unchecked = [...new Set(written.flatMap((rule) => check.uncheckedOf(rule)))];
    return { conflicts: check.find(after, before), unchecked };
  };
}

/**
 * Leaves out the panels and queries that read no input of a rule. Parsing 10,000 dashboards takes
 * most of a minute.
 */
function concernedBy(
  rules: RulesByNamespace,
  expressions: readonly PlacedExpression[],
): readonly PlacedExpression[] {
  const selectors = [...rules.values()].flat().map(({ filter }) => parseSelector(filter));
  const known = new Map<string, boolean>();
  const isInput = (name: string): boolean => {
    const isAdmitted = known.get(name) ?? selectors.some((each) => each.admitsName(name));
    known.set(name, isAdmitted);
    return isAdmitted;
  };
  return expressions.filter(
    ({ rule, text, isFragment }) => rule ?? isFragment ?? maySelect(text, isInput),
  );
}

function rulesOf(ruleSets: readonly RuleSet[]): RulesByNamespace {
  const live = ruleSets.filter(({ tombstoned }) => !tombstoned);
  return new Map(live.map((each) => [each.namespace, definitionsOf(each).aggregationRules ?? []]));
}
