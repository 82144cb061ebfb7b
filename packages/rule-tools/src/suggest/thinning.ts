/**
 * Plans the rule that thins out what no other rule takes, and counts samples a minute.
 *
 * The exceptions follow from the readers, so a metric that has no series just now keeps its own.
 */
import { compareUtf8 } from "@quorate/encoding";
import {
  formatSelector,
  LabelMatcher,
  parseSelector,
  type ThinningDefinition,
  thinningRule,
} from "@quorate/rules";
import type { Cadence } from "../expressions/replacement.ts";
import { whyThinningBreaks } from "../expressions/thinning.ts";
import { admitsName, namesOf, type Use } from "../expressions/uses.ts";
import { nameLabel } from "../labels.ts";
import type { SuggestInput, Suggestion, SuggestOptions } from "./advice.ts";
import type { MetricSeries } from "./metric-series.ts";

/** What the plan is based on. */
export interface ThinningInput extends Pick<SuggestInput, "table" | "readers" | "covered"> {
  readonly suggestions: readonly Suggestion[];
  /** The scrapes of the jobs, as far as they were measured. */
  readonly scrapes: readonly Cadence[];
  /** Whether the rule may be proposed, as far as the readers and the rules in force go. */
  readonly mayThin: boolean;
}

/** Series that keep all their samples. */
export interface ThinningException {
  readonly selector: string;
  /** The readers that need them, each with its reason. */
  readonly readers: readonly string[];
  /** The samples a minute that thinning them would save. */
  readonly samples: number;
}

/** The thinning rule that the readers allow, whether or not it is worth having. */
export interface ThinningPlan {
  readonly rule: ThinningDefinition;
  readonly isProposed: boolean;
  /** The samples a minute that it saves besides the suggested rules. */
  readonly savedSamples: number;
  /** The exceptions of the rule, the costliest first. */
  readonly exceptions: readonly ThinningException[];
  /** Samples a minute without and with all that is proposed; absent if no scrape was measured. */
  readonly samples?: { readonly before: number; readonly after: number };
}

type Matchers = readonly LabelMatcher[];

const minute = 60_000;

export function planThinning(input: ThinningInput, options: SuggestOptions): ThinningPlan {
  const { table, covered, suggestions, scrapes, mayThin } = input;
  const intervalMillis = options.thinningMillis ?? minute;
  const rates = new Rates(scrapes);
  const all = (series: MetricSeries): number => rates.samplesOf(series, Infinity);
  const surplus = (series: MetricSeries): number =>
    all(series) - rates.samplesOf(series, minute / intervalMillis);
  // A label that the table lacks may be an external one, which the aggregator sees.
  const select = (series: MetricSeries, matchers: Matchers): MetricSeries =>
    matchers
      .filter(({ label }) => label !== nameLabel && table.hasLabel(label))
      .reduce((rest, matcher) => rest.where(matcher), series);
  const selected = (matchers: Matchers): readonly MetricSeries[] =>
    (namesOf({ matchers }) ?? [...table.metrics.keys()])
      .filter((name) => admitsName({ matchers }, name))
      .flatMap((name) => table.metrics.get(name) ?? [])
      .map((series) => select(series, matchers));

  const before = sum([...table.metrics.values()], all);
  let after = before;
  /** What thinning could still save, by metric name. */
  const open = new Map(
    Array.from(table.metrics, ([name, series]) => [name, covered.has(name) ? 0 : surplus(series)]),
  );
  const take = (series: MetricSeries): void => {
    open.set(series.name, Math.max(0, (open.get(series.name) ?? 0) - surplus(series)));
  };
  for (const { rule, seriesAfter } of suggestions) {
    const inputs = parseSelector(rule.filter).alternatives.flatMap(selected);
    after -= sum(inputs, all);
    if (seriesAfter > 0) after += (seriesAfter * minute) / rule.aggregate.intervalMillis;
    inputs.forEach(take);
  }

  const needs = needsOf(input, intervalMillis, options.scrapeIntervalMillis);
  const kept = needs.map(({ matchers }) => selected(matchers));
  const exceptions = needs.map(({ selector, readers }, index) => {
    const costOf = (each: MetricSeries): number =>
      Math.min(open.get(each.name) ?? 0, surplus(each));
    return { selector, readers, samples: Math.round(sum(kept[index] ?? [], costOf)) };
  });
  kept.flat().forEach(take);
  const savedSamples = Math.round(sum([...open.values()], (each) => each));
  const isAllowed = mayThin && intervalMillis <= options.intervalMillis;
  const isProposed = isAllowed && savedSamples >= Math.max(1, options.leastSaving);
  if (isProposed) after -= savedSamples;

  const except = needs.map(({ selector }) => selector);
  const filter = options.scope?.alternatives.map((each) => formatSelector(each)).join(" or ");
  return {
    rule: { ...thinningRule(intervalMillis, except), ...(filter !== undefined && { filter }) },
    isProposed,
    savedSamples,
    exceptions: exceptions.sort((one, other) => other.samples - one.samples),
    ...(rates.isKnown && { samples: { before: Math.round(before), after: Math.round(after) } }),
  };
}

