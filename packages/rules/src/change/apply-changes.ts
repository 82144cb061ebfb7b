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
import {
  type ChangeOf,
  type ChangeOptions,
  RuleChangeError,
  type RuleChange,
  type RuleKind,
} from "./rule-change.ts";
import {
  type AggregationDefinition,
  type BudgetDefinition,
  type MappingDefinition,
  type RollupDefinition,
  type RuleDefinition,
  type ThinningDefinition,
} from "./rule-definition.ts";
import { isLive, RuleList } from "./rule-list.ts";

/** When a version was made, by whom, and from when on it holds. */
type Stamp = Pick<RuleSnapshot, "cutoverNanos" | "lastUpdatedAtNanos" | "lastUpdatedBy">;

/** What differs between the kinds of rules. */
interface KindOfRule<Definition, Snapshot> {
  readonly kind: RuleKind;
  readonly toSnapshot: (rule: Definition, stamp: Stamp) => Snapshot;
  /** Takes away what a deleted rule does not have. */
  readonly clear: (snapshot: Snapshot) => Snapshot;
}

const mapping: KindOfRule<MappingDefinition, MappingSnapshot> = {
  kind: "mapping",
  toSnapshot: (rule, stamp) => {
    const { aggregations, storagePolicies, dropPolicy } = rule;
    return { ...ruleSnapshot(rule, stamp), aggregations, storagePolicies, dropPolicy };
  },
  clear: (rule) => ({
    ...withoutOptions(rule),
    aggregations: [],
    storagePolicies: [],
    dropPolicy: "none",
  }),
};

const rollup: KindOfRule<RollupDefinition, RollupSnapshot> = {
  kind: "rollup",
  toSnapshot: (rule, stamp) => {
    const { targets, keepOriginal } = rule;
    return { ...ruleSnapshot(rule, stamp), targets, keepOriginal };
  },
  clear: (rule) => ({ ...withoutOptions(rule), targets: [], keepOriginal: false }),
};

const aggregation: KindOfRule<AggregationDefinition, AggregationSnapshot> = {
  kind: "aggregation",
  toSnapshot: (rule, stamp) => ({ ...ruleSnapshot(rule, stamp), aggregate: rule.aggregate }),
  clear: (rule) => rule,
};

const budget: KindOfRule<BudgetDefinition, BudgetSnapshot> = {
  kind: "budget",
  toSnapshot: (rule, stamp) => ({ ...ruleSnapshot(rule, stamp), budget: rule.budget }),
  clear: (rule) => rule,
};

const thinning: KindOfRule<ThinningDefinition, ThinningSnapshot> = {
  kind: "thinning",
  toSnapshot: (rule, stamp) => ({ ...ruleSnapshot(rule, stamp), thinning: rule.thinning }),
  clear: (rule) => rule,
};

/**
 * Makes several changes as one: all have the same stamp and hold from the same instant on.
 *
 * Nothing is ever overwritten. Each change appends a version to its rule; a deletion appends one
 * that is tombstoned; adding a rule with the name of a deleted one appends to that. M3 does the
 * same. Names may be swapped: only what comes out must have each name once.
 *
 * @throws {@link RuleChangeError} naming the rule.
 */
export function applyChanges(
  ruleSet: RuleSet,
  changes: readonly RuleChange[],
  options: ChangeOptions,
): RuleSet {
  if (ruleSet.tombstoned) {
    throw new RuleChangeError(
      "not-found",
      `Cannot change rules of "${ruleSet.namespace}": the namespace is deleted, create it again first`,
    );
  }
  if (changes.length === 0) return ruleSet;
  const stamp = stampAfter(ruleSet, options);
  const ofMapping = changes.filter((change) => change.kind === "mapping");
  const ofRollup = changes.filter((change) => change.kind === "rollup");
  const ofAggregation = changes.filter((change) => change.kind === "aggregation");
  const ofBudgets = changes.filter((change) => change.kind === "budget");
  const ofThinning = changes.filter((change) => change.kind === "thinning");
  const { aggregationRules = [], budgets = [], thinningRules = [] } = ruleSet;
  return {
    ...ruleSet,
    ...stamp,
    mappingRules: applyTo(ruleSet.mappingRules, ofMapping, mapping, stamp, options),
    rollupRules: applyTo(ruleSet.rollupRules, ofRollup, rollup, stamp, options),
    ...(ofAggregation.length > 0 && {
      aggregationRules: applyTo(aggregationRules, ofAggregation, aggregation, stamp, options),
    }),
    ...(ofBudgets.length > 0 && { budgets: applyTo(budgets, ofBudgets, budget, stamp, options) }),
    ...(ofThinning.length > 0 && {
      thinningRules: applyTo(thinningRules, ofThinning, thinning, stamp, options),
    }),
  };
}

/** Deletes all rules and marks the rule set as deleted, as M3 does with a namespace. */
export function deleteRuleSet(ruleSet: RuleSet, options: ChangeOptions): RuleSet {
  const stamp = stampAfter(ruleSet, options);
  return {
    ...ruleSet,
    ...stamp,
    tombstoned: true,
    mappingRules: ruleSet.mappingRules.map((rule) => bury(rule, mapping, stamp)),
    rollupRules: ruleSet.rollupRules.map((rule) => bury(rule, rollup, stamp)),
    ...(ruleSet.aggregationRules && {
      aggregationRules: ruleSet.aggregationRules.map((rule) => bury(rule, aggregation, stamp)),
    }),
    ...(ruleSet.budgets && { budgets: ruleSet.budgets.map((rule) => bury(rule, budget, stamp)) }),
    ...(ruleSet.thinningRules && {
      thinningRules: ruleSet.thinningRules.map((rule) => bury(rule, thinning, stamp)),
    }),
  };
}

