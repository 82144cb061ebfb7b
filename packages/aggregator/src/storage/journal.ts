/**
 * The files from which an instance recovers after a crash: a checkpoint, and the entries of the log
 * since then.
 *
 * ```text
 * state-3      the whole state, from just after journal-3 was begun
 * journal-3    entries, in order
 * ```
 *
 * When the journal has grown large, the next pair is begun and the old pair removed. A new state
 * counts only once it is complete; until then, recovery uses the previous state and both journals.
 *
 * An entry survives a crash of the process once it is appended, and one of the machine after a
 * sync.
 */
import { dirname } from "node:path";
import type { FileLock, FileSystem, Logger, Timers } from "@quorate/platform";
import { inTurns } from "../model/in-turns.ts";
import type { TransferredState } from "./saved-state.ts";
import { readRecords, RecordWriter, type Rest } from "./record-file.ts";
import { decodeState, encodeStateChunks, StateFormatError } from "./state-format.ts";

/** Reads and writes the checkpoints and journal files of one data directory, which it locks. */
export class Journal {
  /** The size of the last checkpoint that this process has written. */
  checkpointBytes = 0;
  readonly #files: FileSystem;
  readonly #directory: string;
  readonly #lock: FileLock;
  readonly #logger: Logger;
  /** The numbers of the last complete checkpoint, and of the newest journal file. */
  #saved: number;
  #newest: number;
  /**
   * The journal files that this process has begun since the last checkpoint. The last one is being
   * written.
   */
  #writers: readonly RecordWriter[] = [];
  #isDirectorySynced = false;
  /** The number of checkpoints that are being read, such as for a copy to another replica. */
  #readers = 0;
  /** The sync that is under way; a file must not be closed meanwhile. Never rejects. */
  #syncing: Promise<unknown> = Promise.resolve();

  private constructor(
    files: FileSystem,
    directory: string,
    lock: FileLock,
    logger: Logger,
    names: readonly string[],
  ) {
    this.#logger = logger;
    this.#files = files;
    this.#directory = directory;
    this.#lock = lock;
    this.#saved = Math.max(0, ...numbersOf(names, "state"));
    this.#newest = Math.max(this.#saved, ...numbersOf(names, "journal"));
  }

  /**
   * Locks the directory and removes unfinished checkpoints.
   * @throws Error if another process uses it.
   */
  static async open(files: FileSystem, directory: string, logger: Logger): Promise<Journal> {
    await files.makeDirectory(directory);
    // A parent that cannot be read is somebody else's, who has made the directory beforehand.
    await files.syncDirectory(dirname(directory)).catch(() => undefined);
    const lock = await files.lock(`${directory}/lock`);
    if (lock === undefined) {
      throw new Error(
        `Cannot use data directory "${directory}": another process does, expected one for each`,
      );
    }
    const names = await files.list(directory);
    for (const name of names.filter((each) => each.endsWith(partSuffix))) {
      logger.warn("Removed a state that was not completely written", { name });
      await files.remove(`${directory}/${name}`);
    }
    return new Journal(files, directory, lock, logger, names);
  }

