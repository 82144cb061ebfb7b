/** The input of {@link spreadShards}. */
export interface Spread {
  /** The weight of each shard set. There must not be more sets than shards. */
  readonly weights: ReadonlyMap<number, number>;
  /**
   * The current owner of each shard, by shard id. A set that has no weight loses all its shards.
   */
  readonly present: readonly number[];
  /**
   * The owner that earlier changes planned for each shard. It is preferred if the shard has to
   * move.
   */
  readonly planned: readonly number[];
}

/**
 * Gives each shard set a share of the shards by its weight, and moves as few shards as possible.
 *
 * Every set gets at least one shard. Apart from that, it gets its exact share rounded up or down.
 *
 * @returns The new owner of each shard.
 */
export function spreadShards({ weights, present, planned }: Spread): readonly number[] {
  const room = sharesOf(weights, present);
  const owners = present.map(() => 0);
  const place = (shard: number, set: number): void => {
    const left = room.get(set) ?? 0;
    if (left === 0 || owners[shard] !== 0) return;
    owners[shard] = set;
    room.set(set, left - 1);
  };
  // A set with too many shards first keeps those that were not planned to move anyway.
  present.forEach((set, shard) => planned[shard] === set && place(shard, set));
  present.forEach((set, shard) => place(shard, set));
  planned.forEach((set, shard) => place(shard, set));
  const sets = [...room.keys()].values();
  let set = sets.next().value ?? 0;
  for (const [shard, owner] of owners.entries()) {
    if (owner !== 0) continue;
    while (room.get(set) === 0) set = sets.next().value ?? 0;
    place(shard, set);
  }
  return owners;
}

/**
 * The number of shards that each set should get: its current number if that is fair, else the
 * nearest.
 */
function sharesOf(
  weights: ReadonlyMap<number, number>,
  present: readonly number[],
): Map<number, number> {
  const counts = new Map<number, number>();
  for (const set of present) counts.set(set, (counts.get(set) ?? 0) + 1);
  const total = [...weights.values()].reduce((sum, weight) => sum + weight, 0);
  const sets = [...weights].map(([set, weight]) => {
    const exact = (present.length * weight) / total;
    const most = Math.max(1, Math.ceil(exact));
    const least = Math.max(1, Math.floor(exact));
    return { set, exact, share: Math.min(most, Math.max(least, counts.get(set) ?? 0)) };
  });
  let rest = sets.reduce((left, { share }) => left - share, present.length);
  while (rest !== 0) {
    const step = Math.sign(rest);
    const able = sets.filter(({ share }) => share + step >= 1);
    // Adjust the set that is furthest below its exact share when adding, or furthest above when
    // removing.
    const next = able.reduce((best, each) => {
      return (each.exact - each.share) * step > (best.exact - best.share) * step ? each : best;
    });
    next.share += step;
    rest -= step;
  }
  return new Map(sets.map(({ set, share }) => [set, share]));
}
