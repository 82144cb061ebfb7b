/**
 * Opens what a member has on disk, or creates it for a new member.
 *
 * ```
 * <data-dir>/member/lock          held by the process
 * <data-dir>/member/wal/…         the log: what the member has promised
 * <data-dir>/member/snap/db       the state: LMDB, follows the log
 * <data-dir>/member/snap/*.snap.db  a received state that the log has recorded, not yet in place
 * <data-dir>/member/term-history  where each recent term began and ended
 * <data-dir>/member/generation    which recovery has made the cluster
 * <data-dir>/recovery.sock        where `quoratectl recover` reaches the process
 * <data-dir>/recovering/…         where a recovery builds `member`; gone when it has finished
 * <data-dir>/joining              the id of a member that has no log yet
 * <data-dir>/old-SECONDS/…        data that a rebuild has moved aside
 * <data-dir>/restoring/…          where a restore builds `member`; gone when it has finished
 * ```
 */
import { dirname } from "node:path";
import type { FileSystem, FileLock, Logger } from "@quorate/platform";
import type { Backend } from "@quorate/mvcc";
import {
  emptyConfiguration,
  encodeConfigurationEntry,
  toConfiguration,
  toLogIndex,
  toMemberId,
  toTerm,
  type Entry,
  type MemberId,
  type RaftInitialState,
  type SnapshotMark,
} from "@quorate/raft";
import { encodeMemberChange, type InitialCluster, type StateMachine } from "@quorate/state-machine";
import {
  cleanSnapshots,
  listSnapshots,
  type RecoveredLog,
  type WalMetadata,
  type WriteAheadLog,
} from "@quorate/wal";
import { JoinRecord } from "./joining/join-record.ts";
import { compactLogStart, whenDurable } from "./log/log-start.ts";
import { prepareReceived } from "./log/snapshot-transfer.ts";

/** A member's disk, open. */
export interface OpenedStorage {
  readonly fileSystem: FileSystem;
  readonly clusterId: bigint;
  readonly memberId: MemberId;
  readonly wal: WriteAheadLog;
  readonly backend: Backend;
  readonly state: StateMachine;
  readonly raftState: RaftInitialState;
  readonly snapshotDirectory: string;
  /** Whether there was a log, so that the member may have made promises before. */
  readonly isRestarted: boolean;
  /** Closes log and state and releases the directory. */
  close(): Promise<void>;
}

/** Why a data directory cannot be used; the message is one sentence for the operator. */
export class StorageError extends Error {
  override readonly name = "StorageError";
  readonly code = "storage";
}

/** The log and the database do not belong together, or one of them is missing. */
export class MismatchedDataError extends StorageError {}

/** Another process uses the directory. */
export class DirectoryInUseError extends StorageError {
  /** The flag that names it. */
  readonly setting: "data-dir" | "wal-dir";

  constructor(setting: "data-dir" | "wal-dir", directory: string) {
    const what = setting === "data-dir" ? "data" : "log";
    super(`Cannot use ${what} directory "${directory}": another process is using it`);
    this.setting = setting;
  }
}

/** Where a member's data is, and its identity if there is none yet. */
export interface StorageOptions {
  readonly dataDirectory: string;
  readonly walDirectory: string | undefined;
  /**
   * The member's identity, for as long as its log does not contain it. A function is called only if
   * it is needed; `isNew` says that there is no log at all. If there is a log without entries, the
   * ids in the log count.
   */
  readonly bootstrap: Bootstrap | ((isNew: boolean) => Promise<Bootstrap>);
}

/** What a member starts with when its directory is empty. */
export interface Bootstrap {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The first members; undefined when this one joins an existing cluster. */
  readonly initialCluster: InitialCluster | undefined;
}

/** Opens the single files; a simulator has its own. */
export interface StorageDependencies {
  readonly fileSystem: FileSystem;
  readonly logger: Logger;
  readonly openBackend: (path: string) => Promise<Backend>;
  readonly openState: (backend: Backend) => Promise<StateMachine>;
  readonly hasWal: (directory: string) => Promise<boolean>;
  readonly createWal: (directory: string, metadata: WalMetadata) => Promise<OpenedWal>;
  readonly openWal: (directory: string) => Promise<OpenedWal>;
}

