import type { FileSystem } from "@quorate/platform";
import type { Key } from "../key.ts";
import type { BucketName, SnapshotRow } from "./backend.ts";
import type { Slab } from "./slab.ts";

/** A kind of database file: how it is recognised and opened. */
export interface DatabaseEngine {
  /** Length of the head that `isOwn` and `damageOf` need; a file may be shorter. */
  readonly headBytes: number;
  /** Whether a file that begins so is of this kind. */
  isOwn(head: Uint8Array): boolean;
  /** What is wrong with a file of this kind, as far as its head shows; undefined if nothing is. */
  damageOf(head: Uint8Array, sizeBytes: number): string | undefined;
  /**
   * Checks everything that {@link DatabaseEngine.open} would trust. Nothing may write to the file
   * meanwhile.
   *
   * @throws StoreCorruptError, and whatever reading throws.
   */
  checkStructure(path: string): Promise<void>;
  /** Opens a file, or makes a new one where there is none or an empty one. */
  open(path: string): Promise<DatabaseEnvironment>;
}

/**
 * One open database file: transactions are whole on disk or absent, and take place in the order in
 * which their batches were made.
 */
export interface DatabaseEnvironment {
  /** A row's value as of the last `refresh`; borrowed until the next read of the environment. */
  get(bucket: BucketName, key: Key): Uint8Array | undefined;
  /** Reads the row of a version that is no tombstone, as `get` would. */
  getVersion(main: number, sub: number): Uint8Array | undefined;
  /**
   * Rows from `begin` (at least one byte long) up to `end`; the caller must finish or return it.
   * Values are borrowed until the next read of the environment.
   */
  rows(bucket: BucketName, begin: Key, end: Key | undefined): Iterator<StoredRow>;
  /**
   * The first bytes of a borrowed value, borrowed too; the value itself must not be used any more.
   */
  shorten(borrowed: Uint8Array, length: number): Uint8Array;
  /** Number of rows by the count that the database keeps; reads none of them. */
  rowCount(bucket: BucketName): number;
  /**
   * Stages writes that are committed in one transaction, possibly with those of adjacent batches.
   *
   * @returns Resolves when the transaction is flushed to disk.
   */
  batch(writes: () => void): Promise<unknown>;
  /** Writes a row. Call it only inside `batch`. */
  put(bucket: BucketName, key: Key, value: Uint8Array): void;
  /**
   * Inside of `batch`: the row between `start` and `end` of a slab, which must not change any more.
   */
  putVersion(main: number, sub: number, isTombstone: boolean, slab: Slab): void;
  /** Removes a row. Call it only inside `batch`. */
  remove(bucket: BucketName, key: Key): void;
  /** Makes a compact copy safe to write to; other files are left alone. */
  startFreeList(): Promise<void>;
  /** Writes a compact copy to a new file, not flushed; writers must wait meanwhile. */
  copyTo(path: string): Promise<void>;
  /**
   * Keeps the last transaction readable, also after the environment is closed. No commit may be
   * under way.
   *
   * @param refuse - Called with damage that is found later.
   */
  pin(files: FileSystem, refuse: (what: string) => never): Promise<PinnedDatabase>;
  /** Makes reads see everything committed. */
  refresh(): void;
  /** Size of the file and the part of it that holds data, as of the last commit. */
  sizes(): { readonly sizeBytes: number; readonly sizeInUseBytes: number };
  /** Number of open read transactions, if the database has such. */
  openReadTransactions?(): number;
  close(): Promise<void>;
}

/** One transaction of a database. Values are as stored, with their checksums. */
export interface PinnedDatabase {
  /** Size of a compact copy. */
  readonly sizeBytes: number;
  /** The bytes of a compact copy; `check` sees each row before it is part of a chunk. */
  chunks(check: (bucket: BucketName, key: Key, value: Uint8Array) => void): Iterable<Uint8Array>;
  rows(bucket: BucketName): Iterable<SnapshotRow>;
  /** Lets the database reuse the pages at once; resolves when the file is closed. */
  close(): Promise<void>;
}

/** One row as a database returns it; the value is borrowed. */
export interface StoredRow {
  readonly key: Key;
  readonly value: Uint8Array;
}

/** Whether an error of a database says that its file is broken, by LMDB's names. */
export function isDamage(error: unknown): error is Error {
  return error instanceof Error && damageTexts.test(error.message);
}

const damageTexts =
  /MDB_(CORRUPTED|PAGE_NOTFOUND|INVALID|CURSOR_FULL|PAGE_FULL|INCOMPATIBLE|BAD_DBI|BAD_TXN)/;

/**
 * Whether LMDB refuses an operation because a commit could not write its last page. The file is
 * intact.
 */
export function followsFailedCommit(error: unknown): boolean {
  return error instanceof Error && error.message.includes("MDB_PANIC");
}

/** Whether an operation failed because the disk is full. With LMDB only the text says so. */
export function isDiskFull(error: unknown): boolean {
  return error instanceof Error && diskFullTexts.test(error.message);
}

const diskFullTexts = /No space left on device|Disk quota exceeded|ENOSPC|EDQUOT/;

/**
 * A promise that is rejected with the reason of a failed commit: lmdb-js reports the failure first
 * and the reason later.
 */
export function reasonOf(error: unknown): Promise<unknown> | undefined {
  if (typeof error !== "object" || error === null) return undefined;
  const reason: unknown = Reflect.get(error, "commitError");
  return reason instanceof Promise ? reason : undefined;
}
