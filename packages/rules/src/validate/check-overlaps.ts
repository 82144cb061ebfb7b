/** Checks of rules that are right by themselves, but not beside each other. */
import { type AggregateOutput, sameName } from "../aggregation/aggregate.ts";
import { keepsLabel, resultName } from "../aggregation/result-labels.ts";
import { nameLabel } from "../aggregation/series-selector.ts";
import type {
  AggregationDefinition,
  MappingDefinition,
  RollupDefinition,
} from "../change/rule-definition.ts";
import { shorten } from "../problem.ts";
import type { OverlapSearch } from "./overlap-search.ts";
import type { RuleCheck } from "./rule-check.ts";
import { type Condition, covers, oneOf, type SeriesSet } from "./series-set.ts";

/** A rule with the series of its filter, or of one alternative of its selector. */
export interface Selecting<Definition> {
  readonly rule: Definition;
  readonly set: SeriesSet;
  readonly check: RuleCheck;
  /** Of two rules, the one with the higher number gets the problem. */
  readonly order: number;
}

type Aggregating = Selecting<AggregationDefinition>;

/** Keeps one problem for each rule: an error rather than a warning. */
class Findings {
  readonly #found = new Map<
    RuleCheck,
    { isCertain: boolean; path: string; message: () => string }
  >();

  add(check: RuleCheck, isCertain: boolean, path: string, message: () => string): void {
    const known = this.#found.get(check);
    if (known === undefined || (isCertain && !known.isCertain))
      this.#found.set(check, { isCertain, path, message });
  }

  report(): void {
    for (const [check, { isCertain, path, message }] of this.#found) {
      if (isCertain) check.error(path, message());
      else check.warn(path, message());
    }
  }
}

/**
 * Finds rules of `own` that earlier ones among `others` leave no series, or that overwrite or read
 * their results.
 */
export function checkResults(
  own: readonly Aggregating[],
  others: readonly Aggregating[],
  search: OverlapSearch,
): void {
  const findings = new Findings();
  for (const [a, b] of search.pairs(own.filter(keepsName), others.filter(keepsName))) {
    if (a.order <= b.order || winnerOf(a, b) !== b || !covers(b.set, a.set)) continue;
    findings.add(
      a.check,
      true,
      "match",
      () =>
        `it never applies to these series, since the earlier ${b.check.rule} keeps their name too ` +
        '(stored rules keep their order); narrow that selector, or give one rule a "record"',
    );
  }
  const ownResults = own.flatMap(resultsOf);
  const otherResults = others.flatMap(resultsOf);
  for (const [a, b] of search.pairs(ownResults, otherResults)) {
    if (a.from.order <= b.from.order || !mayBeSame(a, b) || areToldApart(a.from, b.from)) continue;
    const isCertain = areSame(a, b);
    findings.add(
      a.from.check,
      isCertain,
      "record",
      () =>
        `${b.from.check.rule} ${isCertain ? "makes" : "may make"} the same series; choose another "record", ` +
        'or tell them apart with "labels"',
    );
  }
  for (const [reader, { from }] of readersOf(own, otherResults, search)) {
    findings.add(
      reader.check,
      false,
      "match",
      () =>
        `it names a result of ${from.check.rule}, but rules do not see each other's results; ` +
        "match the inputs of that rule instead",
    );
  }
  findings.report();
}

function keepsName({ rule: { aggregate } }: Aggregating): boolean {
  return aggregate.record === sameName && aggregate.outputs.length > 0;
}

/** Of two rules that keep the name, the one that counts the series that both match. */
function winnerOf(later: Aggregating, earlier: Aggregating): Aggregating {
  const namesMetric = ({ set }: Aggregating): boolean =>
    set.some(({ label, values }) => label === nameLabel && values !== undefined);
  return namesMetric(later) && !namesMetric(earlier) ? later : earlier;
}

