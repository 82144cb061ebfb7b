import { type FileSystem, toFields } from "@quorate/platform";
import { open, type Database, type RootDatabase, type Transaction } from "lmdb";
import { BackendFailedError, StoreCorruptError } from "../errors.ts";
import { keyFromPart, type Key } from "../key.ts";
import { writeRevisionKey } from "../revision-key.ts";
import { type BucketName, bucketNames, metaKeys, toBuckets } from "./backend.ts";
import {
  isDamage,
  reasonOf,
  type DatabaseEnvironment,
  type PinnedDatabase,
  type StoredRow,
} from "./database.ts";
import { metaPages } from "./pages/lmdb-meta.ts";
import { PinnedFile } from "./pages/pinned-file.ts";
import type { Slab } from "./slab.ts";

/**
 * One open LMDB file with a database for each bucket.
 *
 * `overlappingSync` is off, so that the promise of a commit resolves when the data is flushed and
 * not before. `eventTurnBatching` is off, so that only `batch` decides what belongs to one
 * transaction.
 */
export class LmdbEnvironment implements DatabaseEnvironment {
  readonly path: string;
  readonly #root: RootDatabase<Uint8Array, Key>;
  readonly #buckets: Readonly<Record<BucketName, Database<Uint8Array, Key>>>;
  /** Bucket `key` once more, by numbers in place of row keys. */
  readonly #versions: VersionDatabase;
  /** Key of the current call: main, sub, 1 for a tombstone. */
  readonly #version: [number, number, number] = [0, 0, 0];
  /** The promise that the last write returned; many writes return the same. */
  #heard: unknown = undefined;
  /** The read transaction of each pin; several may share one. */
  readonly #pins = new Set<{ readonly transaction: Transaction }>();

