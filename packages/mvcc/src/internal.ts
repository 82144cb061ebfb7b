// For other packages and for tests. These names may change or go in any release.
export { SnapshotEndedError } from "./errors.ts";
export type { OpenSnapshot, SnapshotRow } from "./backend/backend.ts";
export type { HistoryHashes } from "./store.ts";
export { maxReserveBytes, requireFreeSpace } from "./backend/free-space.ts";
export { revisionKey } from "./revision-key.ts";
