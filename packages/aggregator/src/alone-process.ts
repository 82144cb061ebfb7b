import { AggregatorProcess } from "./aggregator-process.ts";
import type { ProgramOptions } from "./options.ts";
import type { ProcessDependencies } from "./process-parts.ts";
import { RulesFile } from "./alone/rules-file.ts";

/** An aggregator whose rules follow `--rules-file`. The store must be running. */
export class AloneProcess {
  readonly #rulesFile: RulesFile;
  readonly #options: ProgramOptions;
  readonly #dependencies: ProcessDependencies;
  readonly #closed = new AbortController();
  #aggregator: AggregatorProcess | undefined;
  #following: Promise<void> | undefined;

  constructor(path: string, options: ProgramOptions, dependencies: ProcessDependencies) {
    const rulesFile = new RulesFile(path, dependencies.client, dependencies.logger);
    this.#rulesFile = rulesFile;
    this.#options = options;
    this.#dependencies = { ...dependencies, rulesFile };
  }

  /** Stores the first rules, and then accepts samples. @returns The URL of the aggregator. */
  async start(): Promise<string> {
    await this.#rulesFile.load();
    // An aggregator that saw the first rules arrive would report them as late.
    this.#aggregator = new AggregatorProcess(this.#options, this.#dependencies);
    this.#following = this.#rulesFile.follow(this.#closed.signal);
    return await this.#aggregator.start();
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#following;
    await this.#aggregator?.close();
  }
}
