/** Checks that aggregators have room for more series. */
import type { AggregatorStatus, CapacityStatus } from "@quorate/placement/internal";
import { type Finding, findingIfAny, step } from "../finding.ts";

/** The share of its capacity from which an instance may not survive a rollout. */
const nearlyFull = 0.8;

const limits: Readonly<Record<CapacityStatus["limit"], { name: string; remedy: string }>> = {
  "max-series": { name: "--max-series", remedy: "Raise --max-series." },
  memory: { name: "its memory", remedy: "Give them more memory. Workers share it equally." },
  heap: {
    name: "Node's heap",
    remedy: "Raise the heap's limit, with --max-old-space-size in NODE_OPTIONS.",
  },
  index: { name: "its index of labels", remedy: "Use more --workers, or more shards." },
};

/** A warning for instances near their lowest limit, and a notice if that is not `--max-series`. */
export function checkCapacity(all: readonly AggregatorStatus[]): readonly Finding[] {
  const instances = all.flatMap(({ id, series: held = 0, capacity }) => {
    // A later release may know further limits.
    if (capacity === undefined || !Object.hasOwn(limits, capacity.limit)) return [];
    const { name, remedy } = limits[capacity.limit];
    const series = held - (capacity.endedSeries ?? 0);
    const isEstimate = capacity.limit !== "max-series";
    const room = `${isEstimate ? "about " : ""}${capacity.series}`;
    const line = `${JSON.stringify(id)} has ${series} series, and ${name} has room for ${room}`;
    return { line, remedy, isEstimate, isNear: series >= nearlyFull * capacity.series };
  });
  const findingOf = (
    cases: typeof instances,
    finding: Omit<Finding, "details" | "steps">,
  ): readonly Finding[] => {
    const remedies = new Set(cases.map(({ remedy }) => remedy));
    const steps = [...remedies, "Or narrow the rules, or shorten --series-ttl."];
    return findingIfAny(
      cases.map(({ line }) => line),
      { ...finding, steps: steps.map((text) => step(text)) },
    );
  };
  return [
    ...findingOf(
      instances.filter(({ isNear }) => isNear),
      {
        code: "aggregator-nearly-full",
        severity: "warning",
        summary:
          "Aggregators are near their limit of series. Beyond it, they aggregate no new series, or run out of memory.",
      },
    ),
    ...findingOf(
      instances.filter(({ isNear, isEstimate }) => isEstimate && !isNear),
      {
        code: "aggregator-capacity",
        severity: "notice",
        summary:
          "Aggregators have room for fewer series than --max-series allows. That matters only if you expect more.",
      },
    ),
  ];
}
