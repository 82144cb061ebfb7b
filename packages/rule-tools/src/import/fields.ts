import { nearestName } from "@quorate/encoding";
import { Refusal } from "./conversion.ts";

/** An unvalidated YAML object. All its scalars are strings. */
export type Fields = Readonly<Record<string, unknown>>;

/** Returns the value if it is an object, and otherwise an empty object. */
export function fieldsOf(value: unknown): Fields {
  return isFields(value) ? value : {};
}

/**
 * Returns the value as a list: a single value becomes a list of one, and a missing value an empty
 * list.
 */
export function listOf(value: unknown): readonly unknown[] {
  if (value === undefined || value === null) return [];
  return Array.isArray(value) ? value : [value];
}

/**
 * Returns a field's string or strings as a list.
 * @throws {@link Refusal} if the field holds anything else.
 */
export function textsOf(fields: Fields, key: string): readonly string[] {
  return listOf(fields[key]).map((value) => {
    if (typeof value === "string") return value;
    throw new Refusal(`${key} holds something other than text; put what begins with "{" in quotes`);
  });
}

/** Returns the value if it is a string, and otherwise the empty string. */
export function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}

/**
 * Reads a YAML 1.1 boolean such as `yes` or `off`, as Go programs do.
 * @throws {@link Refusal} for other values.
 */
export function flagOf(fields: Fields, key: string): boolean {
  const value = fields[key] ?? "false";
  if (/^(true|yes|y|on)$/i.test(textOf(value))) return true;
  if (/^(false|no|n|off)$/i.test(textOf(value))) return false;
  throw new Refusal(`${key} is neither true nor false`);
}

/** Returns the names of the fields that are set but not listed in `known`. */
export function otherFields(value: Fields, known: readonly string[]): readonly string[] {
  return Object.keys(value).filter((name) => !known.includes(name) && value[name] !== null);
}

/**
 * Throws a {@link Refusal} if an unknown field is set, because that field might change the results.
 *
 * @param part - The part of a rule that has the fields, such as "step 2".
 */
export function checkFields(value: Fields, known: readonly string[], part?: string): void {
  const [other] = otherFields(value, known);
  if (other !== undefined) throw new Refusal(describeUnknownKey(other, known, part));
}

/** Says that a key is not known, and names the key that was probably meant, or else all keys. */
export function describeUnknownKey(key: string, known: readonly string[], part?: string): string {
  const nearest = nearestName(key, known);
  const remedy =
    nearest === undefined ? `expected ${known.join(", ")}` : `did you mean "${nearest}"?`;
  return `the key "${key}"${part === undefined ? "" : ` in ${part}`} is not known; ${remedy}`;
}

/** Whether a value is an object and not a list. */
export function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
