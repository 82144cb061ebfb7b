/** Checks for series that rules match, but do not aggregate. */
import type { AggregatorStatus, PassedStatus } from "@quorate/placement";
import type { PassCause } from "@quorate/planner";
import { type Finding, findingIfAny, step } from "../finding.ts";

const causes: Readonly<Record<PassCause, { why: string; remedy: string }>> = {
  unknown_type: {
    why: "nothing says their type",
    remedy:
      'Add the line "type: counter" to the rule if the metric only rises, or else "type: gauge"; if it matches both, make it two rules. Prometheus sends the types of new metrics within a minute by itself.',
  },
  series_limit: {
    why: "the aggregator has no room for them",
    remedy: "Raise --max-series, whose default follows the memory, or narrow the rules.",
  },
  late: {
    why: "they are gauges whose samples come after their result",
    remedy:
      'To aggregate them, add a line such as "lateness: 15m" to the rule, which covers their delay. Its results then come that much later.',
  },
  quantile: {
    why: "they are quantiles, which cannot be summed",
    remedy: "Nothing is wrong. If nobody reads the quantiles, a rule can drop them.",
  },
  unfit_histogram: {
    why: "they are native histograms, which can only be summed",
    remedy: 'To aggregate them, give them a rule with "outputs: [sum]".',
  },
};

/** One finding for each cause. Those that are right as they are make only a notice. */
export function checkPassedSeries(leaders: readonly AggregatorStatus[]): readonly Finding[] {
  const all = leaders.flatMap(({ passed = [] }) => passed);
  return Object.entries(causes).flatMap(([cause, { why, remedy }]) => {
    const own = all.filter((each) => each.cause === cause);
    const lacksResults = cause === "unknown_type" && own.some(({ isMissing }) => isMissing);
    return findingIfAny([...Map.groupBy(own, ({ rule }) => rule)].map(lineOf), {
      code: "series-not-aggregated",
      severity: cause === "series_limit" || lacksResults ? "warning" : "notice",
      summary: `Rules leave series alone that they match, because ${why}.`,
      steps: [step(remedy)],
    });
  });
}

/** Each series counts in one shard set, so the counts add up. */
function lineOf([rule, counts]: readonly [string, readonly PassedStatus[]]): string {
  const series = counts.reduce((sum, each) => sum + each.series, 0);
  const effect = counts.some(({ isMissing }) => isMissing)
    ? "missing from its results"
    : "passed through unchanged, so sums are right";
  const names = [...new Set(counts.flatMap(({ metrics = [] }) => metrics))];
  const examples = names.length > 0 ? ` (such as ${names.join(", ")})` : "";
  return `${JSON.stringify(rule)}: ${series} series${examples}, ${effect}`;
}
