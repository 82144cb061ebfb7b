/** Converts placements and instances to the JSON of M3's coordinator. */
import type { Instance, Placement, ShardState } from "@quorate/placement";

const states: Readonly<Record<ShardState, string>> = {
  initializing: "INITIALIZING",
  available: "AVAILABLE",
  leaving: "LEAVING",
};

/** Converts a placement to M3's JSON. All instances are reported to be in `zone`. */
export function toM3Placement(placement: Placement, zone: string): object {
  const { instances, replicas, shardCount, lastShardSet } = placement;
  return {
    instances: Object.fromEntries(instances.map((each) => [each.id, toM3Instance(each, zone)])),
    replicaFactor: replicas,
    numShards: shardCount,
    isSharded: true,
    cutoverTime: "0",
    isMirrored: true,
    maxShardSetId: lastShardSet,
    isSubclustered: false,
    instancesPerSubcluster: 0,
  };
}

function toM3Instance(instance: Instance, zone: string): object {
  const { id, isolationGroup, weight, url, shardSet, shards } = instance;
  const { hostname, port, protocol } = new URL(url);
  return {
    id,
    isolationGroup,
    zone,
    weight,
    endpoint: url,
    shards: shards.map((shard) => ({
      id: shard.id,
      state: states[shard.state],
      sourceId: shard.source ?? "",
      cutoverNanos: toNanos(shard.cutoverMillis),
      cutoffNanos: toNanos(shard.cutoffMillis ?? 0),
      redirectToShardId: null,
    })),
    shardSetId: shardSet,
    hostname,
    port: Number(port) || (protocol === "https:" ? 443 : 80),
    metadata: { debugPort: 0 },
    subclusterId: 0,
  };
}

function toNanos(millis: number): string {
  return String(BigInt(millis) * 1_000_000n);
}
