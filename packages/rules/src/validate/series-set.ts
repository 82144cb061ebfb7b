/**
 * What filters and selectors have in common, so that they can be compared without any series. The
 * comparisons err on one side: what is called apart or covered is so, and the rest may overlap.
 */
import { LabelMatcher } from "../aggregation/label-matcher.ts";
import { nameLabel } from "../aggregation/series-selector.ts";
import type { FilterClause, TagFilter } from "../filter/tag-filter.ts";

/** The series that meet all of these conditions. */
export type SeriesSet = readonly Condition[];

/** What is asked of one label. An absent one has the empty value. */
export interface Condition {
  readonly label: string;
  /** Conditions with the same text mean the same, and one with `!` before it the opposite. */
  readonly text: string;
  readonly matches: (value: string) => boolean;
  /** All that match, if they can be listed. */
  readonly values: readonly string[] | undefined;
  /** All values that match begin and end with these. */
  readonly start: string;
  readonly end: string;
  /** Whether every value that has {@link start}, and {@link end} behind it, matches. */
  readonly isWildcard: boolean;
  /**
   * The condition's alternatives, if it has any: each value that matches begins and ends as one of
   * them says.
   */
  readonly branches?: readonly Pick<Condition, "start" | "end">[] | undefined;
  /** The texts of conditions that it rules out: `!~ a.*|b.*` those for `a.*` and `b.*`. */
  readonly excluded?: readonly string[] | undefined;
  /** What it asks of each segment, if it matches only paths with this number of segments. */
  readonly segments?: readonly LabelMatcher[] | undefined;
}

/** The label has one of these values. */
export function oneOf(label: string, values: readonly string[]): Condition {
  const set = new Set(values);
  const matches = (value: string): boolean => set.has(value);
  return { label, text: JSON.stringify(values), matches, values, ...anyEnds };
}

/** The series of one alternative of a selector. */
export function setOfMatchers(matchers: readonly LabelMatcher[]): SeriesSet {
  return matchers.map((matcher) => ({
    label: matcher.label,
    text: `${matcher.operator.replace(/^=/, "").replace(/^!=/, "!")} ${matcher.value}`,
    matches: (value) => matcher.matches(value),
    values: matcher.literals()?.values,
    ...(matcher.operator === "=~" ? endsOfRegexp(matcher.value) : anyEnds),
    branches: matcher.operator === "=~" ? branchesOf(matcher.value)?.map(endsOfRegexp) : undefined,
    segments: matcher.operator === "=~" ? segmentsOf(matcher) : undefined,
    excluded:
      matcher.operator === "!~" ? branchesOf(matcher.value)?.map((each) => `~ ${each}`) : undefined,
  }));
}

/** The series of a filter of M3. */
export function setOfFilter({ clauses }: TagFilter): SeriesSet {
  const hasName = clauses.some(({ tag }) => tag === nameLabel);
  return clauses.map(({ tag, pattern }) => {
    const literals = pattern.literals();
    return {
      label: tag === "name" && !hasName ? nameLabel : tag,
      text: pattern.text,
      matches: (value) => value !== "" && pattern.matches(value),
      values: literals?.kind === "values" ? literals.values : undefined,
      ...endsOfPattern(pattern),
    };
  });
}

/** False if no series can be in both. */
export function mayOverlap(a: SeriesSet, b: SeriesSet): boolean {
  return !a.some((one) => b.some((other) => one.label === other.label && areApart(one, other)));
}

/** True if every series of `inner` is in `outer`. */
export function covers(outer: SeriesSet, inner: SeriesSet): boolean {
  return outer.every(
    (wide) =>
      isAlwaysMet(wide) ||
      inner.some((narrow) => narrow.label === wide.label && implies(narrow, wide)),
  );
}

function areApart(a: Condition, b: Condition): boolean {
  if (a.values !== undefined)
    return !a.values.some((value) => a.matches(value) && b.matches(value));
  if (b.values !== undefined) return areApart(b, a);
  return (
    a.text === `!${b.text}` ||
    b.text === `!${a.text}` ||
    a.excluded?.includes(b.text) === true ||
    b.excluded?.includes(a.text) === true ||
    differInSegments(a, b) ||
    (a.branches ?? [a]).every((one) =>
      (b.branches ?? [b]).every((other) => differAtEnds(one, other)),
    )
  );
}

function differInSegments({ segments: a }: Condition, { segments: b }: Condition): boolean {
  if (a === undefined || b === undefined) return false;
  const rejects = (one: LabelMatcher, other: LabelMatcher | undefined): boolean =>
    other?.operator === "=" && !one.matches(other.value);
  return (
    a.length !== b.length ||
    a.some((one, at) => rejects(one, b[at])) ||
    b.some((one, at) => rejects(one, a[at]))
  );
}

