import { concatBytes, toBytes, type Bytes } from "../bytes.ts";
import { InvalidArgumentError } from "../errors.ts";
import { checkOptions } from "../option-names.ts";

/**
 * The keys that an operation applies to.
 *
 * A plain string or byte array is one key. `prefix` selects every key that starts with it (all keys
 * if it is empty), `from` every key at or after it, `begin`/`end` a half-open interval.
 */
export type KeyRange =
  | Bytes
  | { readonly prefix: Bytes }
  | { readonly from: Bytes }
  | { readonly begin: Bytes; readonly end: Bytes };

/**
 * A range in wire form. An empty `rangeEnd` means one key, a single zero byte means "to the end".
 */
export interface WireRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

const forms = { prefix: true, from: true, begin: true, end: true } as const;
const none = new Uint8Array(0);
const toTheEnd = new Uint8Array([0]);

/**
 * The first key after all keys with a prefix: its last byte that is not 0xff, plus one.
 *
 * For "ab" that is "ac"; for the bytes 61 ff it is 62.
 *
 * @returns A single zero byte ("to the end") if the prefix is empty or has only bytes 0xff.
 */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  for (let index = prefix.length - 1; index >= 0; index -= 1) {
    const byte = prefix[index] ?? 0xff;
    if (byte === 0xff) continue;
    // Not `slice`, which does not copy a Buffer.
    const end = new Uint8Array(prefix.subarray(0, index + 1));
    end[index] = byte + 1;
    return end;
  }
  return toTheEnd;
}

/**
 * Translates a range into its wire form, inside a namespace.
 *
 * @param namespace - Prefix of all the caller's keys, or empty. Open ends stop at its end.
 * @throws {@link InvalidArgumentError} for an `end` that is empty or a single zero byte.
 */
export function toWireRange(range: KeyRange, namespace: Uint8Array = none): WireRange {
  if (typeof range === "string" || range instanceof Uint8Array) {
    const key = toBytes(range);
    return { key: key.length === 0 ? key : concatBytes(namespace, key), rangeEnd: none };
  }
  checkRange(range);
  if ("prefix" in range) {
    const full = concatBytes(namespace, toBytes(range.prefix));
    const end = prefixEnd(full);
    return { key: full.length === 0 ? toTheEnd : full, rangeEnd: end };
  }
  if ("from" in range) {
    const full = concatBytes(namespace, toBytes(range.from));
    return { key: full.length === 0 ? toTheEnd : full, rangeEnd: prefixEnd(namespace) };
  }
  const begin = concatBytes(namespace, toBytes(range.begin));
  const end = toBytes(range.end);
  // On the wire these two are not keys: they mean "one key" and "to the end".
  if (end.length === 0 || (end.length === 1 && end[0] === 0)) {
    throw new InvalidArgumentError("Cannot end a range before every key: use { from } or one key");
  }
  return {
    key: begin.length === 0 ? toTheEnd : begin,
    rangeEnd: concatBytes(namespace, end),
  };
}

function checkRange(range: unknown): void {
  const isObject = typeof range === "object" && range !== null && !Array.isArray(range);
  if (isObject) checkOptions("use the range", range, forms);
  const has = (name: string): number => Number(isObject && Reflect.get(range, name) !== undefined);
  if (has("prefix") + has("from") + has("begin") === 1 && has("begin") === has("end")) return;
  throw new InvalidArgumentError(
    "Cannot use the range: expected a key, { prefix }, { from } or { begin, end }",
  );
}

/** The smallest key after `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  return concatBytes(key, toTheEnd);
}
