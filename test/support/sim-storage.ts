/** A member's storage, as the server opens it, on a simulated disk. */
import { MemoryBackend, type StoreOptions } from "@quorate/mvcc";
import type { Clock, FileSystem, Logger, Random, Timers } from "@quorate/platform";
import { openStorage, type OpenedStorage, type StorageOptions } from "@quorate/member";
import { StateMachine } from "@quorate/state-machine";
import { WriteAheadLog } from "@quorate/wal";

/** What the storage runs on, and how it is tuned. */
export interface SimStorageSetting {
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly onFailure: (error: unknown) => void;
  readonly segmentBytes: number;
  readonly commitIntervalMillis: number;
  /** @default the store's defaults */
  readonly store?: Partial<StoreOptions>;
}

export function openSimStorage(
  options: StorageOptions,
  setting: SimStorageSetting,
): Promise<OpenedStorage> {
  const { fileSystem, clock, timers, random, logger, onFailure } = setting;
  const { segmentBytes, commitIntervalMillis, store = {} } = setting;
  const wal = { files: fileSystem, clock, random, onFailure };
  return openStorage(options, {
    ...{ fileSystem, logger },
    openBackend: (path) =>
      MemoryBackend.open(path, { commitIntervalMillis, onFailure }, { timers, fileSystem, logger }),
    openState: (backend) => StateMachine.open({ store }, { backend, timers, clock, logger }),
    hasWal: (directory) => WriteAheadLog.exists(directory, wal),
    openWal: (directory) => WriteAheadLog.open(directory, {}, { segmentBytes }, wal),
    createWal: async (directory, metadata) => {
      const log = await WriteAheadLog.create(directory, { metadata }, { segmentBytes }, wal);
      const nothing = { hardState: undefined, snapshot: undefined, entries: [] };
      return { wal: log, recovered: { metadata, ...nothing } };
    },
  });
}
