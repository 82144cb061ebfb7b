import { isUtf8 } from "node:buffer";

/** Decodes bytes as text. Invalid UTF-8 is escaped as `\xff`; control characters stay. */
export function readable(bytes: Uint8Array): string {
  const data = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (isUtf8(data)) return data.toString();
  let text = "";
  for (let at = 0; at < data.length;) {
    const first = data.readUInt8(at);
    const character = data.subarray(
      at,
      at + (first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4),
    );
    const isValid = isUtf8(character);
    text += isValid ? character.toString() : `\\x${first.toString(16)}`;
    at += isValid ? character.length : 1;
  }
  return text;
}
