/**
 * Turns a member's data directory into that of a new cluster of one, for `quoratectl recover`.
 *
 * Every recovery is a restore: a survivor is first saved as a snapshot. So each gets a new cluster
 * id and a higher revision, by which peers and clients tell it from the cluster that it replaces.
 *
 *     <data-dir>/recovering/new       built here, while the old data stay as they are
 *     <data-dir>/recovering/ready     from now on, a start completes the recovery
 *     <data-dir>/old-SECONDS          the old data
 */
import { dirname, join } from "node:path";
import {
  type Bootstrap,
  moveDataAside,
  type OpenedStorage,
  type Order,
  toCommitted,
  writeGeneration,
} from "@quorate/member";
import { type FileSystem, replaceFile, type Runtime } from "@quorate/platform";
import { computeClusterId } from "@quorate/state-machine";
import { timeOfBackup } from "./backup-files.ts";
import { streamEtcdSnapshot, writeAt } from "./etcd-database.ts";
import { firstRevision } from "./first-revision.ts";
import { type Directories, restoreDirectory } from "./restore-directory.ts";

/** What a recovery runs on. */
export interface RecoverDependencies extends Pick<Runtime, "clock" | "timers" | "random"> {
  readonly fileSystem: FileSystem;
  /** Opens a data directory that has its log inside. */
  readonly openStorage: (dataDirectory: string, bootstrap: Bootstrap) => Promise<OpenedStorage>;
}

/** The member that recovers. */
export interface RecoverTarget extends Directories {
  readonly peerUrls: readonly string[];
}

/**
 * Builds the new data beside the old ones. {@link completeRecovery} puts them in place.
 *
 * @param backupPath - The file to restore, for an order of that kind.
 * @throws RestoreError, and errors of the disk. Nothing is left behind then.
 */
export async function prepareRecovery(
  order: Order,
  backupPath: string,
  target: RecoverTarget,
  dependencies: RecoverDependencies,
): Promise<void> {
  const { fileSystem, random, clock } = dependencies;
  const staging = stagingOf(target);
  const memberId = random.nextBigUint64() || 1n;
  const clusterId = computeClusterId([memberId]);
  const members = [{ id: memberId, name: "", peerUrls: target.peerUrls }];
  const bootstrap = { memberId, clusterId, initialCluster: { clusterId, members } };
  const open = (directory: string): Promise<OpenedStorage> =>
    dependencies.openStorage(directory, bootstrap);
  await fileSystem.removeDirectory(staging);
  try {
    await fileSystem.makeDirectory(staging);
    const snapshotPath = order.kind === "restore" ? backupPath : join(staging, "source.db");
    if (order.kind !== "restore") {
      const source = join(staging, "source");
      if (order.kind === "continue") await copyMember(target, source, fileSystem);
      await saveWholeLog(await open(source), snapshotPath, dependencies);
      await fileSystem.removeDirectory(source);
    }
    const origin = { revision: 0, atMillis: timeOfBackup(order.file) };
    const raise = (saved: number): number => {
      origin.revision = saved;
      return firstRevision(Math.max(saved, order.revision), clock.wallMillis());
    };
    await restoreDirectory(
      { snapshotPath, raise },
      { dataDirectory: join(staging, "new"), walDirectory: undefined },
      { ...dependencies, openStorage: ({ dataDirectory }) => open(dataDirectory) },
    );
    const generation = { generation: order.generation, isUnstarted: false, origin };
    await writeGeneration(fileSystem, join(staging, "new"), generation);
    await fileSystem.syncDirectory(target.dataDirectory);
    await replaceFile(fileSystem, join(staging, "ready"), "");
  } catch (error) {
    await fileSystem.removeDirectory(staging);
    throw error;
  }
}

/**
 * Puts prepared data in place of the old ones, or removes those of an interrupted preparation. Call
 * it before each start.
 */
export async function completeRecovery(
  target: Directories,
  { fileSystem, clock }: Pick<RecoverDependencies, "fileSystem" | "clock">,
): Promise<void> {
  const { dataDirectory, walDirectory } = target;
  const has = async (path: string): Promise<boolean> => (await fileSystem.stat(path)) !== undefined;
  const staging = stagingOf(target);
  const member = join(dataDirectory, "member");
  if (!(await has(staging))) return;
  if (await has(join(staging, "ready"))) {
    const built = join(staging, "new", "member");
    const log = join(member, "wal");
    if (await has(built)) {
      const hasData = (await has(join(member, "snap", "db"))) || (await has(walDirectory ?? log));
      if (hasData) await moveDataAside(fileSystem, target, clock.wallMillis());
      else await fileSystem.removeDirectory(member);
      await fileSystem.rename(built, member);
      await fileSystem.syncDirectory(dataDirectory);
    }
    if (walDirectory !== undefined && walDirectory !== log && (await has(log))) {
      // The log's own place may be on another disk.
      if (!(await has(walDirectory))) {
        await copyFiles(log, `${walDirectory}.recovering`, fileSystem);
        await fileSystem.rename(`${walDirectory}.recovering`, walDirectory);
        await fileSystem.syncDirectory(dirname(walDirectory));
      }
      await fileSystem.removeDirectory(log);
    }
  }
  await fileSystem.removeDirectory(staging);
}

function stagingOf({ dataDirectory }: Directories): string {
  return join(dataDirectory, "recovering");
}

/**
 * Saves the state with all entries of the log applied. A member learns late how far its log is
 * committed, so acknowledged entries cannot be told from the others.
 */
export async function saveWholeLog(
  storage: OpenedStorage,
  path: string,
  { fileSystem, timers }: Pick<RecoverDependencies, "fileSystem" | "timers">,
): Promise<void> {
  const { state, raftState } = storage;
  try {
    for (const entry of raftState.entries)
      if (entry.index > state.appliedIndex) state.apply(toCommitted(entry));
    const file = await fileSystem.open(path, "create");
    let position = 0;
    await streamEtcdSnapshot(
      { state, term: raftState.hardState.term, isRestoring: false },
      { timers, signal: new AbortController().signal },
      async ({ bytes }) => {
        await writeAt(file, bytes, position);
        position += bytes.length;
      },
    ).finally(() => file.close());
  } finally {
    await storage.close();
  }
}

async function copyMember(from: Directories, to: string, fileSystem: FileSystem): Promise<void> {
  const { dataDirectory, walDirectory = join(dataDirectory, "member", "wal") } = from;
  await copyFiles(walDirectory, join(to, "member", "wal"), fileSystem);
  await copyFiles(join(dataDirectory, "member", "snap"), join(to, "member", "snap"), fileSystem);
}

/** Copies the files of a directory, durably. */
export async function copyFiles(from: string, to: string, fileSystem: FileSystem): Promise<void> {
  const buffer = new Uint8Array(1024 * 1024);
  await fileSystem.makeDirectory(to);
  for (const name of await fileSystem.list(from)) {
    if ((await fileSystem.stat(join(from, name)))?.kind !== "file") continue;
    const source = await fileSystem.open(join(from, name), "read");
    try {
      const copy = await fileSystem.open(join(to, name), "create-or-truncate");
      try {
        for (let at = 0, size; (size = await source.read(buffer, at)) > 0; at += size)
          await writeAt(copy, buffer.subarray(0, size), at);
        await copy.datasync();
      } finally {
        await copy.close();
      }
    } finally {
      await source.close();
    }
  }
  await fileSystem.syncDirectory(to);
}
