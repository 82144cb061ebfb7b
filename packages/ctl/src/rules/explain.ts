import { formatInstant } from "@quorate/operations/text";
import { predict, type PlanOptions, type PredictedResult, type Prediction } from "@quorate/planner";
import {
  CompiledRules,
  defaultNamespace,
  formatMillis,
  formatStoragePolicy,
  matchJson,
  MetricError,
  namespaceOf,
  parseMetric,
  type AppliedPipeline,
  type ExplainedRule,
  type Explanation,
  type Metric,
} from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readLines } from "../series/read-series.ts";
import { aggregatorSettings, type SettingFlags } from "./aggregator-settings.ts";
import { describeOptions } from "./describe-rule.ts";
import { explainAggregations, type RuleVerdict } from "./explain-aggregations.ts";
import { emptyRuleSet } from "./planned-change.ts";
import { openRules } from "./rule-access.ts";
import { readRuleFile } from "./rule-file.ts";
import { rulesOfFile, storedNamespaces, type RuleSource } from "./rule-source.ts";

/** Flags of `quoratectl rules explain`. */
export interface ExplainFlags extends SettingFlags {
  readonly m3: boolean;
  /** Unix milliseconds. */
  readonly at: number | undefined;
  /** In milliseconds. */
  readonly in: number | undefined;
  readonly file: string | undefined;
  readonly namespace: string | undefined;
  readonly environment: string | undefined;
}

/** Says which rules match each series, which almost do, and what comes of it. */
export async function explain(
  context: Context,
  flags: ExplainFlags,
  operands: readonly string[],
): Promise<void> {
  const { output, input } = context;
  if (operands.length === 0 && input.isTTY === true) {
    output.note("Type series, one a line; Ctrl-D ends.");
  }
  const source = await openSource(context, flags);
  const timeMillis = flags.at ?? context.now() + (flags.in ?? 0);
  let settings: PlanOptions | undefined;
  let refused = 0;
  for await (const text of operands.length > 0 ? operands : readLines("-", input)) {
    try {
      const metric = parseMetric(text);
      // The aggregator takes no ids of M3.
      const isForM3 = flags.m3 || metric.scheme.kind === "m3";
      if (!isForM3) settings ??= await aggregatorSettings(context, flags, flags.file === undefined);
      await print(
        context,
        source,
        { metric, fallback: flags.namespace, timeMillis },
        isForM3 ? undefined : settings,
      );
    } catch (error) {
      if (!(error instanceof MetricError)) throw error;
      // The others are explained all the same.
      refused += 1;
      if (output.format === "table") output.note(error.message);
      else await printRecord(context, { id: text, error: error.message });
    }
  }
  if (refused > 0) throw new Failure("invalidInput", `${refused} of the series cannot be read`);
}

async function openSource(context: Context, flags: ExplainFlags): Promise<RuleSource> {
  if (flags.file === undefined) return await storedNamespaces(await openRules(context, flags));
  return rulesOfFile(await readRuleFile(context, flags.file));
}

interface Question {
  readonly metric: Metric;
  /** The namespace of a series that names none. */
  readonly fallback: string | undefined;
  readonly timeMillis: number;
}

