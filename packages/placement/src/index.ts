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
export { otherRules, type RuleSaving, type SavingPoint, type Savings } from "./savings.ts";
export {
  addInstances,
  createPlacement,
  removeInstances,
  replaceInstances,
  type SwitchOptions,
  upgradePlacement,
} from "./change-placement.ts";
export { placementProblems } from "./check-placement.ts";
export {
  InstanceNotPlacedError,
  InvalidPlacementError,
  PlacementConflictError,
  PlacementError,
  PlacementExistsError,
  PlacementNotFoundError,
  PlacementVersionNotFoundError,
} from "./errors.ts";
export { groupShards } from "./group-shards.ts";
export { isKeptByAggregators, isShardSetState } from "./past-rows.ts";
export {
  type PlacementChangeOptions,
  type PlacementEdit,
  PlacementStore,
  shardSetPrefix,
  type StoredPlacement,
} from "./placement-store.ts";
export {
  type Instance,
  isOwnedAt,
  type NewInstance,
  type Placement,
  settle,
  type Shard,
  shardsAt,
  type ShardState,
  splitHistogramsWarning,
} from "./placement.ts";
export { encodeCandidate, presencePrefix, routerPrefix } from "./presence.ts";
export { redactStatus } from "./redact-status.ts";
export type { RouterStatus, RouteStatus } from "./router-status.ts";
export { inSyncPart, leaderPart, sentPart } from "./row-names.ts";
export {
  automaticAuthor,
  type CountPoint,
  countsPrefix,
  type Explosion,
  isSeriesCounts,
  rulesFileAuthor,
  type SeriesCounts,
} from "./series-counts.ts";
export { ShardHasher, shardOf } from "./shard-of.ts";
export { decodePlacement, encodePlacement } from "./stored-form.ts";
export { createTicket, shardSetWriter } from "./ticket.ts";
export { otherWorkersProblem, workerPlacement, workerShardSets, workersOf } from "./workers.ts";
