import { DirectoryError, type DirectoryErrorCode } from "./directory-error.ts";

const maxFields = 1_000;

/** The fields of a request: those of its form, and those behind the path. */
export class Fields {
  readonly #fields: URLSearchParams;

  /** @throws {@link DirectoryError} if there are too many. */
  constructor(query: string, body: string) {
    const text = `${body}&${query}`;
    if (text.split("&", maxFields + 1).length > maxFields)
      throw new DirectoryError(209, `the request has more than ${maxFields} fields`);
    this.#fields = new URLSearchParams(text);
  }

  text(name: string): string {
    return this.#fields.get(name) ?? "";
  }

  /** @throws {@link DirectoryError} with `code` if it is no whole number. */
  number(name: string, code: DirectoryErrorCode): number | undefined {
    const given = this.text(name);
    if (given === "") return undefined;
    if (/^\d{1,15}$/.test(given)) return Number(given);
    throw new DirectoryError(code, `invalid value for "${name}"`);
  }

  /** Reads a boolean as Go does; undefined if the field is empty. @throws {@link DirectoryError} */
  optionalFlag(name: string): boolean | undefined {
    const given = this.text(name);
    if (given === "") return undefined;
    if (/^(1|t|true)$/i.test(given)) return true;
    if (/^(0|f|false)$/i.test(given)) return false;
    const shown = name === "prevExist" ? name : `"${name}"`;
    throw new DirectoryError(209, `invalid value for ${shown}`);
  }

  flag(name: string): boolean {
    return this.optionalFlag(name) ?? false;
  }

  /** @throws {@link DirectoryError} if it is there without a value. */
  previousValue(): string | undefined {
    const given = this.#fields.get("prevValue") ?? undefined;
    if (given === "") throw new DirectoryError(201, '"prevValue" cannot be empty');
    return given;
  }
}
