/** An aggregator as a process, with a store of its own that has had its rules since ever. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect } from "@quorate/client";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import { ChildProgram } from "./child-program.ts";
import { ClusterProcesses } from "./cluster-processes.ts";
import { until } from "./deadline.ts";
import { freePorts } from "./free-port.ts";

const currentRelease = fileURLToPath(new URL("../../node_modules/.bin", import.meta.url));
const waitMillis = 300_000;

export interface AggregatorSetup {
  /** The content of a rule file. */
  readonly rules: object;
  readonly flags: readonly string[];
  /** The directory of the commands of another build. @default this checkout's */
  readonly release?: string | undefined;
  /** Environment variables besides PATH and HOME. @default none */
  readonly environment?: Readonly<Record<string, string>>;
}

export class AggregatorProgram implements AsyncDisposable {
  readonly url: string;
  readonly #cluster: ClusterProcesses;
  readonly #setup: AggregatorSetup;
  #program: ChildProgram;

  private constructor(url: string, cluster: ClusterProcesses, setup: AggregatorSetup) {
    this.url = url;
    this.#cluster = cluster;
    this.#setup = setup;
    this.#program = this.#spawn();
  }

  /** Waits until it takes samples. */
  static async start(setup: AggregatorSetup): Promise<AggregatorProgram> {
    const cluster = await ClusterProcesses.start(1);
    await using client = connect({ endpoints: cluster.endpoints });
    const store = new RuleStore(client);
    const options = { author: "test", cutoverNanos: 1n };
    const [document = {}] = parseRules(JSON.stringify(setup.rules));
    await store.createNamespace("default", options);
    await store.change("default", (present) => planChanges(present, document), options);
    const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
    const aggregator = new AggregatorProgram(url, cluster, setup);
    await whenReady(aggregator.#program, url).catch(async (error: unknown) => {
      await aggregator[Symbol.asyncDispose]();
      throw error;
    });
    return aggregator;
  }

  /** The endpoints of the aggregator's store. */
  get endpoints(): readonly string[] {
    return this.#cluster.endpoints;
  }

  get pid(): number {
    return this.#program.pid;
  }

  /** Waits until the log matches. */
  async logged(pattern: RegExp): Promise<void> {
    await this.#program.errorOutput(pattern);
  }

  /** What the present process has logged. */
  get log(): string {
    return this.#program.stderr;
  }

  /** Kills the process, and waits until the next one takes samples. */
  async restart({ losesDisk = false } = {}): Promise<void> {
    await this.#program[Symbol.asyncDispose]();
    if (losesDisk) await rm(join(this.#cluster.directory, "aggregator-a"), { recursive: true });
    this.#program = this.#spawn();
    await whenReady(this.#program, this.url);
  }

  /**
   * Starts another process with the same store, and waits until it takes samples. The caller must
   * end it.
   */
  async startOther(id: string, url: string, flags: readonly string[]): Promise<ChildProgram> {
    const program = this.#spawn(id, url, flags);
    await whenReady(program, url).catch(async (error: unknown) => {
      await program[Symbol.asyncDispose]();
      throw error;
    });
    return program;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#program[Symbol.asyncDispose]();
    await this.#cluster.close();
  }

  #spawn(id = "a", url = this.url, flags = this.#setup.flags): ChildProgram {
    const { endpoints, directory } = this.#cluster;
    const { environment = {}, release = currentRelease } = this.#setup;
    const own = [`--id=${id}`, `--endpoints=${endpoints.join()}`, `--listen-url=${url}`];
    if (!flags.includes("--role=router"))
      own.push(`--data-dir=${join(directory, `aggregator-${id}`)}`);
    return new ChildProgram(
      process.execPath,
      [join(release, "quorate-aggregator"), ...own, ...flags],
      {
        timeoutMillis: waitMillis,
        environment,
      },
    );
  }
}

async function whenReady(program: ChildProgram, url: string): Promise<void> {
  await program.errorOutput(/"serving"/);
  await until(waitMillis, "the aggregator to be ready", async () => {
    const response = await fetch(`${url}/readyz`);
    await response.text();
    return response.ok || undefined;
  });
}
