import { allRules } from "../change/all-rules.ts";
import type { RuleDocument } from "../change/rule-definition.ts";
import { plainRuleOptions } from "../document/rule-options.ts";

/** Lists what M3 would not obey, such as `aggregation rule "a"` and `type of rollup rule "b"`. */
export function ignoredByM3(rules: RuleDocument): readonly string[] {
  return allRules(rules).flatMap(({ kind, rule }) => {
    const named = `${kind} rule "${rule.name}"`;
    if (kind !== "mapping" && kind !== "rollup") return named;
    const options = Object.keys(plainRuleOptions(rule.options));
    return options.length === 0 ? [] : `${options.join(" and ")} of ${named}`;
  });
}
