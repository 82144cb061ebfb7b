import { nearestName } from "@quorate/encoding";

import { RuleTextError } from "../text/rule-text-error.ts";
import { documentLimits } from "./limits.ts";
import { type Tree } from "./tree.ts";

/** Takes what is wrong at a path. */
export type Report = (path: string, message: string) => void;

/**
 * Reads an object key by key and reports all that is wrong with it, so that people see it at once.
 */
export class ObjectReader {
  readonly path: string;
  readonly report: Report;
  readonly #entries: ReadonlyMap<string, Tree>;
  readonly #known = new Set<string>();

  /** @param what - Such as `a rule`, for the message if it is no object. */
  constructor(tree: Tree, path: string, what: string, report: Report) {
    this.path = path;
    this.report = report;
    this.#entries = tree instanceof Map ? tree : new Map();
    if (!(tree instanceof Map)) report(path, `expected ${what} with keys and values`);
  }

  has(key: string): boolean {
    this.#known.add(key);
    return (this.#entries.get(key) ?? null) !== null;
  }

  /** Whether the key is there, also without a value. */
  isGiven(key: string): boolean {
    return this.#entries.has(key);
  }

  /** Reads a text, or reports that it is missing. */
  text(key: string): string {
    if (!this.has(key)) this.report(this.#at(key), `"${key}" is missing`);
    return this.optionalText(key) ?? "";
  }

  optionalText(key: string): string | undefined {
    this.#known.add(key);
    const value = this.#entries.get(key) ?? undefined;
    if (value === undefined || typeof value === "string") return value;
    this.report(
      this.#at(key),
      `expected a string, found a ${Array.isArray(value) ? "list" : "map"}`,
    );
    return undefined;
  }

  /** Reads a text that `parse` understands. */
  parsed<Value>(key: string, parse: (text: string) => Value): Value | undefined {
    const text = this.optionalText(key);
    return text === undefined ? undefined : this.#parse(text, this.#at(key), parse);
  }

  /** Reads a part of what a key holds. */
  attempt<Value>(key: string, text: string, parse: (text: string) => Value): Value | undefined {
    return this.#parse(text, this.#at(key), parse);
  }

  flag(key: string): boolean {
    const text = this.optionalText(key)?.toLowerCase() ?? "false";
    if (["true", "yes", "on"].includes(text)) return true;
    if (!["false", "no", "off", ""].includes(text)) {
      this.report(this.#at(key), `expected true or false, found "${text}"`);
    }
    return false;
  }

  /** Reads a list of texts; one text with commas is a list as well. */
  texts<Value>(key: string, parse: (text: string) => Value): Value[] {
    this.#known.add(key);
    const value = this.#entries.get(key);
    if (typeof value === "string") {
      const { listedTexts } = documentLimits;
      const parts = value.split(",", listedTexts + 1).map((part) => part.trim());
      if (parts.length > listedTexts) {
        this.report(this.#at(key), `it lists more than ${listedTexts} items`);
        return [];
      }
      return parts.flatMap((part) => this.#parse(part, this.#at(key), parse) ?? []);
    }
    return this.list(key, (item, path) => {
      if (typeof item === "string") return this.#parse(item, path, parse);
      this.report(path, "expected a string");
      return undefined;
    });
  }

  /** Reads a list; items that `read` returns undefined for are left out. */
  list<Value>(key: string, read: (item: Tree, path: string) => Value | undefined): Value[] {
    if (!this.has(key)) return [];
    const items = this.#entries.get(key);
    if (Array.isArray(items)) {
      return items.flatMap((item: Tree, index) => read(item, `${this.#at(key)}[${index}]`) ?? []);
    }
    this.report(this.#at(key), 'expected a list: lines that begin with "- ", or [a, b]');
    return [];
  }

  /** Hands out a value for the caller to read. */
  take(key: string): Tree {
    this.#known.add(key);
    return this.#entries.get(key) ?? null;
  }

  /** Reads an object within this one. */
  object(key: string, what: string): ObjectReader {
    return new ObjectReader(this.take(key), this.#at(key), what, this.report);
  }

  /** Names keys that may be there and mean nothing here. */
  ignore(...keys: readonly string[]): void {
    for (const key of keys) this.#known.add(key);
  }

  /** Reports keys that nobody asked for. Call it after reading all. */
  finish(): void {
    for (const key of this.#entries.keys()) {
      // As in Compose files: a place for what is used elsewhere by an alias.
      if (this.#known.has(key) || key.startsWith("x-")) continue;
      const nearest = nearestName(key, [...this.#known]);
      const known = [...this.#known].join(", ");
      const remedy = nearest === undefined ? `expected ${known}` : `did you mean "${nearest}"?`;
      this.report(this.#at(key), `unknown key "${key}", ${remedy}`);
    }
  }

  #at(key: string): string {
    return this.path === "" ? key : `${this.path}.${key}`;
  }

  #parse<Value>(text: string, path: string, parse: (text: string) => Value): Value | undefined {
    try {
      return parse(text);
    } catch (error) {
      if (!(error instanceof RuleTextError)) throw error;
      this.report(path, error.message);
      return undefined;
    }
  }
}
