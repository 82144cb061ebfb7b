import type { LogLevel } from "@quorate/platform";

/** A flag with a value. */
export interface Flag {
  /** The default; empty if there is none. */
  readonly fallback: string;
  /** What the value is called in the help text, such as `DURATION`. */
  readonly value: string;
  readonly help: string;
}

/**
 * The settings of a program, from flags and environment variables. A flag overrides its variable,
 * whose name is the prefix and the name of the flag in capitals.
 */
export class ProgramSettings<Name extends string> {
  /** What is wrong, with what would be right. */
  readonly problems: string[] = [];
  /** Worth a line in the log, not a reason to stop. */
  readonly warnings: string[] = [];
  readonly #flags: Readonly<Record<Name, Flag>>;
  readonly #values = new Map<string, string>();

  /**
   * @param words - The arguments of the program.
   * @param environment - Such as `process.env`. Variables without the prefix are ignored.
   */
  constructor(
    flags: Readonly<Record<Name, Flag>>,
    prefix: string,
    words: readonly string[],
    environment: Readonly<Record<string, string | undefined>>,
  ) {
    this.#flags = flags;
    this.#readEnvironment(prefix, environment);
    this.#readFlags(words);
  }

  /** The value as it was given, or the default. */
  text(name: Name): string {
    return this.#values.get(name) ?? this.#flags[name].fallback;
  }

  /** The value; undefined if it is empty. */
  optional(name: Name): string | undefined {
    return this.text(name) || undefined;
  }

  /** Parts between commas, each once. */
  list(name: Name): readonly string[] {
    const parts = this.text(name)
      .split(",")
      .map((each) => each.trim());
    return [...new Set(parts.filter((each) => each !== ""))];
  }

  durationMillis(name: Name, minMillis: number): number {
    const text = this.text(name);
    const [, amount, unit = ""] = /^(\d+(?:\.\d+)?)(ms|s|m|h)$/.exec(text) ?? [];
    const millis = Number(amount ?? Number.NaN) * (unitMillis[unit] ?? Number.NaN);
    if (millis >= minMillis && millis <= 86_400_000) return millis;
    this.problems.push(
      `--${name} is "${text}", expected a duration from ${minMillis}ms to 24h such as 5s`,
    );
    return minMillis;
  }

  address(name: Name): { readonly host: string; readonly port: number } {
    const text = this.text(name);
    const match = /^(?:\[([^\]]+)\]|([^:]*)):(\d{1,5})$/.exec(text);
    const port = Number(match?.[3] ?? Number.NaN);
    if (port <= 65_535) return { host: match?.[1] ?? match?.[2] ?? "", port };
    this.problems.push(`--${name} is "${text}", expected HOST:PORT`);
    return { host: "", port: 0 };
  }

  logLevel(name: Name): LogLevel {
    const text = this.text(name);
    if (text === "debug" || text === "info" || text === "warn" || text === "error") return text;
    this.problems.push(`--${name} is "${text}", expected debug, info, warn or error`);
    return "info";
  }

  /** Notes a problem if only one of two flags is set. */
  requireBoth(first: Name, second: Name): void {
    if ((this.text(first) === "") !== (this.text(second) === "")) {
      this.problems.push(`--${first} and --${second} need each other`);
    }
  }

  /**
   * Unknown variables are only worth a warning: Kubernetes sets variables named after services,
   * which may begin with the same prefix.
   */
  #readEnvironment(
    prefix: string,
    environment: Readonly<Record<string, string | undefined>>,
  ): void {
    for (const [variable, value] of Object.entries(environment)) {
      if (!variable.startsWith(prefix) || value === undefined) continue;
      const name = variable.slice(prefix.length).toLowerCase().replaceAll("_", "-");
      if (Object.hasOwn(this.#flags, name)) this.#values.set(name, value.trim());
      else this.warnings.push(`unrecognized environment variable ${variable}`);
    }
  }

  #readFlags(words: readonly string[]): void {
    for (let index = 0; index < words.length; index += 1) {
      const word = words[index] ?? "";
      const [, name, , inline] = /^--([a-z-]+)(=(.*))?$/s.exec(word) ?? [];
      if (name === undefined || !Object.hasOwn(this.#flags, name)) {
        // The value may be a secret, as that of --password.
        const what = word.startsWith("-") ? `flag "${word.split("=")[0]}"` : `argument "${word}"`;
        this.problems.push(`${what} is not known`);
        continue;
      }
      let value = inline;
      if (value === undefined) {
        index += 1;
        value = words[index];
      }
      if (value === undefined) this.problems.push(`flag "--${name}" has no value`);
      else this.#values.set(name, value.trim());
    }
  }
}

const unitMillis: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

/** Whether the arguments only ask for the help text or the version. */
export function askedFor(words: readonly string[]): "help" | "version" | undefined {
  if (words.some((word) => /^(--?help|-h)$/.test(word)) || words[0] === "help") return "help";
  if (words.some((word) => /^(--?version|--?v|-V)$/.test(word)) || words[0] === "version") {
    return "version";
  }
  return undefined;
}

/** A line for each flag. */
export function describeFlags(flags: Readonly<Record<string, Flag>>): string {
  const rows = Object.entries(flags).map(([name, { value, help, fallback }]) => {
    const wanted = fallback === "" ? "" : ` (default ${fallback})`;
    return `  ${`--${name} ${value}`.padEnd(38)}${help}${wanted}\n`;
  });
  return `${rows.join("")}  ${"--help, --version".padEnd(38)}print this text, or the version, and exit\n`;
}
