import type { CallOptions, Client } from "@quorate/client";
import { PlacementStore, presencePrefix, workerShardSets, workersOf } from "@quorate/placement";
import { parseFields } from "@quorate/platform";
import { parseHttpUrl } from "@quorate/program";

/** A running aggregator instance, as its election key describes it. */
export interface FoundInstance {
  readonly id: string;
  readonly url: string;
  readonly shardSet: number;
}

/** The running instances, compared with the placement. */
export interface FoundInstances {
  /** The key prefix of the aggregators. */
  readonly prefix: string;
  readonly instances: readonly FoundInstance[];
  /** Shard sets without a running instance, each with the ids that the placement assigns to it. */
  readonly missing: readonly { readonly shardSet: number; readonly ids: readonly string[] }[];
  /** The ids of all instances that should run, according to the placement. */
  readonly placedIds: readonly string[];
  /** Whether there is a placement, or an instance has ever left a key. */
  readonly isUsed: boolean;
}

/**
 * Finds the running instances. Leaders and followers each have an election key with their id and
 * URL.
 *
 * @param prefix - The key prefix of the aggregators; by default `quorate-aggregator/`.
 */
export async function findInstances(
  client: Client,
  prefix?: string,
  options: CallOptions = {},
): Promise<FoundInstances> {
  const store = new PlacementStore(client, prefix === undefined ? {} : { prefix });
  const begin = `${store.prefix}shard-sets/`;
  const [stored, { kvs }] = await Promise.all([
    store.get(options),
    client.range({ prefix: begin }, { ...options, sort: { by: "create-revision" } }),
  ]);
  const instances = kvs.flatMap((kv) => {
    const [, shardSet] = /^(\d+)\/leader\//.exec(kv.keyText().slice(begin.length)) ?? [];
    const instance = shardSet === undefined ? undefined : parseInstance(kv.text());
    return instance === undefined ? [] : [{ ...instance, shardSet: Number(shardSet) }];
  });
  const unplaced =
    stored === undefined ? workerShardSets(workersOf(instances[0]?.shardSet ?? 0)) : [];
  const expected = new Map<number, string[]>(unplaced.map((shardSet) => [shardSet, []]));
  for (const { id, shardSet, shards } of stored?.placement.instances ?? []) {
    // An instance whose shards are all leaving need not run any more.
    if (shards.every(({ state }) => state === "leaving")) continue;
    expected.set(shardSet, [...(expected.get(shardSet) ?? []), id]);
  }
  const running = new Set(instances.map(({ shardSet }) => shardSet));
  const missing = [...expected]
    .filter(([shardSet]) => !running.has(shardSet))
    .map(([shardSet, ids]) => ({ shardSet, ids }));
  const placedIds = [...expected.values()].flat();
  const isUsed = stored !== undefined || kvs.length > 0;
  return { prefix: store.prefix, instances, missing, placedIds, isUsed };
}

/**
 * Finds the instances that have run in the last day and were not shut down. They include those that
 * are starting or cut off from the store, which have no election key, and those that have crashed.
 */
export async function findRecentInstances(
  client: Client,
  prefix: string,
  options: CallOptions = {},
): Promise<readonly Omit<FoundInstance, "shardSet">[]> {
  const { kvs } = await client.range({ prefix: presencePrefix(prefix) }, options);
  return kvs.flatMap((kv) => parseInstance(kv.text()) ?? []);
}

/** Parses an instance's id and URL; undefined if another program wrote the value. */
export function parseInstance(text: string): Omit<FoundInstance, "shardSet"> | undefined {
  const { id, url } = parseFields(text);
  const isOurs =
    typeof id === "string" && typeof url === "string" && parseHttpUrl(url) !== undefined;
  return isOurs ? { id, url } : undefined;
}
