import { messageOf, nextTurn, type Timers } from "@quorate/platform";
import type { Key } from "../key.ts";
import { copyBorrowed } from "../borrowed.ts";
import { isTombstoneKey, isVersionKey, mainOf, subOf } from "../revision-key.ts";
import { bucketNames, type BucketName } from "./backend.ts";
import type { DatabaseEnvironment, StoredRow } from "./database.ts";
import { maxRowKeyBytes } from "./memory-rows.ts";
import type { StoredScan } from "./merge-scan.ts";
import { checksumBytes, rowSeed, versionSeed, xxh32 } from "./row-checksum.ts";

/** Called with what is damaged; does not return. */
export type DamageHandler = (what: string, cause?: unknown) => never;

/**
 * Reads the rows of a database and compares each with its checksum first.
 *
 * A row that does not match is reported to the damage handler and never returned, and so is a page
 * that the database itself finds broken. A row that became unreachable cannot be noticed here:
 * callers that read all rows compare their number with {@link CheckedDatabase.rowCount}.
 */
export class CheckedDatabase {
  readonly #environment: DatabaseEnvironment;
  readonly #reportCorruption: DamageHandler;
  /**
   * The last buffer seen, with a view of it; an engine may return all values in the same buffer.
   */
  #borrowed: Uint8Array = noBytes;
  #view: DataView = new DataView(noBytes.buffer);

  constructor(environment: DatabaseEnvironment, reportCorruption: DamageHandler) {
    this.#environment = environment;
    this.#reportCorruption = reportCorruption;
  }

  /** A row's value without its checksum; it stays valid. */
  get(bucket: BucketName, key: Key): Uint8Array | undefined {
    let borrowed: Uint8Array | undefined;
    try {
      borrowed = this.#environment.get(bucket, key);
    } catch (error) {
      if (key.length === 0 || key.length > maxRowKeyBytes) throw error;
      this.#handle(error, nameOf(bucket, key));
    }
    if (borrowed === undefined) return undefined;
    return copyBorrowed(borrowed, this.valueBytes(bucket, key, borrowed));
  }

  /** Reads the row of a version that is no tombstone, as `get` would. Hot. */
  getVersion(main: number, sub: number): Uint8Array | undefined {
    let borrowed: Uint8Array | undefined;
    try {
      borrowed = this.#environment.getVersion(main, sub);
    } catch (error) {
      this.#handle(error, `version ${main}.${sub}`);
    }
    if (borrowed === undefined) return undefined;
    const length = this.#matchingBytes(borrowed, versionSeed(main, sub, false));
    if (length < 0) this.#reportCorruption(`version ${main}.${sub} does not match its checksum`);
    return copyBorrowed(borrowed, length);
  }

  /** Rows from `begin` up to `end`; the caller reads it to its end or closes it. */
  scan(bucket: BucketName, begin: Key, end: Key | undefined): CheckedScan {
    return new CheckedScan(this, bucket, this.#environment.rows(bucket, begin, end));
  }

  /** Number of rows of a bucket, as the database itself counts them. */
  rowCount(bucket: BucketName): number {
    return this.#environment.rowCount(bucket);
  }

  /**
   * Reads all rows of some buckets, in slices, and compares their number with the database's count.
   */
  async verify(buckets: readonly BucketName[], timers: Timers): Promise<void> {
    for (const bucket of buckets) {
      let rows = 0;
      let begin: Key | undefined = "\0";
      while (begin !== undefined) {
        const scan = this.scan(bucket, begin, undefined);
        const last = rows + sliceRows;
        for (; scan.key !== undefined && rows < last; scan.advance()) {
          scan.check();
          rows++;
        }
        begin = scan.key;
        scan.close();
        if (begin !== undefined) await nextTurn(timers);
      }
      const counted = this.rowCount(bucket);
      if (rows === counted) continue;
      this.#reportCorruption(
        `bucket "${bucket}" has ${rows} rows that can be found, wanted ${counted}`,
      );
    }
  }

