/**
 * Finds the expressions that need a label which an aggregation rule removes, series which it drops,
 * or more samples than it sends.
 *
 * No real series are needed: a selector and a rule meet if a hypothetical series can be made that
 * both match. Delays and the accuracy of rates are left to `broken-expressions.ts`, since they
 * depend on real samples.
 */
import {
  type AggregationDefinition,
  defaultNamespace,
  formatSelector,
  LabelMatcher,
  type Metric,
  overflowLabel,
  parseSelector,
  resultName,
  sameName,
  type SeriesSelector,
} from "@quorate/rules";
import { nameLabel } from "../labels.ts";
import { type Reader, Readers } from "../suggest/readers.ts";
import type { PlacedExpression } from "./find-expressions.ts";
import { afterFolding, isFolded } from "./folding.ts";
import {
  difference,
  except,
  hasLabel,
  intersection,
  isEmpty,
  type LabelSet,
  only,
} from "./label-set.ts";
import { waiverOfWhole, waiverTexts } from "./policy.ts";
import { samplesPerRange } from "./replacement.ts";
import { labelOf } from "./selector-index.ts";
import { seriesMatching } from "./supposed-series.ts";
import { admitsName, namesOf, narrowingMatchers, negationOf, type Use } from "./uses.ts";

/** What one rule takes from the readers of one metric. */
export interface Conflict {
  readonly namespace: string;
  readonly rule: AggregationDefinition;
  /** The metric's name, or a regular expression if neither the rule nor the readers list names. */
  readonly metric: string;
  /**
   * `metric`: the readers select nothing. `series`: they miss some series. `labels`: they miss
   * labels. `samples`: their ranges hold too few samples to have a value.
   */
  readonly loss: "metric" | "series" | "labels" | "samples";
  /**
   * The removed labels that the readers need. Empty if they need whatever a rule with `by` removes.
   */
  readonly labels: readonly string[];
  readonly readers: readonly PlacedExpression[];
  /**
   * The names of the alerts among the readers, and of those that read a recording rule among them.
   */
  readonly alerts: readonly string[];
  /** The change that ends all conflicts of this rule. */
  readonly mend: Mend;
}

/** A change of one rule. */
export interface Mend {
  readonly sentence: string;
  /** The rule's new definition, with its id and name; absent if the rule is to be deleted. */
  readonly rule?: AggregationDefinition;
}

/** The aggregation rules of each namespace. */
export type RulesByNamespace = ReadonlyMap<string, readonly AggregationDefinition[]>;

interface PlacedRule {
  readonly namespace: string;
  readonly rule: AggregationDefinition;
  readonly selector: SeriesSelector;
}

/** A selector that misses something of a hypothetical series. */
interface Miss extends Pick<Conflict, "metric" | "loss"> {
  readonly reader: Reader;
  readonly series: Metric;
  /** The labels that the selector needs and does not get; all of them if the series is dropped. */
  readonly needed: LabelSet;
  /** The condition that takes the metric out of a rule. */
  readonly exclusion: Pick<LabelMatcher, "label" | "operator" | "value">;
}

/** Checks rules against expressions, which are parsed once. */
export class ConflictCheck {
  readonly #readers: Readers;
  /** {@link Readers} keeps one of several equal expressions, and a conflict names them all. */
  readonly #byText: ReadonlyMap<string, readonly PlacedExpression[]>;

  constructor(expressions: readonly PlacedExpression[]) {
    this.#readers = new Readers(expressions);
    const counting = expressions.filter((each) => waiverOfWhole(each) === undefined);
    this.#byText = grouped(counting, ({ text }) => text);
  }

