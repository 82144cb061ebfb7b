import { readFileSync } from "node:fs";
import {
  escapeControls,
  JsonLogger,
  type LogField,
  type LogLevel,
  NodeClock,
  openLogSink,
  redactUrls,
} from "@quorate/platform";
import { askedFor, type Flag, ProgramSettings } from "./program-settings.ts";

/** What a command line asks for. */
export type ParsedCommand<Options> =
  | {
      readonly kind: "run";
      readonly options: Options;
      /** Worth a line in the log, not a reason to stop. */
      readonly warnings: readonly string[];
    }
  | { readonly kind: "help" }
  | { readonly kind: "version" }
  /** Contains all problems. */
  | { readonly kind: "invalid"; readonly problems: readonly string[] };

/** A program that runs until it is asked to end. */
export interface Service {
  /** @returns What to log, such as where it listens. */
  start(): Promise<Readonly<Record<string, LogField>>>;
  close(): Promise<void>;
}

/** How a program is run. */
export interface ProgramDefinition<Options> {
  readonly name: string;
  /** The `import.meta.url` of its main file; the version is that of the package it is in. */
  readonly url: string;
  helpText(): string;
  create(options: Options, logger: JsonLogger): Service;
}

/**
 * Reads flags and environment variables.
 *
 * @param toOptions - Adds to the problems of the settings where something is wrong.
 */
export function parseProgram<Name extends string, Options>(
  settings: {
    readonly flags: Readonly<Record<Name, Flag>>;
    /** Begins the names of the variables. */
    readonly prefix: string;
    readonly toOptions: (settings: ProgramSettings<Name>) => Options;
  },
  words: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): ParsedCommand<Options> {
  const asked = askedFor(words);
  if (asked !== undefined) return { kind: asked };
  const given = new ProgramSettings(settings.flags, settings.prefix, words, environment);
  const options = settings.toOptions(given);
  const { problems, warnings } = given;
  return problems.length > 0 ? { kind: "invalid", problems } : { kind: "run", options, warnings };
}

/** Does what the command line asks for. A service ends at SIGINT or SIGTERM. */
export async function runProgram<Options extends { readonly logLevel: LogLevel }>(
  program: ProgramDefinition<Options>,
  command: ParsedCommand<Options>,
): Promise<void> {
  const { name } = program;
  switch (command.kind) {
    case "help":
      process.stdout.write(program.helpText());
      break;
    case "version":
      process.stdout.write(`${name} ${versionOf(program.url)}\n`);
      break;
    case "invalid":
      for (const problem of command.problems)
        process.stderr.write(escapeControls(`${name}: ${redactUrls(problem)}\n`));
      process.exitCode = 2;
      break;
    case "run":
      await run(program, command.options, command.warnings);
  }
}

async function run<Options extends { readonly logLevel: LogLevel }>(
  program: ProgramDefinition<Options>,
  options: Options,
  warnings: readonly string[],
): Promise<void> {
  const logger = new JsonLogger(
    { level: options.logLevel },
    { sinks: [openLogSink(2)], clock: new NodeClock() },
  );
  for (const warning of warnings) logger.warn(warning);
  const fail = async (error: unknown): Promise<void> => {
    logger.error("cannot go on", { error: error instanceof Error ? error.message : String(error) });
    await logger.close(1_000);
    process.exit(1);
  };
  try {
    const service = program.create(options, logger);
    let isStopping = false;
    const stop = (signal: NodeJS.Signals): void => {
      if (isStopping) return;
      isStopping = true;
      logger.info("stopping", { signal });
      service
        .close()
        .then(() => logger.close(1_000))
        .catch(fail);
    };
    process.once("SIGINT", stop);
    process.once("SIGTERM", stop);
    logger.info("serving", await service.start());
  } catch (error) {
    await fail(error);
  }
}

function versionOf(url: string): string {
  const text = readFileSync(new URL("../package.json", url), "utf8");
  const version: unknown = Reflect.get(Object(JSON.parse(text)), "version");
  return typeof version === "string" ? version : "unknown";
}
