/** Checks that aggregators have room for more series. */
import type { AggregatorStatus, CapacityStatus } from "@quorate/placement";
import { type Finding, findingIfAny, step } from "../finding.ts";

/** The share of its capacity from which an instance may not survive a rollout. */
const nearlyFull = 0.8;

const limits: Readonly<Record<CapacityStatus["limit"], { name: string; remedy: string }>> = {
  "max-series": {
    name: "--max-series",
    remedy: "Give them more memory, which raises the default of --max-series; or raise the flag.",
  },
  memory: { name: "its memory", remedy: "Give them more memory. Workers share it equally." },
  heap: {
    name: "Node's heap",
    remedy: "Raise the heap's limit, with --max-old-space-size in NODE_OPTIONS.",
  },
  index: { name: "its index of labels", remedy: "Use more --workers, or more shards." },
};

/** A warning for instances near their lowest limit. */
export function checkCapacity(all: readonly AggregatorStatus[]): readonly Finding[] {
  const instances = all.flatMap(({ id, series: held = 0, capacity }) => {
    // A later release may know further limits.
    if (capacity === undefined || !Object.hasOwn(limits, capacity.limit)) return [];
    const { name, remedy } = limits[capacity.limit];
    const series = held - (capacity.endedSeries ?? 0);
    if (series < nearlyFull * capacity.series) return [];
    const isEstimate = capacity.limit !== "max-series";
    const room = `${isEstimate ? "about " : ""}${capacity.series}`;
    const line = `${JSON.stringify(id)} has ${series} series, and ${name} has room for ${room}`;
    return { line, remedy };
  });
  const remedies = new Set(instances.map(({ remedy }) => remedy));
  const steps = [...remedies, "Or narrow the rules, or shorten --series-ttl."];
  return findingIfAny(
    instances.map(({ line }) => line),
    {
      code: "aggregator-nearly-full",
      severity: "warning",
      summary:
        "Aggregators are near their limit of series. Beyond it, new series pass through, or the memory runs out.",
      steps: steps.map((text) => step(text)),
    },
  );
}
