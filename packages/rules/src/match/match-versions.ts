/**
 * What versions of rules that match a metric make of it, put together by M3's rules.
 *
 * Each instant at which something changes is worked out by itself. Then their results are joined to
 * stages, for the metric itself and for each new one:
 *
 * ```text
 *                    12:00                 15:00                     18:00
 * metric itself      10s:2d                1m:40d                    1m:40d
 * new metric a       sum, 1m:40d           (not made any more)
 * new metric b                             sum, 1h:1y                sum, 1h:1y
 * ```
 *
 * a gets a stage at 15:00 that is tombstoned, b begins with one at 15:00.
 */
import { isDeepStrictEqual } from "node:util";
import { compareUtf8 } from "@quorate/encoding";
import { sortAggregationTypes } from "../text/aggregation-type.ts";
import {
  defaultPipeline,
  type AppliedOp,
  type AppliedPipeline,
  type MatchResult,
  type Stage,
} from "./match-result.ts";
import type { Rollup, RollupVersion, Target, Version } from "./version.ts";

/** Says which id a step gives; undefined if the metric lacks a tag. */
export type IdOf = (rollup: Rollup) => string | undefined;

/**
 * @param versions - Those that match, in the order of their rules.
 * @param instants - At which to look; all but the first are cut-overs.
 */
export function matchVersions(
  versions: readonly Version[],
  instants: readonly number[],
  idOf: IdOf,
): Omit<MatchResult, "expiresMillis"> {
  const [first, ...later] = instants.map((instant) => matchAt(versions, instant, idOf));
  if (first === undefined) return { existing: [], newMetrics: [], keepOriginal: false };
  let { keepOriginal } = first;
  const existing = [first.existing];
  const newMetrics = first.made.map(({ id, stage }) => ({ id, stages: [stage] }));
  for (const moment of later) {
    const next = laterStage(existing, moment.existing, moment.instant);
    // M3 does so for the metric itself even where nothing changes.
    const isOlder = next.fromMillis < (existing.at(-1)?.fromMillis ?? 0);
    existing.push(isOlder ? { ...next, fromMillis: moment.instant } : next);
    keepOriginal = moment.keepOriginal;
    const made = [...moment.made];
    for (const { id, stages } of newMetrics) {
      const index = made.findIndex((other) => other.id === id);
      const [same] = index < 0 ? [] : made.splice(index, 1);
      stages.push(
        same === undefined
          ? tombstoneAt(moment.instant)
          : laterStage(stages, same.stage, moment.instant),
      );
    }
    newMetrics.push(...made.map(({ id, stage }) => ({ id, stages: [stage] })));
  }
  return {
    existing: stagesSince(existing, first.instant),
    newMetrics: newMetrics
      .map(({ id, stages }) => ({ id, stages: stagesSince(stages, first.instant) }))
      .toSorted((a, b) => compareUtf8(a.id, b.id)),
    keepOriginal,
  };
}

interface Moment {
  readonly instant: number;
  readonly existing: Stage;
  readonly made: readonly { readonly id: string; readonly stage: Stage }[];
  readonly keepOriginal: boolean;
}

function matchAt(versions: readonly Version[], instant: number, idOf: IdOf): Moment {
  const inForce = versions.filter(
    ({ fromMillis, untilMillis }) => fromMillis <= instant && instant < untilMillis,
  );
  const mappings = inForce.filter((version) => version.kind === "mapping");
  const mapped = mappings
    .filter(({ snapshot }) => !snapshot.tombstoned)
    .map(({ pipeline }) => pipeline);
  const rollups = inForce.filter((version) => version.kind === "rollup");
  const live = rollups.filter(({ snapshot }) => !snapshot.tombstoned);
  // Rollup rules that are all deleted leave no trace, other than deleted mapping rules.
  const rollupsFrom = live.length === 0 ? 0 : lastCutover(rollups);
  const applied = applyTargets(live, idOf);
  return {
    instant,
    existing: {
      fromMillis: Math.max(lastCutover(mappings), rollupsFrom),
      tombstoned: false,
      pipelines: withoutRepeats([
        ...(mapped.length === 0 ? [defaultPipeline] : mapped),
        ...applied.flatMap(({ id, pipeline }) => (id === undefined ? [pipeline] : [])),
      ]),
    },
    made: applied.flatMap(({ id, pipeline }) => {
      if (id === undefined) return [];
      const stage = { fromMillis: rollupsFrom, tombstoned: false, pipelines: [pipeline] };
      return [{ id, stage }];
    }),
    keepOriginal: live.length > 0 && rollups.some(({ snapshot }) => snapshot.keepOriginal),
  };
}

