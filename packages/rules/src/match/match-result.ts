import type {
  AggregationType,
  DropPolicy,
  RuleOptions,
  StoragePolicy,
  Tag,
  Transformation,
} from "../model.ts";

/** What the rules make of a metric. Equal results of one set of rules are the same object. */
export interface MatchResult {
  /** The stages of the metric under its own id. The last stage that has begun is in force. */
  readonly existing: readonly Stage[];
  /** Metrics that rollup rules make, in the order of their ids. */
  readonly newMetrics: readonly NewMetric[];
  /** A rollup rule that matches asks to keep the original, even if a collector would drop it. */
  readonly keepOriginal: boolean;
  /** The time from which the result may differ; undefined if it never does. */
  readonly expiresMillis: number | undefined;
}

/** A metric that a rollup rule makes. */
export interface NewMetric {
  readonly id: string;
  readonly stages: readonly Stage[];
}

/** How a metric is treated from an instant on. */
export interface Stage {
  /** 0: no rule had a say. */
  readonly fromMillis: number;
  /** A rollup rule has stopped making this metric. */
  readonly tombstoned: boolean;
  /** No two are equal. */
  readonly pipelines: readonly AppliedPipeline[];
}

/**
 * The way of samples into the store. Without policies, drop and steps: as if there were no rules.
 */
export interface AppliedPipeline extends RuleOptions {
  readonly storagePolicies: readonly StoragePolicy[];
  /** The aggregation types; none means the default of the metric's type. */
  readonly aggregations: readonly AggregationType[];
  readonly dropPolicy: DropPolicy;
  /** Steps behind the first aggregation. */
  readonly ops: readonly AppliedOp[];
  readonly tags: readonly Tag[];
  readonly resendEnabled: boolean;
}

/** A step of an {@link AppliedPipeline}. */
export type AppliedOp =
  | { readonly type: "transformation"; readonly transformation: Transformation }
  | {
      readonly type: "rollup";
      readonly id: string;
      readonly aggregations: readonly AggregationType[];
    };

/** What holds for metrics that no mapping rule matches. */
export const defaultPipeline: AppliedPipeline = {
  storagePolicies: [],
  aggregations: [],
  dropPolicy: "none",
  ops: [],
  tags: [],
  resendEnabled: false,
};

/** What becomes of samples, and in which pipelines. */
export interface DropResult {
  /** `not_the_only_match`: a rule would drop the metric, but another one keeps it. */
  readonly result: "none" | "dropped" | "not_the_only_match";
  readonly pipelines: readonly AppliedPipeline[];
}

/** Applies the drop policies of one stage: what is left is what samples go through. */
export function applyDropPolicies(pipelines: readonly AppliedPipeline[]): DropResult {
  if (pipelines.every(({ dropPolicy }) => dropPolicy === "none"))
    return { result: "none", pipelines };
  const kept = pipelines.filter(({ dropPolicy }) => dropPolicy === "none");
  const isDropped =
    kept.length === 0 || pipelines.some(({ dropPolicy }) => dropPolicy === "drop_must");
  return isDropped
    ? { result: "dropped", pipelines: [] }
    : { result: "not_the_only_match", pipelines: kept };
}
