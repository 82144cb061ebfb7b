import {
  codeOf,
  escapeControls,
  JsonLogger,
  type LogField,
  type LogLevel,
  messageOf,
  NodeClock,
  openLogSink,
  redactUrls,
} from "@quorate/platform";
import { handleSignals } from "./signals.ts";
import type { Environment } from "./sources.ts";
import { SystemdNotifier } from "./systemd-notifier.ts";

/** What a command line asks for. */
export type ParsedCommand<Options> =
  | {
      readonly kind: "run";
      readonly options: Options;
      /** Worth a line in the log, not a reason to stop. */
      readonly warnings: readonly string[];
      /** The configuration file, if there is one. */
      readonly file?: string;
    }
  | { readonly kind: "help" }
  | { readonly kind: "version" }
  /** Contains all problems. */
  | { readonly kind: "invalid"; readonly problems: readonly string[] };

/** A program that runs until it is asked to end. */
export interface Service {
  /** What its start may wait for without a limit, such as "the store"; for `systemctl status`. */
  readonly waitsFor?: string;
  /**
   * Gets `endpoints` when the configuration file changes them, and throws if it cannot use them.
   */
  readonly setEndpoints?: (endpoints: readonly string[]) => void;
  /** Called at SIGHUP, to apply changed files at once. A failure is logged. */
  readonly reload?: () => Promise<unknown>;
  /** Resolves when it serves. @returns What to log, such as where it listens. */
  start(): Promise<Readonly<Record<string, LogField>>>;
  close(): Promise<void>;
}

/** How a program is run. */
export interface Runnable<Options> {
  readonly name: string;
  version(): string;
  helpText(): string;
  create(options: Options, logger: JsonLogger): Service | Promise<Service>;
}

/** Writes to standard output. It is no error if its reader, such as `head`, has left. */
export function print(text: string): void {
  process.stdout.once("error", (error) => {
    if (codeOf(error) !== "EPIPE") throw error;
  });
  process.stdout.write(text);
}

/** Does what the command line asks for. A service ends at SIGINT or SIGTERM. */
export async function runParsed<Options extends { readonly logLevel: LogLevel }>(
  program: Runnable<Options>,
  command: ParsedCommand<Options>,
  environment: Environment = {},
): Promise<void> {
  const { name } = program;
  switch (command.kind) {
    case "help":
      print(program.helpText());
      break;
    case "version":
      print(`${name} ${program.version()}\n`);
      break;
    case "invalid":
      for (const problem of command.problems)
        process.stderr.write(escapeControls(`${name}: ${redactUrls(problem)}\n`));
      process.exitCode = 2;
      break;
    case "run":
      await run(program, command, environment);
  }
}

async function run<Options extends { readonly logLevel: LogLevel }>(
  program: Runnable<Options>,
  { options, warnings }: Extract<ParsedCommand<Options>, { readonly kind: "run" }>,
  environment: Environment,
): Promise<void> {
  const logger = new JsonLogger(
    { level: options.logLevel },
    { sinks: [openLogSink(2)], clock: new NodeClock() },
  );
  for (const warning of warnings) logger.warn(warning);
  const fail = async (error: unknown): Promise<void> => {
    logger.error("cannot go on", { error: messageOf(error) });
    await logger.close(1_000);
    process.exit(1);
  };
  const systemd = new SystemdNotifier(environment, logger);
  const stopping = new AbortController();
  let service: Service | undefined;
  let isStarting = true;
  const stop = (signal: NodeJS.Signals): void => {
    if (stopping.signal.aborted) return;
    stopping.abort();
    // A start that is under way would open more after the close, and keep the process alive.
    const mustExit = isStarting;
    logger.info("stopping", { signal });
    Promise.all([systemd.stopping(), service?.close()])
      .then(() => logger.close(1_000))
      .then(() => mustExit && process.exit(0))
      .catch(fail);
  };
  const reload = (): void => {
    logger.info("received SIGHUP");
    service?.reload?.().catch((error: unknown) => {
      logger.error("cannot reload", { error: messageOf(error) });
    });
  };
  handleSignals({ stop, reload });
  try {
    service = await program.create(options, logger);
    if (stopping.signal.aborted) return;
    if (service.waitsFor !== undefined) systemd.starting(`Waiting for ${service.waitsFor}`);
    const fields = await service.start();
    isStarting = false;
    if (!stopping.signal.aborted) logger.info("serving", fields);
    systemd.ready("Serving");
  } catch (error) {
    if (!stopping.signal.aborted) await fail(error);
  }
}
