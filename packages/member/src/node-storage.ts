/** Opens the storage of a member with the real file system, write-ahead log and LMDB. */
import { basename, dirname, resolve } from "node:path";
import {
  DiskFullError,
  LmdbBackend,
  StoreCorruptError,
  type Backend,
  type BackendMeter,
  type StoreInstruments,
  defaultBackendOptions,
  defaultStoreOptions,
} from "@quorate/mvcc";
import {
  type FileLock,
  type FileSystem,
  FileSystemError,
  memoryLimitBytes,
  NodeFileSystem,
  type Runtime,
} from "@quorate/platform";
import { StateMachine } from "@quorate/state-machine";
import {
  logWalEvents,
  WalForeignFileError,
  WriteAheadLog,
  type WalDependencies,
  type WalInstruments,
} from "@quorate/wal";
import {
  DirectoryInUseError,
  type OpenedStorage,
  openStorage,
  type StorageDependencies,
  StorageError,
  type StorageOptions,
} from "./storage.ts";

/**
 * The settings of a member that concern its files. Undefined: the default of the log or the store.
 */
export interface NodeStorageOptions extends Omit<StorageOptions, "bootstrap"> {
  readonly walSegmentBytes?: number | undefined;
  readonly bootstrapDefragmentBytes?: number;
  readonly backendBatchMillis?: number;
  readonly backendBatchOperations?: number;
  readonly compactionBatchRevisions?: number;
  readonly compactionSleepMillis?: number;
}

interface StorageRuntime extends Runtime {
  readonly metrics?: {
    readonly wal: WalInstruments;
    readonly store: StoreInstruments;
    readonly backend: Omit<BackendMeter, "clock">;
  };
}

/** Opens the data directory. @throws the same errors as `openStorage` */
export async function openNodeStorage(
  options: NodeStorageOptions,
  bootstrap: StorageOptions["bootstrap"],
  runtime: StorageRuntime,
  onFailure: (error: unknown) => void,
): Promise<OpenedStorage> {
  const { clock, timers, random, logger, metrics } = runtime;
  const fileSystem = new NodeFileSystem();
  const wal: WalDependencies = {
    files: fileSystem,
    clock,
    random,
    onFailure,
    onEvent: logWalEvents(logger),
    ...(metrics && { instruments: metrics.wal }),
  };
  const { walSegmentBytes } = options;
  const walOptions = walSegmentBytes === undefined ? {} : { segmentBytes: walSegmentBytes };
  const store = {
    compactionBatchLimit:
      options.compactionBatchRevisions ?? defaultStoreOptions.compactionBatchLimit,
    compactionPauseMillis:
      options.compactionSleepMillis ?? defaultStoreOptions.compactionPauseMillis,
  };
  let isOpening = true;
  const onStoreFailure = (error: unknown): void => {
    // While opening, the rejected promise reports it, and the start fails with one sentence.
    if (!isOpening || !(error instanceof StoreCorruptError)) onFailure(error);
  };
  const { dataDirectory } = options;
  // The log creates a sibling directory, whose name must not contain a trailing slash.
  const walDirectory =
    options.walDirectory === undefined ? undefined : resolve(options.walDirectory);
  const opened = await openWithLog(
    { dataDirectory, walDirectory, bootstrap },
    {
      fileSystem,
      logger,
      openBackend: (path) => openBackend(path, options, runtime, onStoreFailure),
      openState: (backend) =>
        StateMachine.open(
          { store },
          { backend, timers, clock, logger, ...(metrics && { instruments: metrics.store }) },
        ),
      hasWal: (directory) => WriteAheadLog.exists(directory, wal),
      openWal: (directory) => {
        return WriteAheadLog.open(directory, {}, walOptions, wal).catch((error: unknown) => {
          throw explainLog(error, directory);
        });
      },
      createWal: async (directory, metadata) => {
        const created = await WriteAheadLog.create(directory, { metadata }, walOptions, wal).catch(
          (error: unknown) => {
            throw explainLog(error, directory);
          },
        );
        const nothing = { hardState: undefined, snapshot: undefined, entries: [] };
        return { wal: created, recovered: { metadata, ...nothing } };
      },
    },
  );
  try {
    await defragmentIfAsked(opened.backend, options.bootstrapDefragmentBytes ?? 0, runtime);
  } catch (error) {
    await opened.close();
    throw error;
  }
  isOpening = false;
  return opened;
}

