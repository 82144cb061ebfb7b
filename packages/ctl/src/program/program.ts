import type { Client } from "@quorate/client";
import { escapeControls, redactUrls } from "@quorate/platform";
import { CommandLineError, toValues, type Command, type Group, type Node } from "./command.ts";
import { parseCommandLine, pathText } from "./command-line.ts";
import { connectTo, credentialsOf } from "./connection.ts";
import type { Host } from "./context.ts";
import { describeError } from "./describe-error.ts";
import { exitCodes } from "./failure.ts";
import { globalFlags, withEnvironment } from "./global-flags.ts";
import { helpText } from "./help.ts";
import { isColored, Output } from "./output.ts";

/**
 * Runs one command line.
 *
 * @param words - Without the name of the program.
 * @returns The exit code.
 */
export async function runProgram(
  program: Group,
  words: readonly string[],
  host: Host,
): Promise<number> {
  try {
    const line = parseCommandLine(program, words);
    const node = line.path.at(-1) ?? program;
    if (line.wants === "version") {
      host.stdout.write(`${program.name} ${host.version()}\n`);
    } else if (line.wants === "help" || "commands" in node) {
      host.stdout.write(helpText(line.path));
    } else {
      await runCommand(node, line, host);
    }
    return 0;
  } catch (error) {
    if (error instanceof CommandLineError) {
      const name = pathText(pathOf(program, words));
      for (const problem of error.problems)
        host.stderr.write(escapeControls(`${name}: ${redactUrls(problem)}\n`));
      return exitCodes.badArguments;
    }
    if (host.signal.aborted) return exitCodes.interrupted;
    const { message, exitCode } = describeError(error);
    host.stderr.write(escapeControls(`${redactUrls(message)}\n`));
    return exitCode;
  }
}

async function runCommand(
  command: Command,
  given: Parameters<Command["run"]>[1],
  host: Host,
): Promise<void> {
  const globals = toValues(globalFlags, withEnvironment(given.flags, host.environment));
  const options = {
    format: globals.output ?? "table",
    isColored: isColored(host.stdout, host.environment),
  };
  let client: Promise<Client> | undefined;
  try {
    await command.run(
      {
        output: new Output(host.stdout, host.stderr, options),
        input: host.stdin,
        signal: host.signal,
        globals,
        now: host.now,
        client: () => (client ??= connectTo(globals, host)),
        credentials: () => credentialsOf(globals, host),
        userName: globals.user?.split(":")[0] || host.userName(),
      },
      given,
    );
  } finally {
    await client?.then(
      (opened) => opened.close(),
      () => undefined,
    );
  }
}

/** The commands that are named, as far as they can be found. */
function pathOf(program: Group, words: readonly string[]): readonly Node[] {
  const path: Node[] = [program];
  for (const word of words) {
    const last = path.at(-1);
    const next =
      last !== undefined && "commands" in last
        ? last.commands.find(({ name }) => name === word)
        : undefined;
    if (next !== undefined) path.push(next);
  }
  return path;
}
