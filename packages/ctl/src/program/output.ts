import { randomUUID } from "node:crypto";
import { escapeControls } from "@quorate/platform";
import { readable } from "./readable.ts";

/** A writable stream, such as standard output. */
export interface TextSink {
  readonly write: (data: string | Uint8Array) => unknown;
  readonly isTTY?: boolean;
}

/** The form in which results are printed. */
export type OutputFormat = "table" | "json" | "yaml";

/** Options of an {@link Output}. */
export interface OutputOptions {
  readonly format: OutputFormat;
  readonly isColored: boolean;
}

/**
 * The output of a command: results go to standard output, notes and progress to standard error.
 *
 * Names, reasons and errors come from other users and programs, so control characters are escaped
 * in both.
 */
export class Output {
  readonly format: OutputFormat;
  readonly #isColored: boolean;
  readonly #stdout: TextSink;
  readonly #stderr: TextSink;
  /**
   * Random placeholder for the escape character in our own colour codes, so that they survive the
   * escaping and no other text can forge them.
   */
  readonly #escape: string = randomUUID();
  #hasProgressLine = false;

  constructor(stdout: TextSink, stderr: TextSink, options: OutputOptions) {
    this.#stdout = stdout;
    this.#stderr = stderr;
    this.format = options.format;
    this.#isColored = options.isColored;
  }

  /**
   * Prints a result in the format of `--output`.
   *
   * @param value - Printed for JSON and YAML.
   * @param toText - Formats the result for `table`.
   */
  async print(value: unknown, toText: () => string): Promise<void> {
    switch (this.format) {
      case "json":
        return this.write(`${JSON.stringify(value, null, 2)}\n`);
      case "yaml":
        return this.write((await import("yaml")).stringify(value));
      case "table":
        return this.write(toText());
    }
  }

  /** Prints text. */
  write(text: string): void {
    this.#endProgress();
    if (text !== "") this.#stdout.write(this.#printable(text));
  }

  /** Whether standard output is a terminal. */
  get isTerminal(): boolean {
    return this.#stdout.isTTY === true;
  }

  /** Prints keys and values: escaped on a terminal, and byte for byte anywhere else. */
  writeData(parts: ReadonlyArray<string | Uint8Array>): void {
    const data = Buffer.concat(
      parts.map((part) => (typeof part === "string" ? Buffer.from(part) : part)),
    );
    if (this.isTerminal) this.write(readable(data));
    else if (data.length > 0) this.#stdout.write(data);
  }

  /**
   * Shows progress while `work` runs: on a terminal in one updating line, and otherwise every ten
   * seconds.
   */
  async withProgress<Result>(describe: () => string, work: () => Promise<Result>): Promise<Result> {
    const isTerminal = this.#stderr.isTTY === true;
    let noted = "";
    const show = (): void => {
      const line = describe();
      if (isTerminal) this.#stderr.write(`\r\u001b[K${this.#printable(line)}`);
      else if (line !== noted) this.note(line);
      noted = line;
      this.#hasProgressLine = isTerminal;
    };
    const timer = setInterval(show, isTerminal ? 500 : 10_000);
    try {
      return await work();
    } finally {
      clearInterval(timer);
      this.#endProgress();
    }
  }

  /** Writes a line to standard error. */
  note(line: string): void {
    this.#endProgress();
    this.#stderr.write(this.#printable(`${line}\n`));
  }

  /**
   * Colours a text if colours are enabled. The result must be printed through this same `Output`.
   */
  paint(colour: keyof typeof colours, text: string): string {
    const escape = this.#escape;
    return this.#isColored ? `${escape}[${colours[colour]}m${text}${escape}[39m` : text;
  }

  #endProgress(): void {
    if (this.#hasProgressLine) this.#stderr.write("\r\u001b[K");
    this.#hasProgressLine = false;
  }

  #printable(text: string): string {
    return escapeControls(text).replaceAll(this.#escape, "\u001b");
  }
}

const colours = { red: 31, green: 32, yellow: 33 } as const;

/** Whether to use colours. FORCE_COLOR and NO_COLOR decide; without them, only on a terminal. */
export function isColored(
  sink: TextSink,
  environment: Readonly<Record<string, string | undefined>>,
): boolean {
  const { FORCE_COLOR: forced, NO_COLOR: refused, TERM: terminal } = environment;
  if (forced !== undefined && forced !== "") return forced !== "0" && forced !== "false";
  if (refused !== undefined && refused !== "") return false;
  return sink.isTTY === true && terminal !== "dumb";
}
