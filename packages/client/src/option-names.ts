/** Plain JavaScript has no compiler that would report a misspelt option, so the client does. */
import { nearestName } from "@quorate/encoding";

import { InvalidArgumentError } from "./errors.ts";

/** All names of a type of options. The compiler reports one that is missing. @internal */
export type OptionNames<Options> = { readonly [Name in keyof Options]-?: true };

/** What people look for in the wrong place, with an option by which that place is recognised. */
const misplaced = [
  {
    name: /^ttl/,
    beside: "lease",
    advice: "a key expires with its lease: pass { lease: await client.lease.grant(seconds) }",
  },
  { name: /^(host|port)$/, beside: "address", advice: 'pass { address: "host:port" }' },
  { name: /^(host|port)$/, beside: "endpoints", advice: 'pass { endpoints: "host:port" }' },
  {
    name: /^prefix$/,
    beside: "signal",
    advice: "for a range, pass { prefix } in place of the key",
  },
] as const;

/** Names that other libraries have for our options. */
const synonyms: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    timeout: ["deadlineMillis", "defaultDeadlineMillis", "signal"],
    timeoutMillis: ["deadlineMillis", "defaultDeadlineMillis", "signal"],
    deadlineMillis: ["defaultDeadlineMillis", "signal"],
    hosts: ["endpoints"],
    name: ["user", "service"],
    prevKv: ["previous"],
    revision: ["startRevision"],
  }),
);

/**
 * Finds the options that are set and unknown. O(options that are set).
 *
 * @param path - Precedes the names in the texts, such as `auth.`.
 * @returns A text for each, with the option that was probably meant.
 * @internal
 */
export function optionProblems(options: unknown, names: object, path: string = ""): string[] {
  if (options === undefined || options === null) return [];
  if (typeof options !== "object" || Array.isArray(options) || options instanceof AbortSignal) {
    const expected = `an object with some of ${Object.keys(names).join(", ")}`;
    return [`${path.slice(0, -1) || "options"}: expected ${expected}`];
  }
  const problems: string[] = [];
  for (const name in options) {
    if (Object.hasOwn(names, name) || Reflect.get(options, name) === undefined) continue;
    problems.push(`unknown option "${path}${name}"; ${remedyOf(name, Object.keys(names), path)}`);
  }
  return problems;
}

/**
 * Refuses unknown options.
 *
 * @param doing - Completes "Cannot".
 * @throws {@link InvalidArgumentError}
 * @internal
 */
// Hot: once for every call.
export function checkOptions(doing: string, options: unknown, names: object, path?: string): void {
  const problems = optionProblems(options, names, path);
  if (problems.length > 0)
    throw new InvalidArgumentError(`Cannot ${doing}: ${problems.join("; ")}`);
}

/**
 * Refuses a value that is set and is none of the choices.
 * @throws {@link InvalidArgumentError}
 * @internal
 */
export function checkChoice(
  doing: string,
  name: string,
  value: unknown,
  choices: readonly string[],
): void {
  if (value === undefined || choices.some((choice) => choice === value)) return;
  const [given, ...all] = [value, ...choices].map((each) => JSON.stringify(each));
  throw new InvalidArgumentError(
    `Cannot ${doing}: ${name} is ${given}, expected ${all.join(", ")}`,
  );
}

function remedyOf(name: string, known: readonly string[], path: string): string {
  const [typed = "", ...others] = [name, ...known].map((each) => each.toLowerCase());
  const meant =
    nearestName(name, known) ??
    synonyms.get(name)?.find((each) => known.includes(each)) ??
    // As `ttl` for `ttlSeconds`, or `username` for `user`.
    known[others.findIndex((each) => each.startsWith(typed) || typed.startsWith(each))];
  if (meant !== undefined) return `did you mean "${path}${meant}"?`;
  const found = misplaced.find((each) => each.name.test(name) && known.includes(each.beside));
  if (found !== undefined) return found.advice;
  return known.length === 0 ? "expected none" : `expected one of ${known.join(", ")}`;
}
