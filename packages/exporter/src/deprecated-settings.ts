/** The names that `@quorate/program` has replaced, on top of it. */
import { readFileSync } from "node:fs";
import type { LogLevel } from "@quorate/platform";
import * as program from "@quorate/program";
import { defineService, type ParsedCommand, type Runnable, runParsed } from "@quorate/program";

/** @deprecated Use `Setting` of `@quorate/program`. */
export interface Flag {
  readonly fallback: string;
  readonly value: string;
  readonly help: string;
}

/** @deprecated Use `Settings` of `@quorate/program`. */
export interface ProgramSettings<Name extends string> {
  readonly problems: string[];
  readonly warnings: string[];
  text(name: Name): string;
  optional(name: Name): string | undefined;
  list(name: Name): readonly string[];
  durationMillis(name: Name, minMillis: number): number;
  address(name: Name): program.Address;
  logLevel(name: Name): LogLevel;
  requireBoth(first: Name, second: Name): void;
}

/** @deprecated Use `runService` of `@quorate/program/service`. */
export type ProgramDefinition<Options> = Omit<Runnable<Options>, "version"> & {
  readonly url: string;
};

const flagOf = ({ placeholder = "", help }: program.Setting<unknown>): Flag => ({
  fallback: "",
  value: placeholder,
  help,
});

/** @deprecated Use `storeSettings` of `@quorate/program`. */
export const storeFlags: Readonly<
  Record<"user" | "password-file" | "cacert" | "cert" | "key", Flag>
> = {
  user: flagOf(program.storeSettings.user),
  "password-file": flagOf(program.storeSettings.passwordFile),
  cacert: flagOf(program.storeSettings.caFile),
  cert: flagOf(program.storeSettings.certFile),
  key: flagOf(program.storeSettings.keyFile),
};

function settingsOf(
  flags: Readonly<Record<string, Flag>>,
): program.Settings<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(flags).map(([flag, { fallback, value, help }]) => [
      flag,
      program.text({ flag, help, placeholder: value, default: fallback }),
    ]),
  );
}

/** @deprecated Use `flagsHelp` of `@quorate/program`. */
export function describeFlags(flags: Readonly<Record<string, Flag>>): string {
  return program.flagsHelp({ ...settingsOf(flags), ...program.helpFlags });
}

/** @deprecated Use `defineService` of `@quorate/program/service`. */
export function parseProgram<Name extends string, Options>(
  settings: {
    readonly flags: Readonly<Record<Name, Flag>>;
    readonly prefix: string;
    readonly toOptions: (settings: ProgramSettings<Name>) => Options;
  },
  words: readonly string[],
  environment: program.Environment,
): ParsedCommand<Options> {
  const warnings: string[] = [];
  const toOptions = (values: Record<string, string>, problems: string[]): Options => {
    const text = (name: Name): string => values[name] ?? "";
    const read = <Value>(flag: Name, setting: program.Setting<Value>): Value | undefined => {
      const source = new Map([[flag, { texts: [text(flag)], label: `--${flag}` }]]);
      return program.toValues({ value: { ...setting, flag } }, source, problems)?.value;
    };
    return settings.toOptions({
      problems,
      warnings,
      text,
      optional: (name) => text(name) || undefined,
      list: (name) => [...new Set(program.parseList(text(name)))],
      durationMillis: (name, min) =>
        read(name, program.duration({ help: "", range: [`${min}ms`, "24h"] })) ?? min,
      address: (name) => read(name, program.address({ help: "" })) ?? { host: "", port: 0 },
      logLevel: (name) => read(name, program.logLevel) ?? "info",
      requireBoth: (first, second) => {
        if (!text(first) !== !text(second))
          problems.push(`--${first} and --${second} need each other`);
      },
    });
  };
  const manual = { name: "the program's", summary: "", examples: [], prefix: settings.prefix };
  const parsed = defineService({
    ...manual,
    settings: settingsOf(settings.flags),
    toOptions,
  }).parse(words, environment);
  return parsed.kind === "run"
    ? { ...parsed, warnings: [...parsed.warnings, ...warnings] }
    : parsed;
}

/** @deprecated Use `runService` of `@quorate/program/service`. */
export function runProgram<Options extends { readonly logLevel: LogLevel }>(
  definition: ProgramDefinition<Options>,
  command: ParsedCommand<Options>,
): Promise<void> {
  const read = (): string => readFileSync(new URL("../package.json", definition.url), "utf8");
  const runnable: Runnable<Options> = {
    name: definition.name,
    version: () => String(JSON.parse(read()).version ?? "unknown"),
    helpText: () => definition.helpText(),
    create: (options, logger) => definition.create(options, logger),
  };
  return runParsed(runnable, command);
}
