/**
 * Predicts what a change of rules does to real series, and to the dashboards and alerts that read
 * them.
 */
import {
  labelledType,
  predict,
  type Prediction,
  type PredictOptions,
  type SeriesType,
  typeOfName,
} from "@quorate/planner";
import {
  EffectTally,
  ExpressionCheck,
  type ExpressionReport,
  type PlacedExpression,
  type SeriesList,
} from "@quorate/rule-tools";
import {
  CompiledRules,
  parseMetric,
  prometheusMetric,
  type Metric,
  type ValidationSettings,
} from "@quorate/rules";
import { type CutOverEffect, cutOverEffects } from "../rules/cut-over-effects.ts";
import { lastCutover } from "../rules/cutover.ts";
import type { StoredRules } from "../rules/namespaces.ts";
import { changedRuleSet, planFile } from "../rules/planned-change.ts";
import type { RuleFile } from "../rules/rule-file.ts";
import { type SeriesSources, type SeriesSummary, streamSeries } from "../series/stream-series.ts";
import type { RulesByNamespace } from "../readers/reader-check.ts";
import { withSetAside } from "../readers/set-aside.ts";
import { withTiming } from "../readers/timing.ts";
import { expressionSource } from "../text/expression-source.ts";
import { AggregatedInputs } from "./aggregated-inputs.ts";
import type { AggregatorSettings } from "./aggregator-settings.ts";
import { withConcernedAlerts } from "./concerned-alerts.ts";
import { rulesOf as definitionsIn } from "./conflicts.ts";
import { DoubtfulSums } from "./doubtful-sums.ts";
import { loadedQueryOffset, loadedRules } from "./loaded-rules.ts";
import { PassedSeries } from "./passed-series.ts";
import { withReaders } from "./query-counts.ts";
import type { FoundExpressions } from "./read-expressions.ts";
import { type Namespaces, type RuleCount, RuleCounts, type RuleName } from "./rule-counts.ts";
import { compileStored } from "./rule-source.ts";
import { StoredHistograms } from "./stored-histograms.ts";
import { ThinningCheck } from "./thinning-check.ts";
import type { DryRunWarning } from "./warning.ts";

/** The input of {@link dryRun}. */
export interface DryRunRequest {
  readonly stored: StoredRules;
  readonly files: readonly RuleFile[];
  /** Whether stored rules that the files lack are deleted. */
  readonly prune: boolean;
  readonly validation: ValidationSettings;
  readonly settings: AggregatorSettings;
  readonly sources: SeriesSources;
  /**
   * The expressions to check. The rules that a Prometheus source has loaded are checked as well.
   */
  readonly expressions?: FoundExpressions | undefined;
  /** Whether `expressions` already has the rules that the source has loaded. @default false */
  readonly hasLoadedRules?: boolean;
  /** The scrape interval of Grafana's data source, for `$__rate_interval`. @default the stored one, else 15000 */
  readonly scrapeIntervalMillis?: number | undefined;
  /** Prometheus' `rule_query_offset`. @default the stored one, or that of a Prometheus source, else 0 */
  readonly queryOffsetMillis?: number | undefined;
  /** How many ids each list of series holds at most. The counts are always complete. */
  readonly maxIds: number;
  readonly nowMillis: number;
  /** Gets each input series with each rule that matches it after the change. */
  readonly onMatch?: (rule: RuleName, input: Metric, after: Prediction) => void;
}

