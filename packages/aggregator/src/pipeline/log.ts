/**
 * One replica's copy of its shard set's log. An entry is written to the journal and applied at
 * once, before it is committed. A replica whose last entries were never committed therefore cannot
 * truncate them, and copies the leader's state instead.
 *
 * ```text
 * checkpoint ◄── synced ◄── written ◄── index        each is at most the one to its right
 *                      tail: [ … index ]             in memory, for followers
 * ```
 */
import {
  type Clock,
  type FileSystem,
  FileSystemError,
  type Logger,
  messageOf,
  nextTurn,
  type Runtime,
  sleep,
} from "@quorate/platform";
import { passThroughWindow } from "../model/flush.ts";
import { DiskWatch } from "../storage/disk-watch.ts";
import {
  type Config,
  type Entry,
  type LogRecord,
  needsSync,
  type Position,
  type Settings,
} from "../storage/entry.ts";
import { FlushQueue } from "../storage/flush-queue.ts";
import { Journal } from "../storage/journal.ts";
import type { TransferredState } from "../storage/saved-state.ts";
import {
  decodeRecord,
  encodeRecord,
  encodeState,
  StateFormatError,
} from "../storage/state-format.ts";
import { partsOfFlush } from "../storage/state-transfer.ts";
import { redoOldEntry } from "./old-journal.ts";
import { type LogHead, StateMachine } from "./state-machine.ts";
import { Tail } from "./tail.ts";

export interface LogOptions extends Settings {
  /** The instance's name in placements. */
  readonly id: string;
  /**
   * The data directory, which no other instance may use. Without one, nothing survives a restart.
   */
  readonly dataDirectory: string | undefined;
}

export interface LogDependencies extends Pick<Runtime, "timers" | "random"> {
  /** A clock whose wall time never jumps. */
  readonly clock: Clock;
  readonly files: FileSystem;
  readonly logger: Logger;
  /** The present rules and placement, for a state of an earlier release. */
  currentConfig(): Config;
}

/**
 * A checkpoint is due when replaying the journal would cost more than both `minWork` samples and
 * 1.5 samples per series, or when the journal exceeds `maxJournalBytes`. It then still waits until
 * the last one has taken no more than `checkpointShare` of the time.
 */
const minWork = 1_500_000;
const maxJournalBytes = 256 * 1024 * 1024;
const checkpointShare = 1 / 20;
const maxRecoveredBytes = 32 * 1024 * 1024;
/** The minimum time between two syncs. Entries that arrive in between share the next sync. */
const syncMillis = 25;

export class Log implements LogHead {
  /** Names this copy of the log in the in-sync set: the instance's id, and a random part. */
  replica = "";
  /** The position of the last entry. */
  term = 0;
  index = 0;
  /** The last entry that survives a crash of the process. */
  written = 0;
  /** Called whenever one of the indexes has grown. */
  onProgress: (() => void) | undefined;
  readonly tail: Tail = new Tail();
  readonly queue: FlushQueue;
  readonly #options: LogOptions;
  readonly #dependencies: LogDependencies;
  readonly #journal: Journal | undefined;
  readonly #disk: DiskWatch;
  #state: StateMachine;
  /** The indexes of the entries that wait for a sync, in order. */
  #unsynced: number[] = [];
  #isSyncing = false;
  /** After a failed write, the journal lacks an entry. Only a checkpoint repairs that. */
  #journalState: "whole" | "broken" | "mending" = "whole";
  /** The checkpoint or the replacement of the state that is under way. Never rejects. */
  #work: Promise<unknown> | undefined;
  /** Entries that wait for a snapshot to be read; undefined unless one is being read. */
  #deferred: Entry[] | undefined;
  #isFailing = false;
  /** The monotonic time before which the last checkpoint has had more than its share. */
  #restedMillis = -Infinity;

