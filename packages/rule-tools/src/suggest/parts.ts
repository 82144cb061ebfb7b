/**
 * Splits a metric by the values of one label, so that some of its series do not decide for all
 * others. The last part excludes the others by name, and so also gets the values that appear later.
 */
import { LabelMatcher, routeOf } from "@quorate/rules";
import { afterFolding } from "../expressions/folding.ts";
import type { Cadence } from "../expressions/replacement.ts";
import { negationOf, type Use } from "../expressions/uses.ts";
import type { SuggestInput } from "./advice.ts";
import { type Family, valuesOf } from "./families.ts";
import type { Reader } from "./readers.ts";
import type { SeriesTable } from "./series-table.ts";

/** Gives each of these jobs a part of its own. */
export function splitJobs(family: Family, jobs: readonly string[]): readonly Family[] {
  if (jobs.length === 0) return [family];
  const parts = jobs.map((job) => partOf(family, new LabelMatcher("job", "=", job)));
  return [...parts, partOf(family, anyOf("job", "!~", jobs))].filter(({ count }) => count > 0);
}

/** The jobs that are scraped less often than the fastest one, or whose samples come too late. */
export function slowJobs(cadences: readonly Cadence[], latenessMillis: number): readonly string[] {
  const fastest = Math.min(...cadences.map(({ everyMillis = Infinity }) => everyMillis));
  const slow = cadences.filter(
    ({ everyMillis = 0, lateMillis }) => everyMillis > fastest || lateMillis > latenessMillis,
  );
  return [...new Set(slow.map(({ job }) => job))];
}

/** Matches the names that only Quorate's programs have. Members also have those of etcd. */
export const ownMetric: RegExp = /^quorate_/;

/** The jobs that scrape Quorate's own programs. */
export function ownJobs({ metrics }: SeriesTable): ReadonlySet<string> {
  const members = [...metrics.values()].filter(({ name }) => ownMetric.test(name));
  return new Set(valuesOf({ members }, "job").filter((job) => job !== ""));
}

/**
 * Splits off the buckets that no selector admits. A selector without a matcher on `le`, as under
 * `histogram_quantile()`, admits all. `+Inf` always stays.
 */
export function splitUnreadBuckets(family: Family, { readers }: SuggestInput): readonly Family[] {
  const name = `${family.name}_bucket`;
  const uses = readers.of(name).map(({ use }) => use);
  if (family.role !== "histogram" || uses.length === 0) return [family];
  const unread = valuesOf(family, "le").filter(
    (bound) => /\d/.test(bound) && !uses.some((use) => admits(use, "le", bound)),
  );
  if (unread.length === 0) return [family];
  return [
    { ...partOf(family, anyOf("le", "=~", unread)), name },
    partOf(family, anyOf("le", "!~", unread)),
  ];
}

/** Gives the series of each matcher a part of their own, unless an earlier matcher has them. */
export function splitBy(family: Family, matchers: readonly LabelMatcher[]): readonly Family[] {
  const parts: Family[] = [];
  let rest = family;
  for (const matcher of matchers) {
    parts.push(partOf(rest, matcher));
    rest = partOf(rest, negationOf(matcher));
  }
  return [...parts, rest].filter(({ count }) => count > 0);
}

/** The selectors that can read a family's series, and may prevent a rule. */
export function readersOf(family: Family, { readers }: SuggestInput): readonly Reader[] {
  if (family.matchers?.some(({ label, operator }) => label === "le" && operator === "=~"))
    return [];
  const all = family.members.flatMap(({ name }) => readers.of(name));
  const own = all.filter(({ use }) => isReadBy(family, use));
  const { fold } = family;
  if (fold === undefined) return own;
  const isOld = (path: string): boolean => routeOf(path) === fold.route;
  return own.map((each) => ({
    ...each,
    use: afterFolding(each.use, each.expression, fold.label, isOld),
  }));
}

/** Whether a selector can match a series of a part, now or later. */
export function isReadBy({ matchers = [] }: Pick<Family, "matchers">, use: Use): boolean {
  const excludes = (one: LabelMatcher, other: LabelMatcher): boolean =>
    one.operator.startsWith("=") &&
    (one.literals()?.values.every((value) => !other.matches(value)) ??
      (other.operator === "!~" && other.value === one.value));
  return matchers.every((own) =>
    use.matchers.every(
      (each) => each.label !== own.label || !(excludes(own, each) || excludes(each, own)),
    ),
  );
}

/** The one job that a part is restricted to, if any. */
export function jobOf({ matchers }: Pick<Family, "matchers">): string | undefined {
  return matchers?.find(({ label, operator }) => label === "job" && operator === "=")?.value;
}

function admits({ matchers }: Use, label: string, value: string): boolean {
  return matchers.every((each) => each.label !== label || each.matches(value));
}

function anyOf(label: string, operator: "=~" | "!~", values: readonly string[]): LabelMatcher {
  const patterns = values.map((value) => value.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  return new LabelMatcher(label, operator, patterns.join("|"));
}

/** The series of a family that a matcher accepts. */
export function partOf(family: Family, matcher: LabelMatcher): Family {
  const members = family.members
    .map((each) => each.where(matcher))
    .filter(({ count }) => count > 0);
  const count = members.reduce((sum, each) => sum + each.count, 0);
  return { ...family, members, count, matchers: [...(family.matchers ?? []), matcher] };
}