/** What a change would do, for a receiver that asks for no storage policy. */
export interface DryRunResult {
  /** The namespaces of the files. */
  readonly namespaces: readonly string[];
  readonly series: {
    /** The input series that were read. */
    readonly sampled: number;
    /** The series that a receiver gets with the stored rules. */
    readonly before: number;
    /** The series that a receiver would get after the change. */
    readonly after: number;
    /** The output series that a rule's limit would merge into overflow series. */
    readonly overflowing: number;
    /** The series that would pass through thinned out; absent without a thinning rule. */
    readonly thinned?: number | undefined;
  };
  /** The aggregator's settings that the prediction is based on. */
  readonly aggregator: {
    readonly originals: "drop" | "send";
    readonly latenessSeconds: number;
    readonly isAssumed: boolean;
    /** The storage policies that receivers ask for. */
    readonly storagePolicies: readonly string[];
  };
  /** The `rule_query_offset` under which alerts and recording rules were judged. */
  readonly queryOffsetSeconds: number;
  readonly vanishing: SeriesList;
  readonly appearing: SeriesList;
  /** Output series that would have the same labels as an input series or another rule's output. */
  readonly colliding: SeriesList;
  /** The rules of the files' namespaces, and other rules whose number of matches changes. */
  readonly rules: readonly RuleCount[];
  /** Output metrics that are counted as one series, but are sent as one series per bucket. */
  readonly bucketed: readonly string[];
  /** The counters whose totals can get companions, and so must be read through `sum`. */
  readonly withCompanions: readonly string[];
  readonly warnings: readonly DryRunWarning[];
  readonly cutOverEffects: readonly CutOverEffect[];
  /** The effect on dashboards and alerts; absent if none were given. */
  readonly expressions?: ExpressionReport;
  /** The reasons why the check is incomplete. */
  readonly unchecked: readonly Unchecked[];
}

/** One reason why a dry run could not check everything. */
export interface Unchecked {
  readonly kind: "missing-series" | "unreadable-file" | "unreadable-expression" | "no-expressions";
  readonly message: string;
}

/** The aggregator may get metadata that the source lacks, and then sums what passes here. */
const noMetadata: Unchecked = {
  kind: "missing-series",
  message:
    'The series came without metadata, so the readers of a sum without "type" were not checked.',
};

/**
 * Runs every input series through the stored rules and through the changed rules, and compares the
 * outputs.
 *
 * @throws {@link OperationError} if the series cannot be read; {@link InvalidRulesError}
 */
