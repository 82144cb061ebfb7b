import type { BudgetDefinition, RuleDocument } from "../change/rule-definition.ts";
import { allSeries } from "../document/budget.ts";
import { defaultNamespace } from "../metric/metric.ts";
import type { RuleCheck } from "./rule-check.ts";

/** Checks a budget, by itself and against the others of its document. */
export function checkBudget(rule: BudgetDefinition, rules: RuleDocument, check: RuleCheck): void {
  const { namespace = defaultNamespace, budgets = [] } = rules;
  const { share, limit, total, per, tenant } = rule.budget;
  if (namespace !== defaultNamespace)
    check.error("name", `budgets apply to all series; move it to "${defaultNamespace}"`);
  const whole = budgets.find(({ budget }) => budget.total !== undefined);
  if (total !== undefined) {
    if (rule.filter !== allSeries || (share ?? limit ?? per ?? tenant) !== undefined)
      check.error("total", "the total is for all pools together; give it an entry of its own");
    if (whole !== rule) check.error("total", "another entry has a total; remove one", true);
    const shares = budgets.reduce((sum, { budget }) => sum + (budget.share ?? 0), 0);
    if (shares > total)
      check.warn("total", `the shares add up to ${shares}, and are granted even above the total`);
    return;
  }
  if (share === undefined)
    check.error("share", 'expected "share", the number of series that the pool may always have');
  else if (limit !== undefined && limit < share)
    check.error("limit", `expected at least the share, ${share}`);
  if (per?.trim() === "") check.error("per", "expected the name of a label, or __tenant__");
  const twin = budgets.find(
    ({ filter, budget }) =>
      budget.total === undefined && filter === rule.filter && budget.tenant === tenant,
  );
  if (twin !== undefined && twin !== rule)
    check.error("match", `"${twin.name}" is for the same series, and a series has one pool`, true);
}
