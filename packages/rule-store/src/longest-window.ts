import {
  windowsOf,
  type AggregationSnapshot,
  type BudgetSnapshot,
  type MappingSnapshot,
  type RollupSnapshot,
  type ThinningSnapshot,
} from "@quorate/rules";

/**
 * The longest window of the rules, in nanoseconds; 0 if none has a storage policy or an interval.
 */
export function longestWindow(
  snapshots: readonly (
    | MappingSnapshot
    | RollupSnapshot
    | AggregationSnapshot
    | BudgetSnapshot
    | ThinningSnapshot
  )[],
): bigint {
  return snapshots.flatMap(windowsOf).reduce((max, nanos) => (nanos > max ? nanos : max), 0n);
}