export async function dryRun(request: DryRunRequest): Promise<DryRunResult> {
  const { files, settings, sources, expressions: found } = request;
  const { scrapeIntervalMillis = 15_000, queryOffsetMillis: statedMillis } = withTiming(
    found?.timing,
    request,
  );
  const { before, after, atMillis, effects } = rulesOf(request);
  const options = { ...settings, storagePolicies: [], atMillis };
  const loader = request.hasLoadedRules ? undefined : sources.prometheus;
  const ruler = await loadedRules(loader, found?.expressions);
  const loaded = withSetAside(ruler.expressions, found?.setAside);
  const queryOffsetMillis = statedMillis ?? (await loadedQueryOffset(sources.prometheus));
  const rules = files.flatMap((file) => file.rules.aggregationRules ?? []);
  const all = found || loaded.length > 0 ? [...(found?.expressions ?? []), ...loaded] : undefined;
  const checkOptions = { ...settings, scrapeIntervalMillis, queryOffsetMillis, rules };
  const check = all && new ExpressionCheck(all, checkOptions);
  const [known, coming] = [documentsOf(before), documentsOf(after)];
  const thinning = ThinningCheck.of(all ?? [], known, coming, scrapeIntervalMillis);
  const histograms = new StoredHistograms();
  let thinned = 0;
  const tally = new EffectTally(request.maxIds);
  const counts = new RuleCounts(before, after, options);
  const passed = new PassedSeries();
  const doubts = new DoubtfulSums();
  const bucketed = new Set<string>();
  const withCompanions = new Set<string>();
  const inputs = new AggregatedInputs(settings.latenessMillis);
  const read = withReaders(sources, all ?? []);
  const summary = await visitSeries(read, [before, after], options, (metric, type) => {
    const old = predict(before, metric, options, type);
    const current = predict(after, metric, options, type);
    tally.add(metric, old, current);
    for (const rule of counts.add(metric, type, old, current))
      request.onMatch?.(rule, metric, current);
    passed.add(metric, current);
    doubts.add(metric, current);
    check?.add(metric, old, current);
    if (check !== undefined) histograms.add(metric, type, old, current);
    thinning?.add(metric, old, current);
    if (current.thinnedMillis !== undefined) thinned += 1;
    inputs.add(metric, current);
    for (const result of current.results) if (result.hasBuckets) bucketed.add(result.metric.name);
    for (const result of current.results)
      if (result.metric.name === metric.name && isRateTotal(result))
        withCompanions.add(metric.name);
  });
  const { cadences, warnings: late } = await inputs.finish(summary);
  const effect = tally.finish();
  const findings: Parameters<ExpressionCheck["report"]>[0] = {
    ...effect,
    cadences,
    predict: (metric, readAs) => {
      const type = summary.types.typeOf(metric.name) ?? typeOfName(metric.name) ?? readAs;
      return [predict(before, metric, options, type), predict(after, metric, options, type)];
    },
  };
  const checked =
    check && withBroken(check.report(findings), histograms.broken(all, checkOptions, findings));
  const report = checked && settings.passesOriginals ? withThinning(checked, thinning) : checked;
  const namespaces = files.map(({ namespace }) => namespace);
  const overflowing = [...effect.after.overflowing.values()].reduce((sum, each) => sum + each, 0);
  return {
    namespaces,
    series: {
      sampled: summary.count,
      before: effect.before.count,
      after: effect.after.count,
      overflowing,
      ...(thinning && { thinned }),
    },
    aggregator: describeSettings(settings),
    queryOffsetSeconds: queryOffsetMillis / 1_000,
    vanishing: effect.vanishing,
    appearing: effect.appearing,
    colliding: effect.colliding,
    rules: counts
      .finish(effect.after)
      .filter((each) => namespaces.includes(each.namespace) || each.matches !== each.matched),
    bucketed: [...bucketed],
    withCompanions: [...withCompanions],
    warnings: [
      ...passed.warnings,
      ...doubts.warnings.values(),
      ...late,
      ...[...ruler.warnings, ...(found?.warnings ?? [])].map(unreadWarning),
    ],
    cutOverEffects: all ? withConcernedAlerts(effects, all) : effects,
    ...(report && { expressions: report }),
    unchecked: [
      ...uncheckedOf(summary, found, report, ruler),
      ...(passed.lacksTypes && summary.types.size === 0 ? [noMetadata] : []),
    ],
  };
}

function documentsOf(namespaces: Namespaces): RulesByNamespace {
  return definitionsIn(Array.from(namespaces.values(), ({ ruleSet }) => ruleSet));
}

function withThinning(report: ExpressionReport, thinning?: ThinningCheck): ExpressionReport {
  return withBroken(
    { ...report, broken: [] },
    thinning?.withBroken(report.broken) ?? report.broken,
  );
}

/** Adds broken readers. One that is listed already keeps its reasons. */
function withBroken(report: ExpressionReport, more: ExpressionReport["broken"]): ExpressionReport {
  const keyOf = (each: PlacedExpression): string => `${expressionSource(each)} ${each.text}`;
  const known = new Set(report.broken.map(keyOf));
  const broken = [...report.broken, ...more.filter((each) => !known.has(keyOf(each)))];
  return { ...report, broken, affected: Math.max(report.affected, broken.length) };
}

function unreadWarning(message: string): DryRunWarning {
  return { kind: "no-expressions", message };
}

function describeSettings(settings: AggregatorSettings): DryRunResult["aggregator"] {
  return {
    originals: settings.passesOriginals ? "send" : "drop",
    latenessSeconds: settings.latenessMillis / 1_000,
    isAssumed: settings.assumedBecause !== undefined,
    storagePolicies: settings.storagePolicies ?? [],
  };
}