  constructor(path: string) {
    this.path = path;
    try {
      this.#root = open<Uint8Array, Key>({
        path,
        noSubdir: true,
        maxDbs: bucketNames.length + 4,
        overlappingSync: false,
        eventTurnBatching: false,
        encoding: "binary",
        keyEncoder: latin1Keys,
      });
      checkBucketNames(this.#root);
      // In one transaction: a new file is synced once, not for each bucket.
      this.#buckets = this.#root.transactionSync(() => openBuckets(this.#root));
      this.#versions = toVersionDatabase(this.#buckets.key);
    } catch (error) {
      if (isDamage(error)) throw new StoreCorruptError(error.message, { path, cause: error });
      throw new BackendFailedError(`open database "${path}"`, error);
    }
  }

  get(bucket: BucketName, key: Key): Uint8Array | undefined {
    return this.#buckets[bucket].getBinaryFast(key);
  }

  /** Reads the row of a version that is no tombstone, as `get` would. */
  getVersion(main: number, sub: number): Uint8Array | undefined {
    return this.#versions.getBinaryFast(this.#versionKey(main, sub, false));
  }

  rows(bucket: BucketName, begin: Key, end: Key | undefined): Iterator<StoredRow> {
    const range = end === undefined ? { start: begin } : { start: begin, end };
    return this.#buckets[bucket].getRange(range)[Symbol.iterator]();
  }

  /** Hot: lmdb-js sets the length of the buffer that it uses for all values; a view costs more. */
  shorten(borrowed: Uint8Array, length: number): Uint8Array {
    const reused: ReusedBuffer = borrowed;
    if (reused.maxLength === undefined) return borrowed.subarray(0, length);
    reused.length = length;
    return borrowed;
  }

  rowCount(bucket: BucketName): number {
    return numberIn(this.#buckets[bucket].getStats(), "entryCount");
  }

  /**
   * Stages writes that are committed in one transaction, possibly with those of adjacent batches
   * that LMDB's writer takes at the same time.
   *
   * @returns Resolves when the transaction is flushed to disk.
   */
  batch(writes: () => void): Promise<unknown> {
    let failure: { readonly error: unknown } | undefined;
    const flushed = this.#root.batch(() => {
      try {
        writes();
      } catch (error) {
        // If this threw, lmdb-js would not return the promise of the writes before.
        failure = { error };
      }
    });
    this.#hear(flushed);
    if (failure !== undefined) throw failure.error;
    return flushed;
  }

  put(bucket: BucketName, key: Key, value: Uint8Array): void {
    this.#hear(this.#buckets[bucket].put(key, value));
  }

  /** Writes a version whose bytes lie in a slab from `start` to `end`; they must not change. */
  putVersion(main: number, sub: number, isTombstone: boolean, slab: Slab): void {
    this.#hear(this.#versions.put(this.#versionKey(main, sub, isTombstone), slab));
  }

  remove(bucket: BucketName, key: Key): void {
    this.#hear(this.#buckets[bucket].remove(key));
  }

  /**
   * Makes a compact copy safe to write to; other files are left alone.
   *
   * LMDB takes free pages from records, one for each transaction that freed some, and walks them
   * back from the transaction it opened at. A compact copy has the transaction id of its source and
   * no record. If the first commit frees so many pages that its record needs pages of its own, LMDB
   * walks the tree of records while its root is still empty, and aborts the process. A first commit
   * of one row leaves a small record, and from then on the tree is never empty.
   */
  async startFreeList(): Promise<void> {
    const row = metaKeys.freeListStart;
    if (numberIn(toFields(this.#root.getStats())["free"], "entryCount") === 0) {
      await this.batch(() => {
        this.put("meta", row, Uint8Array.of(1));
      });
      this.refresh();
    }
    // The row also exists if a crash came between the two commits.
    if (this.get("meta", row) === undefined) return;
    await this.batch(() => {
      this.remove("meta", row);
    });
    this.refresh();
  }

  /** Writes a compact copy, off the event loop; writers must wait meanwhile. */
  copyTo(path: string): Promise<void> {
    return this.#root.backup(path, true);
  }

  async pin(files: FileSystem, refuse: (what: string) => never): Promise<PinnedDatabase> {
    const file = await files.open(this.path, "read");
    this.refresh();
    const pin = { transaction: this.#root.useReadTransaction() };
    this.#pins.add(pin);
    const close = (): Promise<void> => {
      if (this.#pins.delete(pin)) pin.transaction.done();
      return file.close();
    };
    try {
      const pinned = new PinnedFile(file, refuse);
      const bucketOf = new Map(bucketNames.map((bucket) => [treeName(bucket), bucket]));
      return {
        sizeBytes: pinned.sizeBytes,
        rows: (bucket) => pinned.rows(treeName(bucket)),
        chunks: (check) =>
          pinned.chunks((tree, key, value) => {
            check(bucketOf.get(tree) ?? refuse("a row is in no bucket"), key, value);
          }),
        close,
      };
    } catch (error) {
      await close();
      throw error;
    }
  }

  /** Makes reads see everything committed. */
  refresh(): void {
    this.#root.resetReadTxn();
  }

  /** Size of the file and the part of it that holds data, as of the last commit. */
  sizes(): { readonly sizeBytes: number; readonly sizeInUseBytes: number } {
    const root = this.#root.getStats();
    const pageSize = numberIn(root, "pageSize");
    let pages = metaPages + pagesOf(toFields(root)["root"]) + pagesOf(toFields(root)["free"]);
    for (const name of bucketNames) pages += pagesOf(this.#buckets[name].getStats());
    const sizeBytes = (numberIn(root, "lastPageNumber") + 1) * pageSize;
    return { sizeBytes, sizeInUseBytes: Math.min(sizeBytes, pages * pageSize) };
  }

  openReadTransactions(): number {
    // A line for each reader: process, thread, and the transaction that it reads, or "-".
    return this.#root.readerList().match(/^ *\d+ +\w+ +\d+ *$/gm)?.length ?? 0;
  }

  async close(): Promise<void> {
    // Nothing writes to the file any more, so its pages stay as they are for those who read them.
    for (const { transaction } of this.#pins) transaction.done();
    this.#pins.clear();
    await this.#root.close();
  }

  /**
   * Handles rejections. The caller learns of them from the promise that `batch` returns; without
   * this, those of single writes and of the reason would count as unhandled.
   */
  #hear(promise: Promise<unknown>): void {
    if (promise === this.#heard) return;
    this.#heard = promise;
    promise.catch((error: unknown) => {
      void reasonOf(error)?.catch(() => undefined);
    });
  }

  /** Hot: lmdb-js encodes a key before it returns, so one array serves all calls. */
  #versionKey(main: number, sub: number, isTombstone: boolean): number[] {
    this.#version[0] = main;
    this.#version[1] = sub;
    this.#version[2] = isTombstone ? 1 : 0;
    return this.#version;
  }
}

/** The buffers that lmdb-js reads into: their length is set to that of the last value. */
interface ReusedBuffer {
  readonly maxLength?: number;
  length: number;
}

/** Bucket `key` by main revision, sub revision and tombstone mark, with slabs for values. */
type VersionDatabase = Database<Slab, number[]>;

/** Keys are stored as they are, one byte a character. Those of versions may be given as numbers. */
const latin1Keys = {
  writeKey(key: Key | readonly number[], target: Uint8Array, position: number): number {
    if (typeof key !== "string") {
      return writeRevisionKey(target, position, key[0] ?? 0, key[1] ?? 0, key[2] === 1);
    }
    const { length } = key;
    for (let at = 0; at < length; at++) target[position + at] = key.charCodeAt(at);
    return position + length;
  },
  readKey(source: Uint8Array, begin: number, end: number): Key {
    return keyFromPart(source, begin, end);
  },
};

function toVersionDatabase(bucket: Database<Uint8Array, Key>): VersionDatabase {
  return bucket as unknown as VersionDatabase;
}

/**
 * Version of the file's format, in the name of each bucket's database: 1, the first whose rows have
 * checksums.
 */
const formatVersion = 1;

function databaseName(bucket: BucketName): string {
  return `${bucket}.${formatVersion}`;
}

/** The name as it is stored: lmdb-js ends it with a zero. */
function treeName(bucket: BucketName): string {
  return `${databaseName(bucket)}\0`;
}

/**
 * Makes sure that a file has no databases yet, or all of this format. A missing one would otherwise
 * be created again, empty.
 */
function checkBucketNames(root: RootDatabase<Uint8Array, Key>): void {
  const found = new Set(root.getKeys());
  if (found.size === 0) return;
  const missing = bucketNames.filter((name) => !found.has(treeName(name)));
  if (missing.length === 0 && found.size === bucketNames.length) return;
  const what = missing.length === 0 ? "too many" : `no "${missing.join('", "')}"`;
  throw new Error(
    `of the buckets of format ${formatVersion} there are ${what}: it is damaged, ` +
      "or another version of this program wrote it",
  );
}

function openBuckets(
  root: RootDatabase<Uint8Array, Key>,
): Readonly<Record<BucketName, Database<Uint8Array, Key>>> {
  return toBuckets((name) => root.openDB<Uint8Array, Key>(databaseName(name), bucketOptions));
}

/**
 * lmdb declares these options for the root only, but every database accepts them. The decoder
 * returns its input; without one, lmdb would copy each value.
 */
const bucketOptions: BucketOptions = {
  encoding: "binary",
  keyEncoder: latin1Keys,
  encoder: { encode: (value) => value, decode: (borrowed) => borrowed },
};

interface BucketOptions {
  readonly encoding: "binary";
  readonly keyEncoder: typeof latin1Keys;
  readonly encoder: {
    readonly encode: (value: Uint8Array) => Uint8Array;
    readonly decode: (borrowed: Uint8Array) => Uint8Array;
  };
}

function pagesOf(stats: unknown): number {
  return (
    numberIn(stats, "treeBranchPageCount") +
    numberIn(stats, "treeLeafPageCount") +
    numberIn(stats, "overflowPages")
  );
}

function numberIn(from: unknown, name: string): number {
  const value = toFields(from)[name];
  return typeof value === "number" ? value : 0;
}
