// For other packages and for tests. These names may change or go in any release.
export type {
  AggregatorState,
  AggregatorStatus,
  CapacityStatus,
  FreshnessStatus,
  LayoutStatus,
  LoopStatus,
  PassedStatus,
  PoolStatus,
  ReceiverStatus,
} from "./aggregator-status.ts";
export { decodePlacement, encodePlacement } from "./stored-form.ts";
export { presencePrefix, routerPrefix } from "./presence.ts";
export type { RouterStatus, RouteStatus } from "./router-status.ts";
export {
  automaticAuthor,
  rulesFileAuthor,
  type CountPoint,
  countsPrefix,
  type Explosion,
  isSeriesCounts,
  type SeriesCounts,
} from "./series-counts.ts";
export { ShardHasher } from "./shard-of.ts";
export { encodeCandidate } from "./candidates.ts";
export { upgradePlacement } from "./change-placement.ts";
export { splitHistogramsWarning } from "./placement.ts";
export { otherWorkersProblem, workerPlacement, workerShardSets, workersOf } from "./workers.ts";
export { redactStatus } from "./redact-status.ts";
export { isKeptByAggregators, isShardSetState } from "./past-rows.ts";
export { inSyncPart, leaderPart } from "./row-names.ts";