function uncheckedOf(
  { gaps }: SeriesSummary,
  found: FoundExpressions | undefined,
  report: ExpressionReport | undefined,
  ruler: FoundExpressions,
): readonly Unchecked[] {
  const all = (kind: Unchecked["kind"], messages: readonly string[] = []): Unchecked[] =>
    messages.map((message) => ({ kind, message }));
  const beside = ruler.expressions.length > 0 ? " beside the rules that Prometheus has loaded" : "";
  const isEmpty = (found?.expressions.length ?? 0) === 0;
  return [
    ...all("missing-series", gaps),
    ...all("unreadable-file", [...ruler.problems, ...(found?.problems ?? [])]),
    ...all(
      "unreadable-expression",
      report?.unreadable.map((each) => `${expressionSource(each)}: ${each.reason}`),
    ),
    ...all("no-expressions", isEmpty ? [`No expression was found${beside}`] : []),
  ];
}

/** The rules before and after the change, and a time at which all stored changes are in force. */
function rulesOf(request: DryRunRequest): {
  before: Namespaces;
  after: Namespaces;
  atMillis: number;
  effects: readonly CutOverEffect[];
} {
  const { stored, files, nowMillis } = request;
  const before = compileStored(stored).rules;
  const plans = files.map((file) => planFile(stored.get(file.namespace), file, request));
  const atMillis = [...before.values(), ...plans].reduce(
    (last, { ruleSet }) => Math.max(last, Math.ceil(Number(lastCutover(ruleSet)) / 1e6) + 1),
    nowMillis,
  );
  const after = new Map(before);
  for (const { file, ruleSet, changes } of plans) {
    const changed = changedRuleSet(ruleSet, changes, BigInt(atMillis) * 1_000_000n);
    after.set(file.namespace, new CompiledRules(changed));
  }
  const effects = cutOverEffects(plans.flatMap(({ differences }) => differences));
  return { before, after, atMillis, effects };
}

/**
 * Visits each series with its type. In live traffic the metadata can arrive after a series, and in
 * any source the buckets after their `_sum`, so such a series is visited last if a rule matches it.
 */
async function visitSeries(
  sources: SeriesSources,
  namespaces: readonly Namespaces[],
  options: PredictOptions,
  visit: (metric: Metric, type: SeriesType | undefined) => void,
): Promise<SeriesSummary> {
  const isTraffic = (sources.aggregator ?? sources.remoteWrite) !== undefined;
  const waiting: Buffer[] = [];
  const families = new Set<string>();
  const summary = await streamSeries(sources, (given, type) => {
    // An id of M3 stands for the series with its name and tags.
    const metric =
      given.scheme.kind === "m3"
        ? prometheusMetric([{ name: "__name__", value: given.name }, ...given.labels])
        : given;
    const family = histogramOrSummaryOf(metric, type);
    if (family !== undefined && !families.has(family)) families.add(Buffer.from(family).toString());
    const isMatched = (rules: Namespaces): boolean => {
      const { results, passedDespite } = predict(rules, metric, options);
      return results.length + passedDespite.length > 0;
    };
    const mayLearn = isTraffic || /_(?:sum|count)$/.test(metric.name);
    if (mayLearn && type === undefined && namespaces.some(isMatched))
      waiting.push(Buffer.from(metric.id));
    else visit(metric, type);
  });
  for (const id of waiting) {
    const metric = parseMetric(id.toString());
    const { name } = metric;
    const type = summary.types.typeOf(name) ?? labelledType(metric);
    visit(metric, type ?? typeOfName(name, (family) => families.has(family)));
  }
  return summary;
}

/** The histogram or summary that a series is a bucket or quantile of, as the aggregator sees it. */
function histogramOrSummaryOf({ name, labels }: Metric, type?: SeriesType): string | undefined {
  if (labels.some((label) => label.name === "quantile")) return name;
  const isBucket = name.endsWith("_bucket") && (type ?? "counter") === "counter";
  return isBucket ? name.slice(0, -"_bucket".length) : undefined;
}

/** Whether a result is a total of counters that keeps their rate after a gap. */
function isRateTotal({ meaning: { simple }, plans }: Prediction["results"][number]): boolean {
  const isTotal = simple?.type === "counter" && simple.output === "sum";
  return isTotal && !plans.some(({ keepsTotal }) => keepsTotal);
}
