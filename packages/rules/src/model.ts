import type { Aggregate } from "./aggregation/aggregate.ts";
import type { Thinning } from "./aggregation/thinning.ts";

/**
 * The rules of metrics as they are stored: who may have changed what, and from when it holds.
 *
 * A rule is a list of snapshots, oldest first. Each holds from its cut-over until the cut-over of
 * the next one. Say the rule "cpu" was made at 12:00 with a delay of a minute, and changed at
 * 15:00:
 *
 * ```text
 * 12:01  snapshot 1: 10s:2d       a sample of 14:00 is kept at 10 s for two days
 * 15:01  snapshot 2: 1m:40d       a sample of 15:02 is kept at one minute for forty days
 * ```
 *
 * Until 15:01 every reader has both snapshots, so that all of them change over at the same instant.
 * A deletion is a snapshot too, with `tombstoned` set.
 *
 * All instants and durations are nanoseconds, as M3 stores them.
 */
export interface RuleSet {
  readonly uuid: string;
  readonly namespace: string;
  readonly createdAtNanos: bigint;
  readonly lastUpdatedAtNanos: bigint;
  readonly lastUpdatedBy: string;
  /** The whole namespace is deleted from {@link cutoverNanos} on. */
  readonly tombstoned: boolean;
  readonly cutoverNanos: bigint;
  readonly mappingRules: readonly MappingRule[];
  readonly rollupRules: readonly RollupRule[];
  /** Stored beside M3's form, so M3 does not see them. Absent if there never were any. */
  readonly aggregationRules?: readonly AggregationRule[];
  /** The budgets of series, stored like the aggregation rules. Absent if there never were any. */
  readonly budgets?: readonly Rule<BudgetSnapshot>[];
  /** The thinning rules, of which at most one is not deleted. Absent if there never were any. */
  readonly thinningRules?: readonly Rule<ThinningSnapshot>[];
  /**
   * What a newer M3 or Quorate has stored and this model cannot hold, with its place. Such rules
   * can be used, but not written. Absent if there is nothing.
   */
  readonly unsupported?: readonly string[];
}

/** Says how a metric is kept under the id that it has, or that it is dropped. */
export type MappingRule = Rule<MappingSnapshot>;

/** Makes new metrics, with fewer tags, out of those that its filter matches. */
export type RollupRule = Rule<RollupSnapshot>;

/** Aggregates the series that a selector of PromQL matches, and may drop them. */
export type AggregationRule = Rule<AggregationSnapshot>;

/** A rule with its history. */
export interface Rule<Snapshot extends RuleSnapshot> {
  readonly uuid: string;
  /** Oldest first. */
  readonly snapshots: readonly Snapshot[];
}

/** What one version of a rule of any kind holds. */
export interface RuleSnapshot {
  readonly name: string;
  readonly tombstoned: boolean;
  readonly cutoverNanos: bigint;
  /**
   * A tag filter, such as `name:http_requests service:api-*`; in aggregation rules a series
   * selector.
   */
  readonly filter: string;
  readonly lastUpdatedAtNanos: bigint;
  readonly lastUpdatedBy: string;
  /** Added to every metric that the rule applies to. */
  readonly tags: readonly Tag[];
  /** The rule's options; absent if it has none. */
  readonly options?: RuleOptions;
}

/** What a rule says that M3's form cannot hold. It applies to all pipelines of the rule. */
export interface RuleOptions {
  /** What the rule's input is, whatever its name or its sender says. */
  readonly inputType?: "counter" | "gauge";
  /** How long after their end the rule's windows wait for samples. */
  readonly latenessMillis?: number;
  /** Whether a counter's whole increase over a gap counts at once, as `gaps: keep-total` says. */
  readonly keepsTotal?: true;
}

/** One version of a {@link MappingRule}. */
export interface MappingSnapshot extends RuleSnapshot {
  /**
   * The aggregation types, in the order of their numbers; none means the default of the metric's
   * type.
   */
  readonly aggregations: readonly AggregationType[];
  readonly storagePolicies: readonly StoragePolicy[];
  readonly dropPolicy: DropPolicy;
}

/** One version of a {@link RollupRule}. */
export interface RollupSnapshot extends RuleSnapshot {
  readonly targets: readonly RollupTarget[];
  /** The metrics that were rolled up are kept as well. */
  readonly keepOriginal: boolean;
}

