import type { Key } from "../key.ts";

/** Names of all buckets (sub-databases) of a member's database. */
export const bucketNames = [
  "key",
  "lease",
  "auth",
  "authUsers",
  "authRoles",
  "members",
  "alarm",
  "meta",
] as const;

/**
 * One of {@link bucketNames}. `key` belongs to the store, `meta` is shared (see {@link metaKeys}).
 */
export type BucketName = (typeof bucketNames)[number];

/** One value for each bucket, made in the order of {@link bucketNames}. */
export function toBuckets<Value>(make: (name: BucketName) => Value): Record<BucketName, Value> {
  const entries = bucketNames.map((name) => [name, make(name)]);
  return Object.fromEntries(entries) as Record<BucketName, Value>;
}

/** Row keys of bucket `meta` that this package uses. Other packages may use any other key. */
export const metaKeys = {
  /** Revision up to which a compaction was asked for; decimal digits. */
  scheduledCompactRevision: "scheduledCompactRevision",
  /** Revision up to which physical removal is complete; decimal digits. */
  finishedCompactRevision: "finishedCompactRevision",
  /** Put and removed again by the LMDB backend when it opens a compact copy. */
  freeListStart: "freeListStart",
} as const;

/**
 * Where rows live: named buckets of byte rows in byte order of their key.
 *
 * A *unit* is all writes staged up to {@link Backend.endUnit}. It reaches the disk whole or not at
 * all, and never before an earlier one. Writes are visible to reads at once. A unit must be staged
 * within one turn of the event loop, and there is one writer.
 *
 * Row keys are latin1 binary strings (see {@link Key}), 1 to 1,978 bytes. Values are `Uint8Array`s
 * of 0 to 2^31 bytes. A value handed in must not change afterwards; a value handed out must not be
 * changed, and stays valid.
 */
export interface Backend {
  /** Newest value of a row, staged ones included. O(log rows). */
  get(bucket: BucketName, key: Key): Uint8Array | undefined;
  /** Stages a row, replacing an older one. */
  put(bucket: BucketName, key: Key, value: Uint8Array): void;
  /**
   * Stages a version: `put` to bucket `key` under its `revisionKey`, for a value that is not there
   * yet. The caller writes `sizeBytes` bytes into the space before it calls anything else.
   *
   * @remarks Cheapest when versions come in order: main revisions without a gap, each with sub
   *   revisions from 0.
   */
  stageVersion(main: number, sub: number, isTombstone: boolean, sizeBytes: number): RowSpace;
  /**
   * Newest value of the row of a version that is no tombstone, as `get` by its `revisionKey`.
   *
   * @throws StoreCorruptError if the row is damaged, as all reads do. The backend has then failed
   *   and has called `onFailure`.
   */
  getVersion(main: number, sub: number): Uint8Array | undefined;
  /** Stages the removal of a row; a missing one is fine. */
  delete(bucket: BucketName, key: Key): void;
  /**
   * Visits rows with `begin <= key < end` in ascending byte order, staged ones included.
   *
   * @param visit - Returns false to stop. It must not write to the same bucket.
   */
  scan(bucket: BucketName, range: ScanRange, visit: RowVisitor): void;
  /**
   * Number of rows of a bucket by the count that the database itself keeps. A full scan must find
   * as many. Undefined while writes are staged.
   */
  rowCount(bucket: BucketName): number | undefined;
  /**
   * Reports damage that only the caller can recognise, because it knows what the rows mean. The
   * backend fails and calls `onFailure`.
   *
   * @param what - What is damaged and where. It ends up in logs, so never bytes of a value.
   * @throws StoreCorruptError always.
   */
  reportCorruption(what: string): never;

  /**
   * Ends a unit of writes.
   *
   * @param mark - A number that only grows and says what the unit covers (the applied index, which
   *   the unit itself must store); left out by writers that cover no log entry. A unit without
   *   writes does not exist, and its mark does not count.
   */
  endUnit(mark?: number): void;
  /** Greatest mark whose unit, and all before it, is known flushed to disk; 0 before any. */
  durableMark(): number;
  /** Writes and flushes every ended unit; resolves when it is on the disk. */
  flush(): Promise<void>;

