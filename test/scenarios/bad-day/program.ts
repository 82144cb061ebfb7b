/** A program on a host, supervised as the shipped systemd units do it. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { within } from "../../support/deadline.ts";
import { beginMillis, type Journal, now } from "./journal.ts";
import { on } from "./network.ts";

export interface ProgramOptions {
  readonly host: string;
  /** The source of the entries that it prints, one line of JSON for each. */
  readonly name: string;
  /** Asked for at each start. */
  readonly command: () => readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Whether it is meant to end and be started again. @default an end is recorded as a crash */
  readonly repeats?: boolean;
  /** Called after each start. */
  readonly started?: () => void;
}

/** `RestartSec` and `TimeoutStopSec` of the units. */
const restartMillis = 2_000;
const stopMillis = 30_000;

export class Program {
  readonly host: string;
  readonly name: string;
  readonly #options: ProgramOptions;
  readonly #journal: Journal;
  readonly #logFile: string;
  #child: ChildProcess | undefined;
  #restart: NodeJS.Timeout | undefined;

  constructor(options: ProgramOptions, journal: Journal, logFolder: string) {
    ({ host: this.host, name: this.name } = options);
    this.#options = options;
    this.#journal = journal;
    this.#logFile = `${logFolder}/${this.host}-${this.name}.log`;
  }

  start(): void {
    const { host, name: source, command, environment, repeats = false } = this.#options;
    const [program = "", ...args] = on(host, command());
    const env = { PATH: process.env["PATH"], BAD_DAY_BEGIN: String(beginMillis), ...environment };
    const child = spawn(program, args, { env, stdio: ["ignore", "pipe", "pipe"] });
    this.#child = child;
    let lastError = "";
    this.#log(`$ ${command().join(" ")}`);
    createInterface(child.stderr).on("line", (line) => {
      if (/error|cannot/i.test(line)) lastError = line;
      this.#log(line);
    });
    createInterface(child.stdout).on("line", (line) => {
      if (line.startsWith("{")) this.#journal.add({ host, source, ...JSON.parse(line) });
      else this.#log(line);
    });
    child.once("close", (code, signal) => {
      if (this.#child !== child) return;
      this.#child = undefined;
      const end = { program: source, code: code ?? signal, lastError };
      if (!repeats) this.#journal.note(host, "crashed", end);
      this.#restart = setTimeout(() => this.start(), restartMillis);
    });
    this.#options.started?.();
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** Ends it until the next {@link Program.start}. */
  async stop(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    clearTimeout(this.#restart);
    const child = this.#child;
    this.#child = undefined;
    if (child?.kill(signal) !== true) return;
    await within(stopMillis, `the ${this.name} on ${this.host} to stop`, once(child, "exit"));
  }

  #log(line: string): void {
    appendFileSync(this.#logFile, `${(now() / 1_000).toFixed(3)} ${line}\n`);
  }
}
