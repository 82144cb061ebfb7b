import { parseArgs, type ParseArgsConfig } from "node:util";
import { nearestName } from "@quorate/encoding";
import {
  CommandLineError,
  type Command,
  type GivenWords,
  type Group,
  type Node,
} from "./command.ts";
import type { Flag, Flags } from "./flag.ts";
import { globalFlags } from "./global-flags.ts";

/** What a command line asks for. */
export interface CommandLine extends GivenWords {
  /** From the program itself to the command or group that was named. */
  readonly path: readonly [Group, ...Node[]];
  readonly wants: "run" | "help" | "version";
}

/** Flags that every command has and no command reads. */
const common = { help: { type: "boolean", short: "h" }, version: { type: "boolean" } } as const;

/** Other names of flags: those that etcdctl uses. */
const aliases: ReadonlyMap<string, string> = new Map([["write-out", "output"]]);

/**
 * Finds the command, and sorts flags from operands.
 *
 * @param words - Without the name of the program.
 * @throws {@link CommandLineError} with every problem.
 */
export function parseCommandLine(program: Group, words: readonly string[]): CommandLine {
  const isHelp = words[0] === "help";
  const path = findPath(program, isHelp ? words.slice(1) : words);
  const node = path.at(-1) ?? program;
  const flags: Flags = "flags" in node ? { ...globalFlags, ...node.flags } : globalFlags;
  const tokens = tokensOf(words, flags);
  const given = new Map<string, string[]>();
  const problems: string[] = [];
  for (const token of tokens) {
    if (token.kind !== "option") continue;
    const name = aliases.get(token.name) ?? token.name;
    const flag = flags[name];
    if (flag === undefined) {
      if (!(name in common)) problems.push(unknownFlag(token.rawName, flags, node));
      continue;
    }
    // etcd's tools call their default format "simple".
    const value = name === "output" && token.value === "simple" ? "table" : (token.value ?? "");
    const isMissing =
      token.value === undefined || (!token.inlineValue && /^--?[a-z]/.test(token.value));
    if (flag.placeholder !== undefined && isMissing) {
      problems.push(`${token.rawName} has no value: expected ${flag.placeholder}`);
    }
    given.set(name, [...(given.get(name) ?? []), value]);
  }
  const has = (name: keyof typeof common): boolean =>
    tokens.some((token) => token.kind === "option" && token.name === name);
  const positionals = tokens.flatMap((token) => (token.kind === "positional" ? [token.value] : []));
  const operands = positionals.slice(path.length - 1 + (isHelp ? 1 : 0));
  const wants = isHelp || has("help") ? "help" : has("version") ? "version" : "run";
  const isGroup = !("flags" in node);
  if (wants !== "version" && isGroup && operands[0] !== undefined) {
    problems.unshift(unknownCommand(operands[0], path));
  } else if (wants === "run" && !isGroup) problems.push(...operandProblems(node, operands));
  if (problems.length > 0 && wants !== "version") throw new CommandLineError(problems);
  return { path, wants, flags: given, operands };
}

/** The way to a command, as it is typed: `quoratectl rules apply`. */
export function pathText(path: readonly Node[]): string {
  return path.map(({ name }) => name).join(" ");
}

function findPath(program: Group, words: readonly string[]): readonly [Group, ...Node[]] {
  // Only global flags can stand before the name of a command.
  const names = tokensOf(words, globalFlags)
    .filter((token) => token.kind === "positional")
    .values();
  const path: [Group, ...Node[]] = [program];
  let group: Group | undefined = program;
  while (group !== undefined) {
    const name: string | undefined = names.next().value?.value;
    const next: Node | undefined = group.commands.find((each) => each.name === name);
    if (next === undefined) break;
    path.push(next);
    group = "commands" in next ? next : undefined;
  }
  return path;
}

type Token =
  | { readonly kind: "positional"; readonly value: string }
  | { readonly kind: "option-terminator" }
  | {
      readonly kind: "option";
      readonly name: string;
      readonly rawName: string;
      readonly value: string | undefined;
      readonly inlineValue: boolean | undefined;
    };

function tokensOf(words: readonly string[], flags: Flags): readonly Token[] {
  const options: NonNullable<ParseArgsConfig["options"]> = {
    ...common,
    "write-out": { type: "string", short: "w" },
  };
  for (const [name, flag] of Object.entries(flags)) options[name] = optionOf(flag);
  return parseArgs({ args: [...words], options, strict: false, tokens: true }).tokens;
}

function optionOf({ placeholder, short }: Flag<unknown>): {
  readonly type: "string" | "boolean";
  readonly short?: string;
} {
  const type = placeholder === undefined ? "boolean" : "string";
  return short === undefined ? { type } : { type, short };
}

function operandProblems({ operands: names = "" }: Command, given: readonly string[]): string[] {
  const expected = names === "" ? [] : names.split(" ");
  const isMissing = expected[given.length]?.startsWith("[") === false;
  if (isMissing && !(expected[given.length]?.endsWith("...") && given.length > 0)) {
    return [`${expected[given.length]} is missing`];
  }
  const isOpen = names.includes("...");
  return given.length > expected.length && !isOpen
    ? [`"${given[expected.length]}" is too much`]
    : [];
}

function unknownFlag(typed: string, flags: Flags, node: Node): string {
  const meant = nearestName(typed, Object.keys(flags));
  const remedy = meant === undefined ? `see ${node.name} --help` : `did you mean --${meant}?`;
  return `flag "${typed}" is not known: ${remedy}`;
}

function unknownCommand(typed: string, path: readonly [Group, ...Node[]]): string {
  const group = path.at(-1) ?? path[0];
  const names = "commands" in group ? group.commands.map(({ name }) => name) : [];
  const meant = nearestName(typed, names);
  const remedy = meant === undefined ? `expected ${names.join(", ")}` : `did you mean "${meant}"?`;
  return `"${typed}" is not a command of ${pathText(path)}: ${remedy}`;
}
