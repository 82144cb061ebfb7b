/** The forms in which a value is shown and edited. */
import { structuredPatch } from "diff";
import type { KeyVersion } from "../api.ts";

/** How a value is displayed. `json` is read-only; the others can be edited. */
export type ValueForm = "text" | "json" | "hex";

/** A value's bytes, and its text if it is text. */
export interface Value {
  readonly bytes: Uint8Array;
  /**
   * The decoded value; undefined unless it is UTF-8 without control characters other than tabs and
   * line ends.
   */
  readonly text: string | undefined;
}

const diffMillis = 1_000;

/** A value without the header of Consul's flags and lock, in base64. */
export function contentOf({ value, consul }: KeyVersion): string {
  return consul?.value ?? value;
}

/** The header with Consul's flags and lock that precedes {@link contentOf}, as a binary string. */
export function headerOf(version: KeyVersion | undefined): string {
  if (version?.consul === undefined) return "";
  const whole = atob(version.value);
  return whole.slice(0, whole.length - atob(version.consul.value).length);
}

/** Decodes a value from base64. */
export function valueOf(base64: string): Value {
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    return { bytes, text: /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text };
  } catch {
    return { bytes, text: undefined };
  }
}

/** The forms in which a value can be shown, the best one first. */
export function formsOf({ text }: Value): readonly ValueForm[] {
  if (text === undefined) return ["hex"];
  return isJson(text) ? ["json", "text", "hex"] : ["text", "hex"];
}

/** Formats a value in one of its forms. */
export function shown({ bytes, text = "" }: Value, form: ValueForm): string {
  if (form !== "hex") return form === "json" ? indented(text) : text;
  const digits = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0"));
  return digits.map((pair, at) => pair + (at % 16 === 15 ? "\n" : " ")).join("");
}

/**
 * The form in which a value survives editing unchanged. Mixed line ends need hex, since text fields
 * normalize them.
 */
export function editableFormOf({ text }: Value): ValueForm {
  return text === undefined || (/\r/.test(text) && /\r(?!\n)|(?<!\r)\n/.test(text))
    ? "hex"
    : "text";
}

/**
 * Encodes the editor's text as base64.
 *
 * @param before - The previous value, whose style of line ends is kept.
 * @throws Error if the form is `hex` and the text is not.
 */
export function encoded(typed: string, form: ValueForm, before?: Value): string {
  const digits = typed.replace(/\s/g, "");
  if (form === "hex" && (digits.length % 2 === 1 || /[^\da-f]/i.test(digits)))
    throw new Error("Cannot read the value: expected two hex digits for each byte");
  const text = before?.text?.includes("\r\n") === true ? typed.replace(/\r?\n/g, "\r\n") : typed;
  const bytes =
    form === "hex"
      ? (digits.match(/../g) ?? []).map((pair) => Number.parseInt(pair, 16))
      : [...new TextEncoder().encode(text)];
  return btoa(bytes.map((byte) => String.fromCharCode(byte)).join(""));
}

/** How one value differs from another, as the lines of a diff. */
export function difference(before: Value, after: Value): string {
  const form = formsOf(before).find((each) => formsOf(after).includes(each)) ?? "hex";
  const [one = "", other = ""] = [before, after].map((value) => `${shown(value, form)}\n`);
  const patch = structuredPatch("", "", one, other, "", "", { timeout: diffMillis });
  if (patch === undefined) return "The values differ too much to be compared.";
  const same =
    before.text === after.text
      ? "The values are the same."
      : "The values differ only in white space.";
  return patch.hunks.map(({ lines }) => lines.join("\n")).join("\n…\n") || same;
}

function isJson(text: string): boolean {
  try {
    return /^\s*[[{]/.test(text) && JSON.parse(text) !== undefined;
  } catch {
    return false;
  }
}

/**
 * Indents JSON by changing only white space. Parsing would round large numbers and drop duplicate
 * names.
 */
function indented(json: string): string {
  let depth = 0;
  const lineEnd = (change: number): string => `\n${"  ".repeat(Math.min((depth += change), 40))}`;
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") return token + lineEnd(1);
    if (token === "}" || token === "]") return lineEnd(-1) + token;
    if (token === ",") return token + lineEnd(0);
    return token === ":" ? ": " : token.trim();
  });
}
