import { Readable } from "node:stream";
import type { Group } from "@quorate/program";
import { program } from "../src/commands.ts";
import { type Host, type Context } from "../src/program/context.ts";
import { runProgram } from "../src/program/program.ts";

/** What a command line did. */
export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The process around a command line, as far as a test says something about it. */
export interface HostOptions {
  readonly environment?: Readonly<Record<string, string>>;
  readonly input?: string;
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
  const host: Host = {
    stdout: { write: (text) => (written.stdout += text) },
    stderr: { write: (text) => (written.stderr += text) },
    stdin: Readable.from(options.input === undefined ? [] : [options.input]),
    environment: options.environment ?? {},
    signal: options.signal ?? new AbortController().signal,
    now: () => options.nowMillis ?? Date.now(),
    userName: () => "alice",
    askSecret: () => Promise.resolve("secret"),
    version: () => "1.2.3",
  };
  const code = await runProgram(options.group ?? program, words, host);
  return { code, ...written };
}
