export {
  isInRange,
  keyFromBytes,
  keyToBytes,
  prefixRangeEnd,
  rangeEndAll,
  rangeEndNone,
  type Key,
} from "./key.ts";
export { maxRevision, toRevision, type Revision } from "./revision.ts";
export {
  BackendClosedError,
  BackendDamagedError,
  BackendFailedError,
  BackendForeignFileError,
  CompactedError,
  DiskFullError,
  FutureRevisionError,
  MvccError,
  RevisionExhaustedError,
  StoreCorruptError,
  type MvccErrorCode,
} from "./errors.ts";
export type {
  Backend,
  BackendSnapshot,
  BucketName,
  RowSpace,
  RowVisitor,
  ScanRange,
} from "./backend/backend.ts";
export { decodeStored, type StoredKeyValue } from "./key-value.ts";
export type {
  KeyVersion,
  RangeCursor,
  RangeJob,
  RangeQuery,
  RangeResult,
  SortOrder,
  SortTarget,
} from "./range.ts";
export type { WriteTxn } from "./write-txn.ts";
export type { RangeDeletion, StoreInstruments, StoreStats } from "./store-stats.ts";
export type {
  WatchBatch,
  WatcherStatus,
  WatchRefusal,
  WatchRequest,
  WatchResult,
  WatchSink,
  WatchStream,
} from "./watch/watch-stream.ts";
export { MvccStore, type HashKvResult, type StoreDependencies } from "./store.ts";
export { defaultStoreOptions, type StoreOptions } from "./store-options.ts";
export { defaultBackendOptions, type BackendOptions } from "./backend/backend-options.ts";
export type { BackendMeter, FileBackend } from "./backend/file-backend.ts";
export { LmdbBackend, type LmdbBackendDependencies } from "./backend/lmdb-backend.ts";
export {
  MemoryBackend,
  type MemoryBackendDependencies,
  type MemoryBackendOptions,
} from "./backend/memory-backend.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { asBuffer, keyFromPart } from "./key.ts";
export { bucketNames, metaKeys } from "./backend/backend.ts";
export { isTombstoneKey, isVersionKey, mainOf, subOf } from "./revision-key.ts";
export { maxRowKeyBytes } from "./backend/memory-rows.ts";
