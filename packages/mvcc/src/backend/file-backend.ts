import {
  type Clock,
  codeOf,
  type FileSystem,
  type Gauge,
  type Histogram,
  type Logger,
  type Timer,
  type Timers,
} from "@quorate/platform";
import { noopLogger } from "@quorate/platform";
import {
  BackendClosedError,
  BackendFailedError,
  DiskFullError,
  SnapshotEndedError,
  StoreCorruptError,
  type MvccError,
} from "../errors.ts";
import type { Key } from "../key.ts";
import { isVersionKey, mainOf, revisionKey, subOf } from "../revision-key.ts";
import { defaultBackendOptions, type BackendOptions } from "./backend-options.ts";
import {
  bucketNames,
  type Backend,
  type BackendSnapshot,
  type BucketName,
  type OpenSnapshot,
  type RowSpace,
  type RowVisitor,
  type ScanRange,
} from "./backend.ts";
import { causeOfFailure } from "./cause-of-failure.ts";
import { CheckedDatabase, smallBuckets, type DamageHandler } from "./checked-database.ts";
import {
  checkDatabaseFile,
  lockFileOf,
  moveIntoPlace,
  removeDatabase,
  syncDirectoryOf,
  syncFile,
} from "./database-file.ts";
import {
  followsFailedCommit,
  isDamage,
  isDiskFull,
  type DatabaseEngine,
  type DatabaseEnvironment,
} from "./database.ts";
import { FileSnapshot, saveSnapshot } from "./file-snapshot.ts";
import { requireFreeSpace } from "./free-space.ts";
import { mergeScan, removedRow } from "./merge-scan.ts";
import { Overlay, type OverlayPoint } from "./overlay.ts";
import { RowCache } from "./row-cache.ts";
import { sealRow, sealVersion } from "./row-checksum.ts";
import { Slab, SlabPool } from "./slab.ts";

/** What a backend in a file needs from outside. */
export interface FileBackendDependencies {
  readonly engine: DatabaseEngine;
  readonly fileSystem: FileSystem;
  readonly timers: Timers;
  readonly logger?: Logger;
  /** Measures durations; none by default. */
  readonly meter?: BackendMeter;
}

/** Measures the work on the database file. */
export interface BackendMeter {
  readonly clock: Clock;
  /** Seconds of a commit, flush included. */
  readonly commitSeconds: Histogram;
  /** Rows of a commit. */
  readonly commitRows: Histogram;
  readonly defragmentSeconds: Histogram;
  /** 1 while the database is defragmented, else 0. */
  readonly defragmenting?: Gauge;
  /** Seconds for which a snapshot was open. */
  readonly snapshotSeconds: Histogram;
}

/**
 * A backend in one database file, of LMDB or of the simulation's own kind.
 *
 * Writes go to an overlay in memory and are visible at once. A commit takes the overlay with its
 * ended units, writes it to the database in groups of whole units, and drops it when all are
 * flushed. There is one commit at a time, and LMDB writes and flushes on its own thread:
 *
 *     put ─► active overlay ──(500 ms, or size)──► committing overlay ─► LMDB
 *     get ─► active, else committing, else LMDB
 *
 * Rows get a checksum when they are written to the database, which is compared when they are read
 * from there. Rows in memory are not checked.
 */
export class FileBackend implements Backend {
  readonly #options: BackendOptions;
  readonly #engine: DatabaseEngine;
  readonly #files: FileSystem;
  readonly #timers: Timers;
  readonly #logger: Logger;
  readonly #meter: BackendMeter | undefined;
  readonly #path: string;
  readonly #slabs: SlabPool;
  readonly #cache: RowCache;
  readonly #snapshots = new Set<FileSnapshot>();
  #environment: DatabaseEnvironment;
  /** Reads the environment. */
  #stored: CheckedDatabase;
  #active: Overlay;
  #committing: Overlay | undefined;
  #commit: Promise<void> | undefined;
  #timer: Timer | undefined;
  #holds = 0;
  #mark = 0;
  #sizeBytes = 0;
  #sizeInUseBytes = 0;
  #failure: MvccError | undefined;
  #isClosed = false;
  /** Tail of the queue of operations that replace or copy the file. */
  #maintenance: Promise<unknown> = Promise.resolve();

