import { parseArgs, type ParseArgsConfig } from "node:util";
import { nearestName } from "@quorate/encoding";
import type { Described, GivenWords, Group, Manual } from "./command.ts";
import { byFlag, type Settings, toggle } from "./setting.ts";
import type { Given } from "./sources.ts";

/** What a command line asks for. */
export interface CommandLine<Node> extends GivenWords {
  /** The command or group that was named, or the program itself. */
  readonly node: Node;
  /** The way there, as it is typed: `quoratectl rules apply`. */
  readonly path: string;
  readonly wants: "run" | "help" | "version";
  readonly problems: readonly string[];
}

/** Flags that every program has and no command reads. */
export const helpFlags: Settings = {
  help: toggle({ short: "h", help: "print this text" }),
  version: toggle({ help: "print the version and the commit" }),
};

/**
 * Finds the command, and sorts flags from operands.
 *
 * @param globals - Flags that all commands have.
 * @param words - Without the name of the program.
 */
export function parseCommandLine<Node extends Described & { readonly commands?: readonly Node[] }>(
  program: Node,
  globals: Settings,
  words: readonly string[],
): CommandLine<Node> {
  const isHelp = words[0] === "help";
  let node = program;
  const names = [program.name];
  // Only global flags can stand before the name of a command.
  for (const name of sortWords(words, globals, "").operands.slice(isHelp ? 1 : 0)) {
    const next: Node | undefined = node.commands?.find((each: Node) => each.name === name);
    if (next === undefined) break;
    node = next;
    names.push(name);
  }
  const named: Described = node;
  const path = names.join(" ");
  const all = "flags" in named ? { ...globals, ...named.flags } : globals;
  const { flags, problems, ...sorted } = sortWords(words, all, node.name);
  const operands = sorted.operands.slice(names.length - (isHelp ? 0 : 1));
  const wants = isHelp || flags.has("help") ? "help" : flags.has("version") ? "version" : "run";
  if ("commands" in named) {
    if (operands[0] !== undefined) problems.unshift(unknownCommand(operands[0], named, path));
  } else if (wants === "run") problems.push(...operandProblems(named, operands));
  return { node, path, wants, flags, operands, problems: wants === "version" ? [] : problems };
}

function sortWords(
  words: readonly string[],
  settings: Settings,
  commandName: string,
): { flags: Map<string, Given>; operands: string[]; problems: string[] } {
  const known = byFlag({ ...settings, ...helpFlags });
  const names = new Map<string, string>();
  const options: NonNullable<ParseArgsConfig["options"]> = {};
  for (const [name, { short, aliases = [], placeholder }] of known) {
    for (const spelling of [name, short ?? name, ...aliases]) {
      names.set(spelling, name);
      options[spelling] = { type: placeholder === undefined ? "boolean" : "string" };
    }
  }
  const flags = new Map<string, Given>();
  const operands: string[] = [];
  const problems: string[] = [];
  // The word after an unknown flag is likely its value, and may be a secret: it is not repeated.
  let skipped = -1;
  for (const token of parseArgs({ args: [...words], options, strict: false, tokens: true })
    .tokens) {
    if (token.kind === "positional" && token.index !== skipped) operands.push(token.value);
    if (token.kind !== "option") continue;
    const { rawName, inlineValue } = token;
    // Node leaves the sign in the value of "-w=json".
    const value = inlineValue && rawName.length === 2 ? token.value.replace(/^=/, "") : token.value;
    const name = names.get(token.name);
    if (name === undefined) {
      const meant = nearestName(rawName, [...known.keys()]);
      const remedy = meant === undefined ? `see ${commandName} --help` : `did you mean --${meant}?`;
      problems.push(`flag "${rawName}" is not known: ${remedy}`);
      if (value === undefined) skipped = token.index + 1;
      continue;
    }
    const expected = known.get(name)?.placeholder;
    const isMissing = value === undefined || (!inlineValue && /^--?[a-z]/.test(value));
    if (expected !== undefined && isMissing) {
      problems.push(`${rawName} has no value: expected ${expected}`);
    } else {
      flags.set(name, {
        texts: [...(flags.get(name)?.texts ?? []), value ?? "true"],
        label: `--${name}`,
      });
    }
  }
  return { flags, operands, problems };
}

function operandProblems({ operands: names = "" }: Manual, given: readonly string[]): string[] {
  const expected = names === "" ? [] : names.split(" ");
  const isMissing = expected[given.length]?.startsWith("[") === false;
  if (isMissing && !(expected[given.length]?.endsWith("...") && given.length > 0)) {
    return [`${expected[given.length]} is missing`];
  }
  const isOpen = names.includes("...");
  return given.length > expected.length && !isOpen
    ? [`unexpected argument "${given[expected.length]}"`]
    : [];
}

function unknownCommand(typed: string, group: Group, path: string): string {
  const names = group.commands.map(({ name }) => name);
  const meant = nearestName(typed, names);
  const remedy = meant === undefined ? `expected ${names.join(", ")}` : `did you mean "${meant}"?`;
  return `"${typed}" is not a command of ${path}: ${remedy}`;
}
