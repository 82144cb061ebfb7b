import { type KeyRange, prefixEnd } from "@quorate/client";
import { CommandLineError } from "@quorate/program";

/** The flags that widen a key into a range. */
export interface RangeFlags {
  readonly prefix: boolean;
  readonly fromKey?: boolean;
}

/**
 * A range in etcd's wire form: an empty `end` means one key, and a zero byte means "to the last
 * key".
 */
export interface Span {
  readonly key: Uint8Array;
  readonly end: Uint8Array;
}

/** A key or value: a string from the command line, or bytes from a line of a transaction. */
export type Word = string | Uint8Array;

const zero = Uint8Array.of(0);

/** The bytes of an operand. @throws {@link CommandLineError} if the operand was not valid UTF-8. */
export function bytesOf(word: Word): Uint8Array {
  if (typeof word !== "string") return word;
  // Node replaces invalid UTF-8 in arguments with U+FFFD, so the command would use the wrong key or
  // value.
  if (word.includes("\ufffd")) {
    throw new CommandLineError([
      'an argument is not UTF-8: give such a value on standard input, and such a key to txn, as "\\xff"',
    ]);
  }
  return Buffer.from(word);
}

/** Reads `KEY [END]` with `--prefix` or `--from-key`. @throws {@link CommandLineError} */
export function spanOf(flags: RangeFlags, [first = "", second = ""]: readonly Word[]): Span {
  const key = bytesOf(first);
  const end = bytesOf(second);
  if ([flags.prefix, flags.fromKey, end.length > 0].filter(Boolean).length > 1) {
    throw new CommandLineError(["expected only one of END, --prefix and --from-key"]);
  }
  if (!flags.prefix && flags.fromKey !== true) {
    if (key.length > 0) return { key, end };
    throw new CommandLineError(["KEY is empty: for all keys, add --prefix"]);
  }
  return { key: key.length === 0 ? zero : key, end: flags.prefix ? prefixEnd(key) : zero };
}

/** Whether the range has no upper bound. */
export function isOpen({ end }: Span): boolean {
  return end.length === 1 && end[0] === 0;
}

/** Converts a span into the client's `KeyRange`. */
export function rangeOf(span: Span): KeyRange {
  if (span.end.length === 0) return span.key;
  return isOpen(span) ? { from: span.key } : { begin: span.key, end: span.end };
}
