/** Checks that no budget rejects series. */
import { budgetUsageOf, describeRejections } from "../../aggregators/budget-usage.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";

/** A finding about the pools that have rejected new series in the last five minutes. */
export function checkBudgets({ aggregators, nowMillis }: Facts): readonly Finding[] {
  if ("error" in aggregators) return [];
  const { pools } = budgetUsageOf(aggregators.instances.flatMap(({ status }) => status ?? []));
  const cases = pools.flatMap(({ budget, pool, series, share, exceeded }) => {
    if (exceeded === undefined) return [];
    const name = JSON.stringify(budget) + (pool === "" ? "" : ` for ${JSON.stringify(pool)}`);
    return `${name} has ${series} series with a share of ${share}; it ${describeRejections(exceeded, nowMillis)}`;
  });
  return findingIfAny(cases, {
    code: "budget-exceeded",
    severity: "warning",
    summary: "A budget has rejected new series in the last five minutes. Its known series go on.",
    steps: [
      step("See what all pools use:", "quoratectl aggregator budgets"),
      step("Remove the label by a rule, or raise the budget:", "quoratectl rules get default"),
    ],
  });
}
