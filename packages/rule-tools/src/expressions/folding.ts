/**
 * Decides which readers allow a label to be folded: to get one value in place of many.
 *
 * A panel that only groups by the label then shows one line for those values, and its other lines
 * stay. Whatever selects, counts, compares or joins by the old values would change silently.
 */
import { type AggregationDefinition, type LabelMatcher, parseSelector } from "@quorate/rules";
import type { PlacedExpression } from "./find-expressions.ts";
import { difference, except, hasLabel, only } from "./label-set.ts";
import { negationOf, type Use } from "./uses.ts";

/**
 * Returns a use without its need for a label, if it allows the label to be folded.
 *
 * An alert or recording rule allows it only if the label is not in its result: the thresholds and
 * readers of that result are made for the old values.
 *
 * @param isOld - Whether a value is among those that are folded.
 */
export function afterFolding(
  use: Use,
  { rule }: Pick<PlacedExpression, "rule">,
  label: string,
  isOld: (value: string) => boolean,
): Use {
  const { bound = except([]), shown = only([]) } = use.folding ?? {};
  const selectsOld = use.matchers.some(
    (each) => each.label === label && (valuesNamedBy(each)?.some(isOld) ?? true),
  );
  if (selectsOld || hasLabel(bound, label) || (rule !== undefined && hasLabel(shown, label)))
    return use;
  return { ...use, labels: difference(use.labels, only([label])) };
}

/** Whether a label that a rule sets takes the place of values by which the rule selects. */
export function isFolded({ filter }: AggregationDefinition, label: string): boolean {
  return parseSelector(filter)
    .alternatives.flat()
    .some((each) => each.label === label && each.operator === "=~");
}

/** The values that a matcher accepts or excludes; undefined if they cannot be listed. */
function valuesNamedBy(matcher: LabelMatcher): readonly string[] | undefined {
  return (matcher.operator.startsWith("!") ? negationOf(matcher) : matcher).literals()?.values;
}
