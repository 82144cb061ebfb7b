/**
 * Compares the rules of a file with those that would be suggested without them.
 *
 * A rule changes only if a reader needs that, or if the change saves enough, so that a second run
 * changes nothing. The series may have been read behind a rule. What they lack is therefore never
 * a reason to give up a rule, or one of its labels.
 */
import { compareUtf8 } from "@quorate/encoding";
import { type AggregationDefinition, type LabelMatcher, parseSelector } from "@quorate/rules";
import { seriesMatching } from "../expressions/supposed-series.ts";
import { commentOn, uncountedSaving } from "./advice-file.ts";
import type { Suggestion } from "./advice.ts";
import { isWorthSaving } from "./family-rule.ts";
import { savingComment } from "./file-lines.ts";
import type { CommentedRule, RuleEdit } from "./maintained-rules.ts";
import type { RuleYield } from "./rule-yields.ts";

/** A change of a maintained file, as it is reported. */
export interface Change {
  readonly action: "add" | "tighten" | "loosen" | "remove";
  /** The name of the rule, or the dropped metrics. */
  readonly name: string;
  readonly reason: string;
  /** The saving, negative for a cost; absent if the series that were read do not show it. */
  readonly savedSeries?: number | undefined;
  /** The samples a minute, for a rule that saves no series. */
  readonly savedSamples?: number | undefined;
}

/** A change of some rules. */
export type Revision = Change & RuleEdit;

/** One of `suggest`'s own rules in a file. */
export interface OwnRule extends CommentedRule {
  readonly yield: RuleYield;
  /** What has to become of the rule because it breaks readers; absent if it breaks none. */
  readonly mend?: {
    /** The mended rule; absent if it has to go. */
    readonly rule?: AggregationDefinition | undefined;
    readonly yield?: RuleYield | undefined;
    readonly reason: string;
    readonly readBy: readonly string[];
  };
}

/** The two ways to go on with rules that select the same series. */
export interface Options {
  /** The changes that the rules need in any case. */
  readonly needed: readonly Revision[];
  /** A change in their place that saves more; absent if there is none. */
  readonly better?: Revision | undefined;
}

interface Group {
  readonly own: readonly OwnRule[];
  readonly fresh: readonly Suggestion[];
}

/** @param labelsOf - The labels that the series of some metrics have. */
export function reviseRules(
  own: readonly OwnRule[],
  suggestions: readonly Suggestion[],
  labelsOf: (names: readonly string[]) => ReadonlySet<string>,
  leastSaving: number,
): readonly Options[] {
  return groupsOf(own, suggestions).map((group) => ({
    needed: group.own.flatMap((each) => neededFor(each) ?? []),
    better: betterFor(group, labelsOf, leastSaving),
  }));
}

/** Puts the rules together that can select the same series. */
function groupsOf(own: readonly OwnRule[], suggestions: readonly Suggestion[]): readonly Group[] {
  const selectors = new Map(own.map((each) => [each, parseSelector(each.rule.filter)]));
  let groups: readonly Group[] = own.map((each) => ({ own: [each], fresh: [] }));
  for (const fresh of suggestions) {
    const meets = (each: OwnRule): boolean =>
      fresh.names.some((name) => selectors.get(each)?.admitsName(name)) &&
      overlap(each.rule, fresh.rule);
    const met = groups.filter((group) => group.own.some(meets));
    const joined = {
      own: met.flatMap((group) => group.own),
      fresh: [...met.flatMap((group) => group.fresh), fresh],
    };
    groups = [...groups.filter((group) => !met.includes(group)), joined];
  }
  return groups;
}

