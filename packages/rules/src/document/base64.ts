import { decodeUtf8 } from "@quorate/encoding";
import { RuleTextError } from "../text/rule-text-error.ts";

/** Writes a text as M3's API has the names and values of tags: its bytes in base64. */
export function encodeBase64(text: string): string {
  return Buffer.from(text).toString("base64");
}

/** @throws {@link RuleTextError} unless it is a text in base64. */
export function decodeBase64(text: string): string {
  // Node would skip other characters, and take the alphabet of URLs too.
  if (!/^[A-Za-z0-9+/]*=*$/.test(text)) throw new RuleTextError("tag", text, "expected base64");
  const decoded = decodeUtf8(Buffer.from(text, "base64"));
  if (decoded === undefined) throw new RuleTextError("tag", text, "its bytes are not UTF-8");
  return decoded;
}
