import { type FileSystem, type Logger, messageOf } from "@quorate/platform";

/** Room for a few requests. */
const probeBytes = 1024 * 1024;

/** Remembers that the data directory took no input, until it takes a file again. */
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

  /** Undefined while it can be written. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** @returns Whether that is news. */
  fail(error: unknown): boolean {
    const isNews = this.#problem === undefined;
    this.#problem = messageOf(error);
    if (isNews)
      this.#logger.error("Samples and windows wait for the disk", { reason: this.#problem });
    return isNews;
  }

  /** Tries whether the problem is over. Never rejects. */
  async probe(): Promise<void> {
    try {
      const handle = await this.#files.open(this.#path, "create-or-truncate");
      try {
        handle.writeSync([new Uint8Array(probeBytes)], 0);
        await handle.datasync();
      } finally {
        await handle.close();
        await this.#files.remove(this.#path);
      }
    } catch (error) {
      this.#problem = messageOf(error);
      return;
    }
    this.#problem = undefined;
    this.#logger.info("The data directory can be written again");
  }
}
