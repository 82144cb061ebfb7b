/** The stand-ins of a fleet, in processes of their own. */
import { type ChildProcess, fork } from "node:child_process";
import type { StoreConnection } from "@quorate/client";
import { within } from "../../support/deadline.ts";
import type { Commands } from "./stand-ins-process.ts";

const hostsPerProcess = 100;
const commandMillis = 30 * 60_000;
const progressMillis = 15_000;

export class StandIns implements Disposable {
  readonly #children: ChildProcess[] = [];
  readonly #calls = new Map<number, (result: unknown) => void>();
  readonly #ends: Promise<never>[] = [];
  #lastCall = 0;

  /** @param connections - One for each host. */
  async create(connections: readonly StoreConnection[]): Promise<void> {
    const count = Math.ceil(connections.length / hostsPerProcess);
    for (let index = 0; index < count; index += 1) {
      const child = fork(new URL("./stand-ins-process.ts", import.meta.url), {
        serialization: "advanced",
      });
      child.on("message", ([id, result]: [number, unknown]) => this.#calls.get(id)?.(result));
      this.#children.push(child);
      const end = new Promise<never>((_, reject) =>
        child.once("exit", () => reject(new Error("A process of stand-ins has ended"))),
      );
      this.#ends.push(end);
      const own = [...connections.entries()].filter(([host]) => host % count === index);
      await this.#ask(child, "create", [connections.length, own]);
    }
  }

  /** Starts all hosts, and says how far that is on standard error. */
  async start(): Promise<void> {
    const show = async (): Promise<void> => {
      const started = (await this.call("started")).reduce((sum, count) => sum + count, 0);
      process.stderr.write(`${started} hosts have started\n`);
    };
    const timer = setInterval(() => void show().catch(() => undefined), progressMillis);
    await this.call("start").finally(() => clearInterval(timer));
  }

  /** @returns The result of each process. */
  call<Name extends keyof Commands>(
    name: Name,
    ...given: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>[]> {
    const results = Promise.all(this.#children.map((child) => this.#ask(child, name, given)));
    return results as Promise<Awaited<ReturnType<Commands[Name]>>[]>;
  }

  [Symbol.dispose](): void {
    for (const child of this.#children) child.kill("SIGKILL");
  }

  async #ask(child: ChildProcess, name: string, given: readonly unknown[]): Promise<unknown> {
    const id = ++this.#lastCall;
    const result = new Promise((resolve) => this.#calls.set(id, resolve));
    child.send([id, name, given]);
    await within(commandMillis, `${name} of the stand-ins`, Promise.race([result, ...this.#ends]));
    this.#calls.delete(id);
    return await result;
  }
}
