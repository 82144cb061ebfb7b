/**
 * Finds the single expressions that prevent a large saving, by advising on a metric as if one of
 * its readers were gone. Then it tries rewrites, and keeps the first that passes the checks of a
 * suggestion:
 *
 * 1. The expression reads a small recorded copy of the metric, and keeps its value.
 * 2. It gets a range that holds enough results.
 * 3. It no longer tells pods apart, or else all the labels that only it needs.
 */
import { formatMillis } from "@quorate/rules";
import { DelayCheck } from "../delay/delay-check.ts";
import { offsetFor } from "../delay/result-age.ts";
import type { PlacedExpression } from "../expressions/find-expressions.ts";
import { hasLabel } from "../expressions/label-set.ts";
import { whyValueChanges } from "../expressions/replacement.ts";
import { admitsName, analyzeExpression } from "../expressions/uses.ts";
import type { Blocker, Rewrite, SuggestOptions } from "./advice.ts";
import type { Family } from "./families.ts";
import {
  adviseOn,
  type Draft,
  type Known,
  labelsOf,
  processLabel,
  ruleOf,
  type Verdict,
} from "./family-rule.ts";
import { type Candidate, chooseIntervals } from "./intervals.ts";
import type { Reader } from "./readers.ts";
import { mergedOver, withRange, withSuffix } from "./rewrites.ts";

/** A metric with its readers, and the verdict that they lead to. */
export interface Advised {
  readonly family: Family;
  readonly readers: readonly Reader[];
  readonly verdict: Verdict;
}

/** The drafts of some metrics, and the parts of metrics that stay as they are beside those. */
export function candidatesOf(all: readonly Advised[]): readonly Candidate[] {
  return all.flatMap(({ family: { members, matchers }, verdict }): Candidate | [] => {
    if ("replacement" in verdict) return verdict;
    if (matchers === undefined || "isDropped" in verdict) return [];
    return { names: members.map(({ name }) => name), matchers, intervalsMillis: [] };
  });
}

/**
 * A saving is large if it is at least this share of all series, and a third of what its metric has
 * left.
 */
const leastShareOfAll = 0.01;
/**
 * The most expressions of one metric that are tried. Each costs a pass over the metric's series.
 */
const maxSuspects = 6;
const maxBlockers = 10;

/** Returns at most one blocker for each metric, the largest saving first. */
export function findBlockers(
  all: readonly Advised[],
  input: Known,
  options: SuggestOptions,
): readonly Blocker[] {
  const least = Math.max(options.leastSaving, leastShareOfAll * input.table.count);
  const blockers = all.flatMap((advised) => {
    const { family, readers, verdict } = advised;
    const left = "seriesAfter" in verdict ? verdict.seriesAfter : family.count;
    const isOpen = "cause" in verdict ? /^(?:read|small)$/.test(verdict.cause) : readers.length > 0;
    // A rewrite would concern all parts of a metric.
    if (!isOpen || left <= least || family.matchers !== undefined) return [];
    const others = candidatesOf(all.filter((each) => each !== advised));
    const leastSaving = Math.max(least, left / 3);
    const search = new BlockerSearch({ ...advised, left, leastSaving, others, input, options });
    return suspectsOf(advised)
      .flatMap((expression) => search.blockerOf(expression) ?? [])
      .sort(bySaving)
      .slice(0, 1);
  });
  return blockers.sort(bySaving).slice(0, maxBlockers);
}

function bySaving(one: Blocker, other: Blocker): number {
  return other.savedSeries - one.savedSeries;
}

/**
 * The expressions that alone need some label or way of merging, or that the metric's verdict names.
 */
function suspectsOf({ family, readers, verdict }: Advised): readonly PlacedExpression[] {
  const named = readers.filter(({ place }) => "objector" in verdict && verdict.objector === place);
  const merges = [...new Set(readers.map(({ use }) => use.merge))];
  const sole = [
    ...labelsOf(family).map((label) => readers.filter(({ use }) => hasLabel(use.labels, label))),
    ...merges.map((merge) => readers.filter(({ use }) => use.merge === merge)),
  ].filter((all) => new Set(all.map(({ expression }) => expression)).size === 1);
  const all = [...sole.flat(), ...named].map(({ expression }) => expression);
  return [...new Set(all)].slice(0, maxSuspects);
}

