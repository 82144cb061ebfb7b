/** Placements and instances as M3's coordinator has them in JSON. */
import { HttpError } from "@quorate/http";
import type { JsonFields } from "../json-fields.ts";
import type { Instance, NewInstance, Placement, Shard, ShardState } from "../placement.ts";

const states: Readonly<Record<ShardState, string>> = {
  initializing: "INITIALIZING",
  available: "AVAILABLE",
  leaving: "LEAVING",
};

/** Of one list in a request. */
const maxInstances = 1_024;
/** The owners of all shards are checked for each of them. */
const maxInstants = 100;

/** @returns The fields. @throws {@link HttpError} 413 if one of their lists names too many instances. */
export function withinLimits(fields: JsonFields): JsonFields {
  for (const name of ["instances", "candidates", "instanceIds", "leavingInstanceIDs"]) {
    if (fields.count(name) <= maxInstances) continue;
    throw new HttpError(413, `The list "${name}" has more than ${maxInstances} instances`);
  }
  return fields;
}

/** @param zone - M3's name for where instances are; they are all in one. */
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
    ...{ id, isolationGroup, zone, weight, endpoint: url },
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

/** Reads an instance to be added. M3 writes endpoints without a scheme, too. */
export function readM3Instance(fields: JsonFields): NewInstance {
  const endpoint = fields.text("endpoint") || `${fields.text("hostname")}:${fields.number("port")}`;
  return {
    id: fields.text("id"),
    url: endpoint.includes("://") ? endpoint : `http://${endpoint}`,
    isolationGroup: fields.text("isolationGroup"),
    ...(fields.get("weight") !== undefined && { weight: fields.number("weight") }),
  };
}

/** Reads a whole placement, which may be invalid. M3 has no largest window in it. */
export function readM3Placement(fields: JsonFields, windowMillis: number): Placement {
  const instances = withinLimits(fields)
    .objects("instances")
    .map((each): Instance => {
      const { weight = 1, ...instance } = readM3Instance(each);
      const shards = each.objects("shards").map(readM3Shard);
      shards.sort((one, other) => one.id - other.id || one.cutoverMillis - other.cutoverMillis);
      return { ...instance, weight, shardSet: each.number("shardSetId"), shards };
    });
  const instants = instances.flatMap(({ shards }) =>
    shards.flatMap(({ cutoverMillis, cutoffMillis = 0 }) => [cutoverMillis, cutoffMillis]),
  );
  if (new Set(instants).size > maxInstants) {
    throw new HttpError(
      413,
      `The shards have more than ${maxInstants} different cutover and cutoff times`,
    );
  }
  return {
    shardCount: fields.number("numShards"),
    replicas: fields.number("replicaFactor"),
    windowMillis,
    lastShardSet: Math.max(
      fields.number("maxShardSetId", 0),
      ...instances.map(({ shardSet }) => shardSet),
    ),
    instances,
  };
}

/** The state follows from the times; a shard that leaves without one is not owned any more. */
function readM3Shard(fields: JsonFields): Shard {
  const state = fields.get("state");
  const cutoffMillis = toMillis(fields.number("cutoffNanos", 0));
  const source = fields.text("sourceId");
  return {
    id: fields.number("id", 0),
    state: "available",
    cutoverMillis: toMillis(fields.number("cutoverNanos", 0)),
    ...((cutoffMillis > 0 || state === "LEAVING" || state === 2) && { cutoffMillis }),
    ...(source !== "" && { source }),
  };
}

function toNanos(millis: number): string {
  return String(BigInt(millis) * 1_000_000n);
}

/** Instants in nanoseconds are larger than a number can hold exactly, but not milliseconds. */
function toMillis(nanos: number): number {
  // M3's largest time stands for "never".
  return nanos >= 2 ** 63 ? 0 : Math.round(nanos / 1_000_000);
}
