import { crc32c } from "@quorate/encoding";
import {
  decodeStored,
  isTombstoneKey,
  isVersionKey,
  keyFromBytes,
  mainOf,
  type StoredKeyValue,
} from "@quorate/mvcc";
import { NodeFileSystem, NodeTimers, nextTurn } from "@quorate/platform";
import { BoltError, BoltReader, damaged } from "./bolt-reader.ts";
import { checkSum, lacksChecksum } from "./checksum.ts";

/** What a snapshot holds, as `etcdutl snapshot status` of etcd 3.6 and later counts it. */
export interface SnapshotSummary {
  /** CRC-32C of the names and rows of all buckets. */
  readonly hash: number;
  readonly revision: number;
  /** The number of keys that exist at the revision. */
  readonly keys: number;
  readonly sizeBytes: number;
  /** The version of the file's schema; empty before etcd 3.6. */
  readonly storageVersion: string;
  /** False for a copy of `member/snap/db`. */
  readonly hasChecksum: boolean;
}

/**
 * Reads a whole snapshot, and checks its checksum and its pages. Memory grows with the keys' names.
 *
 * @throws {@link BoltError} if it is damaged; FileSystemError.
 */
export async function inspectSnapshot(path: string): Promise<SnapshotSummary> {
  const fileSystem = new NodeFileSystem();
  const found = await fileSystem.stat(path);
  if (found === undefined) throw new BoltError("there is no such file");
  if (found.kind !== "file") throw new BoltError("expected a regular file");
  const file = await fileSystem.open(path, "read");
  try {
    const hasChecksum = !lacksChecksum(found.sizeBytes);
    if (hasChecksum) await checkSum(file, found.sizeBytes);
    return { ...(await summarize(new BoltReader(file, found.sizeBytes))), hasChecksum };
  } finally {
    await file.close();
  }
}

async function summarize(reader: BoltReader): Promise<Omit<SnapshotSummary, "hasChecksum">> {
  const timers = new NodeTimers();
  const keys = new Set<string>();
  let hash = 0;
  let revision = 0;
  let rows = 0;
  let storageVersion = "";
  for (const bucket of reader.buckets) {
    hash = crc32c(Buffer.from(bucket, "latin1"), hash);
    for (const [key, row] of reader.rows(bucket)) {
      hash = crc32c(row, crc32c(key, hash));
      const name = key.toString("latin1");
      if (bucket === "key") {
        revision = Math.max(revision, revisionOf(name));
        if (isTombstoneKey(name)) keys.delete(keyOf(row));
        // A restore with a bump leaves an empty row.
        else if (row.length > 0) keys.add(keyOf(row));
      } else if (bucket === "meta" && name === "storageVersion") {
        storageVersion = row.toString("latin1");
      } else if (bucket === "meta" && name === "scheduledCompactRev") {
        // A compaction may have removed the rows of the last revision.
        revision = Math.max(revision, revisionOf(row.toString("latin1")));
      }
      rows += 1;
      if (rows % 4096 === 0) await nextTurn(timers);
    }
  }
  return { hash, revision, keys: keys.size, sizeBytes: reader.sizeBytes, storageVersion };
}

function revisionOf(rowKey: string): number {
  if (!isVersionKey(rowKey)) throw damaged("a revision is invalid");
  return mainOf(rowKey);
}

function keyOf(row: Uint8Array): string {
  return keyFromBytes(decodeRow(row).key);
}

/** Decodes a version of a key. @throws {@link BoltError} */
export function decodeRow(row: Uint8Array): StoredKeyValue {
  try {
    return decodeStored(row);
  } catch (cause) {
    throw damaged('a row of bucket "key" is invalid', cause);
  }
}
