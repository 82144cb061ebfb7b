import type { Client } from "@quorate/client";
import { escapeControls, redactUrls } from "@quorate/platform";
import {
  type Command,
  CommandLineError,
  flagsHelp,
  type GivenWords,
  type Group,
  helpFlags,
  helpText,
  type Node,
  parseCommandLine,
} from "@quorate/program";
import { connectTo, credentialsOf } from "./connection.ts";
import type { Context, Host } from "./context.ts";
import { describeError } from "./describe-error.ts";
import { exitCodes } from "./failure.ts";
import { globalFlags, readGlobals } from "./global-flags.ts";
import { isColored, Output } from "./output.ts";

/**
 * Runs one command line.
 *
 * @param words - Without the name of the program.
 * @returns The exit code.
 */
export async function runProgram(
  program: Group<Context>,
  words: readonly string[],
  host: Host,
): Promise<number> {
  const line = parseCommandLine<Node<Context>>(program, globalFlags, words);
  const { node, path, problems } = line;
  try {
    if (problems.length > 0) throw new CommandLineError(problems);
    if (line.wants === "version") {
      host.stdout.write(`${program.name} ${host.version()}\n`);
    } else if (line.wants === "help" || "commands" in node) {
      host.stdout.write(helpText(path, node, globalHelp()));
    } else {
      await runCommand(node, line, host);
    }
    return 0;
  } catch (error) {
    if (error instanceof CommandLineError) {
      for (const problem of error.problems)
        host.stderr.write(escapeControls(`${path}: ${redactUrls(problem)}\n`));
      return exitCodes.badArguments;
    }
    if (host.signal.aborted) return exitCodes.interrupted;
    const { message, exitCode } = describeError(error);
    host.stderr.write(escapeControls(`${redactUrls(message)}\n`));
    return exitCode;
  }
}

async function runCommand(command: Command<Context>, given: GivenWords, host: Host): Promise<void> {
  const globals = await readGlobals(given.flags, host.environment);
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

function globalHelp(): string {
  return `Flags of all commands:
${flagsHelp({ ...globalFlags, ...helpFlags })}
Each of them is also an environment variable: --command-timeout is QUORATECTL_COMMAND_TIMEOUT.
Those of etcdctl count as well: ETCDCTL_ENDPOINTS.
`;
}