interface Surroundings extends Advised {
  /** The series that the metric has with the rule that is suggested for it, if any. */
  readonly left: number;
  readonly leastSaving: number;
  /** The drafts of all other metrics. */
  readonly others: readonly Candidate[];
  readonly input: Known;
  readonly options: SuggestOptions;
}

/** A rewrite to check, with the rule and the series that the metric would then have. */
interface Trial {
  readonly rewrite: Rewrite;
  readonly draft: Draft;
  /** The expression whose delay stands for that of the rewritten one. */
  readonly judged: PlacedExpression;
}

/** Tries the expressions that read one metric. */
class BlockerSearch {
  readonly #around: Surroundings;
  readonly #names: readonly string[];

  constructor(around: Surroundings) {
    this.#around = around;
    this.#names = around.family.members.map(({ name }) => name);
  }

  /** Returns undefined if the metric would not save much more without this expression. */
  blockerOf(expression: PlacedExpression): Blocker | undefined {
    const { family, readers, left, options } = this.#around;
    const own = readers.filter((each) => each.expression === expression);
    const rest = readers.filter((each) => each.expression !== expression);
    // The only reader of a metric is compared with a rule that merges its pods.
    const without = this.#draftFor(rest);
    const intervalMillis = without?.intervalsMillis.at(-1);
    if (without === undefined || intervalMillis === undefined) return undefined;
    const [reason] = own.flatMap(({ use }) => {
      const why = whyValueChanges(use, { ...without.replacement, intervalMillis });
      return why === undefined ? [] : `${use.text} ${why}.`;
    });
    if (reason === undefined) return undefined;
    const blocker = {
      metric: family.name,
      series: family.count,
      place: own[0]?.place ?? "",
      expression: expression.text,
      reason,
    };
    const offsetMillis = offsetFor(options.latenessMillis);
    for (const { rewrite, draft, judged } of this.#trials(expression, own, rest, without)) {
      const holds = this.#holds(draft, expression, judged, options.queryOffsetMillis ?? 0);
      if (!holds && !this.#holds(draft, expression, judged, offsetMillis)) continue;
      const needs = holds ? "" : ` Alerts then need rule_query_offset: ${offsetMillis / 1000}s.`;
      const savedSeries = left - draft.seriesAfter;
      return { ...blocker, savedSeries, rewrite: { ...rewrite, effect: rewrite.effect + needs } };
    }
    const canBeDeleted =
      rest.length > 0 &&
      this.#holds(without, expression, undefined, options.queryOffsetMillis ?? 0);
    return canBeDeleted ? { ...blocker, savedSeries: left - without.seriesAfter } : undefined;
  }

  *#trials(
    expression: PlacedExpression,
    own: readonly Reader[],
    rest: readonly Reader[],
    without: Draft,
  ): Generator<Trial> {
    if (rest.length > 0) yield* this.#recorded(expression, own, without);
    const { scrapeIntervalMillis, latenessMillis } = this.#around.options;
    // A Grafana variable exists to list a label's values, so merging them would empty it.
    const needed = without.replacement.removedLabels.filter((label) =>
      own.some(({ use }) => use.merge !== "presence" && hasLabel(use.labels, label)),
    );
    const rangeMillis = Math.max(
      4 * scrapeIntervalMillis,
      2 * scrapeIntervalMillis + latenessMillis,
    );
    const range = formatMillis(rangeMillis);
    const isShort = own.every(
      ({ use: { reading } }) => typeof reading.range !== "number" || reading.range < rangeMillis,
    );
    const rewrites: Rewrite[] = [];
    if (isShort)
      rewrites.push({
        expression: withRange(expression.text, this.#names, range),
        effect: `It then looks back ${range}, and so follows changes more slowly.`,
      });
    // An alert on a gauge is to fire if any pod is past its threshold.
    const extreme = /<(?!\/)/.test(expression.text) ? "min" : "max";
    const operators =
      without.replacement.type === "gauge" ? ([extreme, "sum"] as const) : ["sum" as const];
    for (const labels of [needed.filter((label) => processLabel.test(label)), needed])
      for (const operator of labels.length > 0 ? operators : [])
        rewrites.push({
          expression: mergedOver(expression.text, this.#names, labels, operator),
          effect: `It then merges the series that differ in ${labels.join(", ")}, so check its thresholds and texts.`,
        });
    for (const rewrite of rewrites.filter((each) => each.expression !== expression.text)) {
      const judged = { ...expression, text: rewrite.expression };
      const readers = this.#readersIn(judged);
      const draft = readers.length > 0 ? this.#draftFor([...rest, ...readers]) : undefined;
      if (draft !== undefined) yield { rewrite, draft, judged };
    }
  }

  /**
   * The trial in which the expression reads a copy of the metric that has only the labels it needs.
   */
  *#recorded(
    expression: PlacedExpression,
    own: readonly Reader[],
    without: Draft,
  ): Generator<Trial> {
    const { family, left, leastSaving, options } = this.#around;
    const members = family.members.filter(({ name }) =>
      own.some(({ use }) => admitsName(use, name)),
    );
    const count = members.reduce((sum, each) => sum + each.count, 0);
    const copy = this.#draftFor(own, { ...family, members, count }, 0);
    if (copy === undefined) return;
    const seriesAfter = without.seriesAfter + copy.seriesAfter;
    // Both rules get the shortest interval that suits them, under which the delay is judged.
    const intervalMillis = copy.intervalsMillis.findLast((each) =>
      without.intervalsMillis.includes(each),
    );
    if (left - seriesAfter < leastSaving || intervalMillis === undefined) return;
    const { keptLabels } = copy.replacement;
    const [label] = keptLabels.filter(
      (each) =>
        without.replacement.removedLabels.includes(each) &&
        own.some(({ use }) => hasLabel(use.labels, each)),
    );
    const suffix =
      label === undefined ? `:${copy.replacement.output}` : `:by_${label.replace(/\W/g, "_")}`;
    const text = withSuffix(expression.text, copy.names, suffix);
    if (this.#readersIn({ ...expression, text }).length > 0) return;
    const replacing = ruleOf(
      { ...family, members },
      { ...copy.replacement, intervalMillis },
      options,
    );
    const aggregate = { ...replacing.aggregate, record: `\${name}${suffix}`, dropsInputs: false };
    const rule = { ...replacing, aggregate, name: `${replacing.name}${suffix}` };
    const effect = `It keeps its value. Apply this rule first, which records ${copy.seriesAfter} series for it.`;
    const draft = { ...without, seriesAfter, intervalsMillis: [intervalMillis] };
    yield { rewrite: { expression: text, effect, rule }, draft, judged: expression };
  }

  /**
   * Drafts the metric's rule for other readers; undefined if there is none, or it saves too little.
   */
  #draftFor(
    readers: readonly Reader[],
    family: Family = this.#around.family,
    leastSaving: number = this.#around.leastSaving,
  ): Draft | undefined {
    const { input, options, left } = this.#around;
    const unread = { aggregatesUnread: true, dropsUnread: false };
    const verdict = adviseOn(family, readers, input, { ...options, ...unread });
    return "replacement" in verdict && left - verdict.seriesAfter >= leastSaving
      ? verdict
      : undefined;
  }

  #readersIn(expression: PlacedExpression): readonly Reader[] {
    const analysis = analyzeExpression(expression.text, expression.timing);
    return ("uses" in analysis ? analysis.uses : [])
      .filter((use) => this.#names.some((name) => admitsName(use, name)))
      .map((use) => ({ use, place: expression.place, expression }));
  }

  /** Whether the draft keeps all alerts true, with `judged` in place of the `old` expression. */
  #holds(
    draft: Draft,
    old: PlacedExpression,
    judged: PlacedExpression | undefined,
    queryOffsetMillis: number,
  ): boolean {
    const { input, options, others } = this.#around;
    const rules = input.readers.delayCheck.rules.flatMap((each) =>
      each.text === old.text ? (judged === undefined ? [] : { ...each, text: judged.text }) : each,
    );
    const settings = { ...options, queryOffsetMillis, stored: input.streams ?? new Map() };
    const check = new DelayCheck(rules, input.readers.delayCheck);
    const { choices } = chooseIntervals([...others, draft], check, settings);
    return choices.get(draft)?.intervalMillis !== undefined;
  }
}
