/**
 * Real programs whose work is counted. They run one at a time, each until it is idle, on a clock
 * that only this class moves. So what arrives together and which timers fire does not depend on the
 * machine.
 *
 * @example
 * ```ts
 * await using programs = new CountedPrograms();
 * await programs.until(programs.start("quorate", flags), /ready to serve/);
 * const work = await programs.count(1, () => programs.finish(sendRequest()));
 * ```
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Duplex } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { within } from "../support/deadline.ts";

/** The tokens of code that were run for one operation. */
export interface Work {
  readonly total: number;
  /** By file and name, the largest first. */
  readonly functions: Readonly<Record<string, number>>;
}

/** The real time for one turn of a program. */
const turnMillis = 300_000;
/** The longest wait on the programs' clock. */
const waitMillis = 60_000;
/** The programs get to hear of each other at least once in a heartbeat's interval. */
const stepMillis = 100;

export class CountedPrograms implements AsyncDisposable {
  /** The programs' working directory, which is removed with them. */
  readonly directory: string = mkdtempSync(join(tmpdir(), "quorate-work-"));
  readonly #commands: string;
  readonly #programs: Program[] = [];
  readonly #deferred: (() => void)[] = [];
  #nowMillis = Date.UTC(2030, 0);

  /** @param checkout - The folder of a built checkout. */
  constructor(checkout: string = join(import.meta.dirname, "../..")) {
    this.#commands = join(checkout, "node_modules/.bin");
  }

  /** The programs' time of day. */
  get nowMillis(): number {
    return this.#nowMillis;
  }

  /**
   * @param command - A command of the checkout, or the absolute path of a script. It must stay one
   *   process.
   */
  start(command: string, flags: readonly string[]): Program {
    const query = `millis=${this.#nowMillis}&seed=${this.#programs.length + 1}`;
    const probe = `--import=${new URL("probe.mjs", import.meta.url).href}?${query}`;
    // V8 does not report every function that optimized code has inlined.
    const words = ["--no-opt", "--no-maglev", probe, resolve(this.#commands, command), ...flags];
    const program = new Program(words, this.directory);
    this.#programs.push(program);
    return program;
  }

  /** The work that all programs do during `act`, divided by its number of operations. */
  async count(operations: number, act: () => Promise<unknown>): Promise<Work> {
    await this.#settle();
    for (const program of this.#programs) await program.ask("forget");
    await act();
    const sums = new Map<string, number>();
    for (const program of this.#programs)
      for (const [name, tokens] of Object.entries(await program.ask<Work["functions"]>("take")))
        sums.set(name, (sums.get(name) ?? 0) + tokens / operations);
    return {
      total: [...sums.values()].reduce((sum, tokens) => sum + tokens, 0),
      functions: Object.fromEntries([...sums].sort(([, a], [, b]) => b - a)),
    };
  }

  /**
   * Runs the programs until a request has ended. The clock moves only if it cannot end otherwise.
   */
  async finish<Result>(request: Promise<Result>): Promise<Result> {
    let hasEnded = false;
    void Promise.allSettled([request]).then(() => (hasEnded = true));
    await this.#wait("a response", () => hasEnded, 1);
    return await request;
  }

  /** Moves the clock until a program's log matches. */
  async until(program: Program, pattern: RegExp): Promise<void> {
    await this.#wait(String(pattern), () => pattern.test(program.log), stepMillis);
  }

  /** Moves the clock. */
  async pass(millis: number): Promise<void> {
    for (let left = millis; left > 0; left -= stepMillis) {
      this.#nowMillis += Math.min(left, stepMillis);
      await this.#settle();
    }
  }

  /** Calls back when no program runs. A server of the test should respond only then. */
  defer(callback: () => void): void {
    this.#deferred.push(callback);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#programs.map((program) => program.kill()));
    rmSync(this.directory, { recursive: true, force: true });
  }

  async #wait(what: string, isOver: () => boolean, millis: number): Promise<void> {
    await this.#settle();
    for (const endMillis = this.#nowMillis + waitMillis; !isOver(); await this.pass(millis)) {
      if (this.#nowMillis < endMillis) continue;
      const logs = this.#programs.map(({ log }) => log.slice(-1_000));
      throw new Error(`Waited ${waitMillis} ms in vain for ${what}:\n${logs.join("\n")}`);
    }
  }

  async #settle(): Promise<void> {
    for (let isBusy = true, rounds = 0; isBusy; rounds++) {
      if (rounds > 10_000) throw new Error("Cannot count: the programs never come to rest");
      // This process has its turn, too: it reads, connects and writes.
      for (let turn = 0; turn < 4; turn++) {
        await nextTurn();
        for (const callback of this.#deferred.splice(0)) callback();
      }
      isBusy = false;
      for (const program of this.#programs)
        if (await program.ask<boolean>(this.#nowMillis)) isBusy = true;
    }
  }
}

/** A process with `probe.mjs`. */
class Program {
  log = "";
  readonly #child: ChildProcess;
  readonly #end: Promise<unknown>;
  readonly #channel: Duplex;
  readonly #responses: AsyncIterator<string>;

  constructor(words: readonly string[], cwd: string) {
    this.#child = spawn(process.execPath, words, {
      cwd,
      env: { PATH: process.env["PATH"], UV_THREADPOOL_SIZE: "1" },
      stdio: ["ignore", "ignore", "pipe", "pipe"],
    });
    this.#end = once(this.#child, "close");
    this.#child.stderr?.on("data", (bytes: Buffer) => (this.log += bytes.toString()));
    this.#channel = (this.#child.stdio[3] as Duplex).on("error", () => undefined);
    this.#responses = createInterface({ input: this.#channel })[Symbol.asyncIterator]();
  }

  /** @param order - What to do with the counters, or the time up to which to run. */
  async ask<Response>(order: "forget" | "take" | number): Promise<Response> {
    this.#channel.write(`${JSON.stringify(order)}\n`);
    const line = await within(turnMillis, "a program to be idle", this.#responses.next());
    if (line.done !== true) return JSON.parse(line.value) as Response;
    await this.kill();
    throw new Error(`A counted program has ended:\n${this.log.slice(-2_000)}`);
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await within(turnMillis, "the end of a program", this.#end);
  }
}
