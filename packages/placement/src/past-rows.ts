/** What a restore must know of the aggregators' rows. */
import {
  defaultAggregatorPrefix,
  inSyncPart,
  leaderPart,
  placementPart,
  sentPart,
} from "./row-names.ts";

/**
 * Whether a key says who leads a shard set, is in sync with it, or has sent its results, below any
 * prefix.
 */
export function isShardSetState(key: string): boolean {
  const name = /shard-sets\/\d+\/(.*)$/s.exec(key)?.[1] ?? "";
  return name === inSyncPart || name.startsWith(sentPart) || name.startsWith(leaderPart);
}

/**
 * Whether running aggregators with the default prefix keep a row up to date, so that its past is
 * wrong.
 */
export function isKeptByAggregators(
  key: string,
  { hadLease, exists }: { readonly hadLease: boolean; readonly exists: boolean },
): boolean {
  if (!key.startsWith(defaultAggregatorPrefix)) return false;
  return hadLease || (exists && key.endsWith(`/${placementPart}`));
}
