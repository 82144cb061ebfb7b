/** Warns of a receiver that is also a sender. */
import type { LayoutStatus, LoopStatus } from "@quorate/placement/internal";
import { type AggregationDefinition, sameName } from "@quorate/rules";
import { listed } from "../text/index.ts";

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
  { url, getsPassThrough, windowsMillis }: LoopStatus,
  rules: readonly AggregationDefinition[],
): readonly string[] {
  const names = rules
    .filter(({ aggregate: { record, outputs } }) => record === sameName && outputs.length > 0)
    .filter(({ aggregate }) => windowsMillis?.includes(aggregate.intervalMillis) !== false)
    .map(({ name }) => `"${name}"`);
  const receiver = `Receiver ${url} is a Prometheus that also writes to the aggregator`;
  const remedy = "Point --remote-write-url at a second store, and query that one";
  const doubled =
    `${receiver}, so it has the input series. The results of ${listed(names)} keep their name, and sums there count both. ` +
    `${remedy}; or give the results another name with "record".`;
  const circling = `${receiver}, so pass-through samples go round in a loop. ${remedy}; or set --originals drop.`;
  return [...(names.length > 0 ? [doubled] : []), ...(getsPassThrough ? [circling] : [])];
}