  private constructor(
    path: string,
    environment: DatabaseEnvironment,
    options: BackendOptions,
    dependencies: FileBackendDependencies,
  ) {
    this.#path = path;
    this.#environment = environment;
    this.#stored = new CheckedDatabase(environment, this.#reportCorruption);
    this.#options = options;
    this.#slabs = new SlabPool(options.maxCommitBytes);
    this.#cache = new RowCache(options.maxCacheBytes);
    this.#active = this.#newOverlay();
    this.#engine = dependencies.engine;
    this.#files = dependencies.fileSystem;
    this.#timers = dependencies.timers;
    this.#logger = dependencies.logger ?? noopLogger;
    this.#meter = dependencies.meter;
    this.#measure();
  }

  /**
   * Opens, or creates, the database file at `path`; one process at a time, which the caller
   * ensures.
   *
   * @throws BackendForeignFileError if something else is at the path; BackendFailedError;
   *   StoreCorruptError if rows of other buckets than `key` are damaged. Those of `key` are checked
   *   when the store reads them.
   */
  static async open(
    path: string,
    options: Partial<BackendOptions>,
    dependencies: FileBackendDependencies,
  ): Promise<FileBackend> {
    const { engine, fileSystem } = dependencies;
    const isThere = await checkDatabaseFile(fileSystem, engine, path);
    await removeDatabase(fileSystem, temporaryPath(path));
    if (!isThere) await createDatabase(fileSystem, engine, path);
    // The log is truncated once this file holds its content. So the file must not lose its name in
    // a crash.
    else await syncDirectoryOf(fileSystem, path);
    const environment = await openSafely(engine, path, dependencies.timers);
    return new FileBackend(
      path,
      environment,
      { ...defaultBackendOptions, ...options },
      dependencies,
    );
  }