function neededFor(own: OwnRule): Revision | undefined {
  const { rule, yield: now, mend } = own;
  const next = mend ? mend.yield : now;
  const isFutile = next?.isFutile === true && next.series > 1 && rule.aggregate.labels.length > 0;
  if (mend === undefined && !isFutile) return undefined;
  const base = { name: rule.name, before: [rule] };
  const reason = mend?.reason ?? "it merges no series any more, and no other label can go";
  if (mend?.rule === undefined || next === undefined || isFutile) {
    const savedSeries = now.seesInputs ? -now.saved : undefined;
    return { ...base, action: "remove", reason, savedSeries, after: [] };
  }
  const counts = { series: next.series, seriesAfter: next.seriesAfter };
  const [saving = ""] = now.seesInputs ? commentOn({ ...counts, readBy: [] }) : [uncountedSaving];
  const rest = own.comment.filter((line) => !/^(?:Saves|NOTHING KNOWN) /.test(line));
  const comment = new Set([saving, ...mend.readBy.map((place) => `Read by ${place}`), ...rest]);
  return {
    ...base,
    action: "loosen",
    reason,
    savedSeries: now.seesInputs ? next.saved - now.saved : undefined,
    after: [{ rule: mend.rule, comment: [...comment] }],
  };
}

function betterFor(
  { own, fresh }: Group,
  labelsOf: (names: readonly string[]) => ReadonlySet<string>,
  leastSaving: number,
): Revision | undefined {
  const [first] = fresh;
  if (first === undefined) return undefined;
  const saved = sum(fresh, (each) => each.series - each.seriesAfter);
  if (own.length === 0) {
    const after = [{ rule: first.rule, comment: commentOn(first) }];
    const reason = reasonFor(fresh, []);
    return { action: "add", name: first.rule.name, reason, savedSeries: saved, before: [], after };
  }
  const left = own.flatMap((each) => {
    const { rule, yield: counts } = each.mend ?? each;
    return rule && counts ? { ...each, rule, yield: counts } : [];
  });
  const savedSoFar = sum(left, (each) => each.yield.saved);
  const series = sum(fresh, (each) => each.series) - savedSoFar;
  if (!isWorthSaving(series, saved - savedSoFar, leastSaving)) return undefined;

  const isBehind = left.some((each) => !each.yield.seesInputs);
  const mayReplace = !isBehind || (fresh.length === 1 && left.every((each) => covers(first, each)));
  const after = mayReplace
    ? fresh.map((each) => withUnseenLabels(each, left, labelsOf(each.names)))
    : left.map((each) => withFurtherLabels(each, fresh));
  if (after.every(({ rule }, index) => rule === left[index]?.rule)) return undefined;
  const reasons = own.flatMap(({ mend }) => mend?.reason ?? []);
  const before = own.map(({ rule }) => rule);
  const further = furtherLabels(fresh, before);
  const isLoosened = reasons.length > 0;
  const isKnown = !isLoosened || own.every((each) => each.yield.seesInputs);
  return {
    action: isLoosened ? "loosen" : "tighten",
    name: before.map(({ name }) => name).join(", "),
    reason: [
      ...reasons,
      ...(isLoosened && further.length === 0 ? [] : [reasonFor(fresh, before)]),
    ].join("; "),
    savedSeries: isKnown ? saved - sum(own, (each) => each.yield.saved) : undefined,
    before,
    after,
  };
}

/** The labels that the suggestions remove, and the rules before them do not. */
function furtherLabels(
  fresh: readonly Suggestion[],
  before: readonly AggregationDefinition[],
): readonly string[] {
  const removed = new Set(fresh.flatMap(({ rule }) => rule.aggregate.labels));
  return [...removed].filter((label) =>
    before.every(({ aggregate }) => !aggregate.labels.includes(label)),
  );
}

function reasonFor(fresh: readonly Suggestion[], before: readonly AggregationDefinition[]): string {
  if (fresh.every(({ rule }) => isDrop(rule))) return "nothing known reads these series";
  const further = furtherLabels(fresh, before);
  if (further.length > 0) return `no known reader needs ${further.join(", ")}`;
  const routes = fresh.flatMap(({ rule }) => rule.tags.map(({ value }) => value));
  return routes.length > 0
    ? `no known reader needs the ids in ${routes.join(", ")}`
    : "no known reader needs the series that it left out";
}

