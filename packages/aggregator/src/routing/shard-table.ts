import { isOwnedAt, type Placement } from "@quorate/placement";

/**
 * Which shard sets get the samples of each shard, for the timestamps between two moves of shards.
 */
export interface ShardTable {
  readonly fromMillis: number;
  readonly untilMillis: number;
  /**
   * The shard sets that aggregate the samples, by shard: the owner, and all later owners. A later
   * owner needs a counter's last sample before the move, to know its first increase after it.
   */
  readonly results: readonly (readonly number[])[];
  /** The one shard set that passes the samples through, by shard. */
  readonly originals: readonly number[];
  /** The shard sets that own any shard. */
  readonly owners: ReadonlySet<number>;
}

/**
 * The tables of a placement for all times, in order.
 *
 * @param gone - Shard sets that have given all their shards away and stopped. Their successors get
 *   their samples.
 */
export function shardTablesOf(
  { instances, shardCount }: Placement,
  gone: readonly number[],
): readonly ShardTable[] {
  const all = instances.flatMap(({ shardSet, shards }) =>
    shards.map((shard) => ({ ...shard, shardSet })),
  );
  const left = all.filter(({ shardSet }) => gone.includes(shardSet));
  const entries = all.filter(({ shardSet }) => !gone.includes(shardSet));
  for (const former of left.sort((one, other) => other.cutoverMillis - one.cutoverMillis)) {
    for (const entry of entries)
      if (entry.id === former.id && entry.cutoverMillis === former.cutoffMillis)
        entry.cutoverMillis = former.cutoverMillis;
  }
  // A range in PromQL includes its end, so the former owner also gets the samples right at its
  // cut-off.
  const instants = entries.flatMap(({ cutoverMillis, cutoffMillis }) =>
    cutoffMillis === undefined ? [cutoverMillis] : [cutoverMillis, cutoffMillis, cutoffMillis + 1],
  );
  const starts = [...new Set([0, ...instants])].sort((one, other) => one - other);
  return starts.map((startMillis, index) => {
    const results = Array.from({ length: shardCount }, (): number[] => []);
    const originals = results.map(() => 0);
    for (const entry of entries) {
      const { id, shardSet, cutoffMillis = Infinity } = entry;
      const sets = results[id] ?? [];
      if (startMillis <= cutoffMillis && !sets.includes(shardSet)) sets.push(shardSet);
      if (isOwnedAt(entry, startMillis)) originals[id] = shardSet;
    }
    const fromMillis = index === 0 ? -Infinity : startMillis;
    return {
      fromMillis,
      untilMillis: starts[index + 1] ?? Infinity,
      results,
      originals,
      owners: new Set(originals),
    };
  });
}
