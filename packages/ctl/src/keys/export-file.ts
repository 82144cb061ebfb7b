/**
 * The file of `export` and `import`: one JSON object a line.
 *
 *     {"export":1,"prefix":"config/","revision":41}
 *     {"key":"config/limit","value":"10"}
 *     {"key":"config/logo","valueBase64":"iVBORw==","lease":"694d7a3b5c1e0f04"}
 *     {"count":2}
 *
 * What is not UTF-8 is in base64. The last line shows that the file is complete.
 */
import { isUtf8 } from "node:buffer";
import { escapeControls, type Fields, parseFields } from "@quorate/platform";
import { leaseIdText, parseLeaseId } from "../lease/lease-id.ts";
import { Failure } from "../program/failure.ts";

/** A key of an export. */
export interface Pair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The key's lease ID; 0n if it has none. */
  readonly lease: bigint;
}

/** A parsed export file. */
export interface Export {
  readonly prefix: Buffer;
  /** The revision at which the keys were read; 0 if that is not known. */
  readonly revision: number;
  /** The pairs, indexed by {@link idOf} their key. */
  readonly pairs: ReadonlyMap<string, Pair>;
}

/** A key's bytes as a string, for use as the key of a `Map`. */
export function idOf(key: Uint8Array): string {
  return Buffer.from(key).toString("latin1");
}

/** The header line of an export. */
export function firstLine(prefix: string, revision: number): string {
  return line({ export: 1, prefix, revision });
}

/** The line for one key and its value. */
export function pairLine({ key, value, lease }: Pair): string {
  return line({
    ...field("key", key),
    ...field("value", value),
    ...(lease !== 0n && { lease: leaseIdText(lease) }),
  });
}

/** The last line of an export, with the number of keys. */
export function lastLine(count: number): string {
  return line({ count });
}

/**
 * Parses a whole export file. @throws {@link Failure} with the number of the first invalid line.
 */
export function parseExport(name: string, bytes: Uint8Array): Export {
  const pairs = new Map<string, Pair>();
  let prefix: Buffer | undefined;
  let revision = 0;
  let number = 0;
  let isComplete = false;
  const invalid = (problem: string): Failure =>
    new Failure("invalidInput", `${name}:${Math.max(number, 1)}: ${problem}`);
  for (const text of linesOf(bytes)) {
    number += 1;
    if (text?.trim() === "") continue;
    const fields = text === undefined ? undefined : parseFields(text);
    if (prefix === undefined) {
      prefix = fields?.["export"] === 1 ? bytesIn(fields, "prefix") : undefined;
      if (prefix === undefined)
        throw invalid('expected what quoratectl export writes, which begins with {"export":1');
      const given = Number(fields?.["revision"]);
      if (Number.isSafeInteger(given) && given > 0) revision = given;
    } else if (isComplete) {
      throw invalid("expected nothing after the count");
    } else if (fields === undefined) {
      throw invalid("expected a JSON object in UTF-8");
    } else if ("count" in fields) {
      if (fields["count"] !== pairs.size)
        throw invalid(`the count is wrong: the file has ${pairs.size} keys`);
      isComplete = true;
    } else {
      const pair = pairIn(fields, prefix);
      if (typeof pair === "string") throw invalid(pair);
      if (pairs.has(idOf(pair.key))) throw invalid("an earlier line has the same key");
      pairs.set(idOf(pair.key), pair);
    }
  }
  if (prefix === undefined || !isComplete)
    throw invalid('the export is cut off: expected {"count":N} as its last line');
  return { prefix, revision, pairs };
}

/** Reads the pair in one line; returns an error message if the line is invalid. */
function pairIn(fields: Fields, prefix: Buffer): Pair | string {
  const key = bytesIn(fields, "key");
  const value = bytesIn(fields, "value");
  const { lease: id = "0" } = fields;
  const lease = typeof id === "string" ? parseLeaseId(id) : undefined;
  if (key === undefined || key.length === 0)
    return 'expected a text in "key", or base64 in "keyBase64"';
  if (value === undefined) return 'expected a text in "value", or base64 in "valueBase64"';
  if (lease === undefined) return 'expected an ID in hexadecimal in "lease"';
  if (!key.subarray(0, prefix.length).equals(prefix))
    return "the key lacks the prefix of the first line";
  return { key, value, lease };
}

function bytesIn(fields: Fields, name: string): Buffer | undefined {
  const text = fields[name];
  const base64 = fields[`${name}Base64`];
  const [given, encoding] =
    base64 === undefined ? ([text, "utf8"] as const) : ([base64, "base64"] as const);
  if (typeof given !== "string" || (text !== undefined && base64 !== undefined)) return undefined;
  // Node silently skips invalid input when it decodes, so the result is checked by encoding it
  // again.
  const bytes = Buffer.from(given, encoding);
  return bytes.toString(encoding) === given ? bytes : undefined;
}

/** Splits a file into lines. Yields undefined for a line that is not UTF-8. */
function* linesOf(bytes: Uint8Array): Generator<string | undefined> {
  const data = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let begin = 0; begin < data.length;) {
    const end = data.indexOf(10, begin) + 1 || data.length;
    const part = data.subarray(begin, end);
    yield isUtf8(part) ? part.toString() : undefined;
    begin = end;
  }
}

function field(name: string, bytes: Uint8Array): Record<string, string> {
  const data = Buffer.from(bytes);
  return isUtf8(data)
    ? { [name]: data.toString() }
    : { [`${name}Base64`]: data.toString("base64") };
}

function line(fields: object): string {
  return `${escapeControls(JSON.stringify(fields))}\n`;
}
