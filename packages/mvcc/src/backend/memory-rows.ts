import type { Key } from "../key.ts";
import { type BucketName, bucketNames, toBuckets } from "./backend.ts";
import type { PinnedDatabase } from "./database.ts";
import { encodeMemoryFile, type MemoryWrite } from "./memory-file.ts";
import { SortedRows } from "./sorted-rows.ts";

/** Rows of all buckets. */
export type BucketRows = Readonly<Record<BucketName, SortedRows<Uint8Array>>>;

/** Buckets without a row. */
export function emptyBuckets(): BucketRows {
  return toBuckets(() => new SortedRows());
}

/** All rows, bucket by bucket, each in order of keys. */
export function* rowsOfBuckets(
  buckets: BucketRows,
): Generator<MemoryWrite & { readonly value: Uint8Array }> {
  for (const bucket of bucketNames) {
    for (const key of buckets[bucket].orderedKeys()) {
      const value = buckets[bucket].get(key);
      if (value !== undefined) yield { bucket, key, value };
    }
  }
}

/** The rows as they are now, with the bytes of their file. O(rows). */
export function pinRows(buckets: BucketRows): PinnedDatabase {
  const rows = [...rowsOfBuckets(buckets)];
  const image = encodeMemoryFile(rows);
  return {
    sizeBytes: image.length,
    rows: (name) =>
      rows
        .filter(({ bucket }) => bucket === name)
        .map(({ key, value }) => ({ key, valueBytes: value.length, value: () => value })),
    *chunks(check) {
      for (const { bucket, key, value } of rows) check(bucket, key, value);
      for (let at = 0; at < image.length; at += chunkBytes)
        yield image.subarray(at, at + chunkBytes);
    },
    close: () => Promise.resolve(),
  };
}

const chunkBytes = 256 * 1024;

/** Longest row key, as with LMDB. */
export const maxRowKeyBytes: number = 1978;

/**
 * Refuses row keys that LMDB would refuse.
 *
 * @throws RangeError for one that LMDB would refuse.
 */
export function checkRowKey(key: Key): void {
  if (key.length >= 1 && key.length <= maxRowKeyBytes) return;
  throw new RangeError(`a row key is ${key.length} bytes long, wanted 1 to ${maxRowKeyBytes}`);
}
