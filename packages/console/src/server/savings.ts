/**
 * Turns the result of `suggest` into what the page "Savings" shows, and adds rules to stored ones.
 */
import { parseNamespaceRules, ruleText, type suggest } from "@quorate/operations";
import type { StoredRuleSet } from "@quorate/rule-store";
import { type AggregationDefinition, definitionsOf, formatRules, mergeRules } from "@quorate/rules";
import type { AdviceView } from "../api.ts";

/** The namespace whose aggregation rules apply to all series, as suggested rules must. */
export const adviceNamespace = "default";

const shownReaders = 20;
const shownLeftAlone = 30;

export function adviceViewOf(advice: Awaited<ReturnType<typeof suggest>>): AdviceView {
  const { suggestions, blockers = [], leftAlone, expressions, warnings, withOffset } = advice;
  const { series, seriesAfter, seriesAfterDrops = seriesAfter, ids = [] } = advice;
  const needed = leftAlone.filter(({ cause }) => cause === "read");
  return {
    series,
    expressions,
    warnings: warnings.map(({ message }) => message),
    unreadSeries: Math.max(0, seriesAfter - seriesAfterDrops),
    neededSeries: needed.reduce((sum, each) => sum + each.series, 0),
    ids: ids.slice(0, shownLeftAlone),
    costlyReaders: advice.costlyReaders ?? [],
    withOffset,
    suggestions: suggestions.map(({ readBy, caveats = [], changes = [], rule, ...each }) => ({
      ...each,
      name: rule.name,
      output: rule.aggregate.outputs[0]?.type,
      removedLabels: rule.aggregate.labels,
      intervalSeconds: rule.aggregate.intervalMillis / 1_000,
      readers: readBy.slice(0, shownReaders),
      readerCount: readBy.length,
      caveats: [
        ...caveats,
        ...changes.slice(0, shownReaders).map((text) => `This changes ${text}.`),
      ],
      rules: textOf(rule),
    })),
    blockers: blockers.map(({ rewrite, ...blocker }) => ({
      ...blocker,
      rewrite: rewrite && {
        expression: rewrite.expression,
        effect: rewrite.effect,
        rules: rewrite.rule && textOf(rewrite.rule),
      },
    })),
    leftAlone: leftAlone.slice(0, shownLeftAlone),
  };
}

/**
 * Returns the text of a namespace with the aggregation rules of some files added, and its comments
 * kept.
 *
 * @throws {@link InvalidRulesError}
 */
export function withRules(stored: StoredRuleSet | undefined, files: readonly string[]): string {
  const added = files.flatMap(
    (text) => parseNamespaceRules(adviceNamespace, text).rules.aggregationRules ?? [],
  );
  if (stored === undefined || stored.ruleSet.tombstoned)
    return formatRules({ aggregationRules: added });
  const rules = definitionsOf(stored.ruleSet);
  const names = new Set(added.map(({ name }) => name));
  const kept = (rules.aggregationRules ?? []).filter(({ name }) => !names.has(name));
  const all = { ...rules, namespace: adviceNamespace, aggregationRules: [...kept, ...added] };
  return mergeRules(ruleText(stored), all);
}

function textOf(rule: AggregationDefinition): string {
  return formatRules({ aggregationRules: [rule] });
}
