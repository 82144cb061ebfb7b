/** The command `quoratectl`: connects the program to its process. */
import { hostname, userInfo } from "node:os";
import {
  completeWord,
  completions,
  type Node,
  parseCommandLine,
  versionLine,
} from "@quorate/program";
import { frequentCommands } from "./frequent-commands.ts";
import type { Context } from "./program/context.ts";
import { globalFlags } from "./program/global-flags.ts";
import { listenForInterruption } from "./program/interruption.ts";
import { runProgram } from "./program/program.ts";
import { guardStream } from "./program/standard-streams.ts";

const interruption = listenForInterruption();
const stdout = guardStream(process.stdout);
const stderr = guardStream(process.stderr);

const prompts = () => import("./program/prompts.ts");

// The bundle is CommonJS, which has no top-level "await".
void main(process.argv.slice(2));

async function main(words: readonly string[]): Promise<void> {
  const { node } = parseCommandLine<Node<Context>>(frequentCommands, globalFlags, words);
  const program =
    node === frequentCommands ? (await import("./commands.ts")).program : frequentCommands;
  if (words[0] === completeWord) {
    for (const word of completions(program, globalFlags, words.slice(1))) stdout.write(`${word}\n`);
    return;
  }
  process.exitCode = await runProgram(program, words, {
    stdout,
    stderr,
    // Node makes this stream at the first look.
    get stdin() {
      return process.stdin;
    },
    environment: process.env,
    signal: interruption,
    now: Date.now,
    userName,
    ask: async (question) => (await prompts()).ask(question),
    askSecret: async (question) => (await prompts()).askSecret(question, interruption),
    version: () => versionLine,
  });
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // A container may run under a user id that has no entry in /etc/passwd.
    return hostname();
  }
}
