import { counted } from "@quorate/operations/text";
import { predict, type PredictOptions, type SeriesType } from "@quorate/planner";
import { EffectTally, ExpressionCheck } from "@quorate/rule-tools";
import { CompiledRules, parseMetric, prometheusMetric, type Metric } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { AggregatedInputs } from "./aggregated-inputs.ts";
import { aggregatorSettings, type SettingFlags } from "./aggregator-settings.ts";
import { streamSeries, type SeriesSummary, type SourceFlags } from "./collect-series.ts";
import { DoubtfulSums } from "./doubtful-sums.ts";
import { printDryRun, sourceOf, type DryRunOutcome } from "./dry-run-text.ts";
import { loadedRules } from "./loaded-rules.ts";
import { changedRuleSet, planFile } from "./planned-change.ts";
import { readExpressions } from "./read-expressions.ts";
import { lastCutover, openRules } from "./rule-access.ts";
import { RuleCounts, type Namespaces } from "./rule-counts.ts";
import { readRuleFile, type RuleFile } from "./rule-file.ts";
import { storedNamespaces } from "./rule-source.ts";

/** Flags of `quoratectl rules dry-run`. */
export interface DryRunFlags extends SourceFlags, Omit<SettingFlags, "aggregator"> {
  readonly file: string | undefined;
  readonly namespace: string | undefined;
  readonly prune: boolean;
  readonly expressions: readonly string[];
  /** In milliseconds. */
  readonly "scrape-interval": number | undefined;
  readonly "exit-code": boolean;
  readonly environment: string | undefined;
}

/** Of each list of series, for people to see a few. */
const keptExamples = 1_000;

/** Shows what a file would do to series, dashboards and alerts. */
export async function dryRun(context: Context, flags: DryRunFlags): Promise<void> {
  const { output } = context;
  const files = await readRuleFile(context, flags.file, flags.namespace);
  const found = flags.expressions.length > 0 ? await readExpressions(flags.expressions) : undefined;
  for (const problem of found?.problems ?? []) output.note(problem);
  const { before, after, atMillis } = await rulesOf(context, flags, files);
  const settings = await aggregatorSettings(context, flags);
  // Without storage policies: what a receiver gets that names none.
  const options = { ...settings, storagePolicies: [], atMillis };
  const scrapeIntervalMillis = flags["scrape-interval"] ?? 15_000;
  const expressions = [...(found?.expressions ?? []), ...(await loadedRules(context, flags))];
  const check =
    found !== undefined || expressions.length > 0
      ? new ExpressionCheck(expressions, {
          ...settings,
          scrapeIntervalMillis,
          rules: files.flatMap(({ rules }) => rules.aggregationRules ?? []),
        })
      : undefined;
  const tally = new EffectTally(output.format === "table" ? keptExamples : Infinity);
  const counts = new RuleCounts(before, after, options);
  const doubts = new DoubtfulSums();
  const bucketed = new Set<string>();
  const inputs = new AggregatedInputs(settings.latenessMillis);
  const summary = await visitSeries(context, flags, [before, after], options, (metric, type) => {
    const old = predict(before, metric, options, type);
    const current = predict(after, metric, options, type);
    tally.add(metric, old, current);
    counts.add(metric, type, old, current);
    doubts.add(metric, current);
    check?.add(metric, old, current);
    inputs.add(metric, current);
    for (const result of current.results) if (result.hasBuckets) bucketed.add(result.metric.name);
  });
  const { cadences, warnings: late } = await inputs.finish(summary);
  const effect = tally.finish();
  const report = check?.report({
    ...effect,
    cadences,
    predict: (metric) => {
      const type = summary.types.typeOf(metric.name);
      return [predict(before, metric, options, type), predict(after, metric, options, type)];
    },
  });
  const unchecked = [
    ...summary.gaps,
    ...(found?.problems ?? []),
    ...(report?.unreadable ?? []).map((each) => `${sourceOf(each)}: ${each.reason}`),
  ];
  if ((found?.expressions.length ?? 0) === 0) {
    const beside = expressions.length > 0 ? " beside the rules that Prometheus has loaded" : "";
    unchecked.push(`No expression was found${beside}: see --expressions.`);
  }
  const named = new Set(files.map(({ namespace }) => namespace));
  const rules = counts
    .finish(effect.after)
    .filter(({ namespace, matches, matched }) => named.has(namespace) || matches !== matched);
  const outcome: DryRunOutcome = {
    sampled: summary.count,
    settings,
    effect,
    rules,
    named,
    bucketed: [...bucketed],
    warnings: [...doubts.warnings, ...late, ...(found?.warnings ?? [])],
    report,
    unchecked,
  };
  await printDryRun(output, outcome);
  const broken = report?.broken.length ?? 0;
  const failures = [
    ...(broken > 0 ? [`${counted(broken, "expression")} would break`] : []),
    ...(effect.colliding.count > 0 ? [`${effect.colliding.count} series would collide`] : []),
    ...unchecked.slice(0, 1).map((first) => {
      return `Not everything was checked (${counted(unchecked.length, "cause")}). ${first}`;
    }),
  ];
  if (flags["exit-code"] && failures.length > 0) throw new Failure("error", failures.join("\n"));
}

/** The effect is that once all stored changes are in force. */
async function rulesOf(
  context: Context,
  flags: DryRunFlags,
  files: readonly RuleFile[],
): Promise<{ before: Namespaces; after: Namespaces; atMillis: number }> {
  const store = await openRules(context, flags);
  const before = (await storedNamespaces(store)).rules;
  const plans = await Promise.all(files.map((file) => planFile(store, file, flags.prune)));
  const atMillis = [...before.values(), ...plans].reduce(
    (last, { ruleSet }) => Math.max(last, Math.ceil(Number(lastCutover(ruleSet)) / 1e6) + 1),
    context.now(),
  );
  const after = new Map(before);
  for (const { file, ruleSet, changes } of plans) {
    const changed = changedRuleSet(ruleSet, changes, BigInt(atMillis) * 1_000_000n);
    after.set(file.namespace, new CompiledRules(changed));
  }
  return { before, after, atMillis };
}

/** Series that rules aggregate wait for their metadata, where that can come after them. */
async function visitSeries(
  context: Context,
  flags: DryRunFlags,
  namespaces: readonly Namespaces[],
  options: PredictOptions,
  visit: (metric: Metric, type: SeriesType | undefined) => void,
): Promise<SeriesSummary> {
  const isTraffic = (flags.aggregator ?? flags["listen-remote-write"]) !== undefined;
  const waiting: Buffer[] = [];
  const summary = await streamSeries(context, flags, (given, type) => {
    // An id of M3 stands for the series with its name and tags.
    const metric =
      given.scheme.kind === "m3"
        ? prometheusMetric([{ name: "__name__", value: given.name }, ...given.labels])
        : given;
    const isAggregated = (rules: Namespaces): boolean =>
      predict(rules, metric, options).results.length > 0;
    if (isTraffic && type === undefined && namespaces.some(isAggregated))
      waiting.push(Buffer.from(metric.id));
    else visit(metric, type);
  });
  for (const id of waiting) {
    const metric = parseMetric(id.toString());
    visit(metric, summary.types.typeOf(metric.name));
  }
  return summary;
}
