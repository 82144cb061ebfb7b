/**
 * Keeps a reader of some series from preventing a rule for the others.
 *
 * If one panel needs the pods of `orders{job="mail"}`, the rule becomes one for
 * `orders{job!="mail"}`. Since the rule's selector excludes the panel's, the panel also keeps its
 * value for series that appear later.
 */
import type { LabelMatcher } from "@quorate/rules";
import { whyValueChanges } from "../expressions/replacement.ts";
import { narrowingMatchers } from "../expressions/uses.ts";
import type { SuggestOptions } from "./advice.ts";
import type { Advised } from "./blockers.ts";
import { type Family, valuesOf } from "./families.ts";
import {
  adviseOn,
  isWorthSaving,
  type Known,
  processLabel,
  seriesLeft,
  type Verdict,
} from "./family-rule.ts";
import { readersOf, splitBy } from "./parts.ts";
import type { Reader } from "./readers.ts";

/** With more exclusions than this, a rule would be hard to read. */
const maxMatchers = 8;

/** Finds the readers of a family, and the verdict that they lead to. */
export function advise(family: Family, input: Known, options: SuggestOptions): Advised {
  const readers = readersOf(family, input);
  return { family, readers, verdict: adviseOn(family, readers, input, options) };
}

/** Splits a metric by the matchers of its demanding readers, if that saves much more. */
export function splitByNarrowReaders(
  whole: Advised,
  input: Known,
  options: SuggestOptions,
): readonly Advised[] {
  const { family, readers, verdict } = whole;
  const left = seriesLeft(family, verdict);
  // Whoever selects one pod will select another later. A label that no input has is added after the
  // aggregator.
  const usableOf = ({ use }: Reader): readonly LabelMatcher[] =>
    narrowingMatchers(use).filter(
      ({ label }) => label !== "le" && !processLabel.test(label) && input.table.hasLabel(label),
    );
  const narrow = readers.filter((each) => usableOf(each).length > 0);
  if (left <= options.leastSaving || narrow.length === 0) return [whole];
  const wide = readers.filter((each) => usableOf(each).length === 0);
  const forWide = adviseOn(family, wide, input, options);
  if ("cause" in forWide && wide.length > 0) return [whole];
  const shareOf = sharesIn(family);
  const matchers = new Map<string, LabelMatcher>();
  for (const reader of narrow.filter((each) => isDemanding(each, forWide))) {
    const usable = usableOf(reader);
    if (usable.some(({ label, text }) => matchers.has(label + text))) continue;
    const narrowest = usable.reduce((one, other) => (shareOf(other) < shareOf(one) ? other : one));
    matchers.set(narrowest.label + narrowest.text, narrowest);
    if (matchers.size > maxMatchers) return [whole];
  }
  const sorted = [...matchers.values()].sort((one, other) => shareOf(one) - shareOf(other));
  if (sorted.length === 0) return [whole];
  const parts = splitBy(family, sorted).map((part) => advise(part, input, options));
  const after = parts.reduce((sum, each) => sum + seriesLeft(each.family, each.verdict), 0);
  return isWorthSaving(left, left - after, options.leastSaving) ? parts : [whole];
}

/**
 * Whether the rule for the other readers would change this one, even if it kept the labels that it
 * selects by.
 */
function isDemanding({ use }: Reader, verdict: Verdict): boolean {
  if (!("replacement" in verdict)) return true;
  const { replacement, intervalsMillis } = verdict;
  const removedLabels = replacement.removedLabels.filter(
    (label) => processLabel.test(label) || use.matchers.every((each) => each.label !== label),
  );
  const intervalMillis = intervalsMillis.at(-1) ?? 0;
  return whyValueChanges(use, { ...replacement, removedLabels, intervalMillis }) !== undefined;
}

/**
 * Returns a function that says which share of its label's values in the family a matcher accepts.
 */
function sharesIn(family: Family): (matcher: LabelMatcher) => number {
  const known = new Map<string, readonly string[]>();
  return (matcher) => {
    const values = known.get(matcher.label) ?? valuesOf(family, matcher.label);
    known.set(matcher.label, values);
    return values.filter((value) => matcher.matches(value)).length / values.length;
  };
}
