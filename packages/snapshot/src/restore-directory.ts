/**
 * Makes the data directory of a new member from a snapshot, on any file system.
 *
 * The directory itself stays as it is: it may be a mount point or a link, and its parent may belong
 * to somebody else. The member is built inside it and gets its name when it is complete:
 *
 *     <data-dir>/restoring/member    built here; no member starts while only this exists
 *     <data-dir>/member              renamed at the end
 */
import { dirname, join, relative } from "node:path";
import {
  appendRestoreEntry,
  type OpenedStorage,
  recoverySocketName,
  restoringName,
  type StorageOptions,
} from "@quorate/member";
import { MvccError } from "@quorate/mvcc";
import { FileSystemError, type FileSystem, type Timers } from "@quorate/platform";
import { BoltError, BoltReader } from "./bolt-reader.ts";
import { checkSum } from "./checksum.ts";
import { importEtcdDatabase, type ImportOptions, type Restored } from "./etcd-import.ts";

/** Where a member has its files. */
export type Directories = Pick<StorageOptions, "dataDirectory" | "walDirectory">;

/** What to restore. */
export interface RestoreSource extends ImportOptions {
  readonly snapshotPath: string;
  /** Take a file without a checksum: a copy of etcd's `member/snap/db`. @default false */
  readonly isChecksumSkipped?: boolean;
}

/** What a restore runs on. */
export interface RestoreDependencies {
  readonly fileSystem: FileSystem;
  readonly timers: Timers;
  /** Opens directories as the new member would. */
  readonly openStorage: (directories: Directories) => Promise<OpenedStorage>;
  /** Called when all files are complete, before they get their final names. @default nothing */
  readonly onBuilt?: (directories: Directories) => Promise<void>;
}

/** Why nothing was restored; the message is one sentence for the operator. */
export class RestoreError extends Error {
  override readonly name = "RestoreError";
}

/**
 * Makes a member's directories from a snapshot.
 * @throws {@link RestoreError}, the reason of the signal
 */
export async function restoreDirectory(
  source: RestoreSource,
  target: Directories,
  dependencies: RestoreDependencies,
): Promise<Restored> {
  const { snapshotPath } = source;
  const { fileSystem } = dependencies;
  try {
    await checkEmpty(target, fileSystem);
    const found = await fileSystem.stat(snapshotPath);
    if (found === undefined) throw new BoltError("there is no such file");
    if (found.kind !== "file") throw new BoltError("expected a regular file");
    const file = await fileSystem.open(snapshotPath, "read");
    try {
      if (source.isChecksumSkipped !== true) await checkSum(file, found.sizeBytes, source.signal);
      return await build(new BoltReader(file, found.sizeBytes), source, target, dependencies);
    } finally {
      await file.close();
    }
  } catch (cause) {
    if (
      cause instanceof BoltError ||
      cause instanceof FileSystemError ||
      cause instanceof MvccError
    )
      throw new RestoreError(`Cannot restore "${snapshotPath}": ${cause.message}`, { cause });
    throw cause;
  }
}

async function checkEmpty(target: Directories, fileSystem: FileSystem): Promise<void> {
  const check = async (path: string, allowed: readonly string[]): Promise<void> => {
    const found = await fileSystem.stat(path);
    if (found === undefined) return;
    const names = found.kind === "directory" ? await fileSystem.list(path) : undefined;
    if (names?.every((name) => allowed.includes(name)) !== true)
      throw new RestoreError(`Cannot restore to "${path}": expected an empty directory`);
  };
  // A new volume has lost+found. A restore, or a member that waited to join, has left files when it
  // was killed.
  const allowed = ["lost+found", restoringName, recoverySocketName];
  if (target.walDirectory !== undefined) {
    await check(target.walDirectory, []);
    // The log and its lock may be inside the data directory.
    const name = relative(target.dataDirectory, target.walDirectory);
    allowed.push(name, `${name}.lock`);
  }
  await check(target.dataDirectory, allowed);
}

async function build(
  reader: BoltReader,
  source: RestoreSource,
  target: Directories,
  dependencies: RestoreDependencies,
): Promise<Restored> {
  const { fileSystem } = dependencies;
  const { dataDirectory } = target;
  const staged = stagedOf(target);
  const isNew = (await fileSystem.stat(dataDirectory)) === undefined;
  await fileSystem.makeDirectory(staged.dataDirectory);
  const lock = await fileSystem.lock(join(staged.dataDirectory, "lock"));
  if (lock === undefined)
    throw new RestoreError(`Cannot restore to "${dataDirectory}": another restore is using it`);
  let isLogOwn = false;
  try {
    // Another restore may have finished while the checksum was computed.
    await checkEmpty(target, fileSystem);
    isLogOwn = true;
    await fileSystem.removeDirectory(join(staged.dataDirectory, "member"));
    if (isNew) await fileSystem.syncDirectory(dirname(dataDirectory));
    const restored = await fill(reader, source, staged, dependencies);
    source.signal?.throwIfAborted();
    await dependencies.onBuilt?.(staged);
    await fileSystem.rename(join(staged.dataDirectory, "member"), join(dataDirectory, "member"));
    isLogOwn = false;
    await fileSystem.syncDirectory(dataDirectory);
    return restored;
  } finally {
    await lock.release();
    if (isLogOwn && staged.walDirectory !== undefined) await clear(staged.walDirectory, fileSystem);
    await fileSystem.removeDirectory(staged.dataDirectory);
  }
}

async function fill(
  reader: BoltReader,
  source: RestoreSource,
  staged: Directories,
  { openStorage, timers }: RestoreDependencies,
): Promise<Restored> {
  const storage = await openStorage(staged);
  let restored: Restored;
  try {
    restored = await importEtcdDatabase(reader, storage.backend, timers, source);
    await appendRestoreEntry(storage.wal);
  } finally {
    await storage.close();
  }
  // Opening reads every row as the member will, and compacts the log.
  const reopened = await openStorage(staged);
  await reopened.close();
  return restored;
}

/** Where the files are built. A log outside `member` is built in its place. */
function stagedOf({ dataDirectory, walDirectory }: Directories): Directories {
  const staging = join(dataDirectory, restoringName);
  if (walDirectory === undefined) return { dataDirectory: staging, walDirectory };
  const within = relative(join(dataDirectory, "member"), walDirectory);
  return {
    dataDirectory: staging,
    walDirectory: within.startsWith("..") ? walDirectory : join(staging, "member", within),
  };
}

async function clear(directory: string, fileSystem: FileSystem): Promise<void> {
  if ((await fileSystem.stat(directory)) === undefined) return;
  for (const name of await fileSystem.list(directory))
    await fileSystem.remove(join(directory, name));
}
