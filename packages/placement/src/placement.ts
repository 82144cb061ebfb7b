/**
 * A placement says which instance owns which shards, from when and until when.
 *
 * Instances with the same shards are replicas of each other and form a shard set. A change never
 * takes effect at once, but at a switch: a time in the near future at which a window begins.
 *
 *   shard 7 on "a", of set 1    until 12:05
 *   shard 7 on "c", of set 2    from 12:05
 *
 * So nobody has to act at the switch, and every reader can tell who owns a shard at any time. The
 * states of shards repeat this in M3's terms, as of the moment when the placement was read or
 * written.
 */

/** All instances and the shards that they own. A placement is immutable. */
export interface Placement {
  /** Number of shards. It stays as it was when the placement was created. */
  readonly shardCount: number;
  /** Number of instances in each shard set. */
  readonly replicas: number;
  /** The longest window of the rules. Shards change owners only at multiples of it. */
  readonly windowMillis: number;
  /** The highest shard set number used so far. Numbers are never reused. */
  readonly lastShardSet: number;
  /**
   * The time from which all series of a classic histogram or summary are in one shard; 0 if they
   * always were. Absent in a placement of an earlier release, where each series has a shard of its
   * own.
   */
  readonly wholeHistogramsMillis?: number;
  /** All instances, including those that are leaving or have just left. */
  readonly instances: readonly Instance[];
}

/** An instance that is to be added to a placement, and has no shards yet. */
export interface NewInstance {
  /** The `--id` with which the instance's process was started. */
  readonly id: string;
  /** The URL at which other instances reach it, such as `http://10.0.0.7:7206`. */
  readonly url: string;
  /**
   * The instance's failure domain, such as a host or a zone. Replicas must be in different ones.
   */
  readonly isolationGroup: string;
  /** The instance's share of the shards, relative to other instances. @default 1 */
  readonly weight?: number;
}

/** An instance with its shards. */
export interface Instance extends Required<NewInstance> {
  /** The number of the instance's shard set, counted from 1. */
  readonly shardSet: number;
  /**
   * The shards, sorted by id and then by time. An id repeats if the shard was given away and came
   * back.
   */
  readonly shards: readonly Shard[];
}

/**
 * The state of a shard on an instance:
 * - `initializing`: the instance will own it from a time in the future.
 * - `available`: the instance owns it.
 * - `leaving`: the instance owns it until a set time, which may have just passed.
 */
export type ShardState = "initializing" | "available" | "leaving";

/** A shard on one instance. Times are in milliseconds since 1970. */
export interface Shard {
  readonly id: number;
  readonly state: ShardState;
  /**
   * The instance owns the shard for windows that begin at or after this time; 0 if it always has.
   */
  readonly cutoverMillis: number;
  /** The time at which the instance stops owning the shard; absent if no end is planned. */
  readonly cutoffMillis?: number;
  /** The id of the shard's previous owner. It is set only while `cutoverMillis` is not 0. */
  readonly source?: string;
}

/** Whether an instance owns a shard at a time. To ask about a window, pass the window's start. */
export function isOwnedAt(
  { cutoverMillis, cutoffMillis = Infinity }: Pick<Shard, "cutoverMillis" | "cutoffMillis">,
  atMillis: number,
): boolean {
  return cutoverMillis <= atMillis && atMillis < cutoffMillis;
}

/**
 * The ids of the shards that an instance owns for windows that begin at `atMillis`.
 *
 * @returns Undefined if the instance is not in the placement.
 */
export function shardsAt(
  { instances }: Placement,
  id: string,
  atMillis: number,
): ReadonlySet<number> | undefined {
  const instance = instances.find((each) => each.id === id);
  if (instance === undefined) return undefined;
  return new Set(
    instance.shards.filter((each) => isOwnedAt(each, atMillis)).map((shard) => shard.id),
  );
}

/** How long after its end a window may still be sent. It can wait ten minutes for a late sender. */
const lateMillis = 15 * 60_000;

/**
 * Updates the states of the shards for the current time, and removes old moves. A move is kept for
 * a while, because the former owner may still have to send its last window.
 */
export function settle(placement: Placement, nowMillis: number): Placement {
  const forgottenMillis = nowMillis - placement.windowMillis - lateMillis;
  const instances = placement.instances.flatMap((instance) => {
    const shards = instance.shards
      .filter(({ cutoffMillis = Infinity }) => cutoffMillis > forgottenMillis)
      .map((shard) => settleShard(shard, nowMillis, forgottenMillis));
    return shards.length === 0 ? [] : [{ ...instance, shards }];
  });
  const isOver = (placement.wholeHistogramsMillis ?? Infinity) <= forgottenMillis;
  return { ...placement, ...(isOver && { wholeHistogramsMillis: 0 }), instances };
}

/**
 * A warning if the placement spreads the series of a histogram over several shard sets, with no end
 * planned.
 */
export function splitHistogramsWarning(placement: Placement): string | undefined {
  const shardSets = new Set(placement.instances.map(({ shardSet }) => shardSet));
  if (placement.wholeHistogramsMillis !== undefined || shardSets.size < 2) return undefined;
  return (
    "The placement spreads the buckets of a histogram over shard sets, so quantiles are wrong while one " +
    'set is behind. Once all instances are upgraded, run "quoratectl aggregator placement upgrade"'
  );
}

function settleShard(shard: Shard, nowMillis: number, forgottenMillis: number): Shard {
  const { id, cutoverMillis, cutoffMillis, source } = shard;
  const isPending = cutoverMillis > nowMillis;
  const state = isPending ? "initializing" : cutoffMillis === undefined ? "available" : "leaving";
  const end = cutoffMillis === undefined ? {} : { cutoffMillis };
  if (cutoverMillis <= forgottenMillis) return { id, state, cutoverMillis: 0, ...end };
  return { id, state, cutoverMillis, ...end, ...(source !== undefined && { source }) };
}
