/**
 * Suggests the rules that save the most series without changing any known expression's value.
 *
 * 1. `family-rule.ts` drafts a rule for each metric, with the intervals that keep all values in hindsight.
 * 2. `intervals.ts` chooses the longest of them at which alerts and recording rules stay true live.
 * 3. `blockers.ts` looks for single expressions that prevent a large saving.
 */
import { compareUtf8 } from "@quorate/encoding";
import type { AggregationDefinition } from "@quorate/rules";
import { offsetFor } from "../delay/result-age.ts";
import type { Advice, LeftAlone, SuggestInput, Suggestion, SuggestOptions } from "./advice.ts";
import { findBlockers } from "./blockers.ts";
import { familiesOf, type Family, splitBuckets } from "./families.ts";
import { adviseOn, dropRuleOf, ruleOf } from "./family-rule.ts";
import { chooseIntervals } from "./intervals.ts";

/**
 * Suggests an aggregation rule for each metric where one saves enough series and breaks no known
 * expression.
 */
export function suggestRules(input: SuggestInput, options: SuggestOptions): Advice {
  const all = familiesToAdvise(input, options).map((family) => {
    const readers = family.members.flatMap(({ name }) => input.readers.of(name));
    return { family, readers, verdict: adviseOn(family, readers, input, options) };
  });
  const drafts = all.flatMap(({ family, verdict }) =>
    "replacement" in verdict ? [{ family, draft: verdict }] : [],
  );
  const { queryOffsetMillis = 0 } = options;
  const choose = (offsetMillis: number): ReturnType<typeof chooseIntervals> =>
    chooseIntervals(
      drafts.map(({ draft }) => draft),
      input.readers.delayCheck,
      { ...options, queryOffsetMillis: offsetMillis, stored: input.streams ?? new Map() },
    );
  const { choices, delays } = choose(queryOffsetMillis);
  const decided = all.map(({ family, verdict }): Suggestion | LeftAlone => {
    const own = { metric: family.name, series: family.count };
    if ("cause" in verdict) return { ...own, ...verdict };
    const { names } = verdict;
    if ("isDropped" in verdict) {
      const rule = withFreeName(dropRuleOf(names, options), input);
      return { ...own, seriesAfter: 0, names, readBy: [], rule };
    }
    const { seriesAfter, readBy, caveats, replacement } = verdict;
    const { intervalMillis, objection = verdict.intervalReason } = choices.get(verdict) ?? {};
    if (intervalMillis === undefined)
      return { ...own, names, cause: "delay", reason: objection ?? "" };
    return {
      ...own,
      seriesAfter,
      names,
      readBy,
      ...(objection !== undefined && { intervalReason: objection }),
      ...(caveats && { caveats }),
      rule: withFreeName(ruleOf(names, { ...replacement, intervalMillis }, options), input),
    };
  });
  const declined = drafts.filter(({ draft }) => choices.get(draft)?.intervalMillis === undefined);
  const offsetMillis = offsetFor(options.latenessMillis);
  const isWorthTrying = declined.length > 0 && offsetMillis > queryOffsetMillis;
  const later = isWorthTrying ? choose(offsetMillis).choices : choices;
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
  const saved = ({ series, seriesAfter }: Suggestion): number => series - seriesAfter;
  return {
    suggestions: decided
      .filter((each) => "rule" in each)
      .sort((one, other) => saved(other) - saved(one)),
    leftAlone: decided.filter((each) => "cause" in each),
    blockers: findBlockers(all, input, options),
    delays,
    ...(gained.length > 0 && { withOffset }),
  };
}

/** Lists the families, the largest first. Unread buckets that may be dropped are a family of their own. */
function familiesToAdvise(
  { table, types, readers }: SuggestInput,
  { dropsUnread = false }: SuggestOptions,
): readonly Family[] {
  const isRead = (name: string): boolean => readers.of(name).length > 0;
  const isSplit = ({ name, members }: Family): boolean =>
    dropsUnread && !isRead(`${name}_bucket`) && members.some((each) => isRead(each.name));
  return familiesOf(table, types)
    .flatMap((family) => (isSplit(family) ? splitBuckets(family) : family))
    .sort((one, other) => other.count - one.count || compareUtf8(one.name, other.name));
}

/** Renames a rule that has a stored rule's name, since applying it would replace that rule. */
function withFreeName(rule: AggregationDefinition, input: SuggestInput): AggregationDefinition {
  let { name } = rule;
  for (let count = 2; input.ruleNames?.has(name) === true; count++) name = `${rule.name} ${count}`;
  return { ...rule, name };
}
