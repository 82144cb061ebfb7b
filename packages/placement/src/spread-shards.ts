/** What shards are spread over. */
export interface Spread {
  /** Weights by shard set. At most as many sets as there are shards. */
  readonly weights: ReadonlyMap<number, number>;
  /** The set that owns each shard; one without a weight must give all of its shards away. */
  readonly present: readonly number[];
  /** The sets to prefer for shards that move. */
  readonly planned: readonly number[];
}

/**
 * Gives each shard set its share by weight, and moves as few shards as possible.
 *
 * Every set gets at least one shard, and otherwise less than one more or less than its exact share.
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
  // Where a set has too many shards, those stay that were not going to move anyway.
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

/** How many shards each set is to have: as many as now if that is fair, else as near as possible. */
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
    // Whoever is furthest from its exact share in the direction that helps.
    const next = able.reduce((best, each) => {
      return (each.exact - each.share) * step > (best.exact - best.share) * step ? each : best;
    });
    next.share += step;
    rest -= step;
  }
  return new Map(sets.map(({ set, share }) => [set, share]));
}
