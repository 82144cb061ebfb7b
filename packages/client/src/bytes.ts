import { isUint8Array } from "node:util/types";

import { InvalidArgumentError } from "./errors.ts";

/** Keys and values as callers give them: text is taken as UTF-8, bytes as they are. */
export type Bytes = string | Uint8Array;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * The bytes of a key or value. An array is used as it is, not copied.
 *
 * @throws {@link InvalidArgumentError} for any other type, which would otherwise be written as an
 *   empty value.
 */
export function toBytes(value: Bytes): Uint8Array {
  if (typeof value === "string") return encoder.encode(value);
  if (isUint8Array(value)) return value;
  throw new InvalidArgumentError(
    `Cannot use ${typeof value} as bytes: expected text or Uint8Array`,
  );
}

/** Reads bytes as UTF-8; malformed sequences become U+FFFD. */
export function toText(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Joins two byte strings into a new array. */
export function concatBytes(head: Uint8Array, tail: Uint8Array): Uint8Array {
  if (head.length === 0) return tail;
  const joined = new Uint8Array(head.length + tail.length);
  joined.set(head);
  joined.set(tail, head.length);
  return joined;
}