  get stagedBytes(): number {
    return this.#active.sizeBytes + (this.#committing?.sizeBytes ?? 0);
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get sizeInUseBytes(): number {
    return this.#sizeInUseBytes;
  }

  get openReadTransactions(): number {
    return this.#environment.openReadTransactions?.() ?? 0;
  }

  get(bucket: BucketName, key: Key): Uint8Array | undefined {
    const staged = this.#active.get(bucket, key) ?? this.#committing?.get(bucket, key);
    if (staged === undefined) return this.#stored.get(bucket, key);
    return staged === removedRow ? undefined : staged;
  }

  getVersion(main: number, sub: number): Uint8Array | undefined {
    const staged = this.#active.getVersion(main, sub) ?? this.#committing?.getVersion(main, sub);
    if (staged !== undefined) return staged === removedRow ? undefined : staged;
    const kept = this.#cache.get(main, sub);
    if (kept !== undefined) return kept;
    const row = this.#stored.getVersion(main, sub);
    if (row !== undefined) this.#cache.offer(main, sub, row);
    return row;
  }

  put(bucket: BucketName, key: Key, value: Uint8Array): void {
    this.#assertUsable();
    if (bucket === "key") this.#forget(key);
    this.#active.stage(bucket, key, value);
  }

  stageVersion(main: number, sub: number, isTombstone: boolean, sizeBytes: number): RowSpace {
    this.#assertUsable();
    const space = this.#active.stageVersion(main, sub, isTombstone, sizeBytes);
    if (space !== undefined) return space;
    const slab = new Slab(sizeBytes);
    this.put("key", revisionKey(main, sub, isTombstone), slab.bytes);
    return slab;
  }

  delete(bucket: BucketName, key: Key): void {
    this.#assertUsable();
    if (bucket === "key") this.#forget(key);
    this.#active.stage(bucket, key, removedRow);
  }

  scan(bucket: BucketName, range: ScanRange, visit: RowVisitor): void {
    // Work in slices may outlive the database, and the engine's own error has no code.
    if (this.#isClosed) throw new BackendClosedError();
    const layers = [...this.#active.layers(bucket), ...(this.#committing?.layers(bucket) ?? [])];
    const begin = range.begin === "" ? "\0" : range.begin;
    const rows = this.#stored.scan(bucket, begin, range.end);
    mergeScan(rows, layers, begin, range.end, range.reusesBuffer === true, visit);
  }

  rowCount(bucket: BucketName): number | undefined {
    const isStaged = this.#active.writeCount > 0 || this.#committing !== undefined;
    return isStaged ? undefined : this.#stored.rowCount(bucket);
  }

  reportCorruption(what: string): never {
    return this.#reportCorruption(what);
  }

  endUnit(mark?: number): void {
    this.#assertUsable();
    const active = this.#active;
    active.endUnit(mark);
    if (
      active.writeCount >= this.#options.maxCommitRows ||
      active.sizeBytes >= this.#options.maxCommitBytes
    ) {
      this.#startCommit();
    } else this.#arm();
  }

  durableMark(): number {
    return this.#mark;
  }

  async flush(): Promise<void> {
    while (this.#holds > 0) await this.#maintenance;
    this.#assertUsable();
    const target = this.#active;
    await this.#commit;
    if (this.#active === target) this.#startCommit();
    if (this.#committing === target) await this.#commit;
    this.#assertUsable();
  }

  openSnapshot(): Promise<OpenSnapshot> {
    return this.#maintain("open a snapshot", async () => {
      const environment = this.#environment;
      const stored = this.#stored;
      const sizeBytes = this.#sizeBytes;
      const beginMillis = this.#meter?.clock.monotonicMillis() ?? 0;
      const pinned = await environment.pin(this.#files, this.#reportCorruption);
      const snapshot: FileSnapshot = new FileSnapshot(pinned, this.#mark, {
        path: this.#path,
        files: this.#files,
        timers: this.#timers,
        checkRow: (bucket, key, value) => stored.valueBytes(bucket, key, value),
        // After a defragmentation, the old file keeps its space until the snapshot closes it.
        retained: () =>
          this.#environment === environment
            ? {
                bytes: this.#sizeBytes - Math.max(sizeBytes, this.#sizeInUseBytes),
                isGrowing: true,
              }
            : { bytes: sizeBytes, isGrowing: false },
        onEnd: () => {
          this.#snapshots.delete(snapshot);
          const meter = this.#meter;
          meter?.snapshotSeconds.observe((meter.clock.monotonicMillis() - beginMillis) / 1_000);
        },
      });
      this.#snapshots.add(snapshot);
      return snapshot;
    });
  }

  async snapshotTo(path: string): Promise<BackendSnapshot> {
    try {
      await removeDatabase(this.#files, path);
      return await saveSnapshot(await this.openSnapshot(), this.#files, path);
    } catch (error) {
      throw this.#explain("copy the database", error);
    }
  }

  async verifyCopy(path: string): Promise<void> {
    await this.#requireDatabase(path);
    await this.#engine.checkStructure(path);
    const environment = await this.#engine.open(path);
    try {
      const stored = new CheckedDatabase(environment, refusal(path));
      await stored.verify(bucketNames, this.#timers);
    } finally {
      await environment.close();
      await this.#files.remove(lockFileOf(path));
    }
  }

  /** Refuses an empty file, which LMDB would open as a new database without rows. */
  async #requireDatabase(path: string): Promise<void> {
    if (await checkDatabaseFile(this.#files, this.#engine, path)) return;
    throw new BackendFailedError(`verify "${path}"`, new Error("it is empty or not there"));
  }

  async defragment(): Promise<void> {
    this.#meter?.defragmenting?.set(1);
    try {
      await this.#defragment();
    } finally {
      this.#meter?.defragmenting?.set(0);
    }
  }

  #defragment(): Promise<void> {
    const action = "defragment the database";
    return this.#maintain(action, () =>
      this.#measured("defragmentSeconds", async () => {
        const temporary = temporaryPath(this.#path);
        await removeDatabase(this.#files, temporary);
        const neededBytes = this.#sizeInUseBytes;
        // The log grows while the copy is made, but far more slowly.
        const claim = { action, path: this.#path, neededBytes, reserveBytes: neededBytes / 8 };
        await requireFreeSpace(this.#files, claim);
        try {
          await this.#environment.copyTo(temporary);
          await this.#swapIn(temporary);
        } catch (error) {
          // An unfinished copy would keep the disk full.
          await removeDatabase(this.#files, temporary).catch(() => undefined);
          throw error;
        }
      }),
    );
  }

  replaceWith(path: string): Promise<void> {
    return this.#maintain("replace the database", async () => {
      await this.#endSnapshots(new SnapshotEndedError("the database is being replaced"));
      await this.#swapIn(path);
      this.#active = this.#newOverlay();
      this.#cache.clear();
      this.#mark = 0;
    });
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    try {
      await this.#maintenance;
      if (this.#failure === undefined) await this.flush();
    } finally {
      this.#isClosed = true;
      this.#timer?.cancel();
      await this.#endSnapshots(new BackendClosedError());
      await this.#environment.close();
    }
  }

  async #endSnapshots(reason: MvccError): Promise<void> {
    for (const snapshot of this.#snapshots) await snapshot.end(reason);
  }

  /**
   * Runs an operation on the whole file, one at a time. All units ended before are in the file;
   * later writes stay in the overlay until it is over. Reads continue.
   */
  #maintain<Result>(action: string, operation: () => Promise<Result>): Promise<Result> {
    const run = async (): Promise<Result> => {
      await this.flush();
      this.#holds++;
      try {
        // A commit may have started between the flush and here.
        await this.#commit;
        return await operation();
      } catch (error) {
        throw this.#explain(action, error);
      } finally {
        this.#holds--;
        this.#arm();
      }
    };
    const result = this.#maintenance.then(run);
    this.#maintenance = result.catch(() => undefined);
    return result;
  }

  /** The error to throw for one that maintenance has met. */
  #explain(action: string, error: unknown): unknown {
    if (passedOnCodes.has(codeOf(error))) return error;
    if (isDamage(error)) return this.#reportCorruption(error.message, error);
    if (isDiskFull(error)) return new DiskFullError(action, error);
    return new BackendFailedError(action, error);
  }

  /**
   * Replaces the database by another file. The old one stays readable until the new one is open.
   */
  async #swapIn(path: string): Promise<void> {
    await this.#requireDatabase(path);
    await syncFile(this.#files, path);
    await (await openSafely(this.#engine, path, this.#timers)).close();
    // Whoever closes the old file last waits until the disk has freed it, a second for each
    // gigabyte. LMDB closes it on the event loop.
    const held = await this.#files.open(this.#path, "read");
    await this.#reopen(path).finally(() => held.close());
  }

  async #reopen(path: string): Promise<void> {
    const old = this.#environment;
    try {
      await moveIntoPlace(this.#files, path, this.#path);
      this.#environment = await this.#engine.open(this.#path);
      this.#stored = new CheckedDatabase(this.#environment, this.#reportCorruption);
    } catch (error) {
      // The open file may have lost its name, and everything written to it from now on would be
      // lost.
      this.#fail(new BackendFailedError("replace the database", error));
      throw error;
    }
    this.#measure();
    await old.close();
  }

  #arm(): void {
    if (this.#timer !== undefined || this.#isClosed || !isWorthCommitting(this.#active)) return;
    if (this.#commit !== undefined || this.#holds > 0) return;
    this.#timer = this.#timers.setTimer(this.#options.commitIntervalMillis, () => {
      this.#timer = undefined;
      this.#startCommit();
    });
  }

  #startCommit(): void {
    if (this.#commit !== undefined || this.#failure !== undefined || this.#isClosed) return;
    if (this.#holds > 0 || !isWorthCommitting(this.#active)) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    const overlay = this.#active;
    overlay.seal();
    this.#active = this.#newOverlay();
    this.#committing = overlay;
    this.#meter?.commitRows.observe(overlay.writeCount);
    this.#commit = this.#measured("commitSeconds", () => this.#write(overlay)).then(
      () => {
        this.#finishCommit(overlay);
      },
      async (error: unknown) => {
        const context = { files: this.#files, timers: this.#timers };
        const cause = await causeOfFailure(error, this.#path, context);
        this.#fail(
          isDamage(cause)
            ? new StoreCorruptError(cause.message, { path: this.#path, cause })
            : new BackendFailedError("commit to the database", cause),
        );
      },
    );
  }

  /**
   * Writes whole units, a group at a time, and waits until a group is flushed before it writes the
   * next. LMDB continues with later transactions when one has failed, so the disk could otherwise
   * hold unit 3 without unit 2.
   */
  async #write(overlay: Overlay): Promise<void> {
    let begin: OverlayPoint = { versions: 0, writes: 0 };
    for (const end of overlay.groups) {
      const first = begin;
      await this.#environment.batch(() => {
        feed(this.#environment, overlay, first, end);
      });
      begin = end;
    }
  }

  async #measured<Result>(
    name: "commitSeconds" | "defragmentSeconds",
    operation: () => Promise<Result>,
  ): Promise<Result> {
    const meter = this.#meter;
    if (meter === undefined) return operation();
    const begin = meter.clock.monotonicMillis();
    const result = await operation();
    meter[name].observe((meter.clock.monotonicMillis() - begin) / 1_000);
    return result;
  }

  #newOverlay(): Overlay {
    return new Overlay(this.#slabs, this.#options.maxFeedRows);
  }

  /** Drops a row from the cache that is about to be replaced or removed. */
  #forget(key: Key): void {
    if (isVersionKey(key)) this.#cache.forget(mainOf(key), subOf(key));
  }

  #finishCommit(overlay: Overlay): void {
    this.#environment.refresh();
    this.#committing = undefined;
    this.#commit = undefined;
    overlay.versions.release();
    if (overlay.mark !== undefined) this.#mark = Math.max(this.#mark, overlay.mark);
    this.#measure();
    this.#arm();
  }

  /** Reports only the first failure; later ones follow from it. */
  #fail(failure: MvccError): void {
    this.#commit = undefined;
    if (this.#failure !== undefined) return;
    this.#failure = failure;
    this.#logger.error("database failed", { path: this.#path, error: String(failure) });
    this.#options.onFailure(failure);
  }

  readonly #reportCorruption: DamageHandler = (what, cause) => {
    if (this.#isClosed) throw new BackendClosedError();
    // A read can meet a failed commit before the commit's own error arrives.
    const error = followsFailedCommit(cause)
      ? new BackendFailedError(`write to the disk of "${this.#path}"`, cause)
      : new StoreCorruptError(what, { path: this.#path, cause });
    this.#fail(error);
    throw error;
  };

  #measure(): void {
    const { sizeBytes, sizeInUseBytes } = this.#environment.sizes();
    this.#sizeBytes = sizeBytes;
    this.#sizeInUseBytes = sizeInUseBytes;
  }

  /** @throws BackendFailedError for good once a commit failed; BackendClosedError after `close`. */
  #assertUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isClosed) throw new BackendClosedError();
  }
}

const passedOnCodes = new Set<unknown>(["backend-foreign-file", "store-corrupt", "disk-full"]);

/** Handles damage in a file that is not in use yet: it is refused, and the backend is unharmed. */
function refusal(path: string): DamageHandler {
  return (what, cause) => {
    throw new StoreCorruptError(what, { path, cause });
  };
}

/** Opens a file that is there and may be a compact copy, so that it can be written to. */
async function openSafely(
  engine: DatabaseEngine,
  path: string,
  timers: Timers,
): Promise<DatabaseEnvironment> {
  await engine.checkStructure(path);
  const environment = await engine.open(path);
  try {
    await environment.startFreeList();
    await new CheckedDatabase(environment, refusal(path)).verify(smallBuckets, timers);
    return environment;
  } catch (error) {
    await environment.close();
    if (error instanceof StoreCorruptError) throw error;
    throw new BackendFailedError(`open database "${path}"`, error);
  }
}

/**
 * Creates an empty database under another name first. If the process died before the first flush,
 * the file might not be a valid database, and the next start would refuse it.
 */
async function createDatabase(
  files: FileSystem,
  engine: DatabaseEngine,
  path: string,
): Promise<void> {
  const temporary = temporaryPath(path);
  await (await engine.open(temporary)).close();
  await syncFile(files, temporary);
  await moveIntoPlace(files, temporary, path);
}

/** Where a new file grows before it takes the place of the old one. */
function temporaryPath(path: string): string {
  return `${path}.defragment`;
}

/** An overlay is committed as a whole, so never in the middle of a unit. */
function isWorthCommitting(overlay: Overlay): boolean {
  return overlay.writeCount > 0 && !overlay.hasOpenUnit;
}

function feed(
  environment: DatabaseEnvironment,
  overlay: Overlay,
  begin: OverlayPoint,
  end: OverlayPoint,
): void {
  overlay.versions.visit(begin.versions, end.versions, (main, sub, isTombstone, slab) => {
    sealVersion(slab, main, sub, isTombstone);
    environment.putVersion(main, sub, isTombstone, slab);
  });
  for (let at = begin.writes; at < end.writes; at++) {
    const write = overlay.writes[at];
    // All of this is one transaction, so only the last value of a row matters.
    if (write === undefined || write.next < end.writes) continue;
    const { bucket, key, value } = write;
    if (value === removedRow) environment.remove(bucket, key);
    else environment.put(bucket, key, sealRow(bucket, key, value));
  }
}
