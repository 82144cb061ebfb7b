import cluster, { type Worker } from "node:cluster";
import { once } from "node:events";
import { type Logger } from "@quorate/platform";
import type { Service } from "@quorate/program";
import { type Message, workerVariable } from "./messages.ts";

/** The pause before a worker that has died is started again. */
const restartMillis = 1_000;

/**
 * The first process of an aggregator with `--workers`. It starts the workers, and restarts those
 * that die.
 */
export class Supervisor implements Service {
  readonly waitsFor = "the rules in the store, and the state of its replicas";
  readonly #count: number;
  readonly #logger: Logger;
  readonly #workers = new Map<number, Worker>();
  #isServing = false;
  #isClosed = false;

  constructor(count: number, logger: Logger) {
    this.#count = count;
    this.#logger = logger;
  }

  /** Resolves when all workers serve. @throws Error if one ends before that. */
  async start(): Promise<{ readonly workers: number }> {
    cluster.setupPrimary({ serialization: "advanced" });
    await Promise.all(Array.from({ length: this.#count }, (_, at) => this.#fork(at + 1)));
    this.#isServing = true;
    return { workers: this.#count };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const running = [...this.#workers.values()].filter((worker) => !worker.isDead());
    const ended = running.map((worker) => once(worker, "exit"));
    for (const worker of running) worker.process.kill("SIGTERM");
    await Promise.all(ended);
  }

  #fork(number: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    // Only the supervisor speaks to systemd.
    const worker = cluster.fork({ [workerVariable]: String(number), NOTIFY_SOCKET: "" });
    this.#workers.set(number, worker);
    // A message to a worker that is just ending fails, and the scrape then goes without it.
    worker.on("error", () => undefined);
    worker.on("message", (message: Message) => {
      if (message.kind === "serving") return resolve();
      for (const [each, other] of this.#workers)
        if (other.isConnected() && (message.kind === "collect" || each === message.asker))
          other.send(message);
    });
    worker.on("exit", (code, signal) => {
      if (this.#isClosed) return;
      const cause = signal ?? `exit code ${code}`;
      if (!this.#isServing) return reject(new Error(`Worker ${number} has ended with ${cause}`));
      this.#logger.error("A worker has ended, and is started again", { worker: number, cause });
      setTimeout(() => void (this.#isClosed || this.#fork(number)), restartMillis);
    });
    return promise;
  }
}