/** The samples a minute of each job's series. */
class Rates {
  readonly #byJob = new Map<string, number>();
  /** A job that was not measured counts as the slowest one, so that no saving is overstated. */
  readonly #otherwise: number;

  constructor(scrapes: readonly Cadence[]) {
    for (const { job, everyMillis } of scrapes)
      if (everyMillis !== undefined) this.#byJob.set(job, minute / everyMillis);
    this.#otherwise = this.isKnown ? Math.min(...this.#byJob.values()) : 0;
  }

  get isKnown(): boolean {
    return this.#byJob.size > 0;
  }

  /** The samples a minute of some series, if none has more than `most`. */
  samplesOf(series: MetricSeries, most: number): number {
    if (!this.isKnown) return 0;
    const rateOf = (pair: number): number =>
      this.#byJob.get(series.valueAt(pair)) ?? this.#otherwise;
    return series.column("job").reduce((total, pair) => total + Math.min(most, rateOf(pair)), 0);
  }
}

interface Need {
  readonly selector: string;
  readonly matchers: Matchers;
  readonly readers: readonly string[];
}

/** Lists what the readers need all samples of, ordered by selector. */
function needsOf(
  { table, readers }: ThinningInput,
  intervalMillis: number,
  scrapeIntervalMillis: number,
): readonly Need[] {
  const needs = new Map<string, { matchers: Matchers; reasons: Set<string> }>();
  const add = (matchers: Matchers, reason: string): void => {
    const empty = { matchers, reasons: new Set<string>() };
    needs.getOrInsert(formatSelector(matchers), empty).reasons.add(reason);
  };
  const reasons = new Map<Use, string>();
  for (const { use, place, waiver } of readers.all) {
    const why = whyThinningBreaks(use, intervalMillis, scrapeIntervalMillis);
    if (why === undefined || waiver !== undefined) continue;
    const reason = `${place}: ${use.text} ${why}`;
    reasons.set(use, reason);
    for (const matchers of exceptedFor(use)) add(matchers, reason);
  }
  for (const name of table.metrics.keys()) {
    for (const place of readers.mentioning(name)) add(named(name), `${place} cannot be parsed`);
    // A store can keep a native histogram under other names.
    for (const { use } of readers.of(name)) {
      const reason = reasons.get(use);
      if (reason !== undefined && !admitsName(use, name)) add(named(name), reason);
    }
  }
  return Array.from(needs, ([selector, { matchers, reasons }]) => ({
    selector,
    matchers,
    readers: [...reasons].sort(compareUtf8),
  })).sort((one, other) => compareUtf8(one.selector, other.selector));
}

/** Whole metrics where a selector names them, and else what it can select. */
function exceptedFor(use: Use): readonly Matchers[] {
  const names = namesOf(use);
  if (names !== undefined) return names.map(named);
  const isNarrow = use.matchers.some((each) => !each.matches(""));
  return [isNarrow ? use.matchers : [new LabelMatcher(nameLabel, "=~", ".+")]];
}

function named(name: string): Matchers {
  return [new LabelMatcher(nameLabel, "=", name)];
}

function sum<T>(all: readonly T[], countOf: (each: T) => number): number {
  return all.reduce((total, each) => total + countOf(each), 0);
}
