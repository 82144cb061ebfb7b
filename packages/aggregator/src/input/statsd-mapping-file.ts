import { readFile } from "node:fs/promises";
import {
  decodeText,
  FailureLog,
  type Logger,
  messageOf,
  sleep,
  type Timers,
} from "@quorate/platform";
import { parseStatsdMappings, StatsdMappingError, type StatsdMappings } from "@quorate/samples";

const pollMillis = 1_000;

/** A statsd_exporter mapping file that is reloaded when it changes. */
export class StatsdMappingFile {
  /** The mappings of the last valid version of the file; undefined until {@link load}. */
  mappings: StatsdMappings | undefined;
  readonly #path: string;
  readonly #logger: Logger;
  readonly #failures: FailureLog;
  /** The file's content at the last check, and the content that was last applied or rejected. */
  #seen: Buffer | undefined;
  #handled: Buffer | undefined;

  constructor(path: string, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
    this.#failures = new FailureLog((error) =>
      logger.error("Cannot use the StatsD mapping file; the last mappings stay", { path, error }),
    );
  }

  /** Reads the file for the first time. @throws Error if it cannot be read or is invalid. */
  async load(): Promise<void> {
    try {
      this.#apply(await readFile(this.#path));
    } catch (error) {
      const message = `Cannot use --statsd-mapping-file "${this.#path}": ${messageOf(error)}`;
      throw new Error(message, { cause: error });
    }
  }

  /** Checks the file every second, until the signal aborts. */
  async follow(timers: Timers, signal: AbortSignal): Promise<void> {
    while (await sleep(timers, pollMillis, signal)) await this.check();
  }

  /**
   * Applies a change once two checks in a row have read the same content. A half-written file could
   * be valid and would produce wrong series. Each problem is logged once.
   */
  async check(): Promise<void> {
    try {
      const bytes = await readFile(this.#path);
      const isSettled = this.#seen?.equals(bytes) === true;
      this.#seen = bytes;
      if (isSettled && this.#handled?.equals(bytes) !== true) this.#apply(bytes);
      this.#failures.succeeded();
    } catch (error) {
      this.#failures.failed(error);
    }
  }

  #apply(bytes: Buffer): void {
    this.#handled = bytes;
    const decoded = decodeText(bytes);
    if ("wrongLine" in decoded)
      throw new StatsdMappingError(`line ${decoded.wrongLine} is not text, expected UTF-8`);
    const { mappings, warnings } = parseStatsdMappings(decoded.text);
    this.mappings = mappings;
    const path = this.#path;
    this.#logger.info("Read the StatsD mapping file", { path, mappings: mappings.count });
    for (const warning of warnings)
      this.#logger.warn("A part of the StatsD mapping file is not applied", { path, warning });
  }
}
