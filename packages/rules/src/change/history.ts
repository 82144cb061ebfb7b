import {
  type AggregationSnapshot,
  type BudgetSnapshot,
  type MappingSnapshot,
  type RollupSnapshot,
  type Rule,
  type RuleSet,
  type RuleSnapshot,
  type ThinningSnapshot,
} from "../model.ts";
import { versionsInForce } from "./in-force.ts";
import { type RuleKind } from "./rule-change.ts";

/*
 * The history of a rule set lies in its rules: every version has the stamp of the change that made
 * it, and no two changes have the same.
 *
 *   rule    versions by stamp            state at stamp 2
 *   cpu     1          3                 cpu as of 1
 *   disk    1    2 (tombstoned)          disk is deleted
 *   net                3                 there is no net
 *
 * Where old versions have been dropped, the creation time of the set, which M3 leaves at zero, says
 * from which stamp on the history is complete.
 */

/** One change of a rule set. */
export interface HistoryEntry {
  readonly atNanos: bigint;
  readonly by: string;
  readonly cutoverNanos: bigint;
  readonly rules: readonly RuleHistoryEntry[];
}

/** What a change did to one rule. */
export type RuleHistoryEntry =
  | RuleHistoryEntryOf<"mapping", MappingSnapshot>
  | RuleHistoryEntryOf<"rollup", RollupSnapshot>
  | RuleHistoryEntryOf<"aggregation", AggregationSnapshot>
  | RuleHistoryEntryOf<"budget", BudgetSnapshot>
  | RuleHistoryEntryOf<"thinning", ThinningSnapshot>;

/** What a change did to one rule of one kind. */
export interface RuleHistoryEntryOf<Kind extends RuleKind, Snapshot> {
  readonly kind: Kind;
  readonly id: string;
  readonly op: "add" | "change" | "delete";
  /** The version before it; absent for a new rule. */
  readonly from?: Snapshot;
  readonly to: Snapshot;
}

/** Lists all changes of a rule set that are known, newest first. */
export function historyOf(ruleSet: RuleSet): HistoryEntry[] {
  const entries: RuleHistoryEntry[] = [];
  const add = (entry: RuleHistoryEntry): void => {
    if (entry.to.lastUpdatedAtNanos >= ruleSet.createdAtNanos) entries.push(entry);
  };
  for (const rule of ruleSet.mappingRules) {
    for (const entry of entriesOf(rule)) add({ kind: "mapping", ...entry });
  }
  for (const rule of ruleSet.rollupRules) {
    for (const entry of entriesOf(rule)) add({ kind: "rollup", ...entry });
  }
  for (const rule of ruleSet.aggregationRules ?? []) {
    for (const entry of entriesOf(rule)) add({ kind: "aggregation", ...entry });
  }
  for (const rule of ruleSet.budgets ?? []) {
    for (const entry of entriesOf(rule)) add({ kind: "budget", ...entry });
  }
  for (const rule of ruleSet.thinningRules ?? []) {
    for (const entry of entriesOf(rule)) add({ kind: "thinning", ...entry });
  }
  return [...Map.groupBy(entries, ({ to }) => to.lastUpdatedAtNanos)]
    .sort(([a], [b]) => Number(b - a))
    .map(([atNanos, rules]) => ({
      atNanos,
      by: rules[0]?.to.lastUpdatedBy ?? "",
      cutoverNanos: rules[0]?.to.cutoverNanos ?? 0n,
      rules,
    }));
}

/**
 * Rebuilds a rule set as it was after an earlier change.
 *
 * Whether the namespace itself was deleted then is not in here but in the list of namespaces.
 *
 * @param atNanos - Time of the change, or any time until the next one.
 * @returns Undefined if nothing is known of that time.
 */
export function ruleSetAt(ruleSet: RuleSet, atNanos: bigint): RuleSet | undefined {
  if (atNanos >= ruleSet.lastUpdatedAtNanos) return ruleSet;
  if (atNanos < ruleSet.createdAtNanos) return undefined;
  const mappingRules = rulesAt(ruleSet.mappingRules, atNanos);
  const rollupRules = rulesAt(ruleSet.rollupRules, atNanos);
  const aggregationRules = ruleSet.aggregationRules && rulesAt(ruleSet.aggregationRules, atNanos);
  const budgets = ruleSet.budgets && rulesAt(ruleSet.budgets, atNanos);
  const thinningRules = ruleSet.thinningRules && rulesAt(ruleSet.thinningRules, atNanos);
  const newest = [mappingRules, rollupRules, aggregationRules, budgets, thinningRules]
    .flatMap((rules): readonly Rule<RuleSnapshot>[] => rules ?? [])
    .flatMap((rule) => rule.snapshots)
    .reduce<RuleSnapshot | undefined>(
      (a, b) => (a === undefined || b.lastUpdatedAtNanos > a.lastUpdatedAtNanos ? b : a),
      undefined,
    );
  if (newest === undefined) return undefined;
  const { cutoverNanos, lastUpdatedAtNanos, lastUpdatedBy } = newest;
  return {
    ...ruleSet,
    cutoverNanos,
    lastUpdatedAtNanos,
    lastUpdatedBy,
    mappingRules,
    rollupRules,
    ...(aggregationRules && { aggregationRules }),
    ...(budgets && { budgets }),
    ...(thinningRules && { thinningRules }),
    tombstoned: false,
  };
}

