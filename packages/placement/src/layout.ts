/**
 * Converts between a placement and its layout at one point in time.
 *
 * A placement lists times for each shard of each instance. A change is easier to make on a layout,
 * which only says who is in which shard set and which set owns which shard. So a change reads the
 * layout in force just before its switch, computes the wanted one, and writes the difference back
 * as times. Moves planned for the switch or later are replaced; earlier ones stay:
 *
 *   switch 12:05, planned at 12:03    shard 7 from set 1 to set 2
 *   switch 12:05, planned at 12:04    shard 7 stays on set 1    the first plan is void
 */
import { isOwnedAt, type Instance, type Placement, type Shard } from "./placement.ts";

/** The members of the shard sets and the owners of the shards, at one point in time. */
export interface Layout {
  /** The instance ids of each shard set. All sets have the same size. */
  readonly members: ReadonlyMap<number, readonly string[]>;
  /** The shard set that owns each shard, by shard id. */
  readonly owners: readonly number[];
}

/** The layout in force at a time. `Infinity` gives the layout after all planned changes. */
export function layoutAt({ shardCount, instances }: Placement, atMillis: number): Layout {
  const members = new Map<number, string[]>();
  const owners = Array.from({ length: shardCount }, () => 0);
  const at = Math.min(atMillis, Number.MAX_SAFE_INTEGER);
  for (const { id, shardSet, shards } of instances) {
    const owned = shards.filter((shard) => isOwnedAt(shard, at));
    if (owned.length === 0) continue;
    members.set(shardSet, [...(members.get(shardSet) ?? []), id]);
    for (const shard of owned) owners[shard.id] = shardSet;
  }
  return { members, owners };
}

/**
 * Returns a placement in which the layout `next` takes effect at `atMillis`.
 *
 * @param instances - All instances that have or had shards, in the order in which to list them.
 * @returns A placement whose shard states must still be updated by `settle`.
 */
export function switchTo(
  placement: Placement,
  instances: readonly Omit<Instance, "shards">[],
  next: Layout,
  atMillis: number,
): Placement {
  const before = layoutAt(placement, atMillis - 1);
  const present = new Map(placement.instances.map(({ id, shards }) => [id, shards]));
  const shardsOf = new Map([...next.members.keys()].map((set) => [set, new Array<number>()]));
  for (const [id, set] of next.owners.entries()) shardsOf.get(set)?.push(id);
  const switched = instances.map((instance) => {
    const place = next.members.get(instance.shardSet)?.indexOf(instance.id) ?? -1;
    const kept = (present.get(instance.id) ?? []).filter((shard) => shard.cutoverMillis < atMillis);
    const wanted = new Set(place < 0 ? [] : shardsOf.get(instance.shardSet));
    const shards = kept.map((shard): Shard => {
      const { cutoffMillis: previous = Infinity, ...open } = shard;
      if (previous < atMillis) return shard;
      return wanted.delete(shard.id) ? open : { ...open, cutoffMillis: atMillis };
    });
    for (const id of wanted) {
      // The source is the replica at the same position in the shard's former set.
      const source = before.members.get(before.owners[id] ?? 0)?.[place];
      shards.push({
        id,
        state: "initializing",
        cutoverMillis: atMillis,
        ...(source !== undefined && { source }),
      });
    }
    shards.sort((one, other) => one.id - other.id || one.cutoverMillis - other.cutoverMillis);
    return { ...instance, shards };
  });
  return { ...placement, instances: switched.filter(({ shards }) => shards.length > 0) };
}
