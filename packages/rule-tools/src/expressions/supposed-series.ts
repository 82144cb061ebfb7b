/**
 * Generates hypothetical series for selectors that match nothing now. An alert on `code=~"5.."`
 * selects nothing on a good day, but must still be checked. Each hypothetical series is a copy of
 * an existing one, with the label values that the selector, or a rule for that metric, requires.
 */
import {
  type AggregationDefinition,
  type LabelMatcher,
  type Metric,
  parseMetric,
  parseSelector,
  prometheusMetric,
} from "@quorate/rules";
import { detached, nameLabel } from "../labels.ts";
import { NameIndex } from "./name-index.ts";
import { labelOf } from "./selector-index.ts";
import { namesOf } from "./uses.ts";

const maxModelsOfName = 8;
const maxRulesOfName = 32;
/** The most metric names tried for a selector that does not list its names. */
const maxNames = 100;

/** The matchers and label names that a selector or a rule mentions. */
interface Pattern {
  readonly matchers: readonly LabelMatcher[];
  /** The labels to give a hypothetical series if no series with its metric name exists. */
  readonly labels: readonly string[];
}

/**
 * Remembers a few existing series per metric, and derives hypothetical series from them for empty
 * selectors.
 */
export class SupposedSeries {
  /** The ids of example series, keyed by metric name and then by how the change treats them. */
  readonly #models = new Map<string, Map<string, string>>();
  readonly #changedNames = new NameIndex<string>();
  /** The rules' patterns, keyed by each metric name that they list. */
  readonly #rules = new Map<string, Pattern[]>();

  constructor(rules: readonly AggregationDefinition[]) {
    for (const { filter, aggregate } of rules) {
      for (const matchers of parseSelector(filter).alternatives) {
        for (const name of namesOf({ matchers }) ?? []) {
          const known = this.#rules.getOrInsert(name, []);
          if (known.length < maxRulesOfName) known.push({ matchers, labels: aggregate.labels });
        }
      }
    }
  }

  /**
   * Offers a series as an example. @param fate - A key for how the change treats it; empty if it is
   * unaffected.
   */
  add({ name, id }: Metric, fate: string): void {
    const models = this.#models.get(name) ?? new Map<string, string>();
    if (models.has(fate) || models.size === maxModelsOfName) return;
    const ownName = detached(name);
    const ownId = detached(id);
    if (fate !== "" && models.size === Number(models.has("")))
      this.#changedNames.addName(ownName, ownName);
    this.#models.set(ownName, models.set(fate, ownId));
  }

  *of({ matchers, labels }: Pattern): Generator<Metric> {
    const names =
      namesOf({ matchers }) ?? this.#changedNames.meeting({ matchers }).slice(0, maxNames);
    for (const name of names.filter((each) => each !== "")) {
      const rules = this.#rules.get(name) ?? [];
      const all = [...labels, "instance", ...rules.flatMap((rule) => rule.labels)];
      const ids = this.#models.get(name)?.values();
      for (const model of ids === undefined ? [bare(name, all)] : Array.from(ids, parseMetric)) {
        yield satisfying(matchers, model);
        for (const both of rules.map((rule) => [...matchers, ...rule.matchers])) {
          const metric = satisfying(both, model);
          if (both.every((each) => each.matches(labelOf(metric, each.label)))) yield metric;
        }
      }
    }
  }
}

/** A hypothetical series that meets all matchers; undefined if none can be guessed. */
export function seriesMatching(
  matchers: readonly LabelMatcher[],
  name: string | undefined,
): Metric | undefined {
  const metric = satisfying(matchers, bare(name ?? "x", []));
  return matchers.every((each) => each.matches(labelOf(metric, each.label))) ? metric : undefined;
}

function bare(name: string, labels: Iterable<string>): Metric {
  return metricOf(new Map([...labels].map((label) => [label, "x"])).set(nameLabel, name));
}

/**
 * Copies `model` with label values that satisfy the matchers. A label is kept if it matches or no
 * guess does.
 */
function satisfying(matchers: readonly LabelMatcher[], model: Metric): Metric {
  const values = new Map(model.labels.map(({ name, value }) => [name, value]));
  for (const [label, own] of Map.groupBy(matchers, (each) => each.label)) {
    const found = [labelOf(model, label), ...own.flatMap(guessesFor), "x", "0", ""].find((value) =>
      own.every((each) => each.matches(value)),
    );
    values.set(label, found ?? (labelOf(model, label) || "x"));
  }
  return metricOf(values);
}

/** Guesses values that a matcher accepts: `5..` gives `500`, and `(a|b)[1-9]+` gives `a1`. */
function guessesFor(matcher: LabelMatcher): readonly string[] {
  const plain = matcher.value
    .replace(/\(\?[a-z]+\)|[$^](?<!\[\^)/g, "")
    .replace(
      /\\([dw])|\\(.)|\[(.)[^\][]*\]|\./g,
      (_, kind?: string, escaped?: string, first?: string) =>
        kind === undefined ? (escaped ?? first ?? "0") : "0",
    )
    .replace(/\((?:\?:)?([^()|]*)(?:\|[^()]*)?\)/g, "$1")
    .replace(/(.)\{(\d\d?)(?:,\d*)?\}/g, (_, each: string, count: string) =>
      each.repeat(Number(count)),
    )
    .replace(/[*+?]/g, "");
  return matcher.literals()?.values ?? plain.split("|");
}

function metricOf(values: ReadonlyMap<string, string>): Metric {
  const labels = Array.from(values, ([name, value]) => ({ name, value }));
  return prometheusMetric(labels.filter(({ value }) => value !== ""));
}
