/**
 * Reads settings from the command line and the environment; `config-file.ts` reads a configuration
 * file. Each source yields texts by flag name, and `options.ts` interprets them.
 */
import { nearestName } from "@quorate/encoding";
import { noInternalsVariable } from "@quorate/platform";
import { variableOf } from "@quorate/program";
import { flagsByName } from "./flags.ts";
import { foreignFlags } from "./foreign-flags.ts";
import { Problems } from "./problems.ts";
import type { Setting } from "./setting.ts";

/** The settings given to one start, and what is wrong with them. */
export class SettingsSource {
  readonly settings: Map<string, Setting> = new Map();
  readonly problems: Problems = new Problems();
  /** Worth a line in the log, not a reason to stop. */
  readonly warnings: string[] = [];
  /** Unknown variables that have a value, and the flags whose names are similar. */
  readonly misspelt: Map<string, string> = new Map();

  /**
   * Adds a setting under the current name of its flag.
   *
   * @param name - A name that {@link currentName} knows.
   */
  add(name: string, given: Setting): void {
    const current = currentName(name) ?? name;
    if (current !== name && flagsByName.has(current)) {
      this.warnings.push(`${given.label} is the former name of --${current}`);
    }
    const other = this.settings.get(current);
    // On a command line the last one wins: scripts append what should override.
    if (
      other !== undefined &&
      !(other.origin === "command line" && given.origin === other.origin)
    ) {
      this.problems.add(
        `${other.label} and ${given.label} are the same setting: expected only one of them`,
      );
      return;
    }
    if (
      other !== undefined &&
      other.text !== given.text &&
      flagsByName.get(current)?.kind.endsWith("list")
    ) {
      this.warnings.push(
        `${given.label} is given twice: as in etcd, only the last one counts; separate items by commas`,
      );
    }
    this.settings.set(current, { ...given, text: given.text.trim() });
  }
}

/**
 * The current name of a flag of this server or of `foreign-flags.ts`; undefined for any other.
 * Flags that began with `experimental-` in etcd 3.4 to 3.6 have since lost that prefix.
 */
export function currentName(name: string): string | undefined {
  if (flagsByName.has(name) || foreignFlags.has(name)) return name;
  const rest = name.replace(/^experimental-/, "");
  return flagsByName.has(rest) || foreignFlags.has(rest) ? rest : undefined;
}

/** `; did you mean --data-dir?`, or an empty text if no name is similar. */
export function suggest(name: string, prefix = ""): string {
  const nearest = nearestFlag(name);
  return nearest === undefined ? "" : `; did you mean ${prefix}${nearest}?`;
}

function nearestFlag(name: string): string | undefined {
  return nearestName(name, [...flagsByName.keys(), ...foreignFlags.keys()]);
}

/** Reads `--flag value`, `--flag=value`, `-flag …`; booleans as `--flag` or `--flag=true|false`. */
export function readArguments(args: readonly string[]): SettingsSource {
  const source = new SettingsSource();
  const { problems } = source;
  for (let position = 0; position < args.length; position += 1) {
    const word = args[position] ?? "";
    // Word processors turn two hyphens into one long dash.
    const [, name = "", inline] = /^(?:--?|[–—])([a-z0-9][\w.-]*)(?:=(.*))?$/is.exec(word) ?? [];
    if (word === "help" || word === "version") {
      source.add(word, { text: "true", label: word, origin: "command line" });
      continue;
    }
    if (name === "") {
      problems.add(`Unexpected argument "${word}": expected --flag=value`);
      continue;
    }
    const spelled = name === "h" ? "help" : name;
    const current = currentName(spelled);
    const next = args[position + 1];
    if (current === undefined) {
      problems.addUnreadable(`Unknown flag --${name}${suggest(name, "--") || ": see --help"}`);
      if (inline === undefined && next !== undefined && !/^[-–—]/.test(next)) position += 1;
      continue;
    }
    const kind = flagsByName.get(current)?.kind ?? foreignFlags.get(current)?.kind;
    let text = inline;
    if (text === undefined && kind === "boolean") text = "true";
    if (text === undefined) {
      position += 1;
      text = next;
    }
    if (text === undefined) problems.addUnreadable(`Flag --${name} needs a value`);
    else source.add(spelled, { text, label: `--${name}`, origin: "command line" });
  }
  return source;
}

/** Adds `ETCD_*` and `QUORATE_*` variables to the command line; empty ones count as not set. */
export function readEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  source: SettingsSource,
): void {
  for (const [variable, text = ""] of Object.entries(environment)) {
    const [, prefix = "", rest] = /^(ETCD_|QUORATE_)(.*)$/.exec(variable) ?? [];
    if (rest === undefined || variable === noInternalsVariable) continue;
    // Of the programs that may run beside a member.
    if (/^QUORATE_(AGENT|AGGREGATOR|APP|EXPORTER)_/.test(variable)) continue;
    const name = rest.toLowerCase().replaceAll("_", "-");
    const current = currentName(name);
    if (current === undefined || current === "version" || current === "help") {
      const meant = nearestFlag(name);
      const hint = meant === undefined ? "" : `; did you mean ${variableOf(meant, prefix)}?`;
      source.warnings.push(`unrecognized environment variable ${variable}${hint}`);
      if (meant !== undefined && text !== "") source.misspelt.set(variable, meant);
    } else if (text !== "" || source.settings.has(current)) {
      source.add(name, { text, label: variable, origin: "environment" });
    }
  }
}
