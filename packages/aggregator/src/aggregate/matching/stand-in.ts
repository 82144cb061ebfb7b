/**
 * An input series that passes through stands in for its part of a result with the same name. These
 * functions read from a series' plans what that takes.
 */
import { lastKeyOf, nameOfKey, type Plan } from "@quorate/planner";
import { decodeLabels, type SeriesKey } from "@quorate/samples";

/** The plan whose results bear the name of the input series, if any. */
export function planWithName(plans: readonly Plan[], name: string): Plan | undefined {
  return plans.find(({ key, steps }) => nameOfKey(key) === name && !steps.some(isRollup));
}

/**
 * The output series whose shard set passes an input through that it cannot count. Every shard set
 * finds the same one.
 */
export function owningKeyOf(plans: readonly Plan[], name: string): SeriesKey | undefined {
  const plan = planWithName(plans, name) ?? plans[0];
  return plan && lastKeyOf(plan);
}

/** Whether a query over a plan's results and a series that passes through gives the right value. */
export function addsUp(plan: Plan, name: string): boolean {
  if (planWithName([plan], name) === undefined) return false;
  const { kind, aggregations } = plan.feeds?.[0] ?? plan;
  const isOfSeries = kind.startsWith("growth-sum") || /^(latest|histogram)-/.test(kind);
  const hasOwnQuantity = plan.feeds?.some(
    (feed) => "quantity" in feed && feed.quantity !== "samples",
  );
  // An increase for each window is no counter, as its inputs are.
  const isIncrease = kind.includes("growth") && plan.steps.length === 0;
  if (!isOfSeries || hasOwnQuantity === true || isIncrease) return false;
  return aggregations.every((each) => each === "Sum" || each === "Min" || each === "Max");
}

/**
 * The window length of a result that bears its inputs' name and is no running total; 0 if there is
 * none, or if it has the label names in `key`, and so may be the input series itself.
 */
export function gaugeWindowOf(plans: readonly Plan[], name: string, key: SeriesKey): number {
  const plan = planWithName(plans, name);
  if (plan === undefined || plan.steps.length > 0) return 0;
  return labelNamesOf(plan.key) === labelNamesOf(key) ? 0 : plan.windowMillis;
}

function labelNamesOf(key: SeriesKey): string {
  return JSON.stringify(decodeLabels(key).map(({ name }) => name));
}

function isRollup({ type }: Plan["steps"][number]): boolean {
  return type === "rollup";
}