  /**
   * The expressions that a rule could break although {@link find} does not list them, each as
   * `place: reason`.
   */
  get unchecked(): readonly string[] {
    const unreadable = this.#readers.unreadable.filter(({ isLoggedOnce }) => !isLoggedOnce);
    return [
      ...unreadable.map(({ place, problem }) => `${place}: it is no PromQL: ${problem}`),
      ...new Set(this.#nameless().map(({ place }) => `${place}: ${waiverTexts.nameless}`)),
    ];
  }

  /**
   * Returns those of {@link unchecked} that may read the inputs of a rule which does not pass them
   * on.
   */
  uncheckedOf({ filter, aggregate }: AggregationDefinition): readonly string[] {
    const places = (aggregate.dropsInputs ? parseSelector(filter).alternatives : []).flatMap(
      (matchers) => [
        ...(namesOf({ matchers }) ?? []).flatMap((name) =>
          this.#readers
            .mentioning(name)
            .map((place) => `${place}: it mentions ${name}, and cannot be read`),
        ),
        ...this.#nameless()
          .filter(({ use }) => seriesMatching([...use.matchers, ...matchers], undefined))
          .map(({ place }) => `${place}: ${waiverTexts.nameless}`),
      ],
    );
    return [...new Set(places)];
  }

  /** @param before - Rules whose conflicts are left out, so that only those of a change remain. */
  find(rules: RulesByNamespace, before: RulesByNamespace = new Map()): readonly Conflict[] {
    const kindOf = ({ loss, metric }: Miss): string => `${loss === "samples"} ${metric}`;
    const keyOf = (miss: Miss): string =>
      `${kindOf(miss)} ${miss.series.id} ${miss.reader.expression.text}`;
    const known = grouped([...this.#misses(before).values()].flat(), keyOf);
    const isNew = (miss: Miss): boolean =>
      (known.get(keyOf(miss)) ?? []).every(
        ({ loss, needed }) =>
          loss === "labels" && (miss.loss !== loss || !isEmpty(difference(miss.needed, needed))),
      );
    return [...this.#misses(rules)].flatMap(([placed, misses]) => {
      if (misses.length === 0) return [];
      const { namespace, rule } = placed;
      const mend = mendOf(placed, misses);
      return Array.from(grouped(misses.filter(isNew), kindOf).values(), (own) => ({
        namespace,
        rule,
        metric: own[0]?.metric ?? "",
        ...this.#describe(own),
        mend,
      }));
    });
  }

  /**
   * A selector that only lists label values, as Grafana's `label_values(job)` does, needs no metric
   * in particular.
   */
  #nameless(): readonly Reader[] {
    return this.#readers.all.filter(
      ({ waiver, use }) => waiver === "nameless" && use.merge !== "presence",
    );
  }

  #describe(misses: readonly Miss[]): Pick<Conflict, "loss" | "labels" | "readers" | "alerts"> {
    const { delayCheck } = this.#readers;
    const texts = new Set(misses.map(({ reader }) => reader.expression.text));
    const readers = [...texts].flatMap((text) => this.#byText.get(text) ?? []);
    const direct = readers.flatMap(({ rule }) => (rule?.kind === "alert" ? rule.name : []));
    const indirect = readers.some(({ rule }) => rule?.kind === "record")
      ? delayCheck.alertsReading((use) => delayCheck.recordsOf(use).some((r) => texts.has(r.text)))
      : [];
    const labels = misses.flatMap(({ needed }) =>
      needed.kind === "only" ? [...needed.names] : [],
    );
    return {
      loss: (misses.find(({ loss }) => loss === "metric") ?? misses[0])?.loss ?? "labels",
      labels: [...new Set(labels)].sort(),
      readers,
      alerts: [...new Set([...direct, ...indirect])],
    };
  }

  #misses(rules: RulesByNamespace): ReadonlyMap<PlacedRule, readonly Miss[]> {
    const all = [...rules].flatMap(([namespace, own]) =>
      own.map((rule) => ({ namespace, rule, selector: parseSelector(rule.filter) })),
    );
    const taking = all.filter(({ rule }) => rule.aggregate.dropsInputs);
    const replacing = taking.filter(({ rule }) => keepsName(rule));
    const missesOf = (placed: PlacedRule, matchers: readonly LabelMatcher[]): readonly Miss[] =>
      this.#readersOf(matchers, all)
        .flatMap(([reader, name]) => missesOfReader(placed, matchers, reader, name))
        .filter(({ loss, series, reader }) => {
          if (loss === "labels" || loss === "samples") return true;
          // Beside a drop, another rule may send results under the same name. If the reader has no
          // use for those, the mend of that rule ends them, so the drop must be mended too.
          return !replacing.some(
            ({ namespace, rule, selector }) =>
              [defaultNamespace, placed.namespace].includes(namespace) &&
              selector.matches(series) &&
              !needsAll(rule, neededOf(rule, reader)),
          );
        });
    return new Map(
      taking.map((each) => [each, each.selector.alternatives.flatMap((m) => missesOf(each, m))]),
    );
  }

  /**
   * The selectors that may meet one alternative of a rule, each with the metric's name if it is
   * known.
   */
  #readersOf(
    matchers: readonly LabelMatcher[],
    rules: readonly PlacedRule[],
  ): readonly (readonly [Reader, string | undefined])[] {
    const { all, delayCheck } = this.#readers;
    const listed = namesOf({ matchers });
    if (listed !== undefined)
      return listed.flatMap((name) =>
        this.#readers.of(name).map((reader) => [reader, name] as const),
      );
    // What rules record is no input of the aggregator, even if a wide selector matches its name.
    const recording = rules.filter(({ rule }) => rule.aggregate.record !== sameName);
    return all
      .filter(
        (reader) => reader.waiver === undefined && delayCheck.recordsOf(reader.use).length === 0,
      )
      .flatMap((reader) =>
        (namesOf(reader.use) ?? [undefined])
          .filter(
            (name) =>
              name === undefined ||
              (admitsName({ matchers }, name) && !recording.some((each) => records(each, name))),
          )
          .map((name) => [reader, name] as const),
      );
  }
}

