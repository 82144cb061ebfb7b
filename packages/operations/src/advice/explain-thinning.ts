import type { Prediction } from "@quorate/planner";
import { type CompiledRules, formatSelector, type Metric, SeriesSelector } from "@quorate/rules";
import type { RuleVerdict } from "./explain-aggregations.ts";

/** Says whether the thinning rule applies to a series that passes through, now and later. */
export function explainThinning(
  { thinning }: CompiledRules,
  metric: Metric,
  atMillis: number,
  { aggregations }: Prediction,
): readonly RuleVerdict[] {
  const taking = aggregations.find(({ snapshot }) => snapshot.aggregate.dropsInputs);
  return thinning
    .filter(({ untilMillis, selector }) => untilMillis > atMillis && selector.matches(metric))
    .map(({ snapshot, exceptions, fromMillis }) => {
      const reasons = exceptions.alternatives
        .filter((matchers) => new SeriesSelector([matchers]).matches(metric))
        .map((matchers) => `it has the exception ${formatSelector(matchers)}`);
      if (taking !== undefined) reasons.push(`the rule "${taking.snapshot.name}" takes the series`);
      return {
        kind: "thinning",
        name: snapshot.name,
        filter: snapshot.filter,
        fromMillis,
        state: fromMillis > atMillis ? "future" : "live",
        outcome: reasons.length === 0 ? "matches" : "almost",
        clauses: [],
        newIds: [],
        reasons,
      };
    });
}
