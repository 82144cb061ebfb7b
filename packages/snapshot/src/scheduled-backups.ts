/**
 * Saves a snapshot to a directory at intervals, and deletes the oldest:
 *
 * ```text
 * one-2026-12-19T03-00-00Z.db    deleted, with --backup-count=2
 * one-2026-12-20T03-00-00Z.db
 * one-2026-12-21T03-00-00Z.db
 * ```
 *
 * They are files as `etcdctl snapshot save` writes them. A restart does not begin the interval anew:
 * the time in the last name counts. Files dated in the future are neither counted nor deleted,
 * because either they or the clock may be wrong.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import type { Member } from "@quorate/member";
import type { Clock, Counter, FileSystem, Gauge, Logger, Timer, Timers } from "@quorate/platform";
import { chunksOf, writeAt, writeEtcdDatabase, type SnapshotSource } from "./etcd-database.ts";

/** Where to, how often, and how many are kept. */
export interface BackupOptions {
  readonly directory: string;
  readonly intervalMillis: number;
  readonly count: number;
}

/** What is measured about backups. */
export interface BackupMeter {
  readonly intervalSeconds: Gauge;
  /** Unix time of the newest backup. */
  readonly lastSuccessSeconds: Gauge;
  readonly failures: Counter;
}

/** What backups run on. */
export interface BackupRuntime {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly fileSystem: FileSystem;
  readonly meter: BackupMeter;
}

type BackupSource = SnapshotSource & Pick<Member, "hasJoined" | "isQuarantined" | "readIndex">;

interface BackupFile {
  readonly path: string;
  readonly atMillis: number;
  readonly isUnfinished: boolean;
}

/** After a failure. Also the longest wait, so that a step of the clock is noticed. */
const retryMillis = 60_000;

/** See the head of the file. */
export class ScheduledBackups {
  readonly #options: BackupOptions;
  readonly #name: string;
  readonly #member: BackupSource;
  readonly #runtime: BackupRuntime;
  readonly #closed = new AbortController();
  #timer: Timer | undefined;
  #saving: Promise<void> = Promise.resolve();

  /** @param name - Of the member, with which its files begin. */
  constructor(options: BackupOptions, name: string, member: BackupSource, runtime: BackupRuntime) {
    this.#options = options;
    this.#name = name;
    this.#member = member;
    this.#runtime = runtime;
    runtime.meter.intervalSeconds.set(options.intervalMillis / 1000);
    this.#wait(0);
  }

  /** Ends a snapshot that is being written; it leaves nothing behind. */
  async close(): Promise<void> {
    this.#closed.abort();
    this.#timer?.cancel();
    await this.#saving;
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
    const files = await this.#list();
    for (const { path, isUnfinished } of files) if (isUnfinished) await fileSystem.remove(path);
    const now = clock.wallMillis();
    const finished = files.filter(({ isUnfinished }) => !isUnfinished);
    const earlier = finished.filter(({ atMillis }) => atMillis <= now);
    const last = earlier.at(-1);
    meter.lastSuccessSeconds.set((last?.atMillis ?? 0) / 1000);
    const left = last === undefined ? 0 : last.atMillis + intervalMillis - now;
    if (left > 0) return left;
    // One that is still joining has nothing to save.
    if (!this.#member.hasJoined || this.#member.isRestoring) return 1_000;
    for (const { path } of finished.slice(earlier.length))
      logger.warn("a backup is dated in the future; check the clock, or delete the file", { path });
    await this.#save(join(directory, `${this.#name}-${nameOfTime(now)}.db`));
    meter.lastSuccessSeconds.set(Math.floor(now / 1000));
    const surplus = earlier.slice(0, Math.max(0, earlier.length + 1 - count));
    for (const { path } of surplus) await fileSystem.remove(path);
    return intervalMillis;
  }

  async #save(path: string): Promise<void> {
    const { fileSystem, timers, logger } = this.#runtime;
    const { signal } = this.#closed;
    const member = this.#member;
    // Its backups would displace those from before the damage.
    if (member.isQuarantined)
      throw new Error("Cannot write a snapshot: the data of this member differ from the others'");
    await whenCurrent(member, signal);
    const unfinished = `${path}.part`;
    const file = await fileSystem.open(unfinished, "create");
    try {
      const size = await writeEtcdDatabase(member, file, { timers, signal });
      const hash = createHash("sha256");
      for await (const chunk of chunksOf(file, size)) {
        signal.throwIfAborted();
        hash.update(chunk);
      }
      await writeAt(file, hash.digest(), size);
      await file.datasync();
      await fileSystem.rename(unfinished, path);
      // Older backups are deleted next, so this one must not lose its name in a power cut.
      await fileSystem.syncDirectory(this.#options.directory);
      logger.info("saved a backup", { path, sizeBytes: size });
    } finally {
      await file.close();
      await fileSystem.remove(unfinished);
    }
  }

  /** The files of this member, oldest first. */
  async #list(): Promise<readonly BackupFile[]> {
    const { directory } = this.#options;
    const names = await this.#runtime.fileSystem.list(directory);
    return names
      .filter((name) => name.startsWith(`${this.#name}-`))
      .flatMap((name) => {
        const time = name.slice(this.#name.length + 1);
        const [, day = "", clock = "", part] = namePattern.exec(time) ?? [];
        const atMillis = Date.parse(`${day}T${clock.replaceAll("-", ":")}Z`);
        if (Number.isNaN(atMillis)) return [];
        return [{ path: join(directory, name), atMillis, isUnfinished: part !== undefined }];
      })
      .toSorted((one, other) => one.atMillis - other.atMillis);
  }
}

const namePattern = /^(\d{4}-\d\d-\d\d)T(\d\d-\d\d-\d\d)Z\.db(\.part)?$/;

/** `2026-12-20T03-00-00Z`: no file system objects to it. */
function nameOfTime(millis: number): string {
  return `${new Date(millis).toISOString().slice(0, 19).replaceAll(":", "-")}Z`;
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
