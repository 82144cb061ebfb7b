/**
 * Says what queries see at the cut-over of rules whose results keep the name of their inputs, or
 * get another interval.
 */
import {
  type AggregationDefinition,
  formatMillis,
  formatSelector,
  type RuleDifference,
  sameName,
} from "@quorate/rules";
import { listed } from "../text/listed.ts";

/** An error of queries at a cut-over, which the aggregator cannot prevent. */
export interface CutOverEffect {
  /**
   * Whether results take the place of input series, input series that of results, or results that
   * of others with other labels or another interval.
   */
  readonly kind: "replaces-inputs" | "restores-inputs" | "regroups-results" | "changes-interval";
  readonly message: string;
  /** The selectors of the rules concerned. */
  readonly selectors: readonly string[];
  /** The alerts that read the metrics concerned; absent if no expressions were given. */
  readonly alerts?: readonly string[];
}

/**
 * Returns one effect each for all rules that begin to replace series, cease to, or change their
 * labels or interval.
 */
export function cutOverEffects(differences: readonly RuleDifference[]): readonly CutOverEffect[] {
  const onlyIn = (one: "before" | "after", other: typeof one): AggregationDefinition[] =>
    differences.flatMap((difference) => {
      const rule = replacing(difference[one]);
      return rule === undefined || rule.filter === replacing(difference[other])?.filter ? [] : rule;
    });
  return [
    ...effectOf(
      "replaces-inputs",
      onlyIn("after", "before"),
      (names) =>
        `At the cut-over, results of ${names} replace input series of the same name. ` +
        "Rates of counters are too low for one range. In VictoriaMetrics they can double instead.",
    ),
    ...effectOf(
      "restores-inputs",
      onlyIn("before", "after"),
      (names) =>
        `At the cut-over, the input series of ${names} come back under the name of the results. ` +
        "Rates are uneven for one range. increase() and rate() " +
        "count the whole time of the rule twice, for as long as their range spans that time.",
    ),
    ...effectOf(
      "regroups-results",
      differences.flatMap(({ before, after }) => {
        const former = replacing(before);
        const rule = replacing(after);
        return former && rule && groupingOf(former) !== groupingOf(rule) ? rule : [];
      }),
      (names) =>
        `At the cut-over, the results of ${names} get other labels, and so are new series. ` +
        "Rates are uneven for one range.",
    ),
    ...effectOf(
      "changes-interval",
      differences.flatMap(withLongerInterval),
      (names, interval) =>
        `At the cut-over, the results of ${names} get another interval, and totals go on. ` +
        `For one range, rate() is up to 30 % too low if the range is at least four times ${interval}, ` +
        "and more if it is shorter or has no query offset.",
    ),
  ];
}

/**
 * A rule whose interval changes, with the longer of the two, and with a selector of its results.
 */
function withLongerInterval({ before, after }: RuleDifference): readonly AggregationDefinition[] {
  if (!(before && "aggregate" in before && after && "aggregate" in after)) return [];
  const { intervalMillis, outputs, record } = after.aggregate;
  if (intervalMillis === before.aggregate.intervalMillis || outputs.length === 0) return [];
  const value = record.replaceAll(/\$\{\w+\}|[^\w:]/g, ".+");
  const filter =
    record === sameName
      ? after.filter
      : formatSelector([{ label: "__name__", operator: "=~", value }]);
  const { aggregate } = intervalMillis > before.aggregate.intervalMillis ? after : before;
  return [{ ...after, filter, aggregate }];
}

function replacing(rule: RuleDifference["after"]): AggregationDefinition | undefined {
  if (rule === undefined || !("aggregate" in rule)) return undefined;
  return rule.aggregate.record === sameName && rule.aggregate.outputs.length > 0 ? rule : undefined;
}

function groupingOf({ aggregate: { grouping, labels } }: AggregationDefinition): string {
  return JSON.stringify([grouping, ...labels.toSorted()]);
}

/** Every effect concerns rates. The results of gauges stay whole at a cut-over. */
function mayHaveTotals({ options, aggregate }: AggregationDefinition): boolean {
  return (
    options?.inputType !== "gauge" || aggregate.outputs.some(({ type }) => type.startsWith("total"))
  );
}

function effectOf(
  kind: CutOverEffect["kind"],
  changed: readonly AggregationDefinition[],
  messageOf: (names: string, interval: string) => string,
): readonly CutOverEffect[] {
  const rules = changed.filter(mayHaveTotals);
  if (rules.length === 0) return [];
  const longest = rules.reduce((most, each) => Math.max(most, each.aggregate.intervalMillis), 0);
  const message = messageOf(listed(rules.map(({ name }) => `"${name}"`)), formatMillis(longest));
  return [{ kind, message, selectors: rules.map(({ filter }) => filter) }];
}
