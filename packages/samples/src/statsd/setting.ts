import { parseDocument } from "yaml";

/** A StatsD mapping file is invalid. The message says where, and what was expected. */
export class StatsdMappingError extends Error {
  override readonly name = "StatsdMappingError";
  readonly code = "statsd-mapping";
}

/**
 * The maximum length of a mapping file: far above the largest in use, which have a few thousand
 * mappings.
 */
const charactersMax = 4 * 1024 * 1024;
const aliasesMax = 100_000;

/**
 * A value in a YAML mapping file, possibly absent, with its path for error messages. Scalars stay
 * strings until they are read as another type, as in Go's YAML library: `version: 1.10` keeps its
 * 0, and `yes` is true.
 */
export class Setting {
  /** The setting's path in the file, such as `mappings[2].labels.code`. */
  readonly path: string;
  /** The last key of the path, such as `code`. */
  readonly key: string;
  readonly #value: unknown;

  private constructor(value: unknown, path: string, key: string) {
    this.#value = value;
    this.path = path;
    this.key = key;
  }

  /** Parses a file and returns its root. @throws {@link StatsdMappingError} if it is not YAML. */
  static parse(text: string): Setting {
    if (text.length > charactersMax)
      throw new StatsdMappingError(`it is longer than ${charactersMax} characters`);
    try {
      const options = { schema: "failsafe", customTags: ["null" as const], merge: true };
      const document = parseDocument(text, options);
      const [error] = document.errors;
      if (error !== undefined) throw error;
      return new Setting(document.toJS({ mapAsMap: true, maxAliasCount: aliasesMax }), "", "");
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      // Keep only the first line of the YAML error, since the other lines quote the file.
      const [problem = ""] = error.message.split(/:?\n/);
      throw new StatsdMappingError(`it is not YAML: ${problem}`, { cause: error });
    }
  }

  get isGiven(): boolean {
    return this.#value !== undefined && this.#value !== null && this.#value !== "";
  }

  /** Returns this setting if the file has it, and otherwise `other`. */
  or(other: Setting): Setting {
    return this.isGiven ? this : other;
  }

  get(key: string): Setting {
    return new Setting(this.#map().get(key), this.path === "" ? key : `${this.path}.${key}`, key);
  }

  members(): readonly Setting[] {
    return Array.from(this.#map().keys(), (key) => this.get(String(key)));
  }

  /**
   * Throws if this map has a key that is not in `keys`, since a misspelled key would silently
   * change the series.
   */
  allow(keys: readonly string[]): this {
    for (const member of this.members())
      if (!keys.includes(member.key)) member.failKey(`one of ${keys.join(", ")}`);
    return this;
  }

  list(): readonly Setting[] {
    if (!this.isGiven) return [];
    if (!Array.isArray(this.#value)) return this.fail("a list");
    return this.#value.map((item, at) => new Setting(item, `${this.path}[${at}]`, this.key));
  }

  /** Returns the value as a string; empty if the setting is absent. */
  text(): string {
    if (!this.isGiven) return "";
    return typeof this.#value === "string" ? this.#value : this.fail("text");
  }

  number(): number | undefined {
    if (!this.isGiven) return undefined;
    const text = this.text().replaceAll("_", "");
    const number = Number(text.replace(/\.inf$/i, "Infinity"));
    return Number.isNaN(number) || text.trim() === "" ? this.fail("a number") : number;
  }

  isTrue(): boolean {
    if (/^(true|yes|on|y)$/i.test(this.text())) return true;
    return /^(false|no|off|n|)$/i.test(this.text()) ? false : this.fail("true or false");
  }

  /**
   * Looks the setting's value up in `meanings`. Returns undefined if it is absent, and throws if it
   * is not listed.
   */
  oneOf<Meaning>(meanings: Readonly<Record<string, Meaning>>): Meaning | undefined {
    if (!this.isGiven) return undefined;
    if (Object.hasOwn(meanings, this.text())) return meanings[this.text()];
    return this.fail(`one of ${Object.keys(meanings).join(", ")}`);
  }

  /**
   * Throws a {@link StatsdMappingError} saying that this setting's value is not the expected one.
   */
  fail(expected: string): never {
    const value = this.#value;
    let found = Array.isArray(value) ? "a list" : "a map";
    if (typeof value === "string") found = JSON.stringify(value.slice(0, 200));
    const place = this.path === "" ? "its content" : this.path;
    throw new StatsdMappingError(
      `${place} is ${this.isGiven ? found : "missing"}, expected ${expected}`,
    );
  }

  /** Throws a {@link StatsdMappingError} saying that this setting's key is not valid. */
  failKey(expected: string): never {
    throw new StatsdMappingError(`${this.path} is not a valid key, expected ${expected}`);
  }

  #map(): ReadonlyMap<unknown, unknown> {
    if (!this.isGiven) return new Map();
    return this.#value instanceof Map ? this.#value : this.fail("keys with values");
  }
}
