import { aggregationTypes, type AggregationType, type MetricType } from "../model.ts";
import { RuleTextError } from "./rule-text-error.ts";

const real = aggregationTypes.slice(1);

/** What a metric of each type gets from a rule that names no aggregation type. */
export const defaultAggregationTypes: Readonly<Record<MetricType, readonly AggregationType[]>> = {
  counter: ["Sum"],
  gauge: ["Last"],
  timer: ["Min", "Max", "Mean", "Median", "Count", "Sum", "SumSq", "Stdev", "P50", "P95", "P99"],
};

/** What can be computed for a metric of each type. */
export const allowedAggregationTypes: Readonly<Record<MetricType, readonly AggregationType[]>> = {
  counter: ["Min", "Max", "Mean", "Count", "Sum", "SumSq", "Stdev"],
  gauge: ["Last", "Min", "Max", "Mean", "Count", "Sum", "SumSq", "Stdev"],
  timer: real.filter((type) => type !== "Last"),
};

/**
 * Reads the name of an aggregation type; `p99` is `P99`.
 *
 * @throws {@link RuleTextError}
 */
export function parseAggregationType(text: string): AggregationType {
  const type = real.find((name) => name.toLowerCase() === text.toLowerCase());
  if (type !== undefined) return type;
  throw new RuleTextError("aggregation type", text, `expected one of ${real.join(", ")}`);
}

/** Puts types in the order in which M3 stores them, each once. */
export function sortAggregationTypes(types: readonly AggregationType[]): AggregationType[] {
  return aggregationTypes.filter((type) => types.includes(type));
}

/**
 * Packs types into M3's aggregation id, a set of 64 bits; 0 is the default of the metric's type.
 */
export function toAggregationId(types: readonly AggregationType[]): bigint {
  return sortAggregationTypes(types).reduce(
    (id, type) => id | (1n << BigInt(aggregationTypes.indexOf(type))),
    0n,
  );
}

/** Unpacks an aggregation id; bits without a type are left out. */
export function aggregationTypesOf(id: bigint): AggregationType[] {
  return aggregationTypes.filter((_, index) => ((id >> BigInt(index)) & 1n) === 1n);
}
