export { shardOf } from "./shard-of.ts";
export {
  settle,
  shardsAt,
  type Instance,
  type NewInstance,
  type Placement,
  type Shard,
  type ShardState,
} from "./placement.ts";
export {
  addInstances,
  createPlacement,
  removeInstances,
  replaceInstances,
  type PlacementOptions,
  type SwitchOptions,
} from "./change-placement.ts";
export { placementProblems } from "./check-placement.ts";
export {
  PlacementStore,
  shardSetPrefix,
  type PlacementChangeOptions,
  type PlacementEdit,
  type PlacementStoreOptions,
  type StoredPlacement,
} from "./placement-store.ts";
export {
  InstanceNotPlacedError,
  InvalidPlacementError,
  PlacementChangeUnknownError,
  PlacementConflictError,
  PlacementError,
  PlacementExistsError,
  PlacementNotFoundError,
  PlacementVersionNotFoundError,
  UnreadablePlacementError,
} from "./errors.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { createTicket } from "./ticket.ts";
export { groupShards, type ShardGroup } from "./group-shards.ts";
export { sentPart } from "./row-names.ts";
export { isOwnedAt } from "./placement.ts";
export { shardSetWriter } from "./ticket.ts";