function differAtEnds(a: Pick<Condition, "start" | "end">, b: typeof a): boolean {
  return (
    !(a.start.startsWith(b.start) || b.start.startsWith(a.start)) ||
    !(a.end.endsWith(b.end) || b.end.endsWith(a.end))
  );
}

function isAlwaysMet({ label, start, end, isWildcard, matches }: Condition): boolean {
  return isWildcard && start + end === "" && (label === nameLabel || matches(""));
}

function implies(narrow: Condition, wide: Condition): boolean {
  if (narrow.text === wide.text) return true;
  if (narrow.values !== undefined) return narrow.values.every(wide.matches);
  return (
    wide.isWildcard &&
    narrow.start.startsWith(wide.start) &&
    narrow.end.endsWith(wide.end) &&
    (wide.start + wide.end !== "" || !narrow.matches(""))
  );
}

type Ends = Pick<Condition, "start" | "end" | "isWildcard">;

const anyEnds: Ends = { start: "", end: "", isWildcard: false };

function endsOfPattern({ text, isNegated }: FilterClause["pattern"]): Ends {
  if (isNegated) return anyEnds;
  const parts = text.split(/[*?[\]{}]/);
  const isWildcard = parts.length === 2 && text.includes("*");
  return { start: parts[0] ?? "", end: parts.at(-1) ?? "", isWildcard };
}

function endsOfRegexp(source: string): Ends {
  if (hasAlternatives(source)) return anyEnds;
  const parts = source.split(/[^\w:/ -]/);
  const [first = "", last = ""] = [parts[0], parts.at(-1)];
  // A repetition takes the character before it; an escape or a flag changes those behind it.
  const start = /[?*{]/.test(source.charAt(first.length)) ? first.slice(0, -1) : first;
  const end = /\\|\(\?(?!:)/.test(source) ? "" : last;
  return { start, end, isWildcard: source === `${start}.*${end}` || source === ".+" };
}

const literalSegment = /^(?:[^\\.+*?()|[\]{}^$]|\\[.+*?()|[\]{}^$\\])*$/;
/** Matches a group of letters, digits and their classes, which cannot match a slash. */
const groupSegment = /^\(\?:(?:[\w:|+-]|\[(?:0-9|a-[fz]|A-[FZ])+-?\]|\{\d+,?\d*\})+\)$/;

/**
 * The segments of a pattern such as `/users/(?:[0-9]+)/cart`; undefined if they are hard to tell.
 */
function segmentsOf({ label, value }: LabelMatcher): readonly LabelMatcher[] | undefined {
  const parts = value.split("/");
  if (!parts.every((part) => literalSegment.test(part) || groupSegment.test(part)))
    return undefined;
  return parts.map((part) =>
    literalSegment.test(part)
      ? new LabelMatcher(label, "=", part.replace(/\\(.)/g, "$1"))
      : new LabelMatcher(label, "=~", part),
  );
}

/** Each is compared with each of another condition. */
const maxBranches = 32;

/**
 * The alternatives of `a.*|b.*` or `(a|b).*`; undefined if it has none, or they are hard to tell.
 */
function branchesOf(source: string): readonly string[] | undefined {
  // A flag also holds for the alternatives behind it.
  if (/[[\\]|\(\?(?!:)/.test(source)) return undefined;
  const branches = splitAlternatives(source).flatMap((branch) => {
    const [, group, rest] = /^\((?:\?:)?([^()]*)\)(?![?*+{])(.*)$/s.exec(branch) ?? [];
    return group?.split("|", maxBranches + 1).map((each) => `${each}${rest}`) ?? branch;
  });
  return branches.length > 1 && branches.length <= maxBranches ? branches : undefined;
}

/** Whether it may have a `|` outside all parentheses. */
function hasAlternatives(source: string): boolean {
  return /[[\\]/.test(source) ? source.includes("|") : splitAlternatives(source).length > 1;
}

/** Splits at each `|` outside all parentheses. @param source - Without classes and escapes. */
function splitAlternatives(source: string): readonly string[] {
  const parts: string[] = [];
  let depth = 0;
  let begin = 0;
  for (const { 0: character, index } of source.matchAll(/[()|]/g)) {
    if (character !== "|") depth += character === "(" ? 1 : -1;
    else if (depth === 0) {
      parts.push(source.slice(begin, index));
      begin = index + 1;
    }
  }
  return [...parts, source.slice(begin)];
}
