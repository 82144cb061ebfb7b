/**
 * Says which rules make what of a metric at an instant, and which nearly match.
 *
 * For `http_requests{region="eu-west",service="web"}`:
 *
 * ```text
 * live        "per service"   name:http_* service:*     matches: by_service{service="web"}
 * live        "America"       name:http_* region:us-*   almost: value eu-west does not fit us-*
 * future      "per zone"      name:http_* zone:*        almost: tag zone is absent
 * tombstoned  "old"           name:http_requests        matches, and gives nothing
 * ```
 */
import type { CheckedClause } from "../filter/tag-filter.ts";
import type { Metric } from "../metric/metric.ts";
import type { AppliedPipeline, MatchResult } from "./match-result.ts";
import { applyTarget } from "./match-versions.ts";
import { missingTag, rolledUpId } from "./rolled-up-id.ts";
import type { Target, Version } from "./version.ts";

/** What a metric gets, and why. */
export interface Explanation {
  readonly result: MatchResult;
  /** Versions of rules that match or almost do, those in force and later ones, in their order. */
  readonly rules: readonly ExplainedRule[];
}

/** What one version of a rule has to do with a metric. */
export interface ExplainedRule {
  readonly kind: "mapping" | "rollup";
  readonly uuid: string;
  readonly name: string;
  readonly filter: string;
  readonly fromMillis: number;
  /** `future`: it is not in force yet. `tombstoned`: the rule is deleted. */
  readonly state: "live" | "tombstoned" | "future";
  /**
   * `almost`: all clauses hold but one. `differs`: more fail; only for rules that were asked for.
   */
  readonly outcome: "matches" | "almost" | "differs";
  readonly clauses: readonly CheckedClause[];
  /** What it gives the metric itself. */
  readonly pipelines: readonly AppliedPipeline[];
  readonly newIds: readonly string[];
  /** Why it does not match, or not make a metric: `tag region is absent`. */
  readonly reasons: readonly string[];
}

/** Settings of an explanation. */
export interface ExplainOptions {
  /** Name of a rule that is explained in any case. */
  readonly rule?: string;
}

/** Explains versions of rules at an instant; those that are over are left out. */
export function explainVersions(
  versions: readonly Version[],
  metric: Metric,
  atMillis: number,
  { rule }: ExplainOptions,
): readonly ExplainedRule[] {
  return versions
    .filter(({ untilMillis }) => untilMillis > atMillis)
    .flatMap((version) => {
      // Most rules have nothing to do with a metric: find that out first, without making anything.
      if (version.snapshot.name !== rule && !version.filter.isNear(metric.tags)) return [];
      const clauses = version.filter.check(metric.tags);
      const failed = clauses.filter(({ holds }) => !holds);
      const outcome = outcomeOf(clauses.length, failed.length);
      if (outcome === "differs" && version.snapshot.name !== rule) return [];
      const { kind, uuid, snapshot, fromMillis } = version;
      const { name, filter, tombstoned } = snapshot;
      const state =
        fromMillis > atMillis ? "future" : tombstoned ? ("tombstoned" as const) : "live";
      return {
        kind,
        uuid,
        name,
        filter,
        fromMillis,
        state,
        outcome,
        clauses,
        ...(outcome === "matches" && !tombstoned ? given(version, metric) : nothing),
        ...(failed.length > 0 && { reasons: failed.map(reasonOf) }),
      };
    });
}

function outcomeOf(clauses: number, failed: number): ExplainedRule["outcome"] {
  if (failed === 0) return "matches";
  return failed === 1 && clauses > 1 ? "almost" : "differs";
}

/** Why a clause does not hold. */
function reasonOf({ tag, pattern, value }: CheckedClause): string {
  return value === undefined ? absent(tag) : `value ${value} does not fit ${pattern}`;
}

type Given = Pick<ExplainedRule, "pipelines" | "newIds" | "reasons">;

const nothing: Given = { pipelines: [], newIds: [], reasons: [] };

function given(version: Version, metric: Metric): Given {
  if (version.kind === "mapping") return { ...nothing, pipelines: [version.pipeline] };
  const targets = version.targets.map((target) => ({
    target,
    applied: applyTarget(target, (rollup) => rolledUpId(rollup, metric)),
  }));
  return {
    pipelines: targets.flatMap(({ applied }) =>
      applied === undefined || applied.id !== undefined ? [] : [applied.pipeline],
    ),
    newIds: targets.flatMap(({ applied }) => applied?.id ?? []),
    reasons: targets.flatMap(({ target, applied }) =>
      applied === undefined ? whyNot(target, metric) : [],
    ),
  };
}

function whyNot({ first, rest }: Target, metric: Metric): readonly string[] {
  return [...(first === undefined ? [] : [first]), ...rest].flatMap((step) => {
    const tag = step.type === "rollup" ? missingTag(step, metric) : undefined;
    return tag === undefined || step.type !== "rollup"
      ? []
      : [`${step.op.newName} is not made: ${absent(tag)}`];
  });
}

function absent(tag: string): string {
  return `tag ${tag} is absent`;
}