/** Whether two rules keep the name, and every label that decides which of them counts a series. */
function areToldApart(later: Aggregating, earlier: Aggregating): boolean {
  if (!keepsName(later) || !keepsName(earlier)) return false;
  const keeps = ({ rule: { aggregate, tags } }: Aggregating, label: string): boolean =>
    keepsLabel(aggregate, label) && !tags.some(({ name }) => name === label);
  return winnerOf(later, earlier).set.every(
    ({ label }) => label === nameLabel || (keeps(later, label) && keeps(earlier, label)),
  );
}

/**
 * Rules whose selectors spell out a name that another rule gives its results, and not its inputs.
 */
function* readersOf(
  rules: readonly Aggregating[],
  results: readonly Results[],
  search: OverlapSearch,
): Generator<readonly [Aggregating, Results]> {
  const namesOf = (set: SeriesSet): SeriesSet => set.filter(({ label }) => label === nameLabel);
  const readers = rules
    .map((rule) => ({
      ...rule,
      set: namesOf(rule.set).filter(({ values }) => values !== undefined),
    }))
    .filter(({ set }) => set.length > 0);
  const renamed = results
    .filter(({ template }) => template !== sameName)
    .map((each) => {
      const names = namesOf(each.from.set);
      return { ...each, set: resultNames(each.template, names.length > 0 ? names : anyName) };
    });
  for (const [reader, result] of search.pairs(readers, renamed)) {
    const isInput = result.from.set.some(
      (name) => name.label === nameLabel && name.values?.includes(result.template) === true,
    );
    if (reader.check !== result.from.check && !isInput) yield [reader, result];
  }
}

const anyName: SeriesSet = [
  {
    label: nameLabel,
    text: "*",
    matches: (name) => name !== "",
    values: undefined,
    start: "",
    end: "",
    isWildcard: true,
  },
];

/**
 * M3 obeys drop rules but not aggregation rules, so it would drop series and keep nothing of them.
 */
export function checkDrops(
  mappings: readonly Selecting<MappingDefinition>[],
  rollups: readonly Selecting<RollupDefinition>[],
  aggregations: readonly Aggregating[],
  search: OverlapSearch,
): void {
  const drops = mappings.filter(({ rule }) => rule.dropPolicy !== "none");
  if (drops.length === 0) return;
  const aggregating = aggregations.filter(({ rule }) => rule.aggregate.outputs.length > 0);
  const keptBy = (rules: readonly Selecting<unknown>[]) => {
    const extents = new Map<Aggregating, "all" | "some">();
    for (const [aggregation, { set }] of search.pairs(aggregating, rules))
      if (extents.get(aggregation) !== "all")
        extents.set(aggregation, covers(set, aggregation.set) ? "all" : "some");
    return extents;
  };
  const rolledUp = keptBy(rollups);
  const mapped = keptBy(mappings.filter(({ rule }) => rule.dropPolicy === "none"));
  const findings = new Findings();
  for (const [drop, aggregation] of search.pairs(drops, aggregating)) {
    const extents = [rolledUp.get(aggregation)];
    if (drop.rule.dropPolicy === "drop_if_only_match") extents.push(mapped.get(aggregation));
    if (extents.includes("all")) continue;
    const isCertain = !extents.includes("some") && covers(drop.set, aggregation.set);
    findings.add(
      drop.check,
      isCertain,
      "dropPolicy",
      () =>
        `M3 and earlier aggregators ${isCertain ? "would" : "may"} drop series that only ` +
        `${aggregation.check.rule} aggregates, which they ignore; remove or narrow this rule, ` +
        'and let the aggregation rule drop them with "dropInputs: true"',
    );
  }
  findings.report();
}

