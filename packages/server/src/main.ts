#!/usr/bin/env node
/** The command `quorate`: reads the settings, runs one member, and shuts it down cleanly. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { escapeControls, type JsonLogger, messageOf, tuneV8 } from "@quorate/platform";
import { completeWord, completionScript, handleSignals, SystemdNotifier } from "@quorate/program";
import { completeFlags, helpText } from "./config/flags.ts";
import { loadOptions, type LoadedOptions } from "./config/load.ts";
import { settingsByOrigin } from "./config/settings-log.ts";
import { openLogger } from "./node/open-logger.ts";
import type { SelfHealingServer } from "./self-healing.ts";
import type { RunningServer } from "./server.ts";
import { commit, protocolVersion, softwareVersion } from "./version.ts";

void main();

async function main(): Promise<void> {
  const words = process.argv.slice(2);
  if (words[0] === completeWord) {
    for (const word of completeFlags(words.slice(1))) process.stdout.write(`${word}\n`);
    return;
  }
  if (words[0] === "completion") return printCompletionScript(words[1] ?? "");
  const isValidation = words[0] === "validate";
  const loaded = await loadOptions(words.slice(isValidation ? 1 : 0), process.env);
  switch (loaded.kind) {
    case "help":
      process.stdout.write(helpText());
      break;
    case "version":
      process.stdout.write(versionText());
      break;
    case "invalid":
      for (const problem of loaded.problems) complain(problem);
      process.exitCode = loaded.exitCode;
      break;
    case "run":
      if (!isValidation) return run(loaded);
      for (const warning of loaded.warnings) complain(warning);
      process.stdout.write("The settings are valid.\n");
  }
}

function printCompletionScript(shell: string): void {
  const script = completionScript("quorate", shell);
  if (script !== undefined) return void process.stdout.write(script);
  complain("completion needs a shell: expected bash, zsh or fish");
  process.exitCode = 2;
}

type Start = Extract<LoadedOptions, { readonly kind: "run" }>;

async function run({ options, settings, warnings }: Start): Promise<void> {
  let logger: JsonLogger;
  try {
    logger = openLogger(options.member);
  } catch (error) {
    complain(error);
    process.exit(1);
  }
  for (const warning of warnings) logger.warn(warning);
  for (const fields of settingsByOrigin(settings)) logger.info("settings in force", fields);
  logger.info("starting quorate", {
    version: softwareVersion,
    commit,
    "etcd-version": protocolVersion,
    node: process.version,
  });
  const systemd = new SystemdNotifier(process.env, logger);
  const die = (error: unknown): void => {
    const isExplained = ["twin-leader", "last-copy"].includes(Reflect.get(Object(error), "code"));
    const reason = isExplained && error instanceof Error ? error.message : describe(error);
    logger.lastWords("stopping at once: cannot go on safely", { error: reason });
    process.exit(1);
  };
  process.on("uncaughtException", die);
  process.on("unhandledRejection", die);
  let server: SelfHealingServer | undefined;
  let isStopping = false;
  const stop = async (signal: NodeJS.Signals | undefined): Promise<void> => {
    if (isStopping) return;
    isStopping = true;
    if (signal !== undefined) logger.info("received signal; shutting down", { signal });
    // Without a server there is nothing to close: a start may be interrupted at any point.
    await Promise.all([systemd.stopping(), server?.close()]);
    await logger.close(1_000);
    // As etcd: with exit code 0, a supervisor does not restart the removed member.
    if (signal === undefined) process.exit(0);
    endBy(signal);
  };
  const onRemoved = (): void => {
    logger.error("this member was removed from the cluster: stopping");
    void stop(undefined);
  };
  handleSignals({ stop: (signal) => void stop(signal) });
  try {
    // Only a member that restarts has clients that wait for it.
    if (existsSync(join(options.member.dataDirectory, "member"))) {
      const { reservePorts } = await import("./listen-address.ts");
      await reservePorts(options.member.listenClientUrls);
    }
    // Loaded only now, so that "--version" and reports of wrong flags are quick.
    const { SelfHealingServer } = await import("./self-healing.ts");
    const { nodeSurroundings } = await import("./node/node-surroundings.ts");
    const onStarted = (started: RunningServer): void => void announce(started, systemd, logger);
    const world = await nodeSurroundings(options, logger, onStarted);
    server = new SelfHealingServer(options, world, { onFatal: die, onRemoved });
    await server.start();
  } catch (error) {
    // Errors with a code are caused by the environment, and need no stack trace.
    const isExpected = error instanceof Error && "code" in error;
    logger.error("cannot start", { error: isExpected ? error.message : describe(error) });
    await logger.close(1_000);
    const { commandName, remedyFor } = await import("./start-error.ts");
    const command = commandName(process.env, process.argv[1] ?? "quorate");
    complain(error, await remedyFor(error, { options, settings, command }));
    process.exit(1);
  }
}

/** Tells systemd and the log when a server is ready. */
async function announce(
  server: RunningServer,
  systemd: SystemdNotifier,
  logger: JsonLogger,
): Promise<void> {
  systemd.starting("Waiting for a majority of the members");
  await server.ready;
  systemd.ready(`Serving clients at ${server.clientUrls.join(", ")}`);
  tuneV8();
  for (const address of server.clientUrls) {
    logger.info("ready to serve client requests", { address });
    if (address.startsWith("https:")) {
      logger.info("serving client traffic securely", { address });
    } else {
      const message = "serving client traffic insecurely: keep it in a network that you trust";
      logger.info(message, { address });
    }
  }
}

/**
 * Ends the process by the signal that it received, as its parent expects; as pid 1, with code 0.
 */
function endBy(signal: NodeJS.Signals): void {
  if (process.pid === 1) process.exit(0);
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}

/** Writes one sentence to stderr, where the operator looks first. */
function complain(error: unknown, remedy = ""): void {
  process.stderr.write(escapeControls(`quorate: ${messageOf(error)}${remedy}\n`));
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.stack ?? error.message;
}

function versionText(): string {
  return [
    `etcd Version: ${protocolVersion}`,
    `Git SHA: ${commit}`,
    `Go Version: none (Quorate ${softwareVersion}, Node ${process.version})`,
    `Go OS/Arch: ${process.platform}/${process.arch}`,
    "",
  ].join("\n");
}
