import { formatRanges } from "./id-ranges.ts";
import type { Shard } from "./placement.ts";

/** Shards that differ only in their ids. */
export interface ShardGroup extends Omit<Shard, "id"> {
  /** The shard ids as ranges, such as `0-7,12`. */
  readonly ids: string;
  readonly count: number;
}

/** Groups shards with the same state, times and source, for a compact listing. */
export function groupShards(shards: readonly Shard[]): readonly ShardGroup[] {
  const groups = new Map<string, { readonly alike: Omit<Shard, "id">; readonly ids: number[] }>();
  for (const { id, ...alike } of shards) {
    const name = JSON.stringify(alike);
    const group = groups.get(name) ?? { alike, ids: [] };
    groups.set(name, group);
    group.ids.push(id);
  }
  return [...groups.values()].map(({ alike, ids }) => {
    return { ids: formatRanges(ids), count: ids.length, ...alike };
  });
}