  private constructor(
    options: LogOptions,
    dependencies: LogDependencies,
    journal: Journal | undefined,
    queue: FlushQueue,
  ) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#journal = journal;
    this.queue = queue;
    this.#disk = new DiskWatch(
      options.dataDirectory ?? "",
      dependencies.files,
      dependencies.logger,
    );
    this.#state = this.#reset();
  }

  /**
   * Restores the log from the data directory. If that is damaged, the log begins empty.
   *
   * @throws StateFormatError if a later release wrote it; FileSystemError.
   */
  static async open(options: LogOptions, dependencies: LogDependencies): Promise<Log> {
    const { files, logger } = dependencies;
    const { dataDirectory: path } = options;
    const journal = path === undefined ? undefined : await Journal.open(files, path, logger);
    const place = path === undefined ? {} : { directory: `${path}/results` };
    const log = new Log(options, dependencies, journal, await FlushQueue.open(place, dependencies));
    if (journal !== undefined) await log.#recover(journal);
    return log;
  }

  get state(): StateMachine {
    return this.#state;
  }

  /** The highest index up to which all entries that need a sync have been synced. */
  get synced(): number {
    return Math.min(this.written, (this.#unsynced[0] ?? Infinity) - 1);
  }

  /**
   * Whether the state is empty: no leader has appended an entry, and no earlier release has left a
   * state.
   */
  get isEmpty(): boolean {
    return this.term === 0 && this.#state.shardSet === undefined;
  }

  /** The size of the last checkpoint that this process has written. */
  get checkpointBytes(): number {
    return this.#journal?.checkpointBytes ?? 0;
  }

  /** Why the data directory cannot be written; undefined if it can. */
  get diskProblem(): string | undefined {
    return this.#disk.problem;
  }

  /**
   * Appends an entry of this replica's own term. The caller must be {@link Log.idle} to begin an
   * operation.
   */
  append(term: number, entry: Entry): void {
    const logged = { term, index: this.index + 1, entry };
    this.#write(logged, encodeRecord(logged));
    this.#state.apply(entry, true);
    this.onProgress?.();
  }

  /**
   * Appends the leader's next entry.
   * @throws StateFormatError if it is not the next one, or cannot be read.
   */
  accept(encoded: Uint8Array): Entry {
    const logged = decodeRecord(encoded);
    if (!("entry" in logged) || logged.index !== this.index + 1)
      throw new StateFormatError(`Cannot append an entry: expected index ${this.index + 1}`);
    const { entry } = logged;
    this.#write(logged, encoded);
    const waits = entry.kind === "close" || entry.kind === "forget" || this.#deferred?.[0];
    if (this.#deferred !== undefined && waits) this.#deferred.push(entry);
    else this.#state.apply(entry, false);
    return entry;
  }

  /** Whether no checkpoint is being made, so that all entries are applied. */
  get isIdle(): boolean {
    return this.#work === undefined;
  }

  /**
   * Waits for the checkpoint that is being made. Another may have begun by the time the caller goes
   * on.
   */
  async idle(): Promise<void> {
    while (this.#work !== undefined) await this.#work;
  }

  /** Begins a checkpoint if one is due, or tests a disk that has failed. Call it at each tick. */
  maintain(): void {
    const { work, aggregation, isBusy } = this.#state;
    const isLong =
      work > Math.max(minWork, 1.5 * aggregation.seriesCount) ||
      (this.#journal?.sizeBytes ?? 0) > maxJournalBytes;
    const isDue = isLong && this.#dependencies.clock.monotonicMillis() >= this.#restedMillis;
    if (!this.isIdle || isBusy || !(isDue || this.#journalState !== "whole")) return;
    void this.#exclusively(async () => {
      try {
        if (this.#journalState === "whole" || (await this.#disk.probe())) await this.#checkpoint();
        this.#isFailing = false;
      } catch (error) {
        // A full disk may have room later. Any other error is a bug, and ends the process.
        if (!(error instanceof FileSystemError)) throw error;
        const fields = { reason: messageOf(error) };
        if (!this.#isFailing)
          this.#dependencies.logger.error("Cannot write to the data directory", fields);
        this.#isFailing = true;
      }
    });
  }

  /**
   * Makes a checkpoint for another replica. The checkpoint is streamed from disk, so it delays no
   * window.
   *
   * @param onPosition - Called at the moment of the snapshot, with the position of its last entry.
   * @returns The encoded parts of the state and of the queue; undefined if no checkpoint can be
   *   made just now.
   * @throws FileSystemError
   */
  async copy(
    onPosition: (position: Position) => void,
  ): Promise<AsyncGenerator<Uint8Array> | undefined> {
    if (!this.isIdle || this.#journal === undefined) return undefined;
    const journal = this.#journal;
    const queue = this.queue;
    return await this.#exclusively(async () => {
      const isMade = await this.#checkpoint(() =>
        onPosition({ term: this.term, index: this.index }),
      );
      if (!isMade) return undefined;
      const records = journal.checkpointRecords();
      // The file is opened at once, because the next checkpoint removes it.
      const first = await records.next();
      return (async function* () {
        try {
          if (first.done !== true) yield first.value;
          yield* records;
        } finally {
          await records.return(undefined);
        }
        for await (const flush of queue.all())
          for (const part of partsOfFlush(flush)) yield encodeState(part);
      })();
    });
  }

  /**
   * Replaces the state and the queue with those of another replica, or with nothing. The log is
   * empty if that fails, and gets a new name in any case.
   *
   * @throws FileSystemError; StateFormatError; the error of `parts`.
   */
  async replace(parts?: AsyncIterable<TransferredState>): Promise<void> {
    await this.#exclusively(async () => {
      await this.#clear();
      if (parts === undefined) return;
      try {
        const head = await this.#state.restore(parts, this.#dependencies.currentConfig());
        await this.#begin(head);
        await this.#checkpoint();
      } catch (error) {
        await this.#clear();
        throw error;
      }
    });
  }

  /**
   * Saves the state for a quick start.
   * @param keepsEntries - Whether to keep the journal instead, for followers.
   */
  async close(keepsEntries: boolean = false): Promise<void> {
    await this.#exclusively(async () => {
      if (!keepsEntries)
        await this.#checkpoint().catch((error: unknown) => {
          if (!(error instanceof FileSystemError)) throw error;
        });
      this.#unsynced = [];
      await this.#journal?.close();
      await this.queue.close();
    });
  }

  #reset(): StateMachine {
    const { random, clock } = this.#dependencies;
    this.replica = `${this.#options.id}/${random.nextBigUint64().toString(36)}`;
    this.#setPosition({ term: 0, index: 0 });
    return (this.#state = new StateMachine(this.#options, this.queue, clock));
  }

  #setPosition({ term, index }: Position): void {
    this.term = term;
    this.index = index;
    this.written = index;
    this.#unsynced = [];
    this.tail.reset({ term, index });
  }

  /**
   * Continues from a restored state. The state of an earlier release has no position and no table
   * of samples.
   */
  async #begin(head: Position | undefined): Promise<void> {
    if (head !== undefined) return this.#setPosition(head);
    for await (const flush of this.queue.all())
      if (flush.windowMillis === passThroughWindow) this.#state.remember(flush);
  }

  async #clear(): Promise<void> {
    this.#reset();
    this.#journalState = "broken";
    await this.#checkpoint(undefined, false);
    await this.queue.clear();
  }

  async #recover(journal: Journal): Promise<void> {
    const { logger, currentConfig } = this.#dependencies;
    const state = this.#state;
    let head: LogHead | undefined;
    try {
      head = await state.restore(journal.checkpoint(), currentConfig());
      await this.#begin(head);
      this.replica = head?.replica ?? this.replica;
      const lastValues = new Map<string, number>();
      for await (const encoded of journal.records()) {
        const logged = decodeRecord(encoded);
        if (!("entry" in logged)) await redoOldEntry(state, logged, lastValues);
        // Skip other entries: earlier ones are in the checkpoint, and later ones follow a failed
        // write or power cut.
        else if (logged.index === this.index + 1) {
          this.#keep(logged, encoded);
          this.written = logged.index;
          state.apply(logged.entry, false);
          // A follower may lack the last entries, and cannot copy the state while the store is
          // away.
          while (this.tail.sizeBytes > maxRecoveredBytes) this.tail.trim(this.tail.baseIndex + 1);
        }
      }
    } catch (error) {
      if (!(error instanceof StateFormatError) || error.isLater) throw error;
      const outcome = "it copies the state of a replica; without one, open windows are lost";
      logger.error("The state of this instance is damaged", { reason: messageOf(error), outcome });
      head = undefined;
      this.#reset();
    }
    await (head === undefined ? this.#checkpoint() : journal.rotate());
  }

  /** Makes an entry the last one, before it is applied. */
  #keep({ term, index, entry }: LogRecord, encoded: Uint8Array): void {
    this.term = term;
    this.index = index;
    this.tail.push({ term, index, encoded });
    const { config } = this.#state;
    // Replicas of two releases differ after the same entries, so none may continue from before.
    if (entry.kind === "config" && config !== undefined && config.version !== entry.config.version)
      this.tail.trim(index);
  }

  #write(logged: LogRecord, encoded: Uint8Array): void {
    const { index, entry } = logged;
    this.#keep(logged, encoded);
    if (this.#journalState === "broken") return;
    try {
      this.#journal?.append(encoded);
    } catch (error) {
      return this.#fail(error);
    }
    if (this.#journalState === "whole") this.written = index;
    if (this.#journal === undefined || !needsSync(entry)) return;
    this.#unsynced.push(index);
    if (!this.#isSyncing) void this.#sync(this.#journal);
  }

  #fail(error: unknown): void {
    if (!(error instanceof FileSystemError)) throw error;
    this.#journalState = "broken";
    this.#disk.fail(error);
  }

  async #sync(journal: Journal): Promise<void> {
    const { timers } = this.#dependencies;
    this.#isSyncing = true;
    while (this.#unsynced.length > 0 && this.#journalState !== "broken") {
      const unsynced = this.#unsynced;
      const count = this.#unsynced.length;
      const paused = sleep(timers, syncMillis);
      try {
        await journal.sync();
        unsynced.splice(0, count);
      } catch (error) {
        this.#fail(error);
      }
      this.onProgress?.();
      // Skip the pause for a lone sender that waits for each response, since no other entry could
      // share the sync.
      if (count > 1 || this.#unsynced.length > 0) await paused;
    }
    this.#isSyncing = false;
  }

  async #exclusively<Result>(work: () => Promise<Result>): Promise<Result> {
    while (this.#work !== undefined) await this.#work;
    const result = work().finally(() => (this.#work = undefined));
    this.#work = result.catch(() => undefined);
    return await result;
  }

  /**
   * @returns False if an operation was under way, so that nothing was saved.
   * @throws FileSystemError
   */
  async #checkpoint(onSnapshot?: () => void, keepsQueue = true): Promise<boolean> {
    const journal = this.#journal;
    if (journal === undefined) return ((this.#journalState = "whole"), true);
    if (!this.#state.isBusy) await journal.rotate();
    const state = this.#state;
    if (state.isBusy) return false;
    const { replica, term, index } = this;
    const deferred: Entry[] = (this.#deferred = []);
    const resume = (): void => {
      this.#deferred = undefined;
      for (const entry of deferred.splice(0)) state.apply(entry, false);
    };
    if (this.#journalState === "broken") {
      this.#journalState = "mending";
      this.#unsynced = [];
    }
    onSnapshot?.();
    try {
      const parts = state.snapshot({ replica, term, index });
      await journal.save(this.#slowly(parts, resume, keepsQueue), this.#dependencies.timers);
    } catch (error) {
      if (this.#journalState === "mending") this.#journalState = "broken";
      throw error;
    } finally {
      resume();
    }
    if (this.#journalState !== "mending") return true;
    this.#journalState = "whole";
    this.written = this.index;
    this.#disk.mend();
    this.onProgress?.();
    return true;
  }

  /**
   * Yields the parts of a snapshot with turns in between, and then saves the flushes that only the
   * journal has.
   */
  async *#slowly(
    parts: Iterable<TransferredState>,
    onRead: () => void,
    keepsQueue: boolean,
  ): AsyncGenerator<TransferredState> {
    const { clock, timers } = this.#dependencies;
    const beginMillis = clock.monotonicMillis();
    let turnsMillis = 0;
    let blocks = 0;
    for (const part of parts) {
      yield part;
      // Blocks are quick to write, and input that arrives during a pause must be replayed after a
      // crash.
      if (part.part === "block" && ++blocks % 4 !== 0) continue;
      const pausedMillis = clock.monotonicMillis();
      await nextTurn(timers);
      turnsMillis += clock.monotonicMillis() - pausedMillis;
    }
    const ownMillis = clock.monotonicMillis() - beginMillis - turnsMillis;
    this.#restedMillis = beginMillis + ownMillis / checkpointShare;
    onRead();
    if (keepsQueue && !(await this.queue.save()))
      throw new FileSystemError("write", `${this.#options.dataDirectory}/results`, "EIO");
  }
}
