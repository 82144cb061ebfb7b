/**
 * Suggests the rules that save the most series without changing any known expression's value.
 *
 * 1. `family-rule.ts` drafts a rule for each metric, with the intervals that keep all values in
 *    hindsight.
 * 2. `intervals.ts` chooses the longest of them at which alerts and recording rules stay true live.
 * 3. If some jobs, or the readers of only some series, prevent a rule, the metric is split
 *    (`parts.ts`, `narrow-readers.ts`), and each part goes through 1 and 2. So does each route of a
 *    label with ids (`route-parts.ts`).
 * 4. `blockers.ts` and `reader-costs.ts` find who prevents a large saving, and `ids.ts` finds ids
 *    in values.
 */
import { compareUtf8 } from "@quorate/encoding";
import { type AggregationDefinition, formatSelector, type LabelMatcher } from "@quorate/rules";
import { offsetFor } from "../delay/result-age.ts";
import { waiverTexts } from "../expressions/policy.ts";
import { type Replacement, whyValueChanges } from "../expressions/replacement.ts";
import { nameLabel } from "../labels.ts";
import type { Advice, LeftAlone, SuggestInput, Suggestion, SuggestOptions } from "./advice.ts";
import { type Advised, candidatesOf, findBlockers } from "./blockers.ts";
import { familiesOf, type Family, splitBuckets, valuesOf } from "./families.ts";
import { cadencesOf, dropRuleOf, type Known, ruleOf } from "./family-rule.ts";
import { findIds } from "./ids.ts";
import { type Candidate, type Choice, chooseIntervals } from "./intervals.ts";
import { advise, splitByNarrowReaders } from "./narrow-readers.ts";
import { ownJobs, slowJobs, splitJobs, splitUnreadBuckets } from "./parts.ts";
import { findCostlyReaders } from "./reader-costs.ts";
import { splitByRoutes } from "./route-parts.ts";
import { replicaLabelsIn } from "./sender-labels.ts";

/**
 * Suggests an aggregation rule for each metric where one saves enough series and breaks no known
 * expression.
 */
export function suggestRules(given: SuggestInput, options: SuggestOptions): Advice {
  const input = {
    ...given,
    ownJobs: ownJobs(given.table),
    replicaLabels: replicaLabelsIn(given),
  };
  const { queryOffsetMillis = 0 } = options;
  const choose = (
    some: readonly Advised[],
    offsetMillis: number,
  ): ReturnType<typeof chooseIntervals> =>
    chooseIntervals(candidatesOf(some), input.readers.delayCheck, {
      ...options,
      queryOffsetMillis: offsetMillis,
      stored: input.streams ?? new Map(),
    });
  const wholes = familiesToAdvise(input, options)
    .map((family, index) => {
      input.onCompared?.(index);
      return advise(family, input, options);
    })
    .flatMap((each) => splitByRoutes(each, input, options));
  const first = choose(wholes, queryOffsetMillis);
  const all = wholes
    .flatMap((each) => splitIfNeeded(each, first.choices, input, options))
    .flatMap((each) => (each.family.fold ? each : splitByNarrowReaders(each, input, options)));
  const isSplit = all.some((each, index) => each !== wholes[index]);
  const { choices, delays } = isSplit ? choose(all, queryOffsetMillis) : first;
  const drafts = all.flatMap(({ family, verdict }) =>
    "replacement" in verdict ? [{ family, draft: verdict }] : [],
  );
  const taken = new Set(input.ruleNames);
  const decided = all.map(({ family, verdict }): Suggestion | LeftAlone => {
    const own = { metric: family.name, series: family.count };
    const part = family.matchers ? `for ${formatSelector(family.matchers)}: ` : "";
    if ("cause" in verdict) {
      const names = family.members.map(({ name }) => name);
      return { ...own, cause: verdict.cause, names, reason: part + verdict.reason };
    }
    const { names, caveats } = verdict;
    if ("isDropped" in verdict) {
      const rule = withFreeName(dropRuleOf(family, options), taken);
      const notes = { ...changesOf(family, undefined, input), ...(caveats && { caveats }) };
      return { ...own, seriesAfter: 0, names, readBy: [], ...notes, rule };
    }
    const { seriesAfter, readBy, replacement } = verdict;
    const { intervalMillis, objection = verdict.intervalReason } = choices.get(verdict) ?? {};
    if (intervalMillis === undefined)
      return { ...own, names, cause: "delay", reason: part + (objection ?? "") };
    return {
      ...own,
      seriesAfter,
      names,
      readBy,
      ...changesOf(family, { ...replacement, intervalMillis }, input),
      ...(objection !== undefined && { intervalReason: objection }),
      ...(caveats && { caveats }),
      rule: withFreeName(ruleOf(family, { ...replacement, intervalMillis }, options), taken),
    };
  });
  const declined = drafts.filter(({ draft }) => choices.get(draft)?.intervalMillis === undefined);
  const offsetMillis = offsetFor(options.latenessMillis);
  const isWorthTrying = declined.length > 0 && offsetMillis > queryOffsetMillis;
  const later = isWorthTrying ? choose(all, offsetMillis).choices : choices;
  const gained = declined.filter(({ draft }) => later.get(draft)?.intervalMillis !== undefined);
  const withOffset = {
    queryOffsetSeconds: offsetMillis / 1000,
    rules: gained.length,
    savedSeries: gained.reduce(
      (sum, { family, draft }) => sum + family.count - draft.seriesAfter,
      0,
    ),
    metrics: gained.map(({ family }) => family.name),
  };
  const ids = all.flatMap(({ family, readers, verdict }, index) => {
    input.onCompared?.(index);
    if ("isDropped" in verdict || ("cause" in verdict && verdict.cause === "stored")) return [];
    const hasRule = "replacement" in verdict && choices.get(verdict)?.intervalMillis !== undefined;
    const removed = hasRule ? verdict.replacement.removedLabels : [];
    return findIds(family, readers, removed, options.leastSaving) ?? [];
  });
  const saved = ({ series, seriesAfter }: Suggestion): number => series - seriesAfter;
  return {
    suggestions: decided
      .filter((each) => "rule" in each)
      .sort((one, other) => saved(other) - saved(one)),
    leftAlone: decided.filter((each) => "cause" in each),
    blockers: findBlockers(all, input, options),
    costlyReaders: findCostlyReaders(all, input, options),
    ids: ids.sort((one, other) => other.savedSeries - one.savedSeries),
    delays,
    ...(gained.length > 0 && { withOffset }),
  };
}

