import type { Client } from "@quorate/client";
import { codeOf, escapeControls, redactUrls } from "@quorate/platform";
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
import { exitCodes, Failure } from "./failure.ts";
import { globalFlags, profileOf, readGlobals } from "./global-flags.ts";
import { adviceOnLoss, folderOf, whyOtherStore } from "./init-folder.ts";
import { isColored, Output } from "./output.ts";

/**
 * Runs one command line.
 *
 * @param words - The arguments, without the name of the program.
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
      const afterDashes = words.includes("--") ? words.slice(words.indexOf("--") + 1) : [];
      await runCommand(node, line, afterDashes, host);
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
    if (path.startsWith("quoratectl rules") && codeOf(error) === "permission-denied")
      host.stderr.write(
        'Rules need a role that may read the prefix "_kv/", and changes one that may write it.\n',
      );
    return exitCode;
  }
}

/** The commands for which etcdctl's `-w fields` is offered. */
const withFields = ["quoratectl get", "quoratectl endpoint status"];

async function runCommand(
  command: Command<Context>,
  given: GivenWords & { readonly path: string },
  afterDashes: readonly string[],
  host: Host,
): Promise<void> {
  // The variable may name the very profile that init is about to write, and install needs none.
  const unset = /^quoratectl (init|install)$/.test(given.path) && { QUORATECTL_PROFILE: undefined };
  const environment = { ...host.environment, ...unset };
  const profile = profileOf(given.flags, environment);
  const advice = adviceOnLoss(profile);
  const initFolder = folderOf(profile);
  if (advice.length > 0) throw new Failure("badArguments", advice.join("\n"));
  const globals = await readGlobals(given.flags, environment);
  if (globals.output === "fields" && !withFields.includes(given.path)) {
    throw new CommandLineError(['--output is "fields": expected table, json, yaml']);
  }
  const output = new Output(host.stdout, host.stderr, {
    format: globals.output === "json" || globals.output === "yaml" ? globals.output : "table",
    isColored: isColored(host.stdout, host.environment),
  });
  let user: ReturnType<Context["credentials"]> | undefined;
  const credentials: Context["credentials"] = () => (user ??= credentialsOf(globals, host));
  const clients = new Map<string | undefined, Promise<Client>>();
  const clientOf = (endpoint?: string): Promise<Client> => {
    const own =
      endpoint === undefined ? {} : { endpoints: [endpoint], "command-timeout": undefined };
    const client = clients.get(endpoint) ?? connectTo({ ...globals, ...own }, credentials);
    clients.set(endpoint, client);
    return client;
  };
  try {
    await command.run(
      {
        output,
        get input() {
          return host.stdin;
        },
        signal: host.signal,
        globals,
        initFolder,
        environment: host.environment,
        now: host.now,
        client: () => clientOf(),
        memberClient: clientOf,
        terminal: host.stderr.isTTY === true && host.stdin.isTTY === true ? host : undefined,
        afterDashes,
        credentials,
        userName: globals.user?.split(":")[0] || host.userName(),
      },
      given,
    );
  } finally {
    // The shared client already knows its cluster from responses, so the check costs no call if
    // that is the right one.
    const warning = await clients
      .get(undefined)
      ?.then((client) => whyOtherStore(initFolder, client, client.clusterChoice.known.state))
      .catch(() => undefined);
    if (warning !== undefined) output.note(`Warning: ${warning}`);
    for (const client of await Promise.allSettled(clients.values())) {
      if (client.status === "fulfilled") client.value.close();
    }
  }
}

function globalHelp(): string {
  return `Flags of all commands:
${flagsHelp({ ...globalFlags, ...helpFlags })}
Each of them is also an environment variable: --command-timeout is QUORATECTL_COMMAND_TIMEOUT.
Those of etcdctl count as well: ETCDCTL_ENDPOINTS.
`;
}
