import {
  counted,
  findReaders,
  maintainRules,
  readStoredRules,
  type StoredRules,
  suggest as suggestRules,
  type SuggestRequest,
} from "@quorate/operations";
import { CommandLineError } from "@quorate/program";
import { describeThinning, formatAdvice, formatThinning, type Spelling } from "@quorate/rule-tools";
import { aggregateLimits, plainAggregationRule, plainThinning } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type ReaderFlags, readersOf } from "./readers.ts";
import { openRules } from "./rule-access.ts";
import { type SettingFlags, settingsOf } from "./setting-flags.ts";
import { type SourceFlags, sourcesOf } from "./source-flags.ts";
import { suggestDrops } from "./suggest-drops.ts";
import { type FileFlags, printNextVersion, readRulesInForce } from "./suggest-file.ts";

/** Flags of `quoratectl rules suggest`; durations in milliseconds. */
export interface SuggestFlags
  extends FileFlags, SourceFlags, ReaderFlags, Omit<SettingFlags, "aggregator"> {
  readonly "ignore-stored": boolean;
  readonly unread: "keep" | "aggregate" | "drop" | undefined;
  readonly relabel?: Spelling | undefined;
  readonly keep: readonly string[];
  readonly "min-saving": number | undefined;
  readonly interval: number | undefined;
  readonly "scrape-interval": number | undefined;
  readonly "rule-query-offset"?: number | undefined;
}

/** Prints the rules that save the most series and change the value of no known expression. */
export async function suggest(context: Context, given: SuggestFlags): Promise<void> {
  const { output } = context;
  const flags = { ...given, "ignore-stored": given["ignore-stored"] || given.file !== undefined };
  checkFileFlags(flags);
  const options = optionsOf(flags);
  if (flags.relabel !== undefined)
    return await suggestDrops(context, flags, flags.relabel, options);
  const inForce =
    flags.file === undefined ? undefined : await readRulesInForce(context, flags.file);
  const sources = await sourcesOf(context, flags);
  const stored = await readStored(context, flags);
  const { found, ages } = await expressionsOf(context, flags);
  const readers = await findReaders(found, sources.prometheus);
  const { unseen = [] } = readers;
  for (const line of unseen) output.note(`Warning: ${line}`);
  if (found !== undefined && readers.readers.count === 0) {
    const places = [...flags.expressions, ...(flags.grafana === undefined ? [] : ["Grafana"])];
    const problems = readers.warnings.flatMap(({ kind, message }) =>
      kind === "unreadable" ? message : [],
    );
    const where = places.length === 0 ? "the stored readers" : `"${places.join('", "')}"`;
    throw new Failure(
      "invalidInput",
      [...problems, `There is no valid PromQL in ${where}`].join("\n"),
    );
  }
  const settings = await settingsOf(context, flags, !flags["ignore-stored"]);
  const request = {
    readers,
    settings,
    sources,
    options,
    assumedScrapeMillis: flags["scrape-interval"],
  };
  if (inForce !== undefined) {
    const next = await maintainRules({ ...inForce, ...request });
    return await printNextVersion(context, flags, next);
  }
  const advice = await suggestRules({ ...request, stored });
  const { series: count, seriesAfter, expressions, thinning } = advice;
  const warnings = advice.warnings.map(({ message }) => message);
  const saved = count - seriesAfter;
  const summary =
    `${counted(advice.suggestions.length, "rule")} would save ${saved} of ${count} series ` +
    `(${((100 * saved) / count).toFixed(1)} %), checked against ${counted(expressions, "expression")}.`;
  const remarks = [
    ...ages,
    ...timingText(advice),
    ...furtherSavingsText(advice),
    ...(thinning ? describeThinning(thinning) : []),
  ];
  if (output.format === "json") {
    const suggestions = advice.suggestions.map((each) => ({
      ...each,
      rule: plainAggregationRule(each.rule),
    }));
    const blockers = advice.blockers?.map(({ rewrite, ...blocker }) => ({
      ...blocker,
      rewrite: rewrite && { ...rewrite, rule: rewrite.rule && plainAggregationRule(rewrite.rule) },
    }));
    const plan = thinning?.samples && { ...thinning, rule: plainThinning(thinning.rule) };
    await output.print(
      { unseen, ...advice, warnings, suggestions, blockers, thinning: plan },
      String,
    );
  } else {
    output.write(
      formatAdvice(
        advice,
        [
          ...unseen.map((each) => `WARNING: ${each}`),
          summary,
          ...remarks,
          ...warnings.map((each) => `WARNING: ${each}`),
          ...hints,
        ],
        thinning && formatThinning(thinning),
      ),
    );
  }
  // Missing series were already reported while reading.
  for (const { kind, message } of advice.warnings)
    if (kind !== "missing-series") output.note(`Warning: ${message}`);
  for (const line of remarks) output.note(line);
  const next = flags["ignore-stored"]
    ? "Keep them up to date with: rules suggest -f FILE"
    : "Try them with: rules dry-run -f FILE";
  output.note(`${summary} ${next}`);
}

function checkFileFlags(flags: SuggestFlags): void {
  const problems = [
    flags["exit-code"] === true &&
      flags.file === undefined &&
      "--exit-code judges the rules in force: expected them with -f FILE",
    flags.file === "-" &&
      flags.series.includes("-") &&
      "--file and --series both read standard input: expected a file for one of them",
  ].filter((problem) => problem !== false);
  if (problems.length > 0) throw new CommandLineError(problems);
}

