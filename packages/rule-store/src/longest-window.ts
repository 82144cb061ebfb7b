import {
  windowsOf,
  type AggregationSnapshot,
  type MappingSnapshot,
  type RollupSnapshot,
} from "@quorate/rules";

/** The longest window of the rules, in nanoseconds; 0 if none has a storage policy or an interval. */
export function longestWindow(
  snapshots: readonly (MappingSnapshot | RollupSnapshot | AggregationSnapshot)[],
): bigint {
  return snapshots.flatMap(windowsOf).reduce((max, nanos) => (nanos > max ? nanos : max), 0n);
}
