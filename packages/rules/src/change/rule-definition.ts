import type { Aggregate } from "../aggregation/aggregate.ts";
import type { Thinning } from "../aggregation/thinning.ts";
import {
  type AggregationSnapshot,
  type AggregationType,
  type Budget,
  type DropPolicy,
  type MappingSnapshot,
  type Rule,
  type RollupSnapshot,
  type RollupTarget,
  type RuleOptions,
  type RuleSet,
  type RuleSnapshot,
  type StoragePolicy,
  type Tag,
} from "../model.ts";

/** What the newest versions of all rules say, without when they hold and who made them. */
export interface RuleDefinitions {
  readonly namespace?: string;
  readonly mappingRules: readonly MappingDefinition[];
  readonly rollupRules: readonly RollupDefinition[];
  /** The aggregation rules; absent if there never were any. */
  readonly aggregationRules?: readonly AggregationDefinition[];
  /** The budgets; absent if there never were any. */
  readonly budgets?: readonly BudgetDefinition[];
  /** The thinning rule, if there is one; absent if there never was. */
  readonly thinningRules?: readonly ThinningDefinition[];
}

/** The same as people write it: a kind of rule that is left out is not meant to change. */
export type RuleDocument = Partial<RuleDefinitions>;

/** What a rule of any kind says. */
export interface RuleDefinition {
  /** The uuid of the stored rule, if it is known. */
  readonly id?: string;
  readonly name: string;
  readonly filter: string;
  readonly tags: readonly Tag[];
  /** The rule's options; absent if it has none. */
  readonly options?: RuleOptions;
}

/** What a mapping rule says. */
export interface MappingDefinition extends RuleDefinition {
  readonly aggregations: readonly AggregationType[];
  readonly storagePolicies: readonly StoragePolicy[];
  readonly dropPolicy: DropPolicy;
}

/** What a rollup rule says. */
export interface RollupDefinition extends RuleDefinition {
  readonly targets: readonly RollupTarget[];
  readonly keepOriginal: boolean;
}

/** What an aggregation rule says. */
export interface AggregationDefinition extends RuleDefinition {
  readonly aggregate: Aggregate;
}

/** What a budget says. Its `filter` is a series selector. */
export interface BudgetDefinition extends RuleDefinition {
  readonly budget: Budget;
}

/** What a thinning rule says. Its `filter` is a series selector. */
export interface ThinningDefinition extends RuleDefinition {
  readonly thinning: Thinning;
}

/** Takes what an aggregation rule says out of one of its versions. */
export function aggregationDefinition(
  snapshot: AggregationSnapshot,
  id?: string,
): AggregationDefinition {
  return { ...ruleDefinition(snapshot, id), aggregate: snapshot.aggregate };
}

/** Takes what a mapping rule says out of one of its versions. */
function mappingDefinition(snapshot: MappingSnapshot, id?: string): MappingDefinition {
  const { aggregations, storagePolicies, dropPolicy } = snapshot;
  return { ...ruleDefinition(snapshot, id), aggregations, storagePolicies, dropPolicy };
}

/** Takes what a rollup rule says out of one of its versions. */
function rollupDefinition(snapshot: RollupSnapshot, id?: string): RollupDefinition {
  const { targets, keepOriginal } = snapshot;
  return { ...ruleDefinition(snapshot, id), targets, keepOriginal };
}

/** Lists the newest versions of the rules that are not deleted, in stored order. */
export function definitionsOf(ruleSet: RuleSet): RuleDefinitions {
  const { namespace, mappingRules, rollupRules, aggregationRules, budgets, thinningRules } =
    ruleSet;
  return {
    namespace,
    mappingRules: newestOf(mappingRules, mappingDefinition),
    rollupRules: newestOf(rollupRules, rollupDefinition),
    ...(aggregationRules && {
      aggregationRules: newestOf(aggregationRules, aggregationDefinition),
    }),
    ...(budgets && {
      budgets: newestOf(budgets, (each, id) => ({
        ...ruleDefinition(each, id),
        budget: each.budget,
      })),
    }),
    ...(thinningRules && {
      thinningRules: newestOf(thinningRules, (each, id) => ({
        ...ruleDefinition(each, id),
        thinning: each.thinning,
      })),
    }),
  };
}

function newestOf<Snapshot extends RuleSnapshot, Definition>(
  rules: readonly Rule<Snapshot>[],
  define: (snapshot: Snapshot, id: string) => Definition,
): readonly Definition[] {
  return rules.flatMap(({ uuid, snapshots }) => {
    const newest = snapshots.at(-1);
    return newest === undefined || newest.tombstoned ? [] : [define(newest, uuid)];
  });
}

function ruleDefinition(snapshot: RuleSnapshot, id: string | undefined): RuleDefinition {
  const { name, filter, tags, options } = snapshot;
  return { ...(id === undefined ? {} : { id }), name, filter, tags, ...(options && { options }) };
}
