import { allRules, type Rule, type RuleSet, type RuleSnapshot } from "@quorate/rules";

/**
 * Names by id of the rules that differ between two states of a rule set: changed, added or deleted.
 *
 * Every change gives the rules that it touches a new last snapshot, with a time of its own.
 * O(rules)
 */
export function changedRules(
  before: RuleSet | undefined,
  after: RuleSet | undefined,
): ReadonlyMap<string, string> {
  const changed = new Map<string, string>();
  const times = new Map(rulesOf(before).map((rule) => [rule.uuid, lastOf(rule)]));
  for (const rule of rulesOf(after)) {
    const last = lastOf(rule);
    const previous = times.get(rule.uuid);
    times.delete(rule.uuid);
    if (last !== undefined && last.lastUpdatedAtNanos !== previous?.lastUpdatedAtNanos) {
      changed.set(rule.uuid, last.name);
    }
  }
  for (const [uuid, last] of times) changed.set(uuid, last?.name ?? "");
  return changed;
}

function rulesOf(ruleSet: RuleSet | undefined): readonly Rule<RuleSnapshot>[] {
  return ruleSet === undefined ? [] : allRules(ruleSet).map(({ rule }) => rule);
}

function lastOf(rule: Rule<RuleSnapshot>): RuleSnapshot | undefined {
  return rule.snapshots.at(-1);
}
