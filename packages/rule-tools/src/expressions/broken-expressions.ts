/**
 * Finds the expressions that a change of the stored series would break, by looking at what they
 * select before and after it.
 */
import { nameLabel, type Labels, type StoredSeries } from "../labels.ts";
import type { PlacedExpression } from "./find-expressions.ts";
import { selectorsOf, type Matcher, type Selector } from "./selectors.ts";

/** An expression that would not show what it shows now. */
export interface BrokenExpression extends PlacedExpression {
  readonly reasons: readonly string[];
}

/** What became of a set of expressions. */
export interface ExpressionReport {
  readonly broken: readonly BrokenExpression[];
  /** How many read some of the series, before or after. */
  readonly affected: number;
  /** Those that are not PromQL, or have a pattern that cannot be used here. */
  readonly unreadable: readonly PlacedExpression[];
}

/**
 * Patterns run on JavaScript's engine, where one such as `(a+)+b` takes exponential time.
 *
 * @param series - All that are stored, before and after the change.
 */
export function findBrokenExpressions(
  expressions: readonly PlacedExpression[],
  series: { readonly before: readonly StoredSeries[]; readonly after: readonly StoredSeries[] },
): ExpressionReport {
  const [before, after] = [new SeriesIndex(series.before), new SeriesIndex(series.after)];
  const broken: BrokenExpression[] = [];
  const unreadable: PlacedExpression[] = [];
  let affected = 0;
  for (const expression of expressions) {
    const selectors = selectorsOf(expression.text);
    const tests = selectors?.map((selector) => toTest(selector.matchers));
    if (selectors === undefined || tests === undefined || tests.includes(undefined)) {
      unreadable.push(expression);
      continue;
    }
    let isAffected = false;
    const reasons = selectors.flatMap((selector, index) => {
      const test = tests[index] ?? (() => false);
      const [old, current] = [before.select(selector, test), after.select(selector, test)];
      isAffected ||= old.length > 0 || current.length > 0;
      const reason = compareSelections(selector, old, current, after);
      return reason === undefined ? [] : [reason];
    });
    if (isAffected) affected += 1;
    if (reasons.length > 0) broken.push({ ...expression, reasons: [...new Set(reasons)] });
  }
  return { broken, affected, unreadable };
}

type SeriesTest = (labels: Labels) => boolean;

/** Series by their names, which most selectors give. */
class SeriesIndex {
  readonly #all: readonly StoredSeries[];
  readonly #byName = new Map<string, StoredSeries[]>();

  constructor(all: readonly StoredSeries[]) {
    this.#all = all;
    for (const series of all) {
      const name = series.labels[nameLabel] ?? "";
      const same = this.#byName.get(name);
      if (same === undefined) this.#byName.set(name, [series]);
      else same.push(series);
    }
  }

  named(name: string): readonly StoredSeries[] {
    return this.#byName.get(name) ?? [];
  }

  select({ matchers }: Selector, test: SeriesTest): readonly StoredSeries[] {
    const name = nameOf(matchers);
    const candidates = name === undefined ? this.#all : this.named(name);
    return candidates.filter(({ labels }) => test(labels));
  }
}

function nameOf(matchers: readonly Matcher[]): string | undefined {
  return matchers.find(({ label, operator }) => label === nameLabel && operator === "=")?.value;
}

/** @returns Undefined if a pattern is none that JavaScript knows. */
function toTest(matchers: readonly Matcher[]): SeriesTest | undefined {
  const tests: SeriesTest[] = [];
  for (const { label, operator, value } of matchers) {
    const isNegated = operator === "!=" || operator === "!~";
    if (value === undefined) {
      // A dashboard offers values that exist. So a series fits if it has the label at all.
      if (!isNegated) tests.push((labels) => Boolean(labels[label]));
      continue;
    }
    if (operator === "=" || operator === "!=") {
      tests.push((labels) => ((labels[label] ?? "") === value) !== isNegated);
      continue;
    }
    const pattern = toRegExp(value);
    if (pattern === undefined) return undefined;
    tests.push((labels) => pattern.test(labels[label] ?? "") !== isNegated);
  }
  return (labels) => tests.every((test) => test(labels));
}

function toRegExp(pattern: string): RegExp | undefined {
  const [, flags = "", rest = ""] = /^(?:\(\?([is]+)\))?(.*)$/s.exec(pattern) ?? [];
  try {
    return new RegExp(`^(?:${rest})$`, [...new Set(`${flags}s`)].join(""));
  } catch {
    return undefined;
  }
}

/** @returns Why the selector does not give what it gave, if it does not. */
function compareSelections(
  { text, matchers, neededLabels }: Selector,
  before: readonly StoredSeries[],
  after: readonly StoredSeries[],
  stored: SeriesIndex,
): string | undefined {
  if (before.length === 0) return undefined;
  if (after.length === 0) {
    const name = nameOf(matchers);
    const others = name === undefined ? [] : stored.named(name);
    if (others.length === 0) return `${text} selects nothing: no such series is stored any more`;
    const gone = matchers.find(({ label }) => others.every(({ labels }) => !(label in labels)));
    const why = gone === undefined ? "none of its values is left" : `label ${gone.label} is gone`;
    return `${text} selects nothing: ${why}`;
  }
  const hasLabel = (series: readonly StoredSeries[], label: string): boolean =>
    series.some(({ labels }) => label in labels);
  const lost = neededLabels.find((label) => hasLabel(before, label) && !hasLabel(after, label));
  if (lost !== undefined) return `${text} has no label ${lost} any more`;
  const [old, current] = [before, after].map((all) => new Set(all.map(({ id }) => id)));
  const vanished = [...(old ?? [])].filter((id) => !current?.has(id)).length;
  const added = [...(current ?? [])].filter((id) => !old?.has(id)).length;
  if (vanished > 0 && added === 0) {
    return `${text} misses ${vanished} of the ${before.length} series that it selects`;
  }
  if (vanished === 0 && added > 0) {
    return `${text} selects ${added} new series as well, so that values count twice`;
  }
  return undefined;
}
