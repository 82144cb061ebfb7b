/**
 * What an instance needs to go on after its process died: a saved state, and all inputs since then.
 *
 * ```text
 * state-3      everything, as of when journal-3 was begun
 * journal-3    inputs, and windows that were closed, in order
 * ```
 *
 * When the journal has grown, the next pair is begun and the old one removed. A state counts only
 * once it is complete; until then, the one before it and both journals do.
 *
 * Inputs are written before they are confirmed to their sender, but not synced: they survive the
 * process, not the machine. For that there are replicas.
 */
import type { FileLock, FileSystem, Logger } from "@quorate/platform";
import type { SavedState } from "./saved-state.ts";
import { readRecords, RecordWriter, type Rest } from "./record-file.ts";
import {
  decodeEntry,
  decodeState,
  encodeEntry,
  encodeState,
  StateFormatError,
  type JournalEntry,
} from "./state-format.ts";

/** What happened before, in order. */
export type JournalPart = { readonly kind: "state"; readonly state: SavedState } | JournalEntry;

/** See the head of the file. */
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

  /** @throws Error if another process uses the directory. */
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
   * Everything since the last saved state; nothing in a new directory.
   *
   * @throws {@link StateFormatError} for damage, or records of a later version.
   */
  async *read(): AsyncGenerator<JournalPart> {
    const damaged = (path: string, { offset }: Rest): never => {
      throw new StateFormatError(`Cannot read "${path}": it is damaged at byte ${offset}`);
    };
    const statePath = this.#path("state", this.#number);
    if ((await this.#files.stat(statePath)) !== undefined) {
      // It was synced before it got its name, so no crash explains an incomplete record.
      const onRest = (rest: Rest): never => damaged(statePath, rest);
      for await (const record of readRecords(this.#files, statePath, onRest)) {
        const state = decodeState(record);
        if (state.part !== "results" && state.part !== "waiting") yield { kind: "state", state };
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

  /** Bytes since the last saved state. */
  get sizeBytes(): number {
    return this.#writer?.sizeBytes ?? 0;
  }

  append(entry: JournalEntry): void {
    this.#writer?.append(encodeEntry(entry));
  }

  /** Goes on in another file. This or a checkpoint must come before anything is appended. */
  async resume(): Promise<void> {
    this.#writer = (await this.#createNext()).writer;
  }

  /**
   * Begins the next journal, and saves the state that it goes on from.
   *
   * @param snapshot - Called in the turn in which entries begin to go there.
   * @param pause - Runs between two parts of the state. Entries may be appended meanwhile.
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
        writer.append([encodeState(part)]);
        // Blocks are quick, and what comes in at each pause has to be read again after a crash.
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

/** Ends the name of a state that is being written. */
const partSuffix = ".part";

function numbersOf(names: readonly string[], kind: string): readonly number[] {
  return names.flatMap((name) => {
    const match = new RegExp(`^${kind}-(\\d{1,15})$`).exec(name);
    return match === null ? [] : [Number(match[1])];
  });
}