/** A suggested rule that also removes what the rules before it did, and the series do not show. */
function withUnseenLabels(
  fresh: Suggestion,
  own: readonly OwnRule[],
  seen: ReadonlySet<string>,
): CommentedRule {
  const old = own.filter(({ rule }) => !isDrop(rule) && overlap(rule, fresh.rule));
  const isBehind = old.some((each) => !each.yield.seesInputs);
  const comment = isBehind ? withoutFigures(commentOn(fresh)) : commentOn(fresh);
  if (isDrop(fresh.rule)) return { rule: fresh.rule, comment };
  const labels = old
    .flatMap(({ rule }) => (rule.aggregate.grouping === "without" ? rule.aggregate.labels : []))
    .filter((label) => !seen.has(label));
  // A rule's other settings, such as `maxSeries`, may have been added by hand.
  const [only] = old.length === 1 ? old : [];
  const { aggregate, options } = fresh.rule;
  const intervalMillis = Math.min(
    aggregate.intervalMillis,
    ...old.flatMap(({ rule }) => (isBehind ? rule.aggregate.intervalMillis : [])),
  );
  const rule = {
    ...fresh.rule,
    ...(only && fresh.rule.tags.length === 0 && { tags: addedTags(only.rule, seen) }),
    options: { ...only?.rule.options, ...options },
    aggregate: { ...only?.rule.aggregate, ...aggregate, intervalMillis },
  };
  return { rule: without(rule, labels), comment };
}

function addedTags(
  rule: AggregationDefinition,
  seen: ReadonlySet<string>,
): OwnRule["rule"]["tags"] {
  return rule.tags.filter(({ name }) => !seen.has(name));
}

/** A rule that keeps its selector, and also removes the labels of the suggestions for its series. */
function withFurtherLabels(own: OwnRule, fresh: readonly Suggestion[]): CommentedRule {
  const { grouping, labels } = own.rule.aggregate;
  const further = fresh
    .filter(({ rule }) => overlap(rule, own.rule))
    .flatMap(({ rule }) => rule.aggregate.labels)
    .filter((label) => !labels.includes(label));
  const isSame = isDrop(own.rule) || grouping === "by" || further.length === 0;
  if (isSame && own.mend === undefined) return own;
  const comment = withoutFigures(own.comment);
  return { rule: isSame ? own.rule : without(own.rule, further), comment };
}

function withoutFigures(comment: readonly string[]): readonly string[] {
  return comment.map((line) => (savingComment.test(line) ? uncountedSaving : line));
}

function without(rule: AggregationDefinition, further: readonly string[]): AggregationDefinition {
  const labels = [...new Set([...rule.aggregate.labels, ...further])].sort(compareUtf8);
  return { ...rule, aggregate: { ...rule.aggregate, labels } };
}

/** Whether a suggestion can do all that a rule does, to all of that rule's series. */
function covers(fresh: Suggestion, { rule }: OwnRule): boolean {
  const isSame = (one: LabelMatcher, other: LabelMatcher): boolean =>
    one.label === other.label && one.text === other.text;
  const isPlain = !isDrop(rule) && rule.tags.length === 0 && rule.aggregate.grouping === "without";
  const wide = alternativesOf(fresh.rule);
  return (
    (isDrop(fresh.rule) || isPlain) &&
    alternativesOf(rule).every((narrow) =>
      wide.some((all) => all.every((one) => narrow.some((other) => isSame(one, other)))),
    )
  );
}

function overlap(one: AggregationDefinition, other: AggregationDefinition): boolean {
  const others = alternativesOf(other);
  return alternativesOf(one).some((matchers) =>
    others.some((more) => seriesMatching([...matchers, ...more], undefined) !== undefined),
  );
}

function alternativesOf({ filter }: AggregationDefinition): readonly (readonly LabelMatcher[])[] {
  return parseSelector(filter).alternatives;
}

function isDrop({ aggregate }: AggregationDefinition): boolean {
  return aggregate.outputs.length === 0;
}

function sum<T>(all: readonly T[], countOf: (each: T) => number): number {
  return all.reduce((total, each) => total + countOf(each), 0);
}