/** Takes back the deletion of a rule set. Its rules stay deleted, as in M3. */
export function reviveRuleSet(ruleSet: RuleSet, options: ChangeOptions): RuleSet {
  return { ...ruleSet, ...stampAfter(ruleSet, options), tombstoned: false };
}

/**
 * Stamps of one rule set strictly increase, also in milliseconds, which is what people and M3's API
 * see: each stands for one state of the rules. A clock that lags is corrected.
 */
function stampAfter(ruleSet: RuleSet, options: ChangeOptions): Stamp {
  const next = (ruleSet.lastUpdatedAtNanos / 1_000_000n + 1n) * 1_000_000n;
  return {
    cutoverNanos: options.cutoverNanos,
    lastUpdatedAtNanos: options.nowNanos >= next ? options.nowNanos : next,
    lastUpdatedBy: options.author,
  };
}

function ruleSnapshot({ name, filter, tags, options }: RuleDefinition, stamp: Stamp): RuleSnapshot {
  return { name, filter, tags, ...(options && { options }), ...stamp, tombstoned: false };
}

function withoutOptions<Snapshot extends RuleSnapshot>(
  snapshot: Snapshot,
): Omit<Snapshot, "options"> {
  const { options: _options, ...rest } = snapshot;
  return rest;
}

function applyTo<Definition extends RuleDefinition, Snapshot extends RuleSnapshot>(
  before: readonly Rule<Snapshot>[],
  changes: readonly ChangeOf<RuleKind, Definition>[],
  kindOfRule: KindOfRule<Definition, Snapshot>,
  stamp: Stamp,
  options: ChangeOptions,
): readonly Rule<Snapshot>[] {
  const list = new RuleList(before);
  const { rules } = list;
  const { kind, toSnapshot, clear } = kindOfRule;
  const { lastUpdatedAtNanos, lastUpdatedBy } = stamp;
  const append = (index: number, next: Snapshot): void => {
    const scheduled = scheduledAfter(rules[index]?.snapshots ?? [], next, kind, options);
    list.append(index, next);
    for (const each of scheduled)
      list.append(index, { ...each, lastUpdatedAtNanos, lastUpdatedBy });
  };
  for (const change of changes) {
    if (change.op === "add") {
      const index =
        list.findDeleted(change.rule) ??
        list.add({ uuid: change.rule.id ?? options.newId(), snapshots: [] });
      append(index, toSnapshot(change.rule, stamp));
      continue;
    }
    const index = list.findLive(change.id);
    const rule = rules[index];
    const newest = rule?.snapshots.at(-1);
    if (rule === undefined || newest === undefined) {
      const name = change.op === "change" ? ` "${change.rule.name}"` : "";
      throw new RuleChangeError(
        "not-found",
        `Cannot ${change.op} ${kind} rule${name}: there is none with the id "${change.id}"`,
      );
    }
    const tombstone = (): Snapshot => ({ ...clear(newest), ...stamp, tombstoned: true });
    append(index, change.op === "delete" ? tombstone() : toSnapshot(change.rule, stamp));
  }
  refuseDuplicates(rules, kind);
  return rules;
}

function bury<Definition, Snapshot extends RuleSnapshot>(
  rule: Rule<Snapshot>,
  { clear }: KindOfRule<Definition, Snapshot>,
  stamp: Stamp,
): Rule<Snapshot> {
  const newest = rule.snapshots.at(-1);
  if (newest === undefined || newest.tombstoned) return rule;
  const tombstone = { ...clear(newest), ...stamp, tombstoned: true };
  return { ...rule, snapshots: [...rule.snapshots, tombstone] };
}

/** Lists the versions that would hold after the next one, and never will if it is just appended. */
function scheduledAfter<Snapshot extends RuleSnapshot>(
  snapshots: readonly Snapshot[],
  next: Snapshot,
  kind: RuleKind,
  { scheduled = "refuse" }: ChangeOptions,
): Snapshot[] {
  if (scheduled === "replace") return [];
  const later = versionsInForce(snapshots, next.cutoverNanos).filter(
    (snapshot) => snapshot.cutoverNanos > next.cutoverNanos,
  );
  if (later.length === 0 || scheduled === "keep") return later;
  const name = snapshots.at(-1)?.name ?? "";
  throw new RuleChangeError(
    "scheduled",
    `Cannot change ${kind} rule "${name}": another version is scheduled to hold later; ` +
      "say whether to keep or to replace it",
  );
}

function refuseDuplicates(rules: readonly Rule<RuleSnapshot>[], kind: RuleKind): void {
  const names = new Set<string>();
  const ids = new Set<string>();
  for (const rule of rules) {
    const name = rule.snapshots.at(-1)?.name ?? "";
    if (ids.has(rule.uuid)) {
      throw new RuleChangeError(
        "name-in-use",
        `Cannot add ${kind} rule "${name}": another rule has the id "${rule.uuid}"`,
      );
    }
    ids.add(rule.uuid);
    if (!isLive(rule)) continue;
    if (names.has(name)) {
      throw new RuleChangeError(
        "name-in-use",
        `Cannot have two ${kind} rules with the name "${name}": rename or delete one`,
      );
    }
    names.add(name);
  }
}