  /** Length of a borrowed value without its checksum. Reports damage if that does not match. */
  valueBytes(bucket: BucketName, key: Key, borrowed: Uint8Array): number {
    const length = this.#matchingBytes(borrowed, rowSeed(bucket, key));
    if (length < 0) this.#reportCorruption(`${nameOf(bucket, key)} does not match its checksum`);
    return length;
  }

  /** The first bytes of a borrowed value, borrowed too. */
  shorten(borrowed: Uint8Array, length: number): Uint8Array {
    return this.#environment.shorten(borrowed, length);
  }

  /** The next row; undefined after the last. */
  step(bucket: BucketName, rows: Iterator<StoredRow>): StoredRow | undefined {
    try {
      const row = rows.next();
      return row.done === true ? undefined : row.value;
    } catch (error) {
      return this.#handle(error, `bucket "${bucket}"`);
    }
  }

  /**
   * Reports that a scan found a row not above the one before, because damaged pages lead in a
   * circle.
   */
  refuseOrder(bucket: BucketName, key: Key): never {
    return this.#reportCorruption(`${nameOf(bucket, key)} is out of order`);
  }

  #matchingBytes(borrowed: Uint8Array, seed: number): number {
    const length = borrowed.length - checksumBytes;
    if (length < 0) return -1;
    if (this.#borrowed !== borrowed) {
      this.#borrowed = borrowed;
      this.#view = new DataView(borrowed.buffer, borrowed.byteOffset, borrowed.byteLength);
    }
    const view = this.#view;
    return view.getInt32(length, true) === xxh32(view, 0, length, seed) ? length : -1;
  }

  /**
   * The call was valid, so an error of the database, or of lmdb-js reading its result, means that
   * pages are damaged.
   */
  #handle(error: unknown, place: string): never {
    return this.#reportCorruption(`${place} cannot be read: ${messageOf(error)}`, error);
  }
}

/** A walk over stored rows, one at a time. */
export class CheckedScan implements StoredScan {
  readonly #database: CheckedDatabase;
  readonly #bucket: BucketName;
  readonly #rows: Iterator<StoredRow>;
  #row: StoredRow | undefined;

  constructor(database: CheckedDatabase, bucket: BucketName, rows: Iterator<StoredRow>) {
    this.#database = database;
    this.#bucket = bucket;
    this.#rows = rows;
    this.#row = database.step(bucket, rows);
  }

  get key(): Key | undefined {
    return this.#row?.key;
  }

  advance(): void {
    const before = this.#row?.key;
    const row = this.#database.step(this.#bucket, this.#rows);
    this.#row = row;
    if (row === undefined || before === undefined || row.key > before) return;
    this.#database.refuseOrder(this.#bucket, row.key);
  }

  value(reusesBuffer: boolean): Uint8Array {
    const row = this.#row;
    if (row === undefined) throw new RangeError("Cannot read a row: the scan is at its end");
    const length = this.#database.valueBytes(this.#bucket, row.key, row.value);
    return reusesBuffer
      ? this.#database.shorten(row.value, length)
      : copyBorrowed(row.value, length);
  }

  /** Compares the row with its checksum. */
  check(): void {
    const row = this.#row;
    if (row !== undefined) this.#database.valueBytes(this.#bucket, row.key, row.value);
  }

  close(): void {
    if (this.#row !== undefined) this.#rows.return?.();
  }
}

/** Rows verified in one turn of the event loop: some milliseconds. */
const sliceRows = 5_000;

const noBytes = new Uint8Array(0);

/** All buckets but `key`, which a store reads as a whole when it opens. */
export const smallBuckets: readonly BucketName[] = bucketNames.filter((name) => name !== "key");

/**
 * Names a row for an error message. A version is named by its revision, other rows only by their
 * bucket, because row keys may be private.
 */
function nameOf(bucket: BucketName, key: Key): string {
  if (bucket !== "key" || !isVersionKey(key)) return `a row of bucket "${bucket}"`;
  const kind = isTombstoneKey(key) ? "tombstone" : "version";
  return `${kind} ${mainOf(key)}.${subOf(key)}`;
}