/** @param settings - Undefined for what M3 does. */
async function print(
  context: Context,
  source: RuleSource,
  { metric, fallback, timeMillis }: Question,
  settings: PlanOptions | undefined,
): Promise<void> {
  const isNamed = metric.tags.some(({ name }) => name === metric.scheme.namespaceTag);
  const own = namespaceOf(metric, (name) => source.rules.has(name));
  const namespace = isNamed ? own : (fallback ?? own);
  const rulesOf = (name: string): CompiledRules =>
    source.rules.get(name) ?? new CompiledRules(emptyRuleSet(name));
  const { result, rules: ofM3 } = rulesOf(namespace).explain(metric, timeMillis);
  const aggregations = [...new Set(settings ? [defaultNamespace, namespace] : [])].flatMap((name) =>
    explainAggregations(rulesOf(name), metric, timeMillis),
  );
  const rules = [...aggregations, ...ofM3].filter((rule) => !isForOtherMetric(rule, metric));
  const sent =
    settings && predict(source.rules, metric, { ...settings, atMillis: timeMillis, namespace });
  const version = source.versions.get(namespace) ?? 0;
  const match = matchJson({ metric, namespace, timeMillis, version }, result);
  if (context.output.format !== "table") {
    const why = rules.map((rule) => ({
      kind: rule.kind,
      name: rule.name,
      filter: rule.filter,
      from_ms: rule.fromMillis,
      state: rule.state,
      outcome: rule.outcome,
      reasons: rule.reasons,
      new_ids: rule.newIds,
    }));
    const aggregator = sent && {
      passed_on: sent.isPassedOn,
      results: sent.results.map(({ metric: { id }, meaning }) => {
        return { id, meaning: meaning.text, window_ms: meaning.intervalMillis };
      }),
    };
    return printRecord(context, { ...match, rules: why, ...(aggregator && { aggregator }) });
  }
  const of = version === 0 ? "" : `, version ${version}`;
  const lines = [
    `in namespace "${namespace}"${of}, at ${formatInstant(timeMillis)}`,
    ...(sent ? sentLines(sent, settings) : m3Lines(match.dropped, result)),
    ...(result.expiresMillis === undefined
      ? []
      : [`rules change at ${formatInstant(result.expiresMillis)}`]),
  ];
  context.output.write(
    `${metric.id}\n${lines.map((line) => `  ${line}\n`).join("")}${rulesText(context, rules)}`,
  );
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

/** One object a line in JSON; one item of a list in YAML. */
async function printRecord({ output }: Context, record: object): Promise<void> {
  if (output.format === "json") output.write(`${JSON.stringify(record)}\n`);
  else await output.print([record], () => "");
}

function sentLines(
  { isPassedOn, results }: Prediction,
  { passesOriginals }: PlanOptions,
): readonly string[] {
  const describe = ({ metric, meaning, plans: [plan] }: PredictedResult): string => {
    const policies = plan.isFinest ? "" : `, for receivers of ${plan.storagePolicies.join(" ")}`;
    const delay = plan.delayMillis > 0 ? `, sent ${formatMillis(plan.delayMillis)} later` : "";
    return `becomes ${metric.id}: ${meaning.text}${delay}${policies}`;
  };
  const own = isPassedOn
    ? "passed on"
    : passesOriginals
      ? "dropped"
      : "dropped, as all are with --originals drop";
  return [own, ...results.map(describe)];
}

function m3Lines(isDropped: boolean, result: Explanation["result"]): readonly string[] {
  const own = result.existing.at(-1)?.pipelines.filter(({ dropPolicy }) => dropPolicy === "none");
  const made = result.newMetrics.flatMap(({ id, stages }) => {
    const stage = stages.at(-1);
    return stage === undefined || stage.tombstoned
      ? []
      : stage.pipelines.map((pipeline) => `${id}: ${pipelineText(pipeline)}`);
  });
  return [
    isDropped ? "dropped" : `stored: ${(own ?? []).map(pipelineText).join("; ")}`,
    ...made.map((text) => `becomes ${text}`),
  ];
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

function rulesText({ output }: Context, rules: readonly RuleVerdict[]): string {
  if (rules.length === 0) return "  no rule matches, nor almost\n";
  return rules
    .map(({ kind, name, filter, state, outcome, reasons, fromMillis }) => {
      const [verdict, when] = outcome === "matches" ? verdicts[state] : ["almost ", ""];
      const from = when === "" ? "" : `, ${when} ${formatInstant(fromMillis)}`;
      const why = reasons.length === 0 ? "" : `: ${reasons.join("; ")}`;
      const shown = output.paint(verdict === "matches" ? "green" : "yellow", verdict);
      return `  ${shown}  ${kind} rule "${name}" (${filter})${from}${why}\n`;
    })
    .join("");
}

/** Of rules whose filter matches. All have the same length. */
const verdicts: Readonly<Record<ExplainedRule["state"], readonly [verdict: string, when: string]>> =
  {
    live: ["matches", ""],
    future: ["later  ", "from"],
    tombstoned: ["deleted", "since"],
  };
