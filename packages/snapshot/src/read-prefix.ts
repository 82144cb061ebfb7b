/**
 * Reads the keys under one prefix from a backup, or from a member's old data. Memory grows only
 * with that prefix.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openNodeStorage } from "@quorate/member";
import { isTombstoneKey, keyFromBytes, mainOf, type StoredKeyValue } from "@quorate/mvcc";
import {
  NodeClock,
  NodeFileSystem,
  NodeRandom,
  NodeTimers,
  nextTurn,
  noopLogger,
} from "@quorate/platform";
import { BoltError, BoltReader } from "./bolt-reader.ts";
import { checkSum, lacksChecksum } from "./checksum.ts";
import { decodeRow } from "./inspect.ts";
import { copyFiles, saveWholeLog } from "./recover-directory.ts";

/** What to read. */
export interface PrefixQuery {
  readonly prefix: Uint8Array;
  readonly signal: AbortSignal;
  /** Called now and then with the number of bytes that were read. */
  readonly onProgress: (bytes: number) => void;
}

/** The keys under a prefix at one revision. */
export interface PrefixPairs {
  /** The revision of the last change that the file holds, under any prefix; 0 if it holds none. */
  readonly revision: number;
  /** The live key-value pairs, indexed by the key's bytes as Latin-1. */
  readonly pairs: ReadonlyMap<string, Pick<StoredKeyValue, "key" | "value" | "lease">>;
}

const sliceBytes = 1024 * 1024;

/**
 * Reads a backup. @throws {@link BoltError} if it is damaged; FileSystemError; the signal's reason.
 */
export async function readPrefixOfBackup(
  path: string,
  { prefix, signal, onProgress }: PrefixQuery,
): Promise<PrefixPairs> {
  const fileSystem = new NodeFileSystem();
  const timers = new NodeTimers();
  const wanted = keyFromBytes(prefix);
  const found = await fileSystem.stat(path);
  if (found === undefined) throw new BoltError("there is no such file");
  if (found.kind !== "file") throw new BoltError("expected a regular file");
  const pairs = new Map<string, Pick<StoredKeyValue, "key" | "value" | "lease">>();
  const file = await fileSystem.open(path, "read");
  try {
    if (!lacksChecksum(found.sizeBytes)) await checkSum(file, found.sizeBytes, signal);
    let bytes = 0;
    let sliceEnd = sliceBytes;
    let revision = 0;
    for (const [rowKey, row] of new BoltReader(file, found.sizeBytes).rows("key")) {
      const name = rowKey.toString("latin1");
      revision = mainOf(name);
      // A restore with a revision bump leaves an empty row.
      if (row.length === 0) continue;
      const { key, value, lease } = decodeRow(row);
      const id = keyFromBytes(key);
      if (isTombstoneKey(name)) pairs.delete(id);
      // Copy the bytes, so that the row's page can be freed.
      else if (id.startsWith(wanted))
        pairs.set(id, { key: Uint8Array.from(key), value: new Uint8Array(value), lease });
      bytes += rowKey.length + row.length;
      if (bytes < sliceEnd) continue;
      sliceEnd = bytes + sliceBytes;
      onProgress(bytes);
      await nextTurn(timers);
      signal.throwIfAborted();
    }
    return { revision, pairs };
  } finally {
    await file.close();
  }
}

/**
 * Reads a folder `old-SECONDS`, with all entries of its log applied. It works on a temporary copy.
 *
 * @param walDirectory - Where its log is.
 * @throws As {@link readPrefixOfBackup}, and what opening a member throws.
 */
export async function readPrefixOfOldData(
  directory: string,
  walDirectory: string,
  query: PrefixQuery,
): Promise<PrefixPairs> {
  const fileSystem = new NodeFileSystem();
  const timers = new NodeTimers();
  if ((await fileSystem.stat(join(directory, "snap", "db"))) === undefined)
    throw new BoltError("it has no snap/db; expected a folder old-SECONDS in a data directory");
  if ((await fileSystem.stat(walDirectory)) === undefined)
    throw new BoltError(`it has no log in "${walDirectory}"; give --old-wal-dir`);
  const dataDirectory = await mkdtemp(join(tmpdir(), "quorate-restore-"));
  try {
    await copyFiles(walDirectory, join(dataDirectory, "member", "wal"), fileSystem);
    await copyFiles(join(directory, "snap"), join(dataDirectory, "member", "snap"), fileSystem);
    const storage = await openNodeStorage(
      { dataDirectory, walDirectory: undefined },
      { memberId: 1n, clusterId: 0n, initialCluster: undefined },
      { clock: new NodeClock(), timers, random: new NodeRandom(), logger: noopLogger },
      () => undefined,
    );
    const path = join(dataDirectory, "whole.db");
    await saveWholeLog(storage, path, { fileSystem, timers });
    return await readPrefixOfBackup(path, query);
  } finally {
    await rm(dataDirectory, { recursive: true, force: true });
  }
}
