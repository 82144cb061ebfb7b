/**
 * UTF-8 with what the language itself has: `encodeURIComponent` and its inverse know UTF-8, as
 * `é` is `%C3%A9`. TextEncoder belongs to a platform, which this package does not know.
 */

/** Encodes `text`; half a surrogate pair becomes U+FFFD. */
export function encodeUtf8(text: string): number[] {
  const bytes: number[] = [];
  for (const character of text) {
    const point = character.codePointAt(0) ?? 0;
    if (point < 0x80) {
      bytes.push(point);
      continue;
    }
    const isHalf = point >= 0xd800 && point <= 0xdfff;
    const escaped = encodeURIComponent(isHalf ? "\ufffd" : character);
    for (let at = 1; at < escaped.length; at += 3) {
      bytes.push(Number.parseInt(escaped.slice(at, at + 2), 16));
    }
  }
  return bytes;
}

/** One character for each byte. */
export function decodeLatin1(bytes: Uint8Array): string {
  let text = "";
  // The arguments of a call lie on the stack, so there must not be too many.
  for (let at = 0; at < bytes.length; at += 4_096)
    text += String(Reflect.apply(String.fromCharCode, undefined, bytes.subarray(at, at + 4_096)));
  return text;
}

/** Decodes `bytes`, or returns undefined if they are not UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  const text = decodeLatin1(bytes);
  if (!/[\x80-\xff]/.test(text)) return text;
  const escaped = text.replace(
    /[%\x80-\xff]/g,
    (character) => `%${character.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
  try {
    return decodeURIComponent(escaped);
  } catch {
    return undefined;
  }
}
