import { NodeFileSystem, type FileSystem, type Logger, type Timers } from "@quorate/platform";
import { BackendDamagedError, StoreCorruptError } from "../errors.ts";
import type { BackendOptions } from "./backend-options.ts";
import type { DatabaseEngine } from "./database.ts";
import { lockFileOf } from "./database-file.ts";
import { FileBackend, type BackendMeter } from "./file-backend.ts";
import { isLmdbHead, lmdbDamage, lmdbHeadBytes } from "./lmdb-head.ts";
import { LmdbEnvironment } from "./lmdb-environment.ts";
import { checkStructure, type ReadAt } from "./pages/structure.ts";

/** What an LMDB backend needs from outside. */
export interface LmdbBackendDependencies {
  readonly timers: Timers;
  /**
   * For all file work that LMDB does not do itself; must be the real file system.
   *
   * @default a NodeFileSystem
   */
  readonly fileSystem?: FileSystem;
  readonly logger?: Logger;
  /** Measures durations; none by default. */
  readonly meter?: BackendMeter;
}

/** A {@link FileBackend} on LMDB: what members run with. */
export type LmdbBackend = FileBackend;

/** Opens databases of LMDB. */
export const LmdbBackend: {
  /**
   * Opens, or creates, the database file at `path`; one process at a time, which the caller
   * ensures.
   *
   * @throws BackendForeignFileError if something else is at the path; BackendFailedError.
   */
  open(
    path: string,
    options: Partial<BackendOptions>,
    dependencies: LmdbBackendDependencies,
  ): Promise<LmdbBackend>;
} = {
  open: (path, options, dependencies) => {
    const fileSystem = dependencies.fileSystem ?? new NodeFileSystem();
    const engine = lmdbEngine(fileSystem);
    return FileBackend.open(path, options, { ...dependencies, engine, fileSystem });
  },
};

function lmdbEngine(files: FileSystem): DatabaseEngine {
  return {
    headBytes: lmdbHeadBytes,
    isOwn: isLmdbHead,
    damageOf: lmdbDamage,
    checkStructure: async (path) => {
      const sizeBytes = (await files.stat(path))?.sizeBytes ?? 0;
      const file = await files.open(path, "read");
      const read: ReadAt = (target, position) => file.read(target, position);
      const refuse = (what: string): never => {
        throw new StoreCorruptError(what, { path });
      };
      await checkStructure(read, sizeBytes, refuse).finally(() => file.close());
    },
    open: async (path) => {
      await fillLockFile(files, lockFileOf(path));
      const environment = new LmdbEnvironment(path);
      const sizeBytes = (await files.stat(path))?.sizeBytes ?? 0;
      const { sizeInUseBytes } = environment.sizes();
      if (sizeInUseBytes <= sizeBytes) return environment;
      await environment.close();
      const problem = `it is cut short: ${sizeBytes} bytes are left of ${sizeInUseBytes} in use`;
      throw new BackendDamagedError(path, problem);
    },
  };
}

/** What LMDB makes of a lock file: a head, and places for 126 readers. */
const lockFileBytes = 8_272;

/**
 * Allocates the blocks of a new lock file. LMDB creates it as one hole and writes to it through a
 * memory map. On a full disk, that would kill the process by a signal without any message.
 *
 * @throws FileSystemError when there is no room.
 */
async function fillLockFile(files: FileSystem, path: string): Promise<void> {
  // A lock file that does not begin with zeros has been used, and may be in use now.
  if ((await files.stat(path)) !== undefined) {
    const head = new Uint8Array(4);
    const file = await files.open(path, "read");
    await file.read(head, 0).finally(() => file.close());
    if (head.some((byte) => byte !== 0)) return;
  }
  const file = await files.open(path, "create-or-truncate");
  try {
    file.writeSync([new Uint8Array(lockFileBytes)], 0);
  } finally {
    await file.close();
  }
}
