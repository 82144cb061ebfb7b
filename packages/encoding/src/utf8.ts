/**
 * Reads `[begin, end)` as UTF-8. A byte order mark is part of the text.
 *
 * @returns The text, or the offset of the first sequence that is not well-formed.
 * @remarks Hot. For short texts this call takes half the time of `TextDecoder`.
 */
export function parseUtf8(bytes: Uint8Array, begin: number, end: number): string | number {
  const text: string = Buffer.prototype.toString.call(bytes, "utf8", begin, end);
  if (!text.includes("\ufffd")) return text;
  // U+FFFD, which begins with the byte 0xef, either was there or has replaced malformed bytes.
  const given = bytes.subarray(begin, end);
  const mended = Buffer.from(text);
  const differing = mended.findIndex((byte, at) => byte !== given[at]);
  return differing < 0 ? text : begin + mended.lastIndexOf(0xef, differing);
}

/** Decodes `bytes`, or returns undefined if they are not UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  const text = parseUtf8(bytes, 0, bytes.length);
  return typeof text === "string" ? text : undefined;
}

/** The encoding of a text that begins with these bytes, with or without a byte order mark. */
export function encodingOf(bytes: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  const [first, second] = bytes;
  const isLittle = (first === 0xff && second === 0xfe) || (first !== 0 && second === 0);
  const isBig = (first === 0xfe && second === 0xff) || (first === 0 && second !== 0);
  return isLittle ? "utf-16le" : isBig ? "utf-16be" : "utf-8";
}

/** Orders texts by their bytes in UTF-8, as Prometheus and M3 do: negative if `a` comes first. */
export function compareUtf8(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at++) {
    const difference = placeOf(a.charCodeAt(at)) - placeOf(b.charCodeAt(at));
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Surrogates stand for characters that come after all others. */
function placeOf(unit: number): number {
  return unit >= 0xd800 && unit < 0xe000 ? unit + 0x10000 : unit;
}
