/** Warns of a receiver that is also a sender. */
import type { LayoutStatus, LoopStatus } from "@quorate/placement";
import { type AggregationDefinition, sameName } from "@quorate/rules";
import { listed } from "../text/listed.ts";

/**
 * Returns one warning, with its remedy, for each fault that an aggregator's layout has under these
 * rules.
 */
export function layoutWarnings(
  { loops }: LayoutStatus,
  rules: readonly AggregationDefinition[],
): readonly string[] {
  return loops.flatMap((loop) => ofLoop(loop, rules));
}

function ofLoop(
  { url, windowsMillis }: LoopStatus,
  rules: readonly AggregationDefinition[],
): readonly string[] {
  const names = rules
    .filter(({ aggregate: { record, outputs } }) => record === sameName && outputs.length > 0)
    .filter(({ aggregate }) => windowsMillis?.includes(aggregate.intervalMillis) !== false)
    .map(({ name }) => `"${name}"`);
  if (names.length === 0) return [];
  return [
    `Receiver ${url} is a Prometheus that also writes to the aggregator, so it has the input series. ` +
      `It does not get the results of ${listed(names)}: they keep their name, and sums there would count both. ` +
      'Point --remote-write-url at a second store, and query that one; or give the results another name with "record".',
  ];
}