  /**
   * Yields the encoded parts of the last checkpoint; nothing in a new directory.
   * @throws {@link StateFormatError}
   */
  async *checkpointRecords(): AsyncGenerator<Uint8Array> {
    const path = this.#path("state", this.#saved);
    if ((await this.#files.stat(path)) === undefined) return;
    this.#readers += 1;
    try {
      // A checkpoint is synced before it is renamed, so an incomplete record is damage and not a
      // crash.
      yield* readRecords(this.#files, path, (rest) => damaged(path, rest));
    } finally {
      this.#readers -= 1;
    }
  }

  /** Yields the parts of the last checkpoint, and those of format 3's file of admitted series. */
  async *checkpoint(): AsyncGenerator<TransferredState> {
    for await (const record of this.checkpointRecords()) yield decodeState(record);
    const path = `${this.#directory}/${placesName}`;
    if ((await this.#files.stat(path)) === undefined) return;
    const onRest = (): void =>
      this.#logger.warn("Some series that budgets have admitted are lost", { path });
    for await (const record of readRecords(this.#files, path, onRest)) yield decodeState(record);
  }

  /**
   * Yields the encoded entries of all journal files that the last checkpoint needs.
   * @throws {@link StateFormatError}
   */
  async *records(): AsyncGenerator<Uint8Array> {
    const numbers = numbersOf(await this.#files.list(this.#directory), "journal");
    for (const number of numbers.filter((each) => each >= this.#saved).sort((a, b) => a - b)) {
      const path = this.#path("journal", number);
      yield* readRecords(this.#files, path, (rest) => {
        if (rest.kind === "damaged") damaged(path, rest);
        this.#logger.warn("The journal ends within a record, which is left out", { path, ...rest });
      });
    }
  }

  /** The size of the journal file that is being written. */
  get sizeBytes(): number {
    return this.#writers.at(-1)?.sizeBytes ?? 0;
  }

  /** @throws FileSystemError, after which nothing more may be appended to this file. */
  append(record: Uint8Array): void {
    this.#writers.at(-1)?.append([record]);
  }

  /**
   * Makes all that was appended so far survive a power cut. Calls must not overlap.
   * @throws FileSystemError
   */
  async sync(): Promise<void> {
    const synced = this.#sync(this.#writers, !this.#isDirectorySynced);
    this.#isDirectorySynced = true;
    this.#syncing = synced.catch(() => (this.#isDirectorySynced = false));
    await synced;
  }

  /** Begins the next journal file. Call it before the first `append`. @throws FileSystemError */
  async rotate(): Promise<void> {
    const writer = await RecordWriter.create(this.#files, this.#path("journal", ++this.#newest));
    this.#writers = [...this.#writers, writer];
    this.#isDirectorySynced = false;
  }

  /**
   * Writes a checkpoint, and removes the files that it replaces.
   *
   * @param parts - A state from after the last {@link Journal.rotate}. Entries may be appended
   *   while it is read.
   * @throws FileSystemError
   */
  async save(parts: AsyncIterable<TransferredState>, timers: Timers): Promise<void> {
    const files = this.#files;
    const number = this.#newest;
    const path = this.#path("state", number);
    const writer = await RecordWriter.create(files, `${path}${partSuffix}`);
    try {
      for await (const part of parts)
        await inTurns(timers, writer.appendInSteps(encodeStateChunks(part)));
      await writer.datasync();
      await writer.close();
      await files.rename(`${path}${partSuffix}`, path);
    } catch (error) {
      await writer.close().catch(() => undefined);
      await files.remove(`${path}${partSuffix}`).catch(() => undefined);
      throw error;
    }
    await files.syncDirectory(this.#directory);
    this.#saved = number;
    this.checkpointBytes = writer.sizeBytes;
    await this.#closeAllBut(1);
    for (const name of await files.list(this.#directory)) {
      const [found = number] = [...numbersOf([name], "state"), ...numbersOf([name], "journal")];
      // A gradual removal would cut the file under its reader.
      const isGradual = this.#readers === 0 || !name.startsWith("state");
      if (found < number || name === placesName)
        await files.remove(`${this.#directory}/${name}`, isGradual);
    }
  }

  async close(): Promise<void> {
    await this.#closeAllBut(0);
    await this.#lock.release();
  }

  async #sync(writers: readonly RecordWriter[], hasNewFile: boolean): Promise<void> {
    for (const writer of writers) await writer.datasync();
    if (hasNewFile) await this.#files.syncDirectory(this.#directory);
  }

  async #closeAllBut(count: number): Promise<void> {
    const closed = this.#writers.slice(0, this.#writers.length - count);
    this.#writers = this.#writers.slice(closed.length);
    await this.#syncing;
    for (const writer of closed) await writer.close();
  }

  #path(kind: "state" | "journal", number: number): string {
    return `${this.#directory}/${kind}-${number}`;
  }
}

/** The suffix of a checkpoint that is still being written. */
const partSuffix = ".part";
const placesName = "budget-places";

function damaged(path: string, { offset }: Rest): never {
  throw new StateFormatError(`Cannot read "${path}": it is damaged at byte ${offset}`);
}

function numbersOf(names: readonly string[], kind: string): readonly number[] {
  return names.flatMap((name) => {
    const match = new RegExp(`^${kind}-(\\d{1,15})$`).exec(name);
    return match === null ? [] : [Number(match[1])];
  });
}