/** Says under which query offset the alerts hold, and what a larger one would gain. */
function timingText(advice: Awaited<ReturnType<typeof suggestRules>>): readonly string[] {
  const { queryOffsetSeconds, delaySeconds, withOffset, delays = [] } = advice;
  const failing = delays.filter(({ verdict }) => verdict !== "holds").length;
  return [
    delays.length > failing &&
      `With rule_query_offset: ${queryOffsetSeconds}s, alerts and recording rules over these results hold, up to ${delaySeconds}s later.`,
    failing > 0 &&
      `Because of stored rules, ${failing} of the alerts and recording rules do not hold: see rules dry-run.`,
    withOffset !== undefined &&
      `With rule_query_offset: ${withOffset.queryOffsetSeconds}s in Prometheus, ${counted(withOffset.rules, "further rule")} ` +
        `would hold and save ${withOffset.savedSeries} series: see --rule-query-offset.`,
  ].filter((line) => line !== false);
}

/** Says what the saving is made of, why it is small if it is, and what else would save series. */
function furtherSavingsText(advice: Awaited<ReturnType<typeof suggestRules>>): readonly string[] {
  const { series, seriesAfter, seriesAfterDrops = seriesAfter, suggestions, leftAlone } = advice;
  const sum = <T>(all: readonly T[], countOf: (each: T) => number): number =>
    all.reduce((total, each) => total + countOf(each), 0);
  const share = (count: number): string => `${((100 * count) / series).toFixed(1)} %`;
  const dropped = sum(suggestions, (each) => (each.seriesAfter === 0 ? each.series : 0));
  const aggregated = series - seriesAfter - dropped;
  const needed = sum(leftAlone, (each) => (each.cause === "read" ? each.series : 0));
  const [blocked = 0, ids = 0] = [advice.blockers, advice.ids].map((all = []) =>
    sum<{ savedSeries: number }>(all, (each) => each.savedSeries),
  );
  const [costliest] = advice.costlyReaders ?? [];
  const changed = new Set(suggestions.flatMap(({ changes = [] }) => changes)).size;
  return [
    ...advice.openSavings.map(
      ({ rule, labels, savedSeries }) =>
        `The stored rule "${rule}" would save ${savedSeries} more series without ${labels.join(", ")}: see suggest -f.`,
    ),
    aggregated < series / 10 &&
      `Little is to be had by aggregating: it saves ${share(aggregated)}.` +
        (needed > 0 ? ` Known expressions need ${share(needed)} of the series as they are.` : ""),
    dropped > 0 && `Dropping what nothing known reads saves ${dropped} series (${share(dropped)}).`,
    seriesAfterDrops < seriesAfter &&
      `Dropping what nothing known reads would save ${seriesAfter - seriesAfterDrops} further series, ` +
        `${share(series - seriesAfterDrops)} in all: see --unread drop.`,
    blocked > 0 &&
      `Single expressions stand in the way of saving ${blocked} further series: see the comments after the rules.`,
    costliest !== undefined &&
      `The costliest reader is ${JSON.stringify(costliest.name)}, which needs ${costliest.series} series: see the comments after the rules.`,
    changed > 0 &&
      `The rules change ${counted(changed, "expression")} (set aside, logged once, or without a metric name): see the comment of each rule.`,
    ids > 0 && `Ids in label values cost ${ids} series: see the comments after the rules.`,
  ].filter((line) => line !== false);
}

const hints = [
  "",
  "Each rule replaces the series of a metric by fewer ones of the same name, or drops them. Queries",
  "that were not given lose the removed labels and metrics.",
  "Like rate() of the inputs, a sum lacks a new counter's first value, unless that has a start time.",
];

function optionsOf(flags: SuggestFlags): SuggestRequest["options"] {
  const scrapeIntervalMillis = flags["scrape-interval"] ?? 15_000;
  const intervalMillis = flags.interval ?? Math.max(60_000, scrapeIntervalMillis);
  const isWrong = (millis: number): boolean =>
    millis < 1_000 || millis % 1_000 !== 0 || millis > aggregateLimits.intervalMillis;
  if (
    isWrong(scrapeIntervalMillis) ||
    isWrong(intervalMillis) ||
    intervalMillis < scrapeIntervalMillis
  ) {
    throw new CommandLineError([
      "--interval and --scrape-interval: expected whole seconds up to 1d, and the first no shorter than the second",
    ]);
  }
  return {
    intervalMillis,
    scrapeIntervalMillis,
    queryOffsetMillis: flags["rule-query-offset"],
    keptLabels: [
      "job",
      ...flags.keep.flatMap((each) => each.split(",").map((label) => label.trim())),
    ],
    leastSaving: flags["min-saving"] ?? 10,
    aggregatesUnread: flags.unread === "aggregate",
    dropsUnread: flags.unread === "drop",
  };
}

/** The given and stored readers. @throws If they are missing without `--unread aggregate`. */
async function expressionsOf(context: Context, flags: SuggestFlags): ReturnType<typeof readersOf> {
  const readers = await readersOf(context, flags);
  if (readers.found !== undefined || flags.unread === "aggregate") return readers;
  throw new CommandLineError([
    "--expressions is missing: expected dashboards, rule files or a query log, --grafana, or stored " +
      "readers, so that rules keep what those need; or --unread aggregate if nothing reads the series",
  ]);
}

async function readStored(context: Context, flags: SuggestFlags): Promise<StoredRules> {
  if (flags["ignore-stored"]) return new Map();
  return await readStoredRules(await openRules(context, flags)).catch((error: unknown) => {
    context.output.note("The stored rules cannot be read. --ignore-stored does without a store.");
    throw error;
  });
}
