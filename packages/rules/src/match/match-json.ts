import type { Metric } from "../metric/metric.ts";
import { formatStoragePolicy } from "../text/storage-policy.ts";
import {
  applyDropPolicies,
  type AppliedOp,
  type AppliedPipeline,
  type MatchResult,
  type Stage,
} from "./match-result.ts";

/** A match as one JSON object, with the names of its fields as programs get them. */
export interface MatchJson {
  readonly id: string;
  readonly name: string;
  readonly tags: Readonly<Record<string, string>>;
  /** The namespace of the rules. */
  readonly namespace: string;
  /** The instant that was asked for. */
  readonly time_ms: number;
  /** The version of the stored rule set; 0 if there is none. */
  readonly version: number;
  readonly existing: readonly StageJson[];
  readonly new_ids: readonly { readonly id: string; readonly stages: readonly StageJson[] }[];
  readonly dropped: boolean;
  readonly drop_result: "none" | "dropped" | "not_the_only_match";
  readonly keep_original: boolean;
  /** Next cut-over of a rule; null: none. */
  readonly expires_ms: number | null;
}

/** Part of a {@link MatchJson}. */
export interface StageJson {
  readonly from_ms: number;
  readonly tombstoned?: true;
  readonly pipelines: readonly PipelineJson[];
}

/** Part of a {@link MatchJson}. */
export interface PipelineJson {
  readonly policies: readonly string[];
  readonly aggregations: readonly string[];
  readonly drop?: "must" | "if_only_match";
  readonly ops?: readonly OpJson[];
  readonly tags?: Readonly<Record<string, string>>;
  readonly resend?: true;
  readonly type?: "counter" | "gauge";
  readonly lateness_ms?: number;
  readonly gaps?: "keep-total";
}

/** Part of a {@link MatchJson}. */
export type OpJson =
  | { readonly op: "transform"; readonly type: string }
  | { readonly op: "rollup"; readonly id: string; readonly aggregations: readonly string[] };

/** What a match was asked for. */
export interface MatchQuestion {
  readonly metric: Metric;
  readonly namespace: string;
  readonly timeMillis: number;
  readonly version: number;
}

/** Turns a match into plain data for `JSON.stringify`. */
export function matchJson(question: MatchQuestion, result: MatchResult): MatchJson {
  const { metric, namespace, timeMillis, version } = question;
  const drop = applyDropPolicies(result.existing[0]?.pipelines ?? []);
  return {
    id: metric.id,
    name: metric.name,
    tags: Object.fromEntries(metric.labels.map(({ name, value }) => [name, value])),
    namespace,
    time_ms: timeMillis,
    version,
    existing: result.existing.map(stageJson),
    new_ids: result.newMetrics.map(({ id, stages }) => ({ id, stages: stages.map(stageJson) })),
    dropped: drop.result === "dropped",
    drop_result: drop.result,
    keep_original: result.keepOriginal,
    expires_ms: result.expiresMillis ?? null,
  };
}

/** Turns a stage into plain data for `JSON.stringify`. */
export function stageJson({ fromMillis, tombstoned, pipelines }: Stage): StageJson {
  return {
    from_ms: fromMillis,
    ...(tombstoned && { tombstoned }),
    pipelines: pipelines.map(pipelineJson),
  };
}

function pipelineJson(pipeline: AppliedPipeline): PipelineJson {
  const { storagePolicies, aggregations, dropPolicy, ops, tags, resendEnabled } = pipeline;
  const { inputType, latenessMillis, keepsTotal } = pipeline;
  return {
    policies: storagePolicies.map(formatStoragePolicy),
    aggregations,
    ...(dropPolicy !== "none" && { drop: dropPolicy === "drop_must" ? "must" : "if_only_match" }),
    ...(ops.length > 0 && { ops: ops.map(opJson) }),
    ...(tags.length > 0 && { tags: Object.fromEntries(tags.map((tag) => [tag.name, tag.value])) }),
    ...(resendEnabled && { resend: resendEnabled }),
    ...(inputType !== undefined && { type: inputType }),
    ...(latenessMillis !== undefined && { lateness_ms: latenessMillis }),
    ...(keepsTotal && { gaps: "keep-total" }),
  };
}

function opJson(op: AppliedOp): OpJson {
  return op.type === "rollup"
    ? { op: "rollup", id: op.id, aggregations: op.aggregations }
    : { op: "transform", type: op.transformation };
}
