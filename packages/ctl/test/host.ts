import { Readable } from "node:stream";
import type { Group } from "@quorate/program";
import { program } from "../src/commands.ts";
import { type Host, type Context } from "../src/program/context.ts";
import { runProgram } from "../src/program/program.ts";

/** The output and exit code of a command line. */
export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The parts of the simulated process that a test can set. */
export interface HostOptions {
  readonly environment?: Readonly<Record<string, string>>;
  readonly input?: string | Uint8Array;
  /** Simulates a terminal at which these lines are typed. Questions go to standard error. */
  readonly typed?: ReadonlyArray<string | (() => Promise<string>)>;
  /** Called with each write to standard output. */
  readonly onOutput?: (data: Buffer) => void;
  readonly nowMillis?: number;
  readonly signal?: AbortSignal;
  readonly group?: Group<Context>;
}

/** Runs a command line in this process. */
export async function quoratectl(
  words: readonly string[],
  options: HostOptions = {},
): Promise<Outcome> {
  const written = { stdout: "", stderr: "" };
  const isTTY = options.typed !== undefined;
  const typed = [...(options.typed ?? [])];
  const ask = (question: string): Promise<string> => {
    written.stderr += `${question}\n`;
    const next = typed.shift() ?? "";
    return typeof next === "string" ? Promise.resolve(next) : next();
  };
  const write = (data: string | Uint8Array): void => {
    written.stdout += Buffer.from(data).toString();
    options.onOutput?.(Buffer.from(data));
  };
  const stdin = Readable.from(options.input === undefined ? [] : [options.input]);
  const host: Host = {
    stdout: { write, isTTY },
    stderr: { write: (text) => (written.stderr += text), isTTY },
    stdin: Object.assign(stdin, { isTTY }),
    environment: options.environment ?? {},
    signal: options.signal ?? new AbortController().signal,
    now: () => options.nowMillis ?? Date.now(),
    userName: () => "alice",
    ask,
    askSecret: isTTY ? ask : () => Promise.resolve("secret"),
    version: () => "1.2.3",
  };
  const code = await runProgram(options.group ?? program, words, host);
  return { code, ...written };
}
