/**
 * The kinds of settings. A declaration yields the flag, variable, file key, help and completion.
 */
import { parseDuration } from "@quorate/platform";
import { type Address, parseAddress, parseBoolean, parseHttpUrl, parseList } from "./grammar.ts";

/** What is declared of any setting. */
export interface Declaration {
  /** Begins in lower case, without a full stop. The help appends the default. */
  readonly help: string;
  /** Name of the flag and of the key in a file. @default the setting's key in kebab case */
  readonly flag?: string;
  /** The one-letter form of the flag. */
  readonly short?: string;
  /** Other spellings of the flag, which the help does not list. */
  readonly aliases?: readonly string[];
  /** Stands for the value in the help, such as `FILE`. */
  readonly placeholder?: string;
  /** The default, as a user would write it. Without one, the value may be undefined. */
  readonly default?: string;
  /** A flag that must be set whenever this one is. */
  readonly needs?: string;
  /** All values that are allowed, for completion. */
  readonly choices?: readonly string[];
}

/** One setting. Without a placeholder it is a switch, whose flag takes no value. */
export interface Setting<Value> extends Declaration {
  /** Whether it takes several values; otherwise the last one counts. */
  readonly isRepeatable?: boolean;
  /** Whether a file may give it a map, whose entries become texts `key: value`. */
  readonly takesMap?: boolean;
  /**
   * What was expected, if a file must not give it an empty value. Otherwise that counts as not set.
   */
  readonly insteadOfEmpty?: string;
  /** Whether each map must have this setting, if it is one of {@link Setting.fields}. */
  readonly isRequired?: boolean;
  /** Makes it a list of maps with these keys; see {@link sections}. */
  readonly fields?: Settings;
  /**
   * @param given - Every text that was given, in order; empty if there was none.
   * @throws {@link SettingError}
   */
  readonly read: (given: readonly string[]) => Value;
}

/** The settings that yield `Values`, by the keys of those. */
export type Settings<Values = Record<string, unknown>> = {
  readonly [Key in keyof Values]: Setting<Values[Key]>;
};

/** A text cannot be the value of its setting. The message says what was expected. */
export class SettingError extends Error {
  override readonly name = "SettingError";
}

/** A setting whose value is undefined unless it is given or has a default. */
type Single<Declared, Value> = Setting<
  Declared extends { default: string } ? Value : Value | undefined
>;

/** Settings by the names of their flags. */
export function byFlag(settings: Settings): ReadonlyMap<string, Setting<unknown>> {
  return new Map(Object.entries(settings).map(([key, each]) => [flagOf(key, each), each]));
}

