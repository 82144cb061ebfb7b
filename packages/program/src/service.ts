/** Programs that run until they are told to end. */
import { escapeControls, type JsonLogger, type LogLevel } from "@quorate/platform";
import type { Manual } from "./command.ts";
import { helpFlags, parseCommandLine } from "./command-line.ts";
import { configFile } from "./common-settings.ts";
import { completeWord, completions, completionScript } from "./completion.ts";
import { readFile } from "./file.ts";
import { followEndpoints } from "./follow-endpoints.ts";
import { helpText } from "./help.ts";
import { print, type ParsedCommand, runParsed, type Service } from "./run-service.ts";
import { byFlag, type Settings } from "./setting.ts";
import { type Environment, type Given, readVariables, toValues, variableOf } from "./sources.ts";
import { versionLine } from "./version.ts";

export { type ParsedCommand, runParsed, type Runnable, type Service } from "./run-service.ts";

/** The manual and the settings of a service. */
export interface ServiceDefinition<Values, Options> extends Manual {
  readonly settings: Settings<Values>;
  /** Begins the names of the variables. */
  readonly prefix: string;
  /** Derives what depends on several settings, and adds to `problems` if they do not fit. */
  readonly toOptions: (values: Values, problems: string[]) => Options;
}

/** The command line of a service. */
export interface ServiceCommandLine<Options> {
  readonly name: string;
  /** Reads flags, variables and the configuration file; each overrides those after it. */
  readonly parse: (words: readonly string[], environment: Environment) => ParsedCommand<Options>;
  readonly helpText: () => string;
  /** What could stand in place of the last word. */
  readonly complete: (words: readonly string[]) => readonly string[];
}

/**
 * Declares a service. It gets `--help`, `--version` and, unless it has its own, `--config-file`.
 */
export function defineService<Values, Options>(
  definition: ServiceDefinition<Values, Options>,
): ServiceCommandLine<Options> {
  const { name, settings, prefix } = definition;
  const hasFile = !byFlag(settings).has("config-file");
  const flags: Settings = { ...settings, ...(hasFile && { configFile }) };
  const node = { ...definition, flags: { ...flags, ...helpFlags } };
  const footer =
    `Each flag is also an environment variable: --log-level is ${prefix}LOG_LEVEL.\n` +
    `"${name} validate [FLAGS]" checks the settings, and starts nothing.\n` +
    `"${name} completion SHELL" prints a completion script for bash, zsh or fish.\n`;
  const parse: ServiceCommandLine<Options>["parse"] = (words, environment) => {
    const has = (flag: RegExp): boolean => words.some((word) => flag.test(word));
    if (has(/^(--?help|-h)$/) || words[0] === "help") return { kind: "help" };
    if (has(/^(--?version|--?v|-V)$/) || words[0] === "version") return { kind: "version" };
    const line = parseCommandLine(node, {}, words);
    if (line.wants !== "run") return { kind: line.wants };
    const problems = [...line.problems];
    const given = trimmed(flags, [...readVariables(flags, prefix, environment), ...line.flags]);
    const path = given.get("config-file")?.texts.at(-1);
    const filed = hasFile && path ? readFile(path, settings, problems) : [];
    const values = toValues(settings, trimmed(flags, [...filed, ...given]), problems);
    const options = values && definition.toOptions(values, problems);
    if (!options || problems.length > 0) return { kind: "invalid", problems };
    // Only a warning: Kubernetes sets variables named after services, which may have this prefix.
    const known = [...byFlag(flags).keys()].map((flag) => variableOf(flag, prefix));
    const warnings = Object.keys(environment)
      .filter((variable) => variable.startsWith(prefix) && !known.includes(variable))
      .map((variable) => `unrecognized environment variable ${variable}`);
    return { kind: "run", options, warnings, ...(hasFile && path && { file: path }) };
  };
  return {
    name,
    parse,
    helpText: () => helpText(name, node, footer),
    complete: (words) => completions(node, {}, words),
  };
}

/**
 * Drops the white space that environment files and templates leave around values. An empty text
 * unsets a setting that has no default.
 */
function trimmed(settings: Settings, given: ReadonlyArray<[string, Given]>): Map<string, Given> {
  const flags = byFlag(settings);
  return new Map(
    given.map(([flag, { texts: raw, ...rest }]) => {
      const texts = raw.map((text) => text.trim());
      const { default: fallback, isRepeatable } = flags.get(flag) ?? {};
      const isUnset = texts.at(-1) === "" && fallback === undefined && !isRepeatable;
      return [flag, { ...rest, texts: isUnset ? [] : texts }];
    }),
  );
}

/** Does what the command line of a process asks for. A service ends at SIGINT or SIGTERM. */
export async function runService<
  Options extends { readonly logLevel: LogLevel; readonly endpoints?: readonly string[] },
>(
  commandLine: ServiceCommandLine<Options>,
  { argv, env }: { readonly argv: readonly string[]; readonly env: Environment },
  create: (options: Options, logger: JsonLogger) => Service | Promise<Service>,
): Promise<void> {
  const words = argv.slice(2);
  const parse = (): ParsedCommand<Options> => commandLine.parse(words, env);
  const program = { ...commandLine, version: () => versionLine, create };
  if (words[0] === completeWord) {
    const offers = commandLine.complete(words.slice(1));
    print(offers.map((word) => `${word}\n`).join(""));
  } else if (words[0] === "completion") {
    const script = completionScript(program.name, words[1] ?? "");
    if (script !== undefined) print(script);
    else
      await runParsed(program, {
        kind: "invalid",
        problems: ["completion needs a shell: expected bash, zsh or fish"],
      });
  } else if (words[0] === "validate") {
    const command = commandLine.parse(words.slice(1), env);
    if (command.kind !== "run") return runParsed(program, command);
    for (const warning of command.warnings)
      process.stderr.write(escapeControls(`${program.name}: ${warning}\n`));
    print("The settings are valid.\n");
  } else {
    const command = parse();
    const createFollowing: typeof create = async (options, logger) => {
      const service = await create(options, logger);
      followEndpoints(command, parse, service, logger);
      return service;
    };
    await runParsed({ ...program, create: createFollowing }, command, env);
  }
}
