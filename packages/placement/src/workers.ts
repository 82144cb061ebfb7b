/**
 * An aggregator with `--workers` divides the shards among its processes by a fixed placement that
 * is not stored. Workers with the same number on different machines are replicas, and share a shard
 * set:
 *
 * ```text
 * --workers 4    shard sets 40001 to 40004
 * ```
 */
import type { KeyValue } from "@quorate/client";
import { parseFields } from "@quorate/platform";
import type { Placement } from "./placement.ts";

/** A stored placement never has this many shard sets, not even over time. */
const base = 10_000;

/** The placement of one machine's workers, which are given in their order. */
export function workerPlacement(
  workers: readonly { readonly id: string; readonly url: string }[],
): Placement {
  const sets = workerShardSets(workers.length);
  return {
    shardCount: workers.length,
    replicas: 1,
    windowMillis: 60_000,
    lastShardSet: sets.at(-1) ?? 0,
    wholeHistogramsMillis: 0,
    instances: workers.map(({ id, url }, at) => ({
      id,
      url,
      isolationGroup: id,
      weight: 1,
      shardSet: sets[at] ?? 0,
      shards: [{ id: at, state: "available", cutoverMillis: 0 }],
    })),
  };
}

/** The shard sets of aggregators with this `--workers` that have no stored placement. */
export function workerShardSets(workers: number): readonly number[] {
  return workers === 1 ? [0] : Array.from({ length: workers }, (_, at) => workers * base + at + 1);
}

/** The `--workers` of the instances in a shard set. */
export function workersOf(shardSet: number): number {
  return Math.max(1, Math.floor(shardSet / base));
}

/**
 * Names a running instance that has another `--workers`. It would send the same series with other
 * totals.
 *
 * @param keys - The keys of all shard sets.
 */
export function otherWorkersProblem(
  keys: readonly KeyValue[],
  workers: number,
): string | undefined {
  for (const kv of keys) {
    const [, shardSet] = /\/shard-sets\/(\d+)\/leader\/[^/]+$/.exec(`/${kv.keyText()}`) ?? [];
    const found = shardSet === undefined ? workers : workersOf(Number(shardSet));
    if (found === workers) continue;
    return `"${String(parseFields(kv.text())["id"])}" runs with --workers ${found}, expected ${workers}: stop all such instances first`;
  }
  return undefined;
}
