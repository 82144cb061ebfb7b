/** What a file in YAML holds, before anybody knows what it is. */
export type Fields = Readonly<Record<string, unknown>>;

/** @returns The value if it is an object, else one without fields. */
export function fieldsOf(value: unknown): Fields {
  return isFields(value) ? value : {};
}

/** @returns The value if it is a list; a single value as a list of one; none as an empty one. */
export function listOf(value: unknown): readonly unknown[] {
  if (value === undefined || value === null) return [];
  return Array.isArray(value) ? value : [value];
}

/** @returns The texts of a list, or a single one. Numbers and the like become texts. */
export function textsOf(value: unknown): readonly string[] {
  return listOf(value).map(textOf);
}

/** @returns Empty if there is none. */
export function textOf(value: unknown): string {
  return value === undefined || value === null || typeof value === "object" ? "" : String(value);
}

/** Names of fields that are set and not among those known. */
export function otherFields(value: Fields, known: readonly string[]): readonly string[] {
  return Object.keys(value).filter((name) => !known.includes(name) && value[name] !== null);
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
