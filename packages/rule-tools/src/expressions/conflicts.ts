/**
 * Says what a rule takes from the readers that `broken-expressions.ts` has found broken, and which
 * change of the rule gives it back. Whether a reader is broken is not decided here.
 */
import {
  type AggregationDefinition,
  defaultNamespace,
  formatSelector,
  type LabelMatcher,
  type MappingDefinition,
  type Metric,
  overflowLabel,
  parseFilter,
  parseSelector,
  type RollupDefinition,
  sameName,
} from "@quorate/rules";
import { nameLabel } from "../labels.ts";
import type { Reader, Readers } from "../suggest/readers.ts";
import type { BrokenExpression } from "./broken-expressions.ts";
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
import { durationMillis, samplesPerRange } from "./replacement.ts";
import { labelOf } from "./selector-index.ts";
import { seriesMatching } from "./supposed-series.ts";
import { admitsName, namesOf, narrowingMatchers, negationOf } from "./uses.ts";

/** What one rule takes from the readers of one metric. */
export interface Conflict {
  readonly namespace: string;
  readonly rule: AggregationDefinition | MappingDefinition | RollupDefinition;
  /** The metric's name, or a regular expression if neither the rule nor the readers list names. */
  readonly metric: string;
  /**
   * `metric`: the readers select nothing. `series`: they miss some series. `labels`: they miss
   * labels. `samples`: their ranges hold too few samples. `values`: they get other values for another
   * reason.
   */
  readonly loss: "metric" | "series" | "labels" | "samples" | "values";
  /**
   * The removed labels that the readers need. Empty if they need whatever a rule with `by` removes.
   */
  readonly labels: readonly string[];
  readonly readers: readonly BrokenExpression[];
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

/** A broken selector, with a series on which a rule acts that it reads. */
export interface Harm {
  readonly namespace: string;
  readonly rule: Conflict["rule"];
  readonly reader: Reader;
  readonly series: Metric;
  /** The other rule that sends results in place of the series, if there is one. */
  readonly replacedBy?: AggregationDefinition | undefined;
  /** Whether the selector stays broken with the labels and the interval that it needs. */
  readonly needsInputs?: boolean;
  /** The scrape interval of Grafana's data source. @default 15000 */
  readonly scrapeIntervalMillis?: number | undefined;
}

/** What a selector misses of a series. */
interface Miss extends Pick<Conflict, "metric" | "loss"> {
  readonly reader: Reader;
  /** The labels that the selector needs and does not get; all of them if the series is dropped. */
  readonly needed: LabelSet;
  readonly needsInputs: boolean;
  /** The range that must hold enough samples. */
  readonly rangeMillis?: number;
  /** The condition that takes the metric out of a rule. */
  readonly exclusion: Pick<LabelMatcher, "label" | "operator" | "value">;
}

/**
 * Groups harms by rule and metric.
 *
 * @param broken - The broken expressions. Several may have the text of one reader.
 */
export function conflictsOf(
  harms: readonly Harm[],
  broken: readonly BrokenExpression[],
  { delayCheck }: Readers,
): readonly Conflict[] {
  const byText = Map.groupBy(broken, ({ text }) => text);
  const describe = (misses: readonly Miss[]): Omit<Conflict, "namespace" | "rule" | "mend"> => {
    const texts = new Set(misses.map(({ reader }) => reader.expression.text));
    const readers = [...texts].flatMap((text) => byText.get(text) ?? []);
    const direct = readers.flatMap(({ rule }) => (rule?.kind === "alert" ? rule.name : []));
    const indirect = delayCheck.alertsBehind(readers);
    const labels = misses.flatMap(({ needed }) =>
      needed.kind === "only" ? [...needed.names] : [],
    );
    return {
      metric: misses[0]?.metric ?? "",
      loss: (misses.find(({ loss }) => loss === "metric") ?? misses[0])?.loss ?? "labels",
      labels: [...new Set(labels)].sort(),
      readers,
      alerts: [...new Set([...direct, ...indirect])],
    };
  };
  const kindOf = ({ loss, metric }: Miss): string =>
    `${loss === "samples" || loss === "values" ? loss : ""} ${metric}`;
  return [...Map.groupBy(harms, ({ rule }) => rule)].flatMap(([rule, own]) => {
    const misses = own.flatMap(missesOf);
    if (misses.length === 0) return [];
    const namespace = own[0]?.namespace ?? defaultNamespace;
    const mend = mendOf(rule, misses);
    return Array.from(Map.groupBy(misses, kindOf).values(), (each) => ({
      namespace,
      rule,
      ...describe(each),
      mend,
    }));
  });
}

function missesOf(harm: Harm): readonly Miss[] {
  const {
    rule,
    reader,
    series,
    replacedBy,
    needsInputs = false,
    scrapeIntervalMillis = 15_000,
  } = harm;
  const { use } = reader;
  const alternatives = "aggregate" in rule ? parseSelector(rule.filter).alternatives : [];
  const isNamed = [use.matchers, ...alternatives].some((matchers) =>
    namesOf({ matchers })?.includes(series.name),
  );
  const pattern = use.matchers.find((each) => each.label === nameLabel && each.operator === "=~");
  const metric = isNamed ? series.name : (pattern?.value ?? ".+");
  // An alert without a metric name selects by another label, so a mend leaves out that label's
  // values.
  const [narrowing] = pattern || namesOf(use) ? [] : narrowingMatchers(use);
  const exclusion = narrowing
    ? negationOf(narrowing)
    : ({ label: nameLabel, operator: isNamed ? "!=" : "!~", value: metric } as const);
  const miss = { reader, metric, exclusion, needsInputs };
  if (!("aggregate" in rule) || !keepsName(rule)) {
    // Beside a drop, another rule may send results under the same name. Only if the mend of that
    // rule ends them must the drop be mended too.
    if (replacedBy && !needsInputs && !needsAll(replacedBy, neededOf(replacedBy, reader)))
      return [];
    const isReplaced =
      !("aggregate" in rule) && !("dropPolicy" in rule && rule.dropPolicy !== "none");
    const loss = isReplaced ? "values" : sparesSome(harm) ? "series" : "metric";
    return [{ ...miss, loss, needed: except([]) }];
  }
  // The reader writes these labels itself.
  const made = (use.madeLabels ?? []).filter((label) => !labelOf(series, label));
  const needed = difference(neededOf(rule, reader), only(use.labels.kind === "only" ? made : []));
  const { range } = use.reading;
  const rangeMillis =
    range === undefined ? Infinity : durationMillis(range, use.timing, scrapeIntervalMillis);
  const isSparse = rangeMillis < samplesPerRange * rule.aggregate.intervalMillis;
  if (isEmpty(needed) && !isSparse) {
    // Results that come as often as the scrapes may be enough, as for an alert on bursts.
    const shortest = samplesPerRange * scrapeIntervalMillis;
    return [{ ...miss, loss: "values", needed, rangeMillis: shortest }];
  }
  return [
    ...(isEmpty(needed) ? [] : [{ ...miss, loss: "labels", needed } as const]),
    ...(isSparse ? [{ ...miss, loss: "samples", needed: only([]), rangeMillis } as const] : []),
  ];
}

/** Whether the selector has other series of the metric, which the rule does not match. */
function sparesSome({ namespace, rule, reader, series }: Harm): boolean {
  const other = seriesMatching(reader.use.matchers, series.name) ?? series;
  if (namespace !== defaultNamespace && labelOf(other, "namespace") !== namespace) return true;
  return "aggregate" in rule
    ? !parseSelector(rule.filter).matches(other)
    : !parseFilter(rule.filter).matches(other.labels);
}

function keepsName({ aggregate }: AggregationDefinition): boolean {
  return aggregate.record === sameName && aggregate.outputs.length > 0;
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
function mendOf(rule: Conflict["rule"], misses: readonly Miss[]): Mend {
  const title = `the rule ${JSON.stringify(rule.name)}`;
  if (!("aggregate" in rule)) return { sentence: `Delete ${title}.` };
  const { aggregate } = rule;
  const selector = parseSelector(rule.filter);
  if (aggregate.outputs.length > 0 && !keepsName(rule))
    return {
      sentence: `Let ${title} pass its inputs on.`,
      rule: { ...rule, aggregate: { ...aggregate, dropsInputs: false } },
    };
  const removed = removedBy(rule);
  let left = removed;
  const excluded: Miss[] = [];
  const ofSeries = misses.filter(
    ({ rangeMillis, needsInputs }) => rangeMillis === undefined || needsInputs,
  );
  for (const own of Map.groupBy(ofSeries, (miss) => formatSelector([miss.exclusion])).values()) {
    const rest = own.reduce((labels, { needed }) => difference(labels, needed), left);
    if (isEmpty(rest) || own.some(({ needsInputs }) => needsInputs))
      excluded.push(...own.slice(0, 1));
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
    .filter(({ metric }) => !excluded.some((m) => m.metric === metric))
    .flatMap(({ rangeMillis }) => (rangeMillis === undefined ? [] : rangeMillis / samplesPerRange))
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
