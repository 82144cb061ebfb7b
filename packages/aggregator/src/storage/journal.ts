/**
 * The files from which an instance recovers after a crash: a checkpoint, and all input since then.
 *
 * ```text
 * state-3      the whole state at the moment when journal-3 was begun
 * journal-3    the batches ingested and the windows closed since, in order
 * ```
 *
 * When the journal has grown large, the next pair is begun and the old pair removed. A new state counts
 * only once it is complete; until then, recovery uses the previous state and both journals.
 *
 * Input is written before it is acknowledged, but not synced. So it survives a crash of the process, but
 * not of the machine; replicas protect against that.
 */
import type { FileLock, FileSystem, Logger } from "@quorate/platform";
import type { SavedState } from "./saved-state.ts";
import { readRecords, RecordWriter, type Rest } from "./record-file.ts";
import {
  decodeEntry,
  decodeState,
  encodeEntry,
  encodeStateChunks,
  StateFormatError,
  type JournalEntry,
} from "./state-format.ts";

/** An item that recovery reads: first the parts of the checkpoint, then the journal's entries. */
export type JournalPart = { readonly kind: "state"; readonly state: SavedState } | JournalEntry;

/** Reads and writes the checkpoints and journal files of one data directory, which it locks. */
export class Journal {
  readonly #files: FileSystem;
  readonly #directory: string;
  readonly #lock: FileLock;
  readonly #logger: Logger;
  #number: number;
  #writer: RecordWriter | undefined;

  private constructor(
    files: FileSystem,
    directory: string,
    lock: FileLock,
    logger: Logger,
    number: number,
  ) {
    this.#logger = logger;
    this.#files = files;
    this.#directory = directory;
    this.#lock = lock;
    this.#number = number;
  }

  /** Locks the directory and removes unfinished checkpoints. @throws Error if another process uses it. */
  static async open(files: FileSystem, directory: string, logger: Logger): Promise<Journal> {
    await files.makeDirectory(directory);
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
    return new Journal(files, directory, lock, logger, Math.max(0, ...numbersOf(names, "state")));
  }

  /**
   * Yields the last checkpoint and every entry after it; nothing in a new directory.
   *
   * @throws {@link StateFormatError} for damage, or records of a later version.
   */
  async *read(): AsyncGenerator<JournalPart> {
    const damaged = (path: string, { offset }: Rest): never => {
      throw new StateFormatError(`Cannot read "${path}": it is damaged at byte ${offset}`);
    };
    const statePath = this.#path("state", this.#number);
    if ((await this.#files.stat(statePath)) !== undefined) {
      // A checkpoint is synced before it is renamed, so an incomplete record is damage and not a crash.
      const onRest = (rest: Rest): never => damaged(statePath, rest);
      for await (const record of readRecords(this.#files, statePath, onRest)) {
        const state = decodeState(record);
        if (state.part === "results" || state.part === "waiting" || state.part === "totals")
          continue;
        if (state.part !== "places") yield { kind: "state", state };
      }
    }
    const numbers = numbersOf(await this.#files.list(this.#directory), "journal");
    for (const number of numbers.filter((each) => each >= this.#number).sort((a, b) => a - b)) {
      const path = this.#path("journal", number);
      const onRest = (rest: Rest): void => {
        if (rest.kind === "damaged") damaged(path, rest);
        this.#logger.warn("The journal ends within a record, which is left out", { path, ...rest });
      };
      for await (const record of readRecords(this.#files, path, onRest)) yield decodeEntry(record);
    }
  }

  /** The size of the journal file that is being written. */
  get sizeBytes(): number {
    return this.#writer?.sizeBytes ?? 0;
  }

  append(entry: JournalEntry): void {
    this.#writer?.append(encodeEntry(entry));
  }

  /** Begins a new journal file without a checkpoint. Call this or `checkpoint` before the first `append`. */
  async resume(): Promise<void> {
    this.#writer = (await this.#createNext()).writer;
  }

  /**
   * Begins the next journal file, and saves the state from which it continues.
   *
   * @param snapshot - Called synchronously at the moment when entries switch to the new file.
   * @param pause - Awaited between parts of the state. Entries may be appended meanwhile.
   */
  async checkpoint(
    snapshot: () => Iterable<SavedState>,
    pause: () => Promise<void>,
  ): Promise<void> {
    const { number, writer } = await this.#createNext();
    const before = this.#writer;
    this.#writer = writer;
    await this.#save(snapshot(), number, before, pause);
  }

  async close(): Promise<void> {
    await this.#writer?.close();
    this.#writer = undefined;
    await this.#lock.release();
  }

  async #createNext(): Promise<{ readonly number: number; readonly writer: RecordWriter }> {
    const numbers = numbersOf(await this.#files.list(this.#directory), "journal");
    const number = Math.max(this.#number, ...numbers) + 1;
    return {
      number,
      writer: await RecordWriter.create(this.#files, this.#path("journal", number)),
    };
  }

  async #save(
    state: Iterable<SavedState>,
    next: number,
    before: RecordWriter | undefined,
    pause: () => Promise<void>,
  ): Promise<void> {
    const files = this.#files;
    const path = this.#path("state", next);
    await before?.close();
    const writer = await RecordWriter.create(files, `${path}${partSuffix}`);
    try {
      let blocks = 0;
      for (const part of state) {
        writer.append(encodeStateChunks(part));
        // Pause less often between blocks: they are quick to write, and input that arrives during a
        // pause must be replayed after a crash.
        if (part.part !== "block" || ++blocks % 12 === 0) await pause();
      }
      await writer.datasync();
    } finally {
      await writer.close();
    }
    await files.rename(`${path}${partSuffix}`, path);
    await files.syncDirectory(this.#directory);
    this.#number = next;
    const names = await files.list(this.#directory);
    for (const kind of ["state", "journal"] as const) {
      for (const number of numbersOf(names, kind))
        if (number < next) await files.remove(this.#path(kind, number), true);
    }
  }

  #path(kind: "state" | "journal", number: number): string {
    return `${this.#directory}/${kind}-${number}`;
  }
}

/** The suffix of a checkpoint that is still being written. */
const partSuffix = ".part";

function numbersOf(names: readonly string[], kind: string): readonly number[] {
  return names.flatMap((name) => {
    const match = new RegExp(`^${kind}-(\\d{1,15})$`).exec(name);
    return match === null ? [] : [Number(match[1])];
  });
}