  /**
   * Bytes of staged writes that are not on the disk yet. They are held in memory, so a writer
   * should pause above some limit.
   */
  readonly stagedBytes: number;
  /** Bytes allocated on disk (file size). Cheap; refreshed at each commit. */
  readonly sizeBytes: number;
  /** Bytes of it that hold data. Cheap; refreshed at each commit. */
  readonly sizeInUseBytes: number;
  /** Read transactions open on the database; undefined where there are none. */
  readonly openReadTransactions?: number;

  /**
   * Pins everything ended so far, to be read over many turns. Reads, writes and defragmentation
   * continue meanwhile. Nothing is copied, to the disk or to memory.
   */
  openSnapshot(): Promise<OpenSnapshot>;
  /** Writes the `chunks` of a snapshot to a new file, and flushes it. */
  snapshotTo(path: string): Promise<BackendSnapshot>;
  /**
   * Verifies all rows of a database file that another backend copied, without changing it. Bytes
   * after its last page are ignored.
   *
   * @throws StoreCorruptError, BackendFailedError, BackendForeignFileError if it may not be
   *   installed; the backend itself is unharmed.
   */
  verifyCopy(path: string): Promise<void>;
  /**
   * Replaces the whole content by the database file at `path`, which is moved, not copied. A crash
   * leaves the old content or the new, never a mixture. Staged rows are dropped.
   */
  replaceWith(path: string): Promise<void>;
  /**
   * Gives unused space back to the file system. A crash leaves the database whole.
   *
   * @throws DiskFullError if there is no room for the copy; the database is unchanged.
   */
  defragment(): Promise<void>;
  /** Flushes ended units and releases everything; further calls do nothing. */
  close(): Promise<void>;
}

/** Memory for the bytes of one row. Valid until the next call of the backend. */
export interface RowSpace {
  /** Memory of this row and of others. */
  readonly bytes: Buffer;
  /** Where the row begins. */
  readonly begin: number;
  /** A part of `bytes` that stays valid: its memory is not reused. */
  view(begin: number, end: number): Uint8Array;
}

/** Half-open interval of row keys; `end` left out means to the last row. */
export interface ScanRange {
  readonly begin: Key;
  readonly end?: Key;
  /**
   * Values are borrowed: valid until the visitor returns or reads the backend. Much cheaper for a
   * visitor that does not keep rows. Their `length` may be less than their `byteLength`, so give
   * native code `row.subarray(0, row.length)`. @default false
   */
  readonly reusesBuffer?: boolean;
}

/** Receives one row; return false to stop the scan. */
export type RowVisitor = (key: Key, value: Uint8Array) => boolean;

/**
 * All rows at one time. Rows are compared with their checksums as they are read, so that damage
 * does not spread. The caller closes it.
 */
export interface OpenSnapshot extends BackendSnapshot {
  /**
   * Aborts when the snapshot ends: it is closed, its reader is stuck or too slow, the disk is
   * tight, or the content of the backend is replaced. Further reads throw the reason.
   */
  readonly signal: AbortSignal;
  /** The bytes of a compact database file. Each chunk is borrowed until the next is asked for. */
  chunks(): Iterable<Uint8Array>;
  /** The rows of a bucket, in order. Each is valid until the next is asked for. */
  rows(bucket: BucketName): Iterable<SnapshotRow>;
  close(): Promise<void>;
}

/** A row whose value is read only if it is asked for. */
export interface SnapshotRow {
  readonly key: Key;
  readonly valueBytes: number;
  /** The row's value, borrowed until the next row is asked for. */
  value(): Uint8Array;
}

/** What a copy holds. */
export interface BackendSnapshot {
  /** Greatest mark contained in the copy, 0 if none. */
  readonly mark: number;
  /** Size of the file. */
  readonly sizeBytes: number;
}