/** One version of an {@link AggregationRule}. */
export interface AggregationSnapshot extends RuleSnapshot {
  readonly aggregate: Aggregate;
}

/** One version of a thinning rule. Its `filter` is a series selector. */
export interface ThinningSnapshot extends RuleSnapshot {
  readonly thinning: Thinning;
}

/** One version of a budget. Its `filter` is a series selector. */
export interface BudgetSnapshot extends RuleSnapshot {
  readonly budget: Budget;
}

/**
 * How many series receivers may get: from one pool (`share`), or from all pools together (`total`).
 */
export interface Budget {
  /** The tenant whose series the pool has; absent for all tenants. */
  readonly tenant?: string;
  /** A label, or `__tenant__`, each of whose values has a pool of its own. */
  readonly per?: string;
  /** The number of series that the pool may always have. */
  readonly share?: number;
  /** The number of series up to which the pool may borrow. */
  readonly limit?: number;
  /** Pools may borrow while all of them together have fewer series than this. */
  readonly total?: number;
}

/** One metric, or several by their tags, that a rollup rule makes. */
export interface RollupTarget {
  readonly pipeline: readonly PipelineOp[];
  readonly storagePolicies: readonly StoragePolicy[];
  /** Late samples make the aggregator send a window again. */
  readonly resendEnabled: boolean;
}

/** A step between the samples that come in and the value that is stored. */
export type PipelineOp =
  | { readonly type: "aggregation"; readonly aggregation: AggregationType }
  | { readonly type: "transformation"; readonly transformation: Transformation }
  | RollupOp;

/** Adds up metrics that differ only in tags that the new metric does not have. */
export interface RollupOp {
  readonly type: "rollup";
  /** May hold `{{ .MetricName }}` once: the name of the metric that comes in. */
  readonly newName: string;
  /** Tags to keep, or to leave out if {@link by} is `exclude`. Sorted. */
  readonly tags: readonly string[];
  readonly by: "group" | "exclude";
  readonly aggregations: readonly AggregationType[];
}

/** A name and a value. */
export interface Tag {
  readonly name: string;
  readonly value: string;
}

/** Windows of this length are stored for that long: `1m:40d`. */
export interface StoragePolicy {
  readonly windowNanos: bigint;
  /** Unit that timestamps are stored in. */
  readonly precisionNanos: bigint;
  readonly retentionNanos: bigint;
}

/** What a metric is, as far as aggregation is concerned. */
export type MetricType = "counter" | "timer" | "gauge";

/**
 * - `none`: keep it.
 * - `drop_must`: drop it, whatever else matches.
 * - `drop_if_only_match`: drop its samples, but not the pipelines of other rules.
 */
export type DropPolicy = "none" | "drop_must" | "drop_if_only_match";

/** All types of aggregation; the index is the number that M3 stores. */
export const aggregationTypes = [
  "Unknown",
  "Last",
  "Min",
  "Max",
  "Mean",
  "Median",
  "Count",
  "Sum",
  "SumSq",
  "Stdev",
  "P10",
  "P20",
  "P30",
  "P40",
  "P50",
  "P60",
  "P70",
  "P80",
  "P90",
  "P95",
  "P99",
  "P999",
  "P9999",
  "P25",
  "P75",
] as const;

/** One of {@link aggregationTypes}. */
export type AggregationType = (typeof aggregationTypes)[number];

/** All transformations; the index is the number that M3 stores. */
export const transformations = [
  "Unknown",
  "Absolute",
  "PerSecond",
  "Increase",
  "Add",
  "Reset",
] as const;

/** One of {@link transformations}. */
export type Transformation = (typeof transformations)[number];

/** All namespaces that there are or were. */
export interface Namespaces {
  readonly namespaces: readonly Namespace[];
  /** What is stored but does not fit this model, as in {@link RuleSet.unsupported}. */
  readonly unsupported?: readonly string[];
}

/** A namespace with its history: it is there, or deleted, since the last snapshot. */
export interface Namespace {
  readonly name: string;
  /** Oldest first. */
  readonly snapshots: readonly NamespaceSnapshot[];
}

/** The version of its rule set from which a namespace is there, or gone. */
export interface NamespaceSnapshot {
  readonly forRuleSetVersion: number;
  readonly tombstoned: boolean;
  readonly lastUpdatedAtNanos: bigint;
  readonly lastUpdatedBy: string;
}