interface AppliedTarget {
  /** The id of the new metric; undefined if the pipeline is for the metric itself. */
  readonly id: string | undefined;
  readonly pipeline: AppliedPipeline;
}

/** Leaves out targets of which a step cannot be applied. */
function applyTargets(live: readonly RollupVersion[], idOf: IdOf): readonly AppliedTarget[] {
  return live
    .flatMap(({ targets }) => targets)
    .flatMap((target) => applyTarget(target, idOf) ?? []);
}

/** Returns undefined if the metric lacks a tag for one of the steps. */
export function applyTarget(
  { first, pipeline, rest }: Target,
  idOf: IdOf,
): AppliedTarget | undefined {
  const id = first === undefined ? undefined : idOf(first);
  if (first !== undefined && id === undefined) return undefined;
  const ops: AppliedOp[] = [];
  for (const step of rest) {
    if (step.type === "transformation") {
      ops.push(step);
    } else {
      const next = step.type === "rollup" ? idOf(step) : undefined;
      if (step.type === "aggregation" || next === undefined) return undefined;
      ops.push({
        type: "rollup",
        id: next,
        aggregations: sortAggregationTypes(step.op.aggregations),
      });
    }
  }
  return { id, pipeline: ops.length === 0 ? pipeline : { ...pipeline, ops } };
}

/**
 * A stage that follows others. Where a rule has stopped matching, those that are left began
 * earlier: what changes then changes at that instant.
 */
function laterStage(stages: readonly Stage[], next: Stage, instant: number): Stage {
  const last = stages.at(-1);
  const isChange =
    last !== undefined &&
    next.fromMillis <= last.fromMillis &&
    !isDeepStrictEqual(last.pipelines, next.pipelines);
  return isChange ? { ...next, fromMillis: instant } : next;
}

/** Leaves out stages that others have replaced by the first instant. */
function stagesSince(stages: readonly Stage[], instant: number): readonly Stage[] {
  return stages.slice(
    Math.max(
      0,
      stages.findLastIndex((stage) => stage.fromMillis <= instant),
    ),
  );
}

function tombstoneAt(fromMillis: number): Stage {
  return { fromMillis, tombstoned: true, pipelines: [] };
}

function lastCutover(versions: readonly Version[]): number {
  return Math.max(0, ...versions.map(({ fromMillis }) => fromMillis));
}

function withoutRepeats(pipelines: readonly AppliedPipeline[]): readonly AppliedPipeline[] {
  return pipelines.filter(
    (pipeline, index) => pipelines.findIndex((other) => isRepeat(other, pipeline)) === index,
  );
}

/** As in M3, tags alone make no difference. */
function isRepeat(a: AppliedPipeline, b: AppliedPipeline): boolean {
  return (
    a === b ||
    (a.dropPolicy === b.dropPolicy &&
      a.resendEnabled === b.resendEnabled &&
      a.inputType === b.inputType &&
      a.latenessMillis === b.latenessMillis &&
      a.keepsTotal === b.keepsTotal &&
      isDeepStrictEqual(a.aggregations, b.aggregations) &&
      isDeepStrictEqual(a.storagePolicies, b.storagePolicies) &&
      isDeepStrictEqual(a.ops, b.ops))
  );
}
