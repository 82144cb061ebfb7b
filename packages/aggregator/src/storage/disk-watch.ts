import { type FileSystem, type Logger, messageOf } from "@quorate/platform";

/** The size of the test file: as much as a few requests need. */
const probeBytes = 1024 * 1024;

/**
 * Tracks whether the data directory is writable: from a failed write until the caller has repaired
 * it.
 */
export class DiskWatch {
  readonly #path: string;
  readonly #files: FileSystem;
  readonly #logger: Logger;
  #problem: string | undefined;

  constructor(directory: string, files: FileSystem, logger: Logger) {
    this.#path = `${directory}/probe`;
    this.#files = files;
    this.#logger = logger;
  }

  /** The last write error; undefined while the directory is writable. */
  get problem(): string | undefined {
    return this.#problem;
  }

  fail(error: unknown): void {
    if (this.#problem === undefined)
      this.#logger.error("Samples and windows wait for the disk", { reason: messageOf(error) });
    this.#problem = messageOf(error);
  }

  mend(): void {
    if (this.#problem !== undefined) this.#logger.info("The data directory can be written again");
    this.#problem = undefined;
  }

  /** Whether a test file can be written. Never rejects. */
  async probe(): Promise<boolean> {
    try {
      const handle = await this.#files.open(this.#path, "create-or-truncate");
      try {
        handle.writeSync([new Uint8Array(probeBytes)], 0);
        await handle.datasync();
      } finally {
        await handle.close();
        await this.#files.remove(this.#path);
      }
      return true;
    } catch (error) {
      this.fail(error);
      return false;
    }
  }
}
