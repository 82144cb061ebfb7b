/**
 * Saves a snapshot to a directory at intervals, and deletes the oldest:
 *
 * ```text
 * one-2026-12-19T03-00-00Z.db    deleted, with --backup-count=2
 * one-2026-12-20T03-00-00Z.db
 * one-2026-12-21T03-00-00Z.db
 * ```
 *
 * They are files as `etcdctl snapshot save` writes them. A restart does not reset the interval,
 * which counts from the time in the last file name. Files dated in the future are neither counted
 * nor deleted, because either they or the clock may be wrong.
 *
 * `.one.last` has the cluster, the revision and the members' URLs of the last backup. If the
 * member's data do not continue that backup, as after all disks were lost, the earlier backups are
 * moved aside and never deleted. That record is written beside a backup before the backup gets its
 * name, and then renamed, so a power cut leaves no backup of which nothing is known.
 */
import { stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { haveDiverged, type Member, urlPairsOf } from "@quorate/member";
import { maxReserveBytes, requireFreeSpace } from "@quorate/mvcc";
import type {
  Clock,
  Counter,
  FileHandle,
  FileSystem,
  Gauge,
  Logger,
  Timer,
  Timers,
} from "@quorate/platform";
import {
  BackupCommand,
  type BackupCommandMeter,
  type BackupCommandOptions,
  pendingSuffix,
} from "./backup-command.ts";
import {
  type BackupFile,
  listBackupFiles,
  nameOfTime,
  pathOfLast,
  readLast,
  readRecord,
  recordSuffix,
  type Saved,
  writeRecord,
} from "./backup-files.ts";
import { streamEtcdSnapshot, writeAt, type SnapshotSource } from "./etcd-database.ts";

/** Where to, how often, and how many are kept. */
export interface BackupOptions {
  readonly directory: string;
  readonly intervalMillis: number;
  readonly count: number;
  /** @default nothing runs after a backup */
  readonly command?: BackupCommandOptions | undefined;
  /** The member's own directories, whose disks a backup must not fill. @default none */
  readonly memberDirectories?: readonly string[];
}

/** What is measured about backups. */
export interface BackupMeter {
  readonly intervalSeconds: Gauge;
  /** Unix time of the newest backup. */
  readonly lastSuccessSeconds: Gauge;
  readonly failures: Counter;
  /** @default not measured */
  readonly command?: BackupCommandMeter;
}

/** What backups run on. */
export interface BackupRuntime {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly fileSystem: FileSystem;
  readonly meter: BackupMeter;
}

type BackupSource = SnapshotSource &
  Pick<Member, "hasJoined" | "isQuarantined" | "readIndex"> &
  Partial<Pick<Member, "clusterId" | "memberId" | "recentHistory">>;

/** Follows the name of a backup that is being written. */
const partSuffix = ".part";
/**
 * The pause after a failure. It is also the longest wait, so that a step of the clock is noticed.
 */
const retryMillis = 60_000;
/** A file is flushed in steps, because one large flush holds up those of the log. */
const syncStepBytes = 8 * 1024 * 1024;

/** The scheduled backups of one member. */
export class ScheduledBackups {
  readonly #options: BackupOptions;
  readonly #name: string;
  readonly #member: BackupSource;
  readonly #runtime: BackupRuntime;
  readonly #closed = new AbortController();
  readonly #command: BackupCommand | undefined;
  #isFirstLook = true;
  /** Whether the newest backup may be from a time when authentication was off. */
  #isLastOpen = false;
  #timer: Timer | undefined;
  #saving: Promise<void> = Promise.resolve();

  /** @param name - The member's name, with which its files begin. */
  constructor(options: BackupOptions, name: string, member: BackupSource, runtime: BackupRuntime) {
    this.#options = options;
    this.#name = name;
    this.#member = member;
    this.#runtime = runtime;
    const forCommand = { ...runtime, meter: runtime.meter.command, signal: this.#closed.signal };
    this.#command = options.command && new BackupCommand(options.command, forCommand);
    runtime.meter.intervalSeconds.set(options.intervalMillis / 1000);
    this.#wait(0);
  }

  /** Ends a snapshot that is being written, which leaves nothing behind, and the command. */
  async close(): Promise<void> {
    this.#closed.abort();
    this.#timer?.cancel();
    await Promise.all([this.#saving, this.#command?.close()]);
  }

  get #clusterId(): string {
    return (this.#member.clusterId ?? 0n).toString(16);
  }

  get #position(): Saved {
    const { state, memberId, recentHistory: history } = this.#member;
    const { appliedIndex, store } = state;
    const position = { clusterId: this.#clusterId, revision: store.currentRevision, appliedIndex };
    return { ...position, memberId: memberId?.toString(16), history };
  }

  #wait(millis: number): void {
    if (this.#closed.signal.aborted) return;
    const { timers, logger, meter } = this.#runtime;
    this.#timer = timers.setTimer(Math.min(millis, retryMillis), () => {
      this.#saving = this.#saveIfDue().then(
        (leftMillis) => this.#wait(leftMillis),
        (error: unknown) => {
          if (this.#closed.signal.aborted) return;
          logger.error("cannot save a backup", { error: String(error) });
          meter.failures.add();
          this.#wait(this.#options.intervalMillis);
        },
      );
    });
  }

  /** @returns Milliseconds until the next one. */
  async #saveIfDue(): Promise<number> {
    const { directory, intervalMillis, count } = this.#options;
    const { clock, fileSystem, logger, meter } = this.#runtime;
    await fileSystem.makeDirectory(directory);
    await this.#adoptInterrupted();
    const finished = await this.#tidy();
    const now = clock.wallMillis();
    const earlier = finished.filter(({ atMillis }) => atMillis <= now);
    const last = earlier.at(-1);
    meter.lastSuccessSeconds.set((last?.atMillis ?? 0) / 1000);
    const left = last === undefined ? 0 : last.atMillis + intervalMillis - now;
    const hasUsers = this.#member.state.auth.isEnabled;
    this.#isLastOpen ||= this.#member.hasJoined && !hasUsers;
    const before = await readLast(fileSystem, directory, this.#name);
    const isCurrent = this.#member.hasJoined && !this.#member.isRestoring;
    const isForeign = before !== undefined && (!isCurrent || isOfOtherData(before, this.#position));
    // A recovered cluster needs a backup of its own at once, and so does one whose last backup
    // lacks its users.
    if (left > 0 && !isForeign && !(this.#isLastOpen && hasUsers)) return left;
    // One that is still joining has nothing to save.
    if (!this.#member.hasJoined || this.#member.isRestoring) return 1_000;
    // Names have whole seconds, so a second backup within one would overwrite the first.
    if (last !== undefined && now < last.atMillis + 1_000) return last.atMillis + 1_000 - now;
    for (const { path } of finished.slice(earlier.length))
      logger.warn("a backup is dated in the future; check the clock, or delete the file", { path });
    const backup = { path: join(directory, `${this.#name}-${nameOfTime(now)}.db`), atMillis: now };
    await this.#save(backup.path);
    this.#isLastOpen = !hasUsers;
    meter.lastSuccessSeconds.set(Math.floor(now / 1000));
    const own = (await this.#adopt(backup, earlier)) ? [] : earlier;
    const surplus = own.slice(0, Math.max(0, own.length + 1 - count));
    for (const { path } of surplus) {
      // One that the command is reading is deleted after a later backup.
      if (this.#command?.release(path) === false) continue;
      await fileSystem.remove(path);
      await fileSystem.remove(path + pendingSuffix);
    }
    return intervalMillis;
  }

  /** Finishes what a failure has interrupted after a backup got its name. */
  async #adoptInterrupted(): Promise<void> {
    const { directory } = this.#options;
    const files = await listBackupFiles(this.#runtime.fileSystem, directory, this.#name);
    const backups = files.filter(({ suffix }) => suffix === "");
    const paths = new Set(files.map(({ path }) => path));
    const backup = backups.find(({ path }) => paths.has(path + recordSuffix));
    if (backup !== undefined) await this.#adopt(backup, backups.slice(0, backups.indexOf(backup)));
  }

  /**
   * Makes a new backup the last one, and moves earlier ones aside if they are of other data.
   * @returns Whether they are.
   */
  async #adopt(
    backup: Pick<BackupFile, "path" | "atMillis">,
    earlier: readonly BackupFile[],
  ): Promise<boolean> {
    const { fileSystem, logger } = this.#runtime;
    const { directory } = this.#options;
    const last = await readLast(fileSystem, directory, this.#name);
    const saved = await readRecord(fileSystem, backup.path + recordSuffix);
    const isOther = last !== undefined && saved !== undefined && isOfOtherData(last, saved);
    if (isOther && earlier.length > 0) {
      const aside = join(directory, `before-${nameOfTime(backup.atMillis)}`);
      await fileSystem.makeDirectory(aside);
      for (const { path } of earlier) {
        this.#command?.release(path);
        await fileSystem.rename(path, join(aside, basename(path)));
      }
      await fileSystem.syncDirectory(aside);
      logger.warn("earlier backups are of another cluster or of newer data; moved them aside", {
        path: aside,
      });
    }
    await fileSystem.rename(backup.path + recordSuffix, pathOfLast(directory, this.#name));
    await fileSystem.syncDirectory(directory);
    return isOther;
  }

  /**
   * Deletes what a failure has left, and resumes the command. @returns The backups, oldest first.
   */
  async #tidy(): Promise<readonly BackupFile[]> {
    const { fileSystem } = this.#runtime;
    const { directory } = this.#options;
    const files = await listBackupFiles(fileSystem, directory, this.#name);
    const backups = files.filter(({ suffix }) => suffix === "");
    const markers = new Map(backups.map(({ path }) => [path + pendingSuffix, path]));
    for (const { path, suffix } of files) {
      if (suffix !== "" && !markers.has(path)) await fileSystem.remove(path);
    }
    if (this.#isFirstLook && this.#command !== undefined) {
      const pending = files.flatMap(({ path }) => markers.get(path) ?? []);
      // A new command runs on the newest backup, so that a mistake in it does not stay hidden until
      // the next.
      const isNew = (await readLast(fileSystem, directory, this.#name))?.hasCommand !== true;
      const newest = isNew ? backups.slice(-1) : [];
      this.#command.add([...pending, ...newest.map(({ path }) => path)]);
    }
    this.#isFirstLook = false;
    return backups;
  }

  /** Writes a backup, and the record of what it holds at least. */
  async #save(path: string): Promise<void> {
    const { fileSystem, logger } = this.#runtime;
    const { signal } = this.#closed;
    const member = this.#member;
    // Its backups would displace those from before the damage.
    if (member.isQuarantined)
      throw new Error("Cannot write a snapshot: the data of this member differ from the others'");
    await whenCurrent(member, signal);
    const saved = this.#position;
    const unfinished = path + partSuffix;
    const file = await fileSystem.open(unfinished, "create");
    try {
      const size = await this.#write(file);
      await file.datasync();
      const hasCommand = this.#command !== undefined;
      if (hasCommand) {
        await (await fileSystem.open(path + pendingSuffix, "create-or-truncate")).close();
      }
      const urls = urlPairsOf(member.state.members.members);
      await writeRecord(fileSystem, path + recordSuffix, { ...saved, urls, hasCommand });
      await fileSystem.rename(unfinished, path);
      this.#command?.add([path]);
      // Older backups are deleted next, so this one must not lose its name in a power cut.
      await fileSystem.syncDirectory(this.#options.directory);
      logger.info("saved a backup", { path, sizeBytes: size });
    } finally {
      await file.close();
      await fileSystem.remove(unfinished);
    }
  }

  async #write(file: FileHandle): Promise<number> {
    const { fileSystem, timers } = this.#runtime;
    const { directory, memberDirectories = [] } = this.#options;
    const reserveBytes = (await isOnDiskOf(directory, memberDirectories)) ? maxReserveBytes : 0;
    const claim = { action: "write a snapshot", path: directory, reserveBytes };
    const options = { timers, signal: this.#closed.signal };
    let position = 0;
    let stepEnd = 0;
    return streamEtcdSnapshot(this.#member, options, async ({ bytes, remainingBytes }) => {
      if (position >= stepEnd) {
        if (position > 0) await file.datasync();
        const neededBytes = bytes.length + remainingBytes;
        await requireFreeSpace(fileSystem, { ...claim, neededBytes });
        stepEnd = position + syncStepBytes;
      }
      await writeAt(file, bytes, position);
      position += bytes.length;
    });
  }
}

/** Whether the current data do not continue the history of a backup. */
function isOfOtherData(last: Saved, present: Saved): boolean {
  return (
    last.clusterId !== present.clusterId ||
    last.revision > present.revision ||
    haveDiverged(last.history, present.history)
  );
}

async function isOnDiskOf(path: string, others: readonly string[]): Promise<boolean> {
  for (const other of others) if ((await stat(other)).dev === (await stat(path)).dev) return true;
  return false;
}

/** A member that is cut off would save the same old data every day, as if all were well. */
function whenCurrent(member: BackupSource, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(new Error("Cannot write a snapshot: the member is stopping"));
    signal.addEventListener("abort", abort);
    member.readIndex((failure) => {
      signal.removeEventListener("abort", abort);
      if (failure === undefined) resolve();
      else reject(new Error(`Cannot write a snapshot: no quorum confirms the data (${failure})`));
    });
  });
}