function missesOfReader(
  { namespace, rule, selector }: PlacedRule,
  matchers: readonly LabelMatcher[],
  reader: Reader,
  name: string | undefined,
): readonly Miss[] {
  const { use } = reader;
  const needed = keepsName(rule) ? neededOf(rule, reader) : except([]);
  const isSparse = keepsName(rule) && lacksSamples(use, rule.aggregate.intervalMillis);
  if (isEmpty(needed) && !isSparse) return [];
  const scope =
    namespace === defaultNamespace ? [] : [new LabelMatcher("namespace", "=", namespace)];
  const series = seriesMatching([...use.matchers, ...matchers, ...scope], name);
  const pattern = use.matchers.find((each) => each.label === nameLabel && each.operator === "=~");
  const metric = name ?? pattern?.value ?? ".+";
  if (series === undefined) return [];
  const other = seriesMatching(use.matchers, series.name) ?? series;
  const isSpared =
    !selector.matches(other) || scope.some((each) => !each.matches(labelOf(other, each.label)));
  const loss = keepsName(rule) ? "labels" : isSpared ? "series" : "metric";
  const operator = name === undefined ? "!~" : "!=";
  // An alert without a metric name selects by another label, so a mend leaves out that label's
  // values.
  const [narrowing] = pattern || namesOf(use) ? [] : narrowingMatchers(use);
  const exclusion = narrowing
    ? negationOf(narrowing)
    : ({ label: nameLabel, operator, value: metric } as const);
  const miss = { reader, series, metric, loss, needed, exclusion } as const;
  return [
    ...(isEmpty(needed) ? [] : [miss]),
    ...(isSparse ? [{ ...miss, loss: "samples", needed: only([]) } as const] : []),
  ];
}

/**
 * Whether a range is too short for a value: `*_over_time()` needs one sample, and the other
 * functions two.
 */
function lacksSamples({ reading }: Use, intervalMillis: number): boolean {
  const samples = reading.function?.endsWith("_over_time") === false ? 2 : 1;
  return typeof reading.range === "number" && reading.range < samples * intervalMillis;
}

function keepsName({ aggregate }: AggregationDefinition): boolean {
  return aggregate.record === sameName && aggregate.outputs.length > 0;
}

/** Whether a rule has results of this name. */
function records({ rule: { aggregate }, selector }: PlacedRule, name: string): boolean {
  return aggregate.outputs.some((output) => {
    const [start = "", end] = resultName(aggregate, "\n", output).split("\n");
    if (end === undefined) return name === start;
    const input = name.slice(start.length, name.length - end.length);
    return resultName(aggregate, input, output) === name && selector.admitsName(input);
  });
}

/**
 * The labels that a rule's results lack. The replica label tells no series apart, and does not
 * count.
 */
function removedBy(rule: AggregationDefinition): LabelSet {
  const { aggregate } = rule;
  const tags = rule.tags.filter(({ name }) => !isFolded(rule, name));
  const { grouping, labels, outputs, replicaLabel = nameLabel } = aggregate;
  const added = outputs.flatMap(({ type }) =>
    type === "quantiles" ? "quantile" : type === "histogram_bucket" ? "vmrange" : [],
  );
  const own = [nameLabel, overflowLabel, replicaLabel, ...added, ...tags.map(({ name }) => name)];
  return difference(grouping === "by" ? except(labels) : only(labels), only(own));
}