/** A log and what it holds. */
export interface OpenedWal {
  readonly wal: WriteAheadLog;
  readonly recovered: RecoveredLog;
}

/**
 * Opens the directory of a member.
 *
 * @throws {@link StorageError} when another process uses it, or log and state do not fit together;
 *   errors of the log and the backend when files are damaged or foreign.
 */
export async function openStorage(
  options: StorageOptions,
  dependencies: StorageDependencies,
): Promise<OpenedStorage> {
  const { fileSystem } = dependencies;
  const memberDirectory = `${options.dataDirectory}/member`;
  await checkNoRestore(options.dataDirectory, fileSystem);
  await fileSystem.makeDirectory(`${memberDirectory}/snap`);
  const lock = await fileSystem.lock(`${memberDirectory}/lock`);
  if (lock === undefined) throw new DirectoryInUseError("data-dir", options.dataDirectory);
  const opened: Closable[] = [];
  try {
    return await openLocked(options, dependencies, lock, opened);
  } catch (error) {
    // The process may go on with another directory at the same path.
    for (const each of opened.reverse()) await Promise.allSettled([each.close()]);
    await lock.release();
    throw error;
  }
}

/** The directory, inside a data directory, in which a restore builds the member. */
export const restoringName = "restoring";

/**
 * The socket in a data directory at which its process accepts the requests of `quoratectl recover`.
 */
export const recoverySocketName = "recovery.sock";

/** A member that started on what a restore has left would begin an empty cluster. */
async function checkNoRestore(dataDirectory: string, fileSystem: FileSystem): Promise<void> {
  if ((await fileSystem.stat(`${dataDirectory}/${restoringName}`)) === undefined) return;
  if ((await fileSystem.stat(`${dataDirectory}/member`)) !== undefined) return;
  throw new StorageError(
    `Cannot start from "${dataDirectory}": a restore into it has not finished; wait for it, or ` +
      'run "quoratectl snapshot restore" again',
  );
}

interface Closable {
  close(): Promise<void> | void;
}

/** @param opened - Receives what must be closed if a later step fails. */
async function openLocked(
  options: StorageOptions,
  dependencies: StorageDependencies,
  lock: FileLock,
  opened: Closable[],
): Promise<OpenedStorage> {
  const { fileSystem } = dependencies;
  const memberDirectory = `${options.dataDirectory}/member`;
  const snapshotDirectory = `${memberDirectory}/snap`;
  const walDirectory = options.walDirectory ?? `${memberDirectory}/wal`;
  const databasePath = `${snapshotDirectory}/db`;
  const hasLog = await dependencies.hasWal(walDirectory);
  if (!hasLog && (await fileSystem.stat(databasePath)) !== undefined) {
    throw new MismatchedDataError(
      `Cannot start from "${options.dataDirectory}": there is a database but no log in ` +
        `"${walDirectory}"; restore the log, or move the directory aside and start again`,
    );
  }
  // A power cut must not lose the names of new directories, and with them what they contain.
  const parents = [memberDirectory, options.dataDirectory, dirname(options.dataDirectory)];
  await Promise.all(parents.map((path) => fileSystem.syncDirectory(path)));
  const { wal, recovered: found } = await openLog(walDirectory, hasLog, options, dependencies);
  opened.push(wal);
  await new JoinRecord(fileSystem, options.dataDirectory).remove();

  await installPending(found.snapshot, snapshotDirectory, databasePath, dependencies);
  const backend = await dependencies.openBackend(databasePath);
  opened.push(backend);
  const state = await dependencies.openState(backend);
  opened.push(state);
  checkTogether(found, state, options.dataDirectory);
  const recovered = await compactLogStart(found, { wal, state, fileSystem, databasePath });
  const raftState = {
    hardState: recovered.hardState ?? initialHardState,
    compacted: recovered.snapshot ?? emptyMark,
    entries: recovered.entries,
    applied: toLogIndex(state.appliedIndex),
  };
  dependencies.logger.info("opened data directory", {
    "data-dir": options.dataDirectory,
    restarted: hasLog,
    entries: recovered.entries.length,
    "applied-index": state.appliedIndex,
    revision: state.store.currentRevision,
  });
  const { clusterId, memberId } = recovered.metadata;
  const close = async (): Promise<void> => {
    state.close();
    await backend.close();
    await wal.close();
    await lock.release();
  };
  return {
    fileSystem,
    clusterId,
    memberId,
    wal,
    backend,
    state,
    raftState,
    snapshotDirectory,
    isRestarted: hasLog,
    close,
  };
}