/** Two rollups that make the same metric would add up into one another. */
export function checkNewMetrics(
  rollups: readonly Selecting<RollupDefinition>[],
  search: OverlapSearch,
): void {
  const makers = new Map<
    string,
    (Selecting<RollupDefinition> & { path: string; newName: string })[]
  >();
  let order = 0;
  for (const each of rollups) {
    for (const [at, { pipeline }] of each.rule.targets.entries()) {
      for (const [step, op] of pipeline.entries()) {
        if (op.type !== "rollup") continue;
        const key = JSON.stringify([op.newName, op.by, op.tags.toSorted()]);
        const path = `targets[${at}].pipeline[${step}].rollup.newName`;
        const known = makers.getOrInsert(key, []);
        // With a template, the names of the inputs tell the new metrics apart, and so do tags that
        // stay.
        const set = each.set.filter(
          ({ label }) => label === nameLabel || op.tags.includes(label) === (op.by === "group"),
        );
        known.push({ ...each, set, order: (order += 1), path, newName: op.newName });
      }
    }
  }
  for (const same of makers.values()) {
    const [first, ...later] = same;
    if (first === undefined || later.length === 0) continue;
    const makes = ({ rule }: typeof first): string =>
      `rollup rule "${shorten(rule.name)}" makes "${first.newName}" with the same tags`;
    if (!first.newName.includes("{{")) {
      for (const { check, path } of later)
        check.error(path, `${makes(first)}; choose another name`, true);
      continue;
    }
    const findings = new Findings();
    for (const [a, b] of search.pairs(later, same))
      if (a.order > b.order)
        findings.add(a.check, false, a.path, () => `${makes(b)}, for metrics that both match`);
    findings.report();
  }
}

/** The results of one output. */
interface Results {
  readonly from: Aggregating;
  /** The record with the output filled in. */
  readonly template: string;
  readonly set: SeriesSet;
}

function resultsOf(from: Aggregating): readonly Results[] {
  const { aggregate, tags } = from.rule;
  const kept = from.set.filter(
    ({ label }) => keepsLabel(aggregate, label) && !tags.some(({ name }) => name === label),
  );
  const added = tags.map(({ name, value }) => oneOf(name, [value]));
  const names = from.set.filter(({ label }) => label === nameLabel);
  return aggregate.outputs.map((output) => {
    const template = resultName(aggregate, sameName, output);
    return {
      from,
      template,
      set: [...resultNames(template, names), ...kept, ...added, ...labelsOf(output)],
    };
  });
}

function resultNames(template: string, names: SeriesSet): SeriesSet {
  const [before = "", after] = template.split(sameName);
  if (after === undefined) return [oneOf(nameLabel, [template])];
  return names.map((name): Condition => ({
    ...name,
    matches: (value) =>
      value.startsWith(before) &&
      value.endsWith(after) &&
      name.matches(value.slice(before.length, value.length - after.length)),
    values: name.values?.map((value) => before + value + after),
    start: before + name.start,
    end: name.end + after,
    branches: name.branches?.map(({ start, end }) => ({ start: before + start, end: end + after })),
  }));
}

function labelsOf(output: AggregateOutput): SeriesSet {
  if (output.type === "quantiles") return [oneOf("quantile", output.shares.map(String))];
  return output.type === "histogram_bucket" ? [oneOf("vmrange", ["any"])] : [];
}

function mayBeSame(a: Results, b: Results): boolean {
  const isListed = ({ set }: Results): boolean =>
    set.some(({ label, values }) => label === nameLabel && values !== undefined);
  // Else a metric would have to be named like a result.
  if (a.template !== b.template && !(isListed(a) && isListed(b))) return false;
  const hasMore = (one: Results, other: Results): boolean =>
    one.set.some(
      ({ label, matches }) =>
        !matches("") &&
        label !== nameLabel &&
        !keepsLabel(other.from.rule.aggregate, label) &&
        !other.set.some((each) => each.label === label),
    );
  return !hasMore(a, b) && !hasMore(b, a);
}

function areSame(a: Results, b: Results): boolean {
  const one = a.from.rule.aggregate;
  const other = b.from.rule.aggregate;
  const shapeOf = ({ from: { rule } }: Results): string =>
    JSON.stringify([
      rule.aggregate.grouping,
      rule.aggregate.labels,
      rule.aggregate.replicaLabel,
      rule.tags,
    ]);
  if (shapeOf(a) !== shapeOf(b) || !isNested(a.set, b.set)) return false;
  return (one.grouping === "by" && other.labels.length === 0) || isNested(a.from.set, b.from.set);
}

function isNested(a: SeriesSet, b: SeriesSet): boolean {
  return covers(a, b) || covers(b, a);
}
