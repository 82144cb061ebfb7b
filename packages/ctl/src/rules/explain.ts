import {
  type AggregatorSettings,
  compileFiles,
  compileStored,
  type ExplainedOutput,
  explainSeries,
  formatInstant,
  readLines,
  readStoredRules,
  type RuleSource,
  type RuleVerdict,
  type SeriesExplanation,
} from "@quorate/operations";
import { formatMillis, MetricError, parseMetric } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readRuleFile } from "./read-rule-file.ts";
import { openRules } from "./rule-access.ts";
import { type SettingFlags, settingsOf } from "./setting-flags.ts";
import { textSourceOf } from "./source-flags.ts";

/** Flags of `quoratectl rules explain`. */
export interface ExplainFlags extends SettingFlags {
  readonly m3: boolean;
  /** The time to explain, in Unix milliseconds. */
  readonly at: number | undefined;
  /** The time to explain, in milliseconds from now. */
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
  const atMillis = flags.at ?? context.now() + (flags.in ?? 0);
  let settings: AggregatorSettings | undefined;
  let unreadable = 0;
  for await (const text of operands.length > 0 ? operands : readLines(textSourceOf(context, "-"))) {
    try {
      const metric = parseMetric(text);
      // The aggregator does not ingest M3's ids.
      const isForM3 = flags.m3 || metric.scheme.kind === "m3";
      if (!isForM3) settings ??= await settingsOf(context, flags, flags.file === undefined);
      const request = {
        metric,
        namespace: flags.namespace,
        atMillis,
        settings: isForM3 ? undefined : settings,
      };
      const explanation = explainSeries(source, request);
      if (output.format === "table") output.write(explanationText(context, explanation, settings));
      else await printRecord(context, recordOf(explanation));
    } catch (error) {
      if (!(error instanceof MetricError)) throw error;
      // The remaining series are still explained.
      unreadable += 1;
      if (output.format === "table") output.note(error.message);
      else await printRecord(context, { id: text, error: error.message });
    }
  }
  if (unreadable > 0)
    throw new Failure("invalidInput", `${unreadable} of the series cannot be read`);
}

async function openSource(context: Context, flags: ExplainFlags): Promise<RuleSource> {
  if (flags.file === undefined)
    return compileStored(await readStoredRules(await openRules(context, flags)));
  return compileFiles(await readRuleFile(context, flags.file));
}

function recordOf({ rules, aggregator, m3 }: SeriesExplanation): object {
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
  const sent = aggregator && {
    passed_on: aggregator.isPassedThrough,
    ...(aggregator.thinnedMillis !== undefined && { thinned_ms: aggregator.thinnedMillis }),
    results: aggregator.outputs.map(({ id, meaning, windowMillis }) => ({
      id,
      meaning,
      window_ms: windowMillis,
    })),
  };
  return { ...m3.match, rules: why, ...(sent && { aggregator: sent }) };
}

/** Prints a record as one line of JSON, or as one item of a YAML list. */
async function printRecord({ output }: Context, record: object): Promise<void> {
  if (output.format === "json") output.write(`${JSON.stringify(record)}\n`);
  else await output.print([record], () => "");
}

function explanationText(
  context: Context,
  explanation: SeriesExplanation,
  settings: AggregatorSettings | undefined,
): string {
  const { id, namespace, version, atMillis, expiresMillis, aggregator, m3, rules } = explanation;
  const of = version === 0 ? "" : `, version ${version}`;
  const dropped =
    settings?.passesOriginals === true ? "dropped" : "dropped, as all are with --originals drop";
  const { thinnedMillis } = aggregator ?? {};
  const passed =
    thinnedMillis === undefined
      ? "passed on"
      : `passed on, thinned to a sample every ${formatMillis(thinnedMillis)}`;
  const lines = [
    `in namespace "${namespace}"${of}, at ${formatInstant(atMillis)}`,
    ...(aggregator
      ? [aggregator.isPassedThrough ? passed : dropped, ...aggregator.outputs.map(outputText)]
      : m3Lines(m3)),
    ...(expiresMillis === undefined ? [] : [`rules change at ${formatInstant(expiresMillis)}`]),
  ];
  return `${id}\n${lines.map((line) => `  ${line}\n`).join("")}${rulesText(context, rules)}`;
}

function outputText({ id, meaning, delayMillis, storagePolicies }: ExplainedOutput): string {
  const policies =
    storagePolicies === undefined ? "" : `, for receivers of ${storagePolicies.join(" ")}`;
  const delay = delayMillis > 0 ? `, sent ${formatMillis(delayMillis)} later` : "";
  return `becomes ${id}: ${meaning}${delay}${policies}`;
}

function m3Lines({ match, pipelines, rollups }: SeriesExplanation["m3"]): readonly string[] {
  return [
    match.dropped ? "dropped" : `stored: ${pipelines.join("; ")}`,
    ...rollups.map(({ id, pipeline }) => `becomes ${id}: ${pipeline}`),
  ];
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

/** The word for a rule whose filter matches, by its state, padded so that the lines align. */
const verdicts: Readonly<Record<RuleVerdict["state"], readonly [verdict: string, when: string]>> = {
  live: ["matches", ""],
  future: ["later  ", "from"],
  tombstoned: ["deleted", "since"],
};
