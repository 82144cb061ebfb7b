/**
 * The UTF-8 form of a text as a string with one character for each byte: `ü` gives `Ã¼`.
 *
 * Patterns with `?` or `[` count bytes, as M3 does. In this form a byte is a character, so that the
 * same code compares both.
 */
export function toByteString(text: string): string {
  return isAscii.test(text) ? text : Buffer.from(text).toString("latin1");
}

const isAscii = /^[\0-\x7f]*$/;
