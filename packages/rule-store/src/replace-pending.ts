import {
  allRules,
  versionsInForce,
  windowsOf,
  type AggregationSnapshot,
  type BudgetSnapshot,
  type MappingSnapshot,
  type RollupSnapshot,
  type Rule,
  type RuleSet,
  type ThinningSnapshot,
} from "@quorate/rules";

type Snapshot =
  | AggregationSnapshot
  | BudgetSnapshot
  | MappingSnapshot
  | RollupSnapshot
  | ThinningSnapshot;

/**
 * Gives each new version of a rule the cut-over of the version that it replaces, if that one is
 * still on its way. Of two versions with one cut-over, only the later ever holds:
 *
 * ```text
 * 12:00:00   "up" is dropped     holds from 12:01:00
 * 12:00:30   that is undone      could hold from 12:01:30, and holds from 12:01:00
 * ```
 *
 * A version whose windows do not begin at that time keeps its own cut-over.
 */
export function replacePending(before: RuleSet, after: RuleSet, nowNanos: bigint): RuleSet {
  if (after === before) return after;
  const advance = <Own extends Snapshot>(
    old: readonly Rule<Own>[] = [],
    rules: readonly Rule<Own>[],
  ) => {
    const known = new Map(old.map(({ uuid, snapshots }) => [uuid, snapshots]));
    return rules.map((rule) => advanced(rule, known.get(rule.uuid) ?? [], nowNanos));
  };
  const { aggregationRules, budgets, thinningRules } = after;
  const ruleSet = {
    ...after,
    mappingRules: advance(before.mappingRules, after.mappingRules),
    rollupRules: advance(before.rollupRules, after.rollupRules),
    ...(aggregationRules && {
      aggregationRules: advance(before.aggregationRules, aggregationRules),
    }),
    ...(budgets && { budgets: advance(before.budgets, budgets) }),
    ...(thinningRules && { thinningRules: advance(before.thinningRules, thinningRules) }),
  };
  const [cutoverNanos = after.cutoverNanos] = allRules(ruleSet)
    .flatMap(({ rule }): readonly Snapshot[] => rule.snapshots.slice(-1))
    .filter(({ lastUpdatedAtNanos }) => lastUpdatedAtNanos === after.lastUpdatedAtNanos)
    .map((each) => each.cutoverNanos)
    .sort((one, other) => Number(other - one));
  return { ...ruleSet, cutoverNanos };
}

function advanced<Own extends Snapshot>(
  rule: Rule<Own>,
  old: readonly Own[],
  nowNanos: bigint,
): Rule<Own> {
  const [next, kept] = rule.snapshots.slice(old.length);
  if (next === undefined || kept !== undefined) return rule;
  const windows = next.tombstoned ? [] : windowsOf(next).filter((window) => window > 0n);
  const pending = versionsInForce(old, nowNanos).find(
    ({ cutoverNanos }) =>
      cutoverNanos > nowNanos &&
      cutoverNanos < next.cutoverNanos &&
      windows.every((window) => cutoverNanos % window === 0n),
  );
  if (pending === undefined) return rule;
  return { ...rule, snapshots: [...old, { ...next, cutoverNanos: pending.cutoverNanos }] };
}