const initialHardState = { term: toTerm(0), votedFor: undefined, commit: toLogIndex(0) };
const emptyMark: SnapshotMark = {
  index: toLogIndex(0),
  term: toTerm(0),
  configuration: emptyConfiguration,
};

/**
 * Opens the log, or creates and fills it for a new member.
 *
 * Each of the first members writes the same first entry, which names them all. A member that joins
 * later starts with an empty log and receives that entry like any other. If a process created its
 * log and ended before it could fill it, this completes the work.
 */
async function openLog(
  directory: string,
  hasLog: boolean,
  options: StorageOptions,
  { fileSystem, openWal, createWal }: StorageDependencies,
): Promise<OpenedWal> {
  const identify = async (): Promise<Bootstrap> => {
    const recorded = await new JoinRecord(fileSystem, options.dataDirectory).read();
    if (recorded?.clusterId !== undefined) return recorded;
    return typeof options.bootstrap === "function" ? options.bootstrap(!hasLog) : options.bootstrap;
  };
  if (!hasLog) {
    const bootstrap = await identify();
    return fill(await createWal(directory, metadataOf(bootstrap)), bootstrap);
  }
  const opened = await openWal(directory);
  const { hardState, snapshot, entries } = opened.recovered;
  const isEmpty = hardState === undefined && snapshot === undefined && entries.length === 0;
  return isEmpty ? fill(opened, await identify()) : opened;
}

async function fill(
  { wal, recovered }: OpenedWal,
  { initialCluster }: Bootstrap,
): Promise<OpenedWal> {
  if (initialCluster === undefined) return { wal, recovered };
  const entries = [bootstrapEntry(initialCluster)];
  const hardState = { term: toTerm(1), votedFor: undefined, commit: toLogIndex(1) };
  await whenDurable((done) => wal.append({ entries, hardState }, done));
  return { wal, recovered: { ...recovered, hardState, entries } };
}

function metadataOf({ clusterId, memberId }: Bootstrap): WalMetadata {
  return { clusterId, memberId: toMemberId(memberId) };
}

function bootstrapEntry({ members }: InitialCluster): Entry {
  const context = encodeMemberChange({
    requestId: undefined,
    change: {
      kind: "bootstrap",
      members: members.map(({ id, peerUrls }) => ({ id, peerUrls })),
    },
  });
  const configuration = toConfiguration(members.map(({ id }) => toMemberId(id)));
  const data = encodeConfigurationEntry({ configuration, context });
  return { index: toLogIndex(1), term: toTerm(1), kind: "configuration", data };
}

/**
 * Completes the installation of a received state: the log had recorded it, but the process ended
 * before it could replace the old state. Other received files are left-overs and are removed.
 */
async function installPending(
  mark: SnapshotMark | undefined,
  directory: string,
  databasePath: string,
  { fileSystem }: StorageDependencies,
): Promise<void> {
  const received = await listSnapshots(fileSystem, directory);
  const pending = received.find(({ index, term }) => index === mark?.index && term === mark.term);
  if (pending !== undefined) {
    await prepareReceived(fileSystem, pending.path);
    await fileSystem.remove(`${databasePath}-lock`);
    await fileSystem.rename(pending.path, databasePath);
  }
  await cleanSnapshots(fileSystem, directory, 0);
}

/** The log must continue where the state ends, without a gap. */
function checkTogether(recovered: RecoveredLog, state: StateMachine, dataDirectory: string): void {
  const first = recovered.snapshot?.index ?? 0;
  const last = first + recovered.entries.length;
  const { appliedIndex } = state;
  if (appliedIndex >= first && appliedIndex <= last) return;
  throw new MismatchedDataError(
    `Cannot start from "${dataDirectory}": the database is at entry ${appliedIndex}, ` +
      `the log holds ${first + 1} to ${last}; files of different members or times were mixed`,
  );
}