/**
 * The readers with a waiver that select some of a family's series, and whose value its rule
 * changes.
 */
function changesOf(
  family: Family,
  replacement: Replacement | undefined,
  { readers }: Known,
): Pick<Suggestion, "changes"> {
  const values = new Map<string, readonly string[]>();
  const selects = (matcher: LabelMatcher): boolean => {
    const { label } = matcher;
    if (label === nameLabel) return true;
    values.set(label, values.get(label) ?? valuesOf(family, label));
    return values.get(label)?.some((value) => matcher.matches(value)) === true;
  };
  const changes = family.members
    .flatMap(({ name }) => readers.waivedOf(name))
    .filter(({ use }) => !replacement || whyValueChanges(use, replacement) !== undefined)
    // A selector can also begin to match the results, if they lack one of its labels.
    .filter(({ use }) =>
      use.matchers.every(
        (each) =>
          selects(each) || (each.matches("") && replacement?.removedLabels.includes(each.label)),
      ),
    )
    .map(({ place, waiver = "once" }) => `${place}: ${waiverTexts[waiver]}`);
  return changes.length === 0 ? {} : { changes: [...new Set(changes)] };
}

/**
 * Advises on some jobs apart: on Quorate's own if they would lose `instance`, and on slow ones if
 * the metric gets no rule with them.
 */
function splitIfNeeded(
  whole: Advised,
  choices: ReadonlyMap<Candidate, Choice>,
  input: Known,
  options: SuggestOptions,
): readonly Advised[] {
  const { family, verdict } = whole;
  if ("isDropped" in verdict || family.fold !== undefined) return [whole];
  const isDraft = "replacement" in verdict;
  const hasRule = isDraft && choices.get(verdict)?.intervalMillis !== undefined;
  const slow = hasRule ? [] : slowJobs(cadencesOf(family, input), options.latenessMillis);
  const losesInstance = isDraft && verdict.replacement.removedLabels.includes("instance");
  const own =
    input.ownJobs.size > 0 && (losesInstance || slow.length > 0)
      ? valuesOf(family, "job").filter((job) => input.ownJobs.has(job))
      : [];
  const families = splitJobs(family, [...new Set([...slow, ...own])]);
  if (families.length === 1) return [whole];
  const parts = families.map((each) => advise(each, input, options));
  const isBetter = own.length > 0 || parts.some((each) => "replacement" in each.verdict);
  return isBetter ? parts : [whole];
}

/**
 * Lists the families, the largest first. Unread buckets that may be dropped are a family of their
 * own.
 */
function familiesToAdvise(
  input: SuggestInput,
  { dropsUnread = false, leastSaving }: SuggestOptions,
): readonly Family[] {
  const { table, types, readers } = input;
  const isRead = (name: string): boolean => readers.of(name).length > 0;
  const isSplit = ({ name, members }: Family): boolean =>
    dropsUnread && !isRead(`${name}_bucket`) && members.some((each) => isRead(each.name));
  return familiesOf(table, types)
    .flatMap((family) => {
      if (isSplit(family)) return splitBuckets(family);
      const parts = dropsUnread ? splitUnreadBuckets(family, input) : [family];
      return (parts[0]?.count ?? 0) > leastSaving ? parts : family;
    })
    .sort((one, other) => other.count - one.count || compareUtf8(one.name, other.name));
}

/** Renames a rule that has another rule's name, since applying it would replace that rule. */
function withFreeName(rule: AggregationDefinition, taken: Set<string>): AggregationDefinition {
  let { name } = rule;
  for (let count = 2; taken.has(name); count++) name = `${rule.name} ${count}`;
  taken.add(name);
  return { ...rule, name };
}