/** How much of a history is kept. */
export interface HistoryLimit {
  /** How many of the last changes stay known; at least 1. */
  readonly changesMax: number;
  /** Versions that hold at this instant or later are kept in any case. */
  readonly inForceSinceNanos: bigint;
}

/**
 * Drops the oldest changes beyond a number, so that a rule set that changes often does not grow
 * beyond what etcd stores. Rules that have been deleted before that are forgotten.
 */
export function dropOldHistory(ruleSet: RuleSet, limit: HistoryLimit): RuleSet {
  const history = historyOf(ruleSet);
  const oldest = history[limit.changesMax - 1];
  if (oldest === undefined || history.length <= limit.changesMax) return ruleSet;
  const mappingRules = dropOldVersions(ruleSet.mappingRules, oldest.atNanos, limit);
  const rollupRules = dropOldVersions(ruleSet.rollupRules, oldest.atNanos, limit);
  const aggregationRules =
    ruleSet.aggregationRules && dropOldVersions(ruleSet.aggregationRules, oldest.atNanos, limit);
  const rules = { mappingRules, rollupRules, ...(aggregationRules && { aggregationRules }) };
  const budgets = ruleSet.budgets && dropOldVersions(ruleSet.budgets, oldest.atNanos, limit);
  const thinningRules =
    ruleSet.thinningRules && dropOldVersions(ruleSet.thinningRules, oldest.atNanos, limit);
  return {
    ...ruleSet,
    createdAtNanos: oldest.atNanos,
    ...rules,
    ...(budgets && { budgets }),
    ...(thinningRules && { thinningRules }),
  };
}

function* entriesOf<Snapshot extends RuleSnapshot>(
  rule: Rule<Snapshot>,
): Generator<Omit<RuleHistoryEntryOf<RuleKind, Snapshot>, "kind">> {
  let from: Snapshot | undefined;
  for (const made of Map.groupBy(rule.snapshots, (each) => each.lastUpdatedAtNanos).values()) {
    // A change may repeat versions that were scheduled before it: see ChangeOptions.scheduled.
    const to = made.findLast((snapshot) => snapshot.cutoverNanos === made[0]?.cutoverNanos);
    if (to === undefined) continue;
    const isNew = from === undefined || from.tombstoned;
    const op = to.tombstoned ? "delete" : isNew ? "add" : "change";
    yield { id: rule.uuid, op, ...(from === undefined ? {} : { from }), to };
    from = made.at(-1);
  }
}

function rulesAt<Snapshot extends RuleSnapshot>(
  rules: readonly Rule<Snapshot>[],
  atNanos: bigint,
): Rule<Snapshot>[] {
  return rules
    .map((rule) => ({
      ...rule,
      snapshots: rule.snapshots.filter((snapshot) => snapshot.lastUpdatedAtNanos <= atNanos),
    }))
    .filter((rule) => rule.snapshots.length > 0);
}

function dropOldVersions<Snapshot extends RuleSnapshot>(
  rules: readonly Rule<Snapshot>[],
  oldestNanos: bigint,
  { inForceSinceNanos }: HistoryLimit,
): Rule<Snapshot>[] {
  return rules.flatMap((rule) => {
    const { snapshots } = rule;
    const inForce = new Set(versionsInForce(snapshots, inForceSinceNanos));
    const first = snapshots.findLastIndex((each) => each.lastUpdatedAtNanos <= oldestNanos);
    const kept = snapshots.filter((snapshot, index) => index >= first || inForce.has(snapshot));
    const [only] = kept.length === 1 ? kept : [];
    const isForgotten =
      only?.tombstoned === true &&
      only.cutoverNanos <= inForceSinceNanos &&
      only.lastUpdatedAtNanos < oldestNanos;
    return isForgotten ? [] : [{ ...rule, snapshots: kept }];
  });
}
