import { randomUUID } from "node:crypto";
import { escapeControls } from "@quorate/platform";

/** Where a program writes, as far as this package needs to know it. */
export interface TextSink {
  readonly write: (text: string) => unknown;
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
 * Results go to standard output; everything that is said about them to standard error.
 *
 * Names, reasons and errors are texts of other people, so control characters are escaped in both.
 */
export class Output {
  readonly format: OutputFormat;
  readonly #isColored: boolean;
  readonly #stdout: TextSink;
  readonly #stderr: TextSink;
  /** Stands for the escape character of our own colours until they are written. No text can guess it. */
  readonly #escape: string = randomUUID();

  constructor(stdout: TextSink, stderr: TextSink, options: OutputOptions) {
    this.#stdout = stdout;
    this.#stderr = stderr;
    this.format = options.format;
    this.#isColored = options.isColored;
  }

  /**
   * Prints a result in the form that was asked for.
   *
   * @param value - For JSON and YAML.
   * @param toText - For people.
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
    if (text !== "") this.#stdout.write(this.#printable(text));
  }

  /** Says something that is not the result. */
  note(line: string): void {
    this.#stderr.write(this.#printable(`${line}\n`));
  }

  /** Text in a colour, where colours are shown. Only this output can print it. */
  paint(colour: keyof typeof colours, text: string): string {
    const escape = this.#escape;
    return this.#isColored ? `${escape}[${colours[colour]}m${text}${escape}[39m` : text;
  }

  #printable(text: string): string {
    return escapeControls(text).replaceAll(this.#escape, "\u001b");
  }
}

const colours = { red: 31, green: 32, yellow: 33 } as const;

/** Whether to write colours: FORCE_COLOR and NO_COLOR decide, else whether it is a terminal. */
export function isColored(
  sink: TextSink,
  environment: Readonly<Record<string, string | undefined>>,
): boolean {
  const { FORCE_COLOR: forced, NO_COLOR: refused, TERM: terminal } = environment;
  if (forced !== undefined && forced !== "") return forced !== "0" && forced !== "false";
  if (refused !== undefined && refused !== "") return false;
  return sink.isTTY === true && terminal !== "dumb";
}