/** Explains why the log cannot use its directory, if the cause is known. */
function explainLog(error: unknown, directory: string): unknown {
  const foreign = error instanceof WalForeignFileError ? basename(error.path) : "";
  // A complete log is renamed to its final name, and a mount point cannot be replaced.
  const isBusy = error instanceof FileSystemError && error.errno === "EBUSY";
  if (isBusy || foreign === "lost+found") {
    return new StorageError(
      `Cannot make a log in "${directory}": it is a mount point; expected a directory below it`,
      { cause: error },
    );
  }
  if (!/^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/.test(foreign)) return error;
  return new StorageError(
    `Cannot open the log in "${directory}": it is etcd's, which is not read; take a snapshot ` +
      'of the running etcd, and make a new "--data-dir" of it by "quoratectl snapshot restore"',
    { cause: error },
  );
}

/** Defragments before clients are served, if that frees enough space. */
async function defragmentIfAsked(
  backend: Backend,
  thresholdBytes: number,
  { logger }: StorageRuntime,
): Promise<void> {
  if (thresholdBytes === 0) return;
  const { sizeBytes, sizeInUseBytes } = backend;
  const sizes = {
    "current-db-size-bytes": sizeBytes,
    "current-db-size-in-use-bytes": sizeInUseBytes,
    "bootstrap-defrag-threshold-bytes": thresholdBytes,
  };
  if (sizeBytes - sizeInUseBytes < thresholdBytes) {
    logger.info("Skipping defragmentation", sizes);
    return;
  }
  logger.info("starting defragment", sizes);
  try {
    await backend.defragment();
    logger.info("finished defragment", { sizeBytes: backend.sizeBytes });
  } catch (error) {
    if (!(error instanceof DiskFullError)) throw error;
    logger.warn("defragment failed", { error: String(error) });
  }
}

/**
 * Like `openStorage`, which only locks the data directory. A log in another directory needs its own
 * lock: two members with the same `--wal-dir` would overwrite each other's entries.
 */
async function openWithLog(
  options: StorageOptions,
  dependencies: StorageDependencies,
): Promise<OpenedStorage> {
  const { walDirectory } = options;
  if (walDirectory === undefined) return openStorage(options, dependencies);
  const lock = await lockLog(walDirectory, dependencies.fileSystem);
  try {
    const opened = await openStorage(options, dependencies);
    return { ...opened, close: () => opened.close().finally(() => lock.release()) };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/** Locks a file next to the directory, because only the log may have files inside it. */
async function lockLog(directory: string, files: FileSystem): Promise<FileLock> {
  const parent = dirname(directory);
  if ((await files.stat(parent)) === undefined) {
    await files.makeDirectory(parent);
    await files.syncDirectory(dirname(parent));
  }
  const lock = await files.lock(`${directory}.lock`);
  if (lock !== undefined) return lock;
  throw new DirectoryInUseError("wal-dir", directory);
}

function openBackend(
  path: string,
  options: NodeStorageOptions,
  { timers, logger, clock, metrics }: StorageRuntime,
  onFailure: (error: unknown) => void,
): Promise<LmdbBackend> {
  return LmdbBackend.open(
    path,
    {
      commitIntervalMillis:
        options.backendBatchMillis ?? defaultBackendOptions.commitIntervalMillis,
      maxCommitRows: options.backendBatchOperations ?? defaultBackendOptions.maxCommitRows,
      // A commit is in memory several times over, while the next one is collected.
      maxCommitBytes: Math.min(defaultBackendOptions.maxCommitBytes, memoryLimitBytes() / 32),
      onFailure,
    },
    { timers, logger, ...(metrics && { meter: { clock, ...metrics.backend } }) },
  );
}
