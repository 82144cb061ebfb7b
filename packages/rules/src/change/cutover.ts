import {
  type AggregationSnapshot,
  type MappingSnapshot,
  type RollupSnapshot,
  type Rule,
  type RuleSet,
  type StoragePolicy,
} from "../model.ts";
import { versionsInForce } from "./in-force.ts";
import { type RuleChange, type RuleKind } from "./rule-change.ts";
import {
  type AggregationDefinition,
  type BudgetDefinition,
  type MappingDefinition,
  type RollupDefinition,
  type ThinningDefinition,
} from "./rule-definition.ts";

type Snapshot = MappingSnapshot | RollupSnapshot | AggregationSnapshot;

/** When a change is made, and how long it may take to reach every reader. */
export interface CutoverOptions {
  readonly nowNanos: bigint;
  readonly propagationDelayNanos: bigint;
}

/**
 * Suggests from when on changes should hold, so that no window of a metric mixes old and new rules.
 *
 * It is the first instant that all readers know of in time and that begins a window of every length
 * that the changed rules have, before or after:
 *
 * ```text
 * now 12:03:20, delay 1 min, windows of 10 s and 5 min
 * 12:04:20 begins a window of 10 s only; 12:05:00 begins one of both
 * ```
 */
export function suggestCutover(
  ruleSet: RuleSet,
  changes: readonly RuleChange[],
  { nowNanos, propagationDelayNanos }: CutoverOptions,
): bigint {
  const changed = (kind: RuleKind, rules: readonly Rule<Snapshot>[] = []): readonly Snapshot[] => {
    const ids = new Set(
      changes.flatMap((each) => (each.kind === kind && each.op !== "add" ? each.id : [])),
    );
    return rules.flatMap(({ uuid, snapshots }) =>
      ids.has(uuid) ? versionsInForce(snapshots, nowNanos) : [],
    );
  };
  const before = [
    ...changed("mapping", ruleSet.mappingRules),
    ...changed("rollup", ruleSet.rollupRules),
    ...changed("aggregation", ruleSet.aggregationRules),
  ];
  const after = changes.flatMap((change) => (change.op === "delete" ? [] : [change.rule]));
  const windows = [...new Set([...before, ...after].flatMap(windowsOf))];
  const step = windows.filter((window) => window > 0n).reduce(leastCommonMultiple, 1n);
  const earliest = nowNanos + propagationDelayNanos;
  return ((earliest + step - 1n) / step) * step;
}

/** The lengths of a rule's windows, in nanoseconds. One that only drops has none. */
export function windowsOf(
  rule:
    | MappingDefinition
    | RollupDefinition
    | AggregationDefinition
    | BudgetDefinition
    | ThinningDefinition,
): bigint[] {
  if ("budget" in rule || "thinning" in rule) return [];
  if ("aggregate" in rule) {
    const { outputs, intervalMillis } = rule.aggregate;
    return outputs.length === 0 ? [] : [BigInt(intervalMillis) * 1_000_000n];
  }
  const policies: readonly StoragePolicy[] =
    "targets" in rule
      ? rule.targets.flatMap((target) => target.storagePolicies)
      : rule.storagePolicies;
  return policies.map((policy) => policy.windowNanos);
}

function leastCommonMultiple(a: bigint, b: bigint): bigint {
  let divisor = a;
  let rest = b;
  while (rest > 0n) [divisor, rest] = [rest, divisor % rest];
  return (a / divisor) * b;
}
