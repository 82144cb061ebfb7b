import type { Prediction } from "@quorate/planner";
import { keepsLabel, type Metric } from "@quorate/rules";
import type { DryRunWarning } from "./warning.ts";

/** The label that may tell an HA pair apart, but is too common for the aggregator to assume so. */
const replicaLabel = "replica";
/** Outputs that add up their inputs, and so count a duplicated series twice. */
const adding = /^(sum|count|total|increase|rate_sum|histogram_bucket)/;

/**
 * Finds the doubtful sums that the aggregator computes as it is told: of what may be copies of a
 * series, and of quantiles under a new name.
 */
export class DoubtfulSums {
  /** The warnings by their messages, so that each appears once. */
  readonly warnings: Map<string, DryRunWarning> = new Map();
  /** The first value of the replica label that each rule removes. */
  readonly #replicas = new Map<string, string>();

  add({ name: metric, labels }: Metric, { aggregations, passedDespite }: Prediction): void {
    for (const { uuid, snapshot } of aggregations) {
      const { aggregate, name: rule } = snapshot;
      if (passedDespite.some((each) => each.rule === rule)) continue;
      if (!aggregate.outputs.some(({ type }) => adding.test(type))) continue;
      const removed = labels.filter(
        ({ name }) => name !== aggregate.replicaLabel && !keepsLabel(aggregate, name),
      );
      for (const { name, value } of removed.filter((label) => label.name === replicaLabel)) {
        const first = this.#replicas.get(uuid) ?? value;
        this.#replicas.set(uuid, first);
        if (first === value) continue;
        this.#warn(
          { kind: "sums-replicas", rule },
          `Rule "${rule}" adds up series that differ in ${name}. If they are from an HA pair, ` +
            `each counts twice: add "replicaLabel: ${name}".`,
        );
      }
      const isSum = aggregate.outputs.some(({ type }) => type === "sum");
      if (isSum && labels.some(({ name }) => name === "quantile") && removed.some(isMerging)) {
        this.#warn(
          { kind: "sums-quantiles", rule, metric },
          `Rule "${rule}" adds up the quantiles of ${metric}, and their sum is no quantile: ` +
            'add quantile="" to its selector, or take their max.',
        );
      }
    }
  }

  #warn(warning: Omit<DryRunWarning, "message">, message: string): void {
    this.warnings.set(message, { ...warning, message });
  }
}

function isMerging({ name }: { readonly name: string }): boolean {
  return !name.startsWith("__");
}
