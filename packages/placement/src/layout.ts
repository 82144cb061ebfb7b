/**
 * A placement as of one instant, and how another one takes its place.
 *
 * A placement lists times for each shard of each instance. A change is easier to make on what holds
 * at one instant: who is in which shard set, and which set owns which shard. So it reads the layout
 * that is in force just before the switch, makes the wanted one, and writes the difference back as
 * times. Whatever was to happen at the switch or later is replaced; what happens before stays:
 *
 *   switch 12:05, planned at 12:03    shard 7 from set 1 to set 2
 *   switch 12:05, planned at 12:04    shard 7 stays on set 1    the first plan is void
 */
import { isOwnedAt, type Instance, type Placement, type Shard } from "./placement.ts";

/** Who owns what at one instant. */
export interface Layout {
  /** Instances by shard set. Each set has the same number of them. */
  readonly members: ReadonlyMap<number, readonly string[]>;
  /** Shard sets by shard. */
  readonly owners: readonly number[];
}

/** What holds at an instant; at `Infinity`, after all planned changes. */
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
 * Makes a layout take effect at an instant.
 *
 * @param instances - All that have or had shards, in the order in which they are to be listed.
 * @returns States are not up to date: see `settle`.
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
      // Each replica has one replica of the former set to ask for what that knows.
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
