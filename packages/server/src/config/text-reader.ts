import { parseDuration, unexpandedProblem } from "@quorate/platform";
import { urlShapeProblem } from "@quorate/member";
import { parseBoolean, parseList, parseSize } from "@quorate/program";
import { flagsByName, type FlagKind } from "./flags.ts";
import type { ForeignFlag } from "./foreign-flags.ts";
import type { Problems } from "./problems.ts";
import { type Setting, shownText } from "./setting.ts";

/** Parses settings into typed values. Records each problem and continues with a harmless value. */
export class TextReader {
  readonly #settings: ReadonlyMap<string, Setting>;
  readonly #problems: Problems;

  constructor(settings: ReadonlyMap<string, Setting>, problems: Problems) {
    this.#settings = settings;
    this.#problems = problems;
  }

  text(name: string): string {
    const { text = "", origin = "default" } = this.#settings.get(name) ?? {};
    // A token may contain anything: it is only ever compared.
    if (origin === "default" || name === "initial-cluster-token") return text;
    // The shell expands the variables in a command.
    if (name === "backup-command") return text;
    const problem = unexpandedProblem(text);
    if (problem !== undefined) this.refuse(name, problem);
    return text;
  }

  /** Whether the operator has set it. */
  isGiven(name: string): boolean {
    return (this.#settings.get(name)?.origin ?? "default") !== "default";
  }

  list(name: string): readonly string[] {
    return parseList(this.text(name));
  }

  boolean(name: string): boolean {
    const value = parseBoolean(this.text(name));
    if (value === undefined) this.#refuseUnreadable(name, "expected true or false");
    return value ?? false;
  }

  /** Parses a whole number. Flags of the kinds `bytes` and `millis` may have a unit. */
  integer(name: string, minimum: number): number {
    const text = this.text(name);
    const unit = units[flagsByName.get(name)?.kind ?? "integer"];
    const value = /^[+-]?\d+$/.test(text) ? Number(text) : unit?.parse(text);
    if (value === undefined || !Number.isSafeInteger(value)) {
      const bare = text.replace(/[\s,_'’]/g, "");
      const example = /^\d+$/.test(bare) ? `, such as ${Number(bare)}` : (unit?.example ?? "");
      this.#refuseUnreadable(name, `expected a whole number${unit?.name ?? ""}${example}`);
      return Math.max(minimum, 0);
    }
    if (value < minimum) this.refuse(name, `expected at least ${minimum}`);
    return value;
  }

  duration(name: string): number {
    const millis = parseDuration(this.text(name));
    if (millis !== undefined && millis >= 0) return millis;
    this.#refuseUnreadable(name, "expected a duration such as 100ms or 5m");
    return 0;
  }

  choice<Choice extends string>(name: string, choices: readonly [Choice, ...Choice[]]): Choice {
    const text = this.text(name);
    // etcd ignores the case of log levels; for other choices that does no harm.
    const found = choices.find((choice) => choice === text.toLowerCase());
    if (found !== undefined) return found;
    this.#refuseChoice(name, `expected ${choices.join(" or ")}`);
    return choices[0];
  }

  urls(name: string, isBind: boolean): readonly string[] {
    // A script that assembles the list may produce duplicates.
    const urls = [...new Set(this.list(name))];
    for (const url of urls) {
      const shape = urlShapeProblem(url);
      const problem = shape ?? servingProblem(url, isBind);
      if (problem === undefined) continue;
      const sentence = `${this.#labelOf(name)} has "${url}": ${problem}`;
      if (shape !== undefined && this.#isTyped(name)) this.#problems.addUnreadable(sentence);
      else this.#problems.add(sentence);
    }
    return urls;
  }

  /** Validates a setting that has no effect. */
  check(name: string, { kind, pattern, expected = "" }: ForeignFlag): void {
    if (kind === "boolean") this.boolean(name);
    else if (kind === "integer") this.integer(name, 0);
    else if (kind === "duration") this.duration(name);
    else if (pattern?.test(this.text(name)) === false) {
      this.#refuseChoice(name, `expected ${expected}`);
    }
  }

  /** @param reason - The end of the sentence: what was expected. */
  refuse(name: string, reason: string): void {
    this.#problems.add(this.#sentence(name, reason));
  }

  #refuseChoice(name: string, reason: string): void {
    if (parsedChoices.has(name)) this.#refuseUnreadable(name, reason);
    else this.refuse(name, reason);
  }

  /** Refuses a text that etcd cannot parse either, which changes the exit code. */
  #refuseUnreadable(name: string, reason: string): void {
    if (this.#isTyped(name)) this.#problems.addUnreadable(this.#sentence(name, reason));
    else this.refuse(name, reason);
  }

  #sentence(name: string, reason: string): string {
    const text = shownText(name, this.#settings.get(name)?.text ?? "");
    return `${this.#labelOf(name)} is "${text}": ${reason}`;
  }

  #labelOf(name: string): string {
    return this.#settings.get(name)?.label ?? `--${name}`;
  }

  #isTyped(name: string): boolean {
    return this.#settings.get(name)?.origin === "command line";
  }
}

/** Choices that etcd checks while it parses the command line, and not later. */
const parsedChoices: ReadonlySet<string> = new Set([
  "initial-cluster-state",
  "v2-deprecation",
  "feature-gates",
  "discovery-fallback",
]);

interface Unit {
  readonly name: string;
  readonly example: string;
  readonly parse: (text: string) => number | undefined;
}

const units: Partial<Record<FlagKind, Unit>> = {
  bytes: { name: " of bytes", example: ", or a size such as 64MiB", parse: parseSize },
  millis: { name: " of milliseconds", example: ", or a duration such as 1s", parse: parseDuration },
};

function servingProblem(url: string, isBind: boolean): string | undefined {
  if (url.startsWith("unix:")) return undefined;
  const { hostname } = new URL(url);
  if (isBind && hostname !== "localhost" && !/^(\d+\.\d+\.\d+\.\d+|\[.*\])$/.test(hostname)) {
    return "expected an IP address or localhost to listen on, not a domain name";
  }
  return undefined;
}
