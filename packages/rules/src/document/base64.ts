import { decodeUtf8, encodeUtf8 } from "../stored/utf8.ts";
import { RuleTextError } from "../text/rule-text-error.ts";

const digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** Writes a text as M3's API has the names and values of tags: its bytes in base64. */
export function encodeBase64(text: string): string {
  const bytes = encodeUtf8(text);
  let encoded = "";
  for (let at = 0; at < bytes.length; at += 3) {
    const [a = 0, b = 0, c = 0] = [bytes[at], bytes[at + 1], bytes[at + 2]];
    const bits = (a << 16) | (b << 8) | c;
    for (let shift = 18; shift >= 0; shift -= 6) encoded += digits[(bits >> shift) & 63] ?? "";
  }
  const missing = (3 - (bytes.length % 3)) % 3;
  return encoded.slice(0, encoded.length - missing) + "=".repeat(missing);
}

/** @throws {@link RuleTextError} unless it is a text in base64. */
export function decodeBase64(text: string): string {
  const bare = text.replace(/(?<!=)=+$/, "");
  const bytes: number[] = [];
  let bits = 0;
  let count = 0;
  for (const digit of bare) {
    const value = digits.indexOf(digit);
    if (value < 0) throw new RuleTextError("tag", text, "expected base64");
    bits = ((bits << 6) | value) & 0xffff;
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes.push((bits >> count) & 0xff);
  }
  const decoded = decodeUtf8(Uint8Array.from(bytes));
  if (decoded === undefined) throw new RuleTextError("tag", text, "its bytes are not UTF-8");
  return decoded;
}
