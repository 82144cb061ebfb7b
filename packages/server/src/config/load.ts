import { originProblem, variableOf } from "@quorate/program";
import { checkDropped } from "./dropped-settings.ts";
import { flagsByName, protectingFlags } from "./flags.ts";
import { disobeyedGates } from "./feature-gates.ts";
import { foreignFlags } from "./foreign-flags.ts";
import { completeSettings, readOptions, type ServerOptions } from "./options.ts";
import type { Problems } from "./problems.ts";
import type { Setting } from "./setting.ts";
import { readArguments, readEnvironment } from "./sources.ts";
import { TextReader } from "./text-reader.ts";

/** What the command line asks for. */
export type LoadedOptions =
  | {
      readonly kind: "run";
      readonly options: ServerOptions;
      /** One for each flag of the server. */
      readonly settings: ReadonlyMap<string, Setting>;
      readonly warnings: readonly string[];
    }
  | { readonly kind: "help" }
  | { readonly kind: "version" }
  | {
      readonly kind: "invalid";
      readonly problems: readonly string[];
      /**
       * The exit code, as in etcd: 2 for a flag that is unknown or cannot be parsed, 1 for
       * everything else.
       */
      readonly exitCode: 1 | 2;
    };

/** Warnings about deprecated flags, in etcd's words, for operators who search the log for them. */
const deprecated: ReadonlyMap<string, string> = new Map([
  ["max-snapshots", "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8."],
  [
    "v2-deprecation",
    "--v2-deprecation is deprecated and scheduled for removal in v3.8. " +
      "The default value is enforced, ignoring user input.",
  ],
]);

/** Reads flags, environment and configuration file into checked options. */
export async function loadOptions(
  args: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): Promise<LoadedOptions> {
  // On its own it prints the version; next to other flags etcd ignores it.
  if (args.length === 1 && /^(--?v|-V)$/.test(args[0] ?? "")) return { kind: "version" };
  let source = readArguments(args);
  for (const kind of ["help", "version"] as const) {
    const isGiven = source.settings.has(kind);
    if (isGiven && new TextReader(source.settings, source.problems).boolean(kind)) return { kind };
  }
  const isReadable = source.problems.sentences.length === 0;
  readEnvironment(environment, source);
  const { warnings, misspelt, settings: typed } = source;
  const configFile = source.settings.get("config-file")?.text ?? "";
  // With a file nothing else counts, so settings given twice elsewhere do no harm.
  if (configFile !== "" && isReadable) {
    const others = [...source.settings.keys()].filter((name) => name !== "config-file");
    if (others.length > 0) {
      warnings.push(`settings other than --config-file are ignored: ${others.join(", ")}`);
    }
    // Loads the YAML parser, which most starts do not need.
    source = (await import("./config-file.ts")).readConfigFile(configFile);
    warnings.push(...source.warnings);
  }
  const { problems } = source;
  const settings = completeSettings(source.settings);
  if (typed !== source.settings) checkDropped(typed, settings, problems);
  const reader = new TextReader(new Map([...source.settings, ...settings]), problems);
  checkMisspelt(misspelt, reader, problems);
  checkForeignFlags(source.settings, reader, warnings);
  const options = readOptions(settings, reader, problems);
  const { usersProblem } = options.member.access ?? {};
  if (usersProblem !== undefined) warnings.push(`this member cannot have users: ${usersProblem}`);
  // Only a warning, because etcd starts with such origins.
  const cors = originProblem(reader.list("cors"));
  if (cors !== undefined) warnings.push(`--cors has an entry that never matches: ${cors}`);
  for (const [name, sentence] of deprecated) {
    if (!source.settings.has(name)) continue;
    warnings.push(sentence);
    const text = flagsByName.get(name)?.defaultText ?? "";
    settings.set(name, { text, label: `--${name}`, origin: "default" });
  }
  if (problems.sentences.length > 0) {
    return { kind: "invalid", problems: problems.sentences, exitCode: problems.exitCode };
  }
  return { kind: "run", options, settings, warnings };
}

/** Refuses a variable that is nearly a protecting setting, unless that setting is there too. */
function checkMisspelt(
  misspelt: ReadonlyMap<string, string>,
  reader: TextReader,
  problems: Problems,
): void {
  for (const [variable, name] of misspelt) {
    if (!protectingFlags.has(name) || reader.isGiven(name)) continue;
    // These resemble variables of other programs and of etcd 3.3, such as ETCD_PEER_CA_FILE.
    if (/(cert|key|crl)-file$/.test(name)) continue;
    const meant = variableOf(name, variable.slice(0, variable.indexOf("_") + 1));
    problems.add(`Unknown environment variable ${variable}: write ${meant}, or unset it`);
  }
}

/**
 * Checks the settings whose flags do nothing here. One that switches a feature off, such as
 * `--auto-tls=false`, is always accepted.
 */
function checkForeignFlags(
  settings: ReadonlyMap<string, Setting>,
  reader: TextReader,
  warnings: string[],
): void {
  for (const [name, { text, label }] of settings) {
    const flag = foreignFlags.get(name);
    if (flag === undefined || flag.handling === "ignored" || text === "") continue;
    if (text === "false" || text === "off") continue;
    if (flag.handling === "refused") {
      reader.refuse(name, "not supported by this version; remove it");
      continue;
    }
    reader.check(name, flag);
    if (name === "feature-gates") {
      const fixed = disobeyedGates(reader);
      if (fixed.length > 0)
        warnings.push(`${label}: ${fixed.join(", ")} cannot be switched in this version`);
    } else if (flag.handling === "warned") warnings.push(`${label} has no effect in this version`);
  }
}
