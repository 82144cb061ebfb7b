import type { Prediction } from "@quorate/planner";
import { keepsLabel, type Metric } from "@quorate/rules";
import type { DryRunWarning } from "./warning.ts";

/** Labels that usually tell an HA pair apart. */
const replicaLabels = new Set(["replica", "prometheus_replica", "__replica__"]);
/** Outputs that add up their inputs, and so count a duplicated series twice. */
const adding = /^(sum|count|total|increase|rate_sum|histogram_bucket)/;

/**
 * Finds aggregation rules that add up what must not be added: copies of a series, and quantiles.
 */
export class DoubtfulSums {
  /** The warnings by their messages, so that each appears once. */
  readonly warnings: Map<string, DryRunWarning> = new Map();
  /** The first value of each replica label that each rule removes. */
  readonly #replicas = new Map<string, string>();

  add({ name: metric, labels }: Metric, { aggregations }: Prediction): void {
    for (const { uuid, snapshot } of aggregations) {
      const { aggregate, name: rule } = snapshot;
      if (!aggregate.outputs.some(({ type }) => adding.test(type))) continue;
      const removed = labels.filter(
        ({ name }) => name !== aggregate.replicaLabel && !keepsLabel(aggregate, name),
      );
      for (const { name, value } of removed.filter((label) => replicaLabels.has(label.name))) {
        const first = this.#replicas.get(`${uuid} ${name}`) ?? value;
        this.#replicas.set(`${uuid} ${name}`, first);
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
