/**
 * What a file must or should say of an aggregation rule, because no default is right for all
 * metrics. The parser fills in an interval all the same, since stored texts may lack it.
 */
import { needsType } from "../aggregation/aggregate.ts";
import { nameLabel, parseSelector } from "../aggregation/series-selector.ts";
import type { AggregationDefinition } from "../change/rule-definition.ts";
import { typeOfName } from "../metric/type-of-name.ts";
import { type RuleProblem, shorten } from "../problem.ts";
import { RuleTextError } from "../text/rule-text-error.ts";
import type { Tree } from "./tree.ts";

/** @param rules - Those that were read from the list `rules` of the document, without a problem. */
export function omissionsOf(
  document: Tree,
  rules: readonly AggregationDefinition[],
): readonly RuleProblem[] {
  const trees: unknown = document instanceof Map ? document.get("rules") : undefined;
  return rules.flatMap((rule, index) => {
    const tree: unknown = Array.isArray(trees) ? trees[index] : undefined;
    const place = { path: `rules[${index}]`, rule: `aggregation rule "${shorten(rule.name)}"` };
    const problems: RuleProblem[] = [];
    const hasInterval = tree instanceof Map && (tree.get("interval") ?? undefined) !== undefined;
    if (rule.aggregate.outputs.length > 0 && !hasInterval) {
      const message =
        '"interval" is missing: add a line with the scrape interval of the metric, such as ' +
        '"interval: 15s"; "interval: 1m" keeps a rule of 0.6.0 as it is';
      problems.push({ ...place, severity: "error", message });
    }
    const untyped = untypedNameOf(rule);
    if (untyped !== undefined) {
      const message =
        `${shorten(untyped)} passes through unsummed until its sender says what type it is: ` +
        'add the line "type: gauge", or "type: counter" if it only grows';
      problems.push({ ...place, severity: "warning", message });
    }
    return problems;
  });
}

/**
 * A metric that a rule names and sums, but whose type only its sender can tell. A pattern may match
 * counters and gauges alike, so no `type` can be proposed for it.
 */
function untypedNameOf({ filter, aggregate, options }: AggregationDefinition): string | undefined {
  if (options?.inputType !== undefined) return undefined;
  if (!aggregate.outputs.some((output) => needsType(aggregate, output))) return undefined;
  const names = namesIn(filter);
  const isFamily = (name: string): boolean =>
    names.has(`${name}_bucket`) || (names.has(`${name}_sum`) && names.has(`${name}_count`));
  return names.values().find((name) => typeOfName(name, isFamily) === undefined && !isFamily(name));
}

function namesIn(filter: string): ReadonlySet<string> {
  try {
    const matchers = parseSelector(filter).alternatives.flat();
    const naming = matchers.filter(({ label }) => label === nameLabel);
    return new Set(naming.flatMap((each) => each.literals()?.values ?? []));
  } catch (error) {
    // A list of selectors may be too long as a whole, which the validator reports.
    if (error instanceof RuleTextError) return new Set();
    throw error;
  }
}
