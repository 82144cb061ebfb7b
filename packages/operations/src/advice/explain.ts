/**
 * Explains which rules match a series, which almost match, and what the aggregator or M3 makes of
 * it.
 */
import { matchSeries, predict, type PlanOptions, type Prediction } from "@quorate/planner";
import {
  type AppliedPipeline,
  CompiledRules,
  defaultNamespace,
  type Explanation,
  formatStoragePolicy,
  matchJson,
  type MatchJson,
  type Metric,
  namespaceOf,
} from "@quorate/rules";
import { describeOptions } from "../rules/describe-rule.ts";
import { emptyRuleSet } from "../rules/planned-change.ts";
import { type Applied, explainAggregations, type RuleVerdict } from "./explain-aggregations.ts";
import { explainThinning } from "./explain-thinning.ts";
import type { RuleSource } from "./rule-source.ts";

/** The input of {@link explainSeries}. */
export interface ExplainRequest {
  readonly metric: Metric;
  /** The namespace of a series that names none. */
  readonly namespace?: string | undefined;
  readonly atMillis: number;
  /** The aggregator's settings. Without them, only M3's behaviour is explained. */
  readonly settings?: PlanOptions | undefined;
}

/** What the rules do with one series. */
export interface SeriesExplanation {
  readonly id: string;
  readonly namespace: string;
  /** The version of the namespace; 0 for rules from a file. */
  readonly version: number;
  readonly atMillis: number;
  /** When a scheduled change next affects the namespace's mapping and rollup rules. */
  readonly expiresMillis: number | undefined;
  /** The rules that match, or fail in only one condition. */
  readonly rules: readonly RuleVerdict[];
  /** What the aggregator does with the series; undefined without its settings. */
  readonly aggregator:
    | {
        readonly isPassedThrough: boolean;
        /** The interval to which it is thinned out; absent if it keeps all samples. */
        readonly thinnedMillis?: number;
        readonly outputs: readonly ExplainedOutput[];
      }
    | undefined;
  /** What M3 does with the series. The pipelines are described in words. */
  readonly m3: {
    readonly match: MatchJson;
    readonly pipelines: readonly string[];
    readonly rollups: readonly { readonly id: string; readonly pipeline: string }[];
  };
}

/** An output series that an input series goes into. */
export interface ExplainedOutput {
  readonly id: string;
  /** What its values are, in words. */
  readonly meaning: string;
  readonly windowMillis: number;
  /** How much later than usual its results are sent. */
  readonly delayMillis: number;
  /** Only receivers of these storage policies get it; undefined if receivers need name none. */
  readonly storagePolicies: readonly string[] | undefined;
}

export function explainSeries(source: RuleSource, request: ExplainRequest): SeriesExplanation {
  const { metric, namespace: fallback, atMillis, settings } = request;
  const isNamed = metric.tags.some(({ name }) => name === metric.scheme.namespaceTag);
  const own = namespaceOf(metric, (name) => source.rules.has(name));
  const namespace = isNamed ? own : (fallback ?? own);
  const rulesOf = (name: string): CompiledRules =>
    source.rules.get(name) ?? new CompiledRules(emptyRuleSet(name));
  const { result, rules: ofM3 } = rulesOf(namespace).explain(metric, atMillis);
  const prediction =
    settings && predict(source.rules, metric, { ...settings, atMillis, namespace });
  const applied: Applied = {
    outranked: matchSeries(source.rules, metric, atMillis, namespace).outranked ?? [],
    passedDespite: prediction?.passedDespite ?? [],
  };
  const aggregations = [...new Set(settings ? [defaultNamespace, namespace] : [])].flatMap((name) =>
    explainAggregations(rulesOf(name), metric, atMillis, applied),
  );
  const rules = [...aggregations, ...ofM3].filter((rule) => !isForOtherMetric(rule, metric));
  if (prediction?.isPassedOn === true)
    rules.push(...explainThinning(rulesOf(defaultNamespace), metric, atMillis, prediction));
  const version = source.versions.get(namespace) ?? 0;
  const match = matchJson({ metric, namespace, timeMillis: atMillis, version }, result);
  return {
    id: metric.id,
    namespace,
    version,
    atMillis,
    expiresMillis: result.expiresMillis,
    rules,
    aggregator: prediction && outputsOf(prediction),
    m3: { match, ...pipelinesOf(result) },
  };
}

function outputsOf({
  isPassedOn,
  thinnedMillis,
  results,
}: Prediction): SeriesExplanation["aggregator"] {
  const outputs = results.map(({ metric, meaning, plans: [plan] }) => ({
    id: metric.id,
    meaning: meaning.text,
    windowMillis: meaning.intervalMillis,
    delayMillis: plan.delayMillis,
    storagePolicies: plan.isFinest ? undefined : plan.storagePolicies,
  }));
  return {
    isPassedThrough: isPassedOn,
    ...(thinnedMillis !== undefined && { thinnedMillis }),
    outputs,
  };
}

function pipelinesOf(result: Explanation["result"]): Omit<SeriesExplanation["m3"], "match"> {
  const own = result.existing.at(-1)?.pipelines.filter(({ dropPolicy }) => dropPolicy === "none");
  const rollups = result.newMetrics.flatMap(({ id, stages }) => {
    const stage = stages.at(-1);
    return stage === undefined || stage.tombstoned
      ? []
      : stage.pipelines.map((pipeline) => ({ id, pipeline: pipelineText(pipeline) }));
  });
  return { pipelines: (own ?? []).map(pipelineText), rollups };
}

function pipelineText(pipeline: AppliedPipeline): string {
  const { storagePolicies, aggregations, ops } = pipeline;
  if (storagePolicies.length === 0 && ops.length === 0) return "as without rules";
  const steps = ops.map((op) =>
    op.type === "rollup" ? `${op.aggregations.join("+")} as ${op.id}` : op.transformation,
  );
  const policies = storagePolicies.map(formatStoragePolicy).join(" ");
  return [...aggregations, ...steps, policies].join(", ") + describeOptions(pipeline);
}

/**
 * Whether a rule does not match because it is for a metric with quite another name. Without this,
 * most rules would almost match. A similar name may be a mistake, and is shown.
 */
function isForOtherMetric({ outcome, clauses }: RuleVerdict, { name }: Metric): boolean {
  const failed = clauses.find(({ holds }) => !holds);
  const isName = failed?.tag === "name" || failed?.tag === "__name__";
  return outcome === "almost" && isName && !isSimilar(name, failed.pattern);
}

/** Whether two names differ by at most two characters in one place. */
function isSimilar(name: string, other: string): boolean {
  const shorter = Math.min(name.length, other.length);
  let start = 0;
  while (start < shorter && name[start] === other[start]) start += 1;
  let end = 0;
  while (end < shorter - start && name.at(-1 - end) === other.at(-1 - end)) end += 1;
  return Math.max(name.length, other.length) - start - end <= 2;
}
