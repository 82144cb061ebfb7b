/** The names of the aggregators' rows, for those who write them and those who read them. */

/** The default `--prefix` of aggregators. */
export const defaultAggregatorPrefix = "quorate-aggregator/";

/** The key of the placement, below the aggregators' prefix. */
export const placementPart = "placement";

/** The key of a shard set's in-sync set, below its own prefix. */
export const inSyncPart = "in-sync";

/** The prefix, below a shard set's own, of the keys of its election. */
export const leaderPart = "leader/";

/** The prefix, below a shard set's own, of the keys that record which windows it has sent. */
export const sentPart = "sent/";
