import type { LabelMatcher, Metric } from "@quorate/rules";
import { nameLabel } from "../labels.ts";
import { NameIndex } from "./name-index.ts";

/** Returns the value of a series' label; empty if the series lacks it. */
export function labelOf({ name, labels }: Metric, label: string): string {
  return label === nameLabel ? name : (labels.find((each) => each.name === label)?.value ?? "");
}

interface Selecting {
  readonly matchers: readonly LabelMatcher[];
}

/**
 * The selectors that can match one metric name: indexed by a label value that they require, or in
 * `others`.
 */
interface Candidates<T> {
  readonly byValue: Map<string, Map<string, T[]>>;
  readonly others: T[];
}

/**
 * An index that finds the selectors matching a series without trying each one. A query log can have
 * thousands.
 */
export class SelectorIndex<T extends Selecting> {
  readonly #byName = new NameIndex<T>();
  readonly #candidates = new Map<string, Candidates<T>>();

  constructor(all: Iterable<T>) {
    for (const each of all) this.#byName.add(each, each);
  }

  select(metric: Metric): readonly T[] {
    const { byValue, others } = this.#candidatesOf(metric.name);
    const selects = ({ matchers }: T): boolean =>
      matchers.every(
        (each) => each.label === nameLabel || each.matches(labelOf(metric, each.label)),
      );
    const found = others.filter(selects);
    for (const [label, values] of byValue)
      for (const each of values.get(labelOf(metric, label)) ?? [])
        if (selects(each)) found.push(each);
    return found;
  }

  #candidatesOf(name: string): Candidates<T> {
    const known = this.#candidates.get(name);
    if (known !== undefined) return known;
    const all = this.#byName.admitting(name);
    const listed = ({ matchers }: T): readonly LabelMatcher[] =>
      matchers.filter((each) => each.label !== nameLabel && each.literals() !== undefined);
    const texts = new Map<string, number>();
    const keyOf = ({ label, text }: LabelMatcher): string => `${label} ${text}`;
    const sharersOf = (matcher: LabelMatcher): number => texts.get(keyOf(matcher)) ?? 0;
    for (const matcher of all.flatMap(listed)) texts.set(keyOf(matcher), sharersOf(matcher) + 1);
    const candidates: Candidates<T> = { byValue: new Map(), others: [] };
    for (const each of all) {
      const [rarest] = listed(each).toSorted((one, other) => sharersOf(one) - sharersOf(other));
      if (rarest === undefined) {
        candidates.others.push(each);
        continue;
      }
      const values = candidates.byValue.getOrInsert(rarest.label, new Map());
      for (const value of rarest.literals()?.values ?? []) values.getOrInsert(value, []).push(each);
    }
    this.#candidates.set(name, candidates);
    return candidates;
  }
}
