import { parseUtf8, utf8Size, writeUtf8 } from "@quorate/encoding";

/** Encodes `text`; half a surrogate pair becomes U+FFFD. */
export function encodeUtf8(text: string): Uint8Array {
  const bytes = new Uint8Array(utf8Size(text));
  writeUtf8(text, bytes, 0);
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
  const text = parseUtf8(bytes, 0, bytes.length);
  return typeof text === "string" ? text : undefined;
}