/** The name of a setting's flag, without the hyphens. */
export function flagOf(key: string, { flag }: Declaration): string {
  return flag ?? key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** A setting whose text `parse` understands; it returns undefined for what it does not. */
export function parsed<Value, Declared extends Declaration>(
  parse: (text: string) => Value | undefined,
  expected: string,
  declared: Declared,
): Single<Declared, Value>;
export function parsed(
  parse: (text: string) => unknown,
  expected: string,
  declared: Declaration,
): Setting<unknown> {
  const read = (given: readonly string[]): unknown => {
    const typed = given.at(-1) ?? declared.default;
    if (typed === undefined) return undefined;
    const value = parse(typed);
    if (value === undefined) throw new SettingError(`expected ${expected}`);
    return value;
  };
  return { placeholder: "TEXT", ...declared, read };
}

/** A flag without a value. `--flag=false` is allowed, for scripts. */
export function toggle(declared: Declaration): Setting<boolean> {
  const parse = (typed: string): boolean | undefined => typed === "" || parseBoolean(typed);
  const { read } = parsed(parse, "true or false", { ...declared, default: "false" });
  return { ...declared, read };
}

/** Any text. */
export function text<Declared extends Declaration>(declared: Declared): Single<Declared, string> {
  return parsed((typed) => typed, "a text", declared);
}

/** Texts that may contain commas, one for each time that the flag is given. */
export function texts(declared: Declaration): Setting<readonly string[]> {
  return { placeholder: "TEXT", ...declared, isRepeatable: true, read: (given) => given };
}

/**
 * Items between commas, of all the times that the flag is given; each item once. With a default or
 * an `example`, it must not be empty. `problemOf` says why the items are refused, if they are.
 */
export function list(
  declared: Declaration & { readonly example?: string },
  problemOf?: (items: readonly string[]) => string | undefined,
): Setting<readonly string[]> {
  const { example = declared.default } = declared;
  const read = (given: readonly string[]): readonly string[] => {
    const items = (given.length > 0 ? given : [declared.default ?? ""]).flatMap(parseList);
    const problem = problemOf?.(items);
    if (problem !== undefined) throw new SettingError(problem);
    if (items.length > 0 || example === undefined) return [...new Set(items)];
    throw new SettingError(`expected at least one, such as ${example}`);
  };
  return { placeholder: "LIST", ...declared, isRepeatable: true, read };
}

/** A list of maps, each with the settings `fields`. Only a configuration file can have it. */
export function sections<Values>(
  fields: Settings<Values>,
  declared: Declaration,
): Setting<readonly Values[]> {
  const read = (given: readonly string[]): readonly Values[] => {
    if (given.length > 0) throw new SettingError("expected only in the configuration file");
    return [];
  };
  return { placeholder: "LIST", ...declared, fields, read };
}

/** One of several words, in any case. */
export function choice<const Choice extends string, Declared extends Declaration>(
  choices: readonly [Choice, ...Choice[]],
  declared: Declared,
): Single<Declared, Choice> {
  const parse = (typed: string): Choice | undefined =>
    choices.find((each) => each === typed.toLowerCase());
  const placeholder = declared.placeholder ?? choices.join("|");
  return { ...parsed(parse, choices.join(", "), declared), placeholder, choices };
}

/** A whole number of at least `min`, which is 1 unless declared. */
export function count<Declared extends Declaration & { readonly min?: number }>(
  declared: Declared,
): Single<Declared, number> {
  const { min = 1, placeholder = "NUMBER" } = declared;
  const parse = (typed: string): number | undefined => {
    const value = Number(typed.trim() || Number.NaN);
    return Number.isSafeInteger(value) && value >= min ? value : undefined;
  };
  return { ...parsed(parse, `a whole number of at least ${min}`, declared), placeholder };
}

/** Milliseconds, written as `1m30s`. `range` has the shortest and the longest that are allowed. */
export function duration<
  Declared extends Declaration & { readonly range?: readonly [string, string] },
>(declared: Declared): Single<Declared, number> {
  const [min = -Infinity, max = Infinity] = declared.range?.map(parseDuration) ?? [];
  const parse = (typed: string): number | undefined => {
    const millis = parseDuration(typed) ?? Number.NaN;
    return millis >= min && millis <= max ? millis : undefined;
  };
  const range = declared.range === undefined ? "" : ` from ${declared.range.join(" to ")}`;
  const expected = `a duration${range} such as ${declared.default ?? "5s"}`;
  return { ...parsed(parse, expected, declared), placeholder: "DURATION" };
}

/** A host and a port to listen on. */
export function address<Declared extends Declaration>(
  declared: Declared,
): Single<Declared, Address> {
  return { ...parsed(parseAddress, "HOST:PORT", declared), placeholder: "HOST:PORT" };
}

/** A URL with `http` or `https`, as it was written. */
export function url<Declared extends Declaration>(declared: Declared): Single<Declared, string> {
  const expected = `a URL such as ${declared.default ?? "http://HOST:PORT"}`;
  const parse = (typed: string): string | undefined => parseHttpUrl(typed) && typed;
  return { ...parsed(parse, expected, declared), placeholder: "URL" };
}

/** The beginning of keys in the store. The value ends with one slash. */
export function keyPrefix<Declared extends Declaration>(
  declared: Declared,
): Single<Declared, string> {
  const parse = (typed: string): string | undefined => /^.*[^/]/s.exec(typed)?.[0].concat("/");
  return { ...parsed(parse, "a prefix that is not empty", declared), placeholder: "PREFIX" };
}
