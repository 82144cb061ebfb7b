export { type BackendOptions, defaultBackendOptions } from "./backend/backend-options.ts";
export {
  type Backend,
  type BucketName,
  bucketNames,
  metaKeys,
  type OpenSnapshot,
  type SnapshotRow,
} from "./backend/backend.ts";
export type { BackendMeter } from "./backend/file-backend.ts";
export { maxReserveBytes, requireFreeSpace } from "./backend/free-space.ts";
export { LmdbBackend } from "./backend/lmdb-backend.ts";
export { MemoryBackend } from "./backend/memory-backend.ts";
export { maxRowKeyBytes } from "./backend/memory-rows.ts";
export {
  BackendDamagedError,
  BackendFailedError,
  BackendForeignFileError,
  CompactedError,
  DiskFullError,
  FutureRevisionError,
  MvccError,
  type MvccErrorCode,
  SnapshotEndedError,
  StoreCorruptError,
} from "./errors.ts";
export { decodeStored, type StoredKeyValue } from "./key-value.ts";
export {
  asBuffer,
  isInRange,
  type Key,
  keyFromBytes,
  keyFromPart,
  keyToBytes,
  prefixRangeEnd,
  rangeEndAll,
  rangeEndNone,
} from "./key.ts";
export type {
  KeyVersion,
  RangeCursor,
  RangeQuery,
  RangeResult,
  SortOrder,
  SortTarget,
} from "./range.ts";
export { isTombstoneKey, isVersionKey, mainOf, revisionKey, subOf } from "./revision-key.ts";
export { toRevision } from "./revision.ts";
export { defaultStoreOptions, type StoreOptions } from "./store-options.ts";
export type { RangeDeletion, StoreInstruments, StoreStats } from "./store-stats.ts";
export {
  type HashKvResult,
  type HistoryHashes,
  MvccStore,
  type StoreDependencies,
} from "./store.ts";
export type {
  WatchBatch,
  WatchRefusal,
  WatchRequest,
  WatchSink,
  WatchStream,
} from "./watch/watch-stream.ts";
export type { WriteTxn } from "./write-txn.ts";