/**
 * The removed labels that a selector needs: all, if it merges in another way, as `max()` of a sum
 * does.
 */
function neededOf(rule: AggregationDefinition, { use, expression }: Reader): LabelSet {
  const { labels, merge } = rule.tags.reduce((rest, { name, value }) => {
    const isOld = (old: string): boolean =>
      old !== value &&
      parseSelector(rule.filter).alternatives.some((all) =>
        all.every((each) => each.label !== name || each.matches(old)),
      );
    return afterFolding(rest, expression, name, isOld);
  }, use);
  const made = rule.aggregate.outputs[0]?.type.replace(/^total.*/, "sum") ?? "";
  const isOtherMerge = /^(?:sum|min|max)$/.test(made) && merge !== made && merge !== "presence";
  return isOtherMerge ? removedBy(rule) : intersection(removedBy(rule), labels);
}

function needsAll(rule: AggregationDefinition, needed: LabelSet): boolean {
  return !isEmpty(needed) && isEmpty(difference(removedBy(rule), needed));
}

/**
 * Takes the metrics that need everything out of the rule, and keeps the labels and samples that the
 * others need.
 */
function mendOf({ rule, selector }: PlacedRule, misses: readonly Miss[]): Mend {
  const { aggregate } = rule;
  const title = `the rule ${JSON.stringify(rule.name)}`;
  if (aggregate.outputs.length > 0 && !keepsName(rule))
    return {
      sentence: `Let ${title} pass its inputs on.`,
      rule: { ...rule, aggregate: { ...aggregate, dropsInputs: false } },
    };
  const removed = removedBy(rule);
  let left = removed;
  const excluded: Miss[] = [];
  const ofSeries = misses.filter(({ loss }) => loss !== "samples");
  for (const own of grouped(ofSeries, (miss) => formatSelector([miss.exclusion])).values()) {
    const rest = own.reduce((labels, { needed }) => difference(labels, needed), left);
    if (isEmpty(rest)) excluded.push(...own.slice(0, 1));
    else left = rest;
  }
  const alternatives = selector.alternatives.flatMap((matchers) => {
    const own = excluded.filter(
      ({ exclusion, metric }) => exclusion.operator === "!~" || admitsName({ matchers }, metric),
    );
    const isGone = namesOf({ matchers })?.every((name) =>
      own.some((m) => m.metric === name && m.exclusion.label === nameLabel),
    );
    return isGone === true ? [] : formatSelector([...matchers, ...own.map((m) => m.exclusion)]);
  });
  if (alternatives.length === 0) return { sentence: `Delete ${title}.` };
  const kept = difference(removed, left);
  const isBy = left.kind === "except";
  const labels = isBy ? [...aggregate.labels, ...kept.names] : [...left.names];
  const keep = kept.kind === "only" ? [...kept.names].join(", ") : "the other labels";
  const metrics =
    excluded.length > 5 ? `${excluded.length} metrics` : excluded.map(excludedText).join(", ");
  const intervalMillis = misses
    .filter(({ loss, metric }) => loss === "samples" && !excluded.some((m) => m.metric === metric))
    .map(({ reader }) => Number(reader.use.reading.range) / samplesPerRange)
    .reduce(
      (least, each) => Math.min(least, Math.max(1_000, each - (each % 1_000))),
      aggregate.intervalMillis,
    );
  const actions = [
    ...(isEmpty(kept) ? [] : [`keep ${keep}`]),
    ...(excluded.length === 0 ? [] : [`leave out ${metrics}`]),
    ...(intervalMillis < aggregate.intervalMillis ? [`send every ${intervalMillis / 1000}s`] : []),
  ];
  return {
    sentence: `Let ${title} ${actions.join(" and ")}.`,
    rule: {
      ...rule,
      tags: rule.tags.filter(({ name }) => !hasLabel(kept, name)),
      filter: excluded.length === 0 ? rule.filter : alternatives.join(" or "),
      aggregate: {
        ...aggregate,
        intervalMillis,
        ...(!isEmpty(kept) && { grouping: isBy ? "by" : "without", labels: labels.sort() }),
      },
    },
  };
}

function excludedText({ metric, exclusion }: Miss): string {
  return exclusion.label === nameLabel ? metric : formatSelector([negationOf(exclusion)]);
}

function grouped<Item>(items: readonly Item[], keyOf: (item: Item) => string): Map<string, Item[]> {
  const groups = new Map<string, Item[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  return groups;
}
