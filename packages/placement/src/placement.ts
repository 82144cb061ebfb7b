/**
 * Which instance works on which shards, and from when until when.
 *
 * Instances with equal shards are replicas of each other and form a shard set. A change of the
 * placement never takes effect at once, but at a switch some time ahead, when a window begins:
 *
 *   shard 7 on "a", of set 1    until 12:05
 *   shard 7 on "c", of set 2    from 12:05
 *
 * So nobody has to act at the switch, and every reader knows what holds at any instant. The states
 * only say the same in M3's words, as of the moment when the placement was read or written.
 */

/** All instances, and what they own. Never changed, only replaced. */
export interface Placement {
  /** Number of shards. It stays as it was when the placement was created. */
  readonly shardCount: number;
  /** Number of instances in each shard set. */
  readonly replicas: number;
  /** Shards change hands at a multiple of this: the largest window of the rules. */
  readonly windowMillis: number;
  /** The highest number that a shard set has had. No number is used again. */
  readonly lastShardSet: number;
  /** Also those that are leaving or have just left. */
  readonly instances: readonly Instance[];
}

/** What is known of an instance before it has shards. */
export interface NewInstance {
  /** The name under which its process was started. */
  readonly id: string;
  /** Where others reach it, such as `http://10.0.0.7:7206`. */
  readonly url: string;
  /** What fails together, such as a host or a zone. No two replicas share it. */
  readonly isolationGroup: string;
  /** Share of the shards, compared with other instances. @default 1 */
  readonly weight?: number;
}

/** An instance with its shards. */
export interface Instance extends Required<NewInstance> {
  /** Number of its shard set, from 1. */
  readonly shardSet: number;
  /** By id, then by time: an instance may give a shard away and get it back later. */
  readonly shards: readonly Shard[];
}

/**
 * - `initializing`: owned from an instant that is still ahead
 * - `available`: owned
 * - `leaving`: owned until an instant that may have passed a short time ago
 */
export type ShardState = "initializing" | "available" | "leaving";

/** A shard on one instance. Times are in milliseconds since 1970. */
export interface Shard {
  readonly id: number;
  readonly state: ShardState;
  /** Owned from then on: the first window that begins there or later. 0: always. */
  readonly cutoverMillis: number;
  /** No longer owned from then on. Absent: owned for ever. */
  readonly cutoffMillis?: number;
  /** The instance that owned it before, while `cutoverMillis` is not 0. */
  readonly source?: string;
}

/** Whether a shard is owned at an instant: for a window, when it begins. */
export function isOwnedAt(
  { cutoverMillis, cutoffMillis = Infinity }: Pick<Shard, "cutoverMillis" | "cutoffMillis">,
  atMillis: number,
): boolean {
  return cutoverMillis <= atMillis && atMillis < cutoffMillis;
}

/**
 * The shards for whose windows an instance is responsible, if they begin at that instant.
 *
 * @returns Undefined if the placement does not have the instance.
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

/** How long after its end a window may still be sent: it waits ten minutes for a late sender. */
const lateMillis = 15 * 60_000;

/**
 * Brings the states up to date. Forgets a move some time after it: until then, the instance that gave
 * the shard away may still have to send the last window of it.
 */
export function settle(placement: Placement, nowMillis: number): Placement {
  const forgottenMillis = nowMillis - placement.windowMillis - lateMillis;
  const instances = placement.instances.flatMap((instance) => {
    const shards = instance.shards
      .filter(({ cutoffMillis = Infinity }) => cutoffMillis > forgottenMillis)
      .map((shard) => settleShard(shard, nowMillis, forgottenMillis));
    return shards.length === 0 ? [] : [{ ...instance, shards }];
  });
  return { ...placement, instances };
}

function settleShard(shard: Shard, nowMillis: number, forgottenMillis: number): Shard {
  const { id, cutoverMillis, cutoffMillis, source } = shard;
  const isPending = cutoverMillis > nowMillis;
  const state = isPending ? "initializing" : cutoffMillis === undefined ? "available" : "leaving";
  const end = cutoffMillis === undefined ? {} : { cutoffMillis };
  if (cutoverMillis <= forgottenMillis) return { id, state, cutoverMillis: 0, ...end };
  return { id, state, cutoverMillis, ...end, ...(source !== undefined && { source }) };
}
