/**
 * Judges shard sets behind routers: a replica keeps only the input series of results that it has
 * owned (R9).
 */
import type { Coverage } from "../coverage.ts";
import { type Changes, shardOfResult } from "../history/aggregator-terms.ts";
import type { Series } from "./aggregator-inputs.ts";
import { check } from "./check-failure.ts";

/**
 * @param kept - The number of input series that each replica keeps at the end, by its name.
 * @throws CheckFailure with the promise that is broken.
 */
export function checkShares(
  inputs: ReadonlyMap<string, Series>,
  kept: ReadonlyMap<string, number>,
  { rules, placements }: Changes,
  coverage: Coverage,
): void {
  const instances = placements.flatMap(({ value }) => value.instances);
  // A version that was replaced before its cut-over has had its samples routed too.
  const names = new Map(
    rules.flatMap(({ value }) => value.map(({ name, metric }) => [name, metric])),
  );
  const shardsOfInputs = [...inputs.values()].map(([first]) => {
    const { __name__: own, service = "" } = first?.labels ?? {};
    return [...names]
      .filter(([, metric]) => metric === own)
      .map(([name]) => shardOfResult(name, service, placements[0]?.value.shardCount ?? 1));
  });
  for (const [name, count] of kept) {
    // An instance takes its series along into another shard set, where its replicas copy them.
    const ids = new Set([name]);
    const sets = new Set<number>();
    for (const { id, shardSet } of [...instances, ...instances, ...instances]) {
      if (!ids.has(id) && !sets.has(shardSet)) continue;
      ids.add(id);
      sets.add(shardSet);
    }
    const owned = new Set(
      instances.flatMap(({ shardSet, shards }) =>
        sets.has(shardSet) ? shards.map(({ id }) => id) : [],
      ),
    );
    const share = shardsOfInputs.filter((shards) =>
      shards.some((shard) => owned.has(shard)),
    ).length;
    check(
      count <= share,
      "R9",
      () => `${name} keeps ${count} input series, expected at most ${share}`,
    );
  }
  coverage.checked("R9", kept.size);
}
