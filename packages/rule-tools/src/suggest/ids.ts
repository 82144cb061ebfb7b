/**
 * Finds the labels whose values contain ids, such as `path="/users/4711"`, and what those ids cost.
 */
import { routeOf } from "@quorate/rules";
import { hasLabel } from "../expressions/label-set.ts";
import type { IdLabel } from "./advice.ts";
import type { Family } from "./families.ts";
import { isWorthSaving, labelsOf, processLabel } from "./family-rule.ts";
import { refine } from "./partition.ts";
import type { Reader } from "./readers.ts";

/** A UUID, a ULID, and a long hexadecimal or decimal number. */
const longId = String.raw`[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[0-7][\da-z]{25}|[\da-f]{16,}|\d{6,}`;
/** Matches a long id anywhere in a value, and a number that is a segment of a path. */
const id = new RegExp(String.raw`(?<![\da-z])(?:${longId})\b|(?<=/)\d+(?=[/?]|$)`, "gi");

function withoutIds(value: string): string {
  return (routeOf(value) ?? value).replace(id, ":id");
}

/**
 * Returns the label whose ids cost the most series, if they cost enough.
 *
 * @param removed - The labels that the metric's suggested rule removes.
 */
export function findIds(
  family: Family,
  readers: readonly Reader[],
  removed: readonly string[],
  leastSaving: number,
): IdLabel | undefined {
  const found = labelsOf(family).flatMap((label): IdLabel | [] => {
    if (label === "le" || removed.includes(label) || processLabel.test(label)) return [];
    if (family.members.every((each) => (each.labels().get(label) ?? 0) < leastSaving)) return [];
    let series = 0;
    let savedSeries = 0;
    let example = "";
    for (const member of family.members) {
      const column = member.column(label);
      const patterns = new Map<string, number>();
      const numbers = new Map<number, number>();
      for (const pair of new Set(column)) {
        const pattern = withoutIds(member.valueAt(pair));
        if (patterns.has(pattern)) example ||= member.valueAt(pair);
        else patterns.set(pattern, pair);
        numbers.set(pair, patterns.get(pattern) ?? pair);
      }
      if (patterns.size === numbers.size) continue;
      const others = member.groupsWithout(new Set([...removed, label]));
      const merged = column.map((pair) => numbers.get(pair) ?? pair);
      const { count } = refine(others, column);
      series += count;
      savedSeries += count - refine(others, merged).count;
    }
    if (!isWorthSaving(series, savedSeries, leastSaving)) return [];
    const needing = readers.filter(({ use }) => hasLabel(use.labels, label));
    const neededBy = [...new Set(needing.map(({ place }) => place))];
    const pattern = withoutIds(example);
    return { metric: family.name, label, example, pattern, savedSeries, neededBy };
  });
  return found.sort((one, other) => other.savedSeries - one.savedSeries)[0];
}
