import {
  parseR2MappingRule,
  parseR2RollupRule,
  toR2MappingHistory,
  toR2MappingRule,
  toR2RollupHistory,
  toR2RollupRule,
  type Rule,
  type RuleChange,
  type RuleKind,
  type RuleSet,
  type RuleSnapshot,
} from "@quorate/rules";

import type { RuleEdit } from "../change-options.ts";

/** The kinds that M3's API has. It neither shows nor changes aggregation rules. */
export type M3Kind = Extract<RuleKind, "mapping" | "rollup">;

/** A stored rule as M3's API shows it. */
export interface ReadRule {
  readonly newest: object;
  readonly history: object;
}

/** The addition of the rule in a body. @throws {@link RuleDocumentError} with every problem. */
export function parseRule(kind: M3Kind, body: Uint8Array): Extract<RuleChange, { op: "add" }> {
  return kind === "mapping"
    ? { kind, op: "add", rule: parseR2MappingRule(body) }
    : { kind, op: "add", rule: parseR2RollupRule(body) };
}

/** M3's clients know nothing of options, so a changed rule keeps those that the body leaves out. */
export function keepingOptions(changes: readonly RuleChange[]): RuleEdit {
  return ({ mappingRules, rollupRules }) => {
    const known = new Map<string, RuleSnapshot["options"]>([
      ...mappingRules.map(
        (rule) => [`mapping ${rule.uuid}`, rule.snapshots.at(-1)?.options] as const,
      ),
      ...rollupRules.map(
        (rule) => [`rollup ${rule.uuid}`, rule.snapshots.at(-1)?.options] as const,
      ),
    ]);
    return changes.map(<Change extends RuleChange>(change: Change): Change => {
      if (change.op !== "change") return change;
      const options = known.get(`${change.kind} ${change.id}`);
      if (options === undefined) return change;
      return {
        ...change,
        rule: { ...change.rule, options: { ...options, ...change.rule.options } },
      };
    });
  };
}

/** Finds a rule that is not deleted. */
export function readRule(
  ruleSet: RuleSet,
  kind: M3Kind,
  isWanted: (rule: { readonly id: string; readonly name: string }) => boolean,
): ReadRule | undefined {
  if (kind === "mapping") {
    const [rule, newest] = find(ruleSet.mappingRules, isWanted) ?? [];
    if (rule === undefined || newest === undefined) return undefined;
    return { newest: toR2MappingRule(newest, rule.uuid), history: toR2MappingHistory(rule) };
  }
  const [rule, newest] = find(ruleSet.rollupRules, isWanted) ?? [];
  if (rule === undefined || newest === undefined) return undefined;
  return { newest: toR2RollupRule(newest, rule.uuid), history: toR2RollupHistory(rule) };
}

function find<Snapshot extends RuleSnapshot>(
  rules: readonly Rule<Snapshot>[],
  isWanted: (rule: { readonly id: string; readonly name: string }) => boolean,
): readonly [Rule<Snapshot>, Snapshot] | undefined {
  for (const rule of rules) {
    const newest = rule.snapshots.at(-1);
    if (newest === undefined || newest.tombstoned) continue;
    if (isWanted({ id: rule.uuid, name: newest.name })) return [rule, newest];
  }
  return undefined;
}
