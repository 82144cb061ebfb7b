/** Reads values of unknown type: what was caught, and JSON that others wrote. */

/** The properties of an object, not yet checked. */
export type Fields = Readonly<Record<string, unknown>>;

/** The properties of a value; none if it is not an object. */
export function toFields(value: unknown): Fields {
  return typeof value === "object" && value !== null ? (value as Fields) : {};
}

/** The properties of an object in JSON; none for any other text. */
export function parseFields(json: string | Uint8Array): Fields {
  try {
    return toFields(JSON.parse(typeof json === "string" ? json : Buffer.from(json).toString()));
  } catch {
    return {};
  }
}

/** The message of an error, or whatever else was thrown as text. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** The `code` of an error, such as `ENOENT`, if it has one. */
export function codeOf(error: unknown): unknown {
  return error instanceof Error && "code" in error ? error.code : undefined;
}
