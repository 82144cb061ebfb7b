import { counted } from "@quorate/operations/text";
import { predict } from "@quorate/planner";
import { CommandLineError } from "@quorate/program";
import {
  type Advice,
  formatAdvice,
  Readers,
  SeriesTable,
  type SuggestOptions,
  suggestRules,
} from "@quorate/rule-tools";
import {
  aggregateLimits,
  type CompiledRules,
  type Metric,
  plainAggregationRule,
} from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { aggregatorSettings, type SettingFlags } from "./aggregator-settings.ts";
import { selectorOf, type SourceFlags, streamSeries } from "./collect-series.ts";
import { loadedRules } from "./loaded-rules.ts";
import { loggedPlace, readExpressions } from "./read-expressions.ts";
import { openRules } from "./rule-access.ts";
import { storedNamespaces } from "./rule-source.ts";

/** Flags of `quoratectl rules suggest`; durations in milliseconds. */
export interface SuggestFlags extends SourceFlags, Omit<SettingFlags, "aggregator"> {
  readonly expressions: readonly string[];
  readonly "ignore-unreadable": boolean;
  readonly "ignore-stored": boolean;
  readonly unread: "keep" | "aggregate" | undefined;
  readonly keep: readonly string[];
  readonly "min-saving": number | undefined;
  readonly interval: number | undefined;
  readonly "scrape-interval": number | undefined;
  readonly environment: string | undefined;
}

const shownProblems = 20;
/** All stored changes are in force by then. */
const eventually = { atMillis: Date.UTC(2200, 0), passesOriginals: true, latenessMillis: 15_000 };

/** Prints the rules that save the most series and change the value of no known expression. */
export async function suggest(context: Context, flags: SuggestFlags): Promise<void> {
  const { output } = context;
  const options = optionsOf(flags);
  const { readers, warnings: doubts } = await findReaders(context, flags);
  const stored = await readStored(context, flags);
  const { passesOriginals, latenessMillis } = await aggregatorSettings(
    context,
    flags,
    !flags["ignore-stored"],
  );
  const table = new SeriesTable();
  const covered = new Map<string, string>();
  const found = await streamSeries(context, flags, (metric, type) => {
    table.add(metric, type);
    const rule = covered.has(metric.name) ? undefined : coveringRule(stored, metric);
    if (rule !== undefined) covered.set(metric.name, rule);
  });
  const { count, types, gaps } = found;
  const [input, settings] = [
    { table, types, readers, covered },
    { ...options, latenessMillis },
  ];
  // Each takes a query, so only those of metrics that could get a rule are asked for.
  const first = suggestRules(input, settings);
  const cadences = await found.cadencesOf(first.suggestions.flatMap(({ names }) => names));
  const advice = cadences.size === 0 ? first : suggestRules({ ...input, cadences }, settings);
  const warnings = [
    ...doubts,
    ...gaps,
    ...(passesOriginals
      ? []
      : ["With --originals drop, the aggregator passes on no series but these results."]),
    ...(types.size === 0 ? ["The series came without metadata, so most types are unknown."] : []),
  ];
  const saved = savingOf(advice);
  const summary =
    `${counted(advice.suggestions.length, "rule")} would save ${saved} of ${count} series ` +
    `(${((100 * saved) / count).toFixed(1)} %), checked against ${counted(readers.count, "expression")}.`;
  if (output.format === "json") {
    const suggestions = advice.suggestions.map((each) => ({
      ...each,
      rule: plainAggregationRule(each.rule),
    }));
    const totals = { series: count, seriesAfter: count - saved, expressions: readers.count };
    await output.print({ ...totals, warnings, suggestions, leftAlone: advice.leftAlone }, String);
  } else {
    output.write(
      formatAdvice(advice, [summary, ...warnings.map((each) => `WARNING: ${each}`), ...hints]),
    );
  }
  for (const warning of warnings) if (!gaps.includes(warning)) output.note(`Warning: ${warning}`);
  output.note(`${summary} Try them with: rules dry-run -f FILE`);
}

const hints = [
  "",
  "Each rule replaces the series of a metric by fewer ones of the same name. Queries that were not",
  "given lose the removed labels. The aggregator needs --originals send.",
  "The sum of counters also has the first value of each new one, which rate() of the inputs misses.",
];

function optionsOf(flags: SuggestFlags): Omit<SuggestOptions, "latenessMillis"> {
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
    keptLabels: [
      "job",
      ...flags.keep.flatMap((each) => each.split(",").map((label) => label.trim())),
    ],
    leastSaving: flags["min-saving"] ?? 10,
    aggregatesUnread: flags.unread === "aggregate",
    scope: selectorOf(flags.match),
  };
}

function savingOf({ suggestions }: Advice): number {
  return suggestions.reduce((sum, { series, seriesAfter }) => sum + series - seriesAfter, 0);
}

/** @throws {@link Failure} if rules would rest on less than the user thinks. */
async function findReaders(
  context: Context,
  flags: SuggestFlags,
): Promise<{ readonly readers: Readers; readonly warnings: readonly string[] }> {
  const isGiven = flags.expressions.length > 0;
  if (!isGiven && flags.unread !== "aggregate") {
    throw new CommandLineError([
      "--expressions is missing: expected dashboards, rule files or a query log, so that rules keep " +
        "what those need; or --unread aggregate if nothing reads the series",
    ]);
  }
  const { expressions, problems, warnings: empty } = await readExpressions(flags.expressions);
  if (isGiven && expressions.length === 0 && problems.length === 0)
    throw new Failure("invalidInput", `There is no PromQL in "${flags.expressions.join('", "')}"`);
  // A query log has the rules as well, but not their names.
  const readers = new Readers(
    [...expressions, ...(await loadedRules(context, flags))].sort(
      (one, other) => Number(one.place === loggedPlace) - Number(other.place === loggedPlace),
    ),
  );
  const all = [
    ...problems,
    ...readers.unreadable.map(({ place, problem }) => `${place}: ${problem}`),
  ];
  const more = all.length - shownProblems;
  const shown = [...all.slice(0, shownProblems), ...(more > 0 ? [`and ${more} more`] : [])];
  if (all.length > 0 && !flags["ignore-unreadable"]) {
    const remedy =
      "Rules could break what cannot be read. Correct it, or give --ignore-unreadable.";
    throw new Failure("invalidInput", [...shown, remedy].join("\n"));
  }
  const warnings = [...shown.map((problem) => `Not checked: ${problem}`), ...empty];
  if (!isGiven) warnings.push("No dashboards were given: these rules may break any of them.");
  return { readers, warnings };
}

async function readStored(
  context: Context,
  flags: SuggestFlags,
): Promise<ReadonlyMap<string, CompiledRules>> {
  if (flags["ignore-stored"]) return new Map();
  const { rules } = await storedNamespaces(await openRules(context, flags)).catch(
    (error: unknown) => {
      context.output.note("The stored rules cannot be read. --ignore-stored does without a store.");
      throw error;
    },
  );
  return rules;
}

/** A stored rule that drops a series or makes results of its name. One that only adds others is no obstacle. */
function coveringRule(
  stored: ReadonlyMap<string, CompiledRules>,
  metric: Metric,
): string | undefined {
  if (stored.size === 0) return undefined;
  const { isPassedOn, results, aggregations } = predict(stored, metric, eventually);
  if (isPassedOn && results.every((each) => each.metric.name !== metric.name)) return undefined;
  const rule = aggregations.find(({ snapshot }) => snapshot.aggregate.dropsInputs);
  return rule === undefined ? "a stored rule" : `the stored rule "${rule.snapshot.name}"`;
}
