/**
 * Keys are bytes. In the console and the audit log they are text that can be read, typed, and
 * turned back exactly.
 */
import { isUtf8 } from "node:buffer";

/** One character of UTF-8, or any other byte. */
const character =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]|\\/g;

/** `\xNN` stands for a byte that is not part of a visible character, and `\\` for a backslash. */
export function keyText(key: Uint8Array): string {
  return Buffer.from(key)
    .toString("latin1")
    .replace(character, (found) => {
      if (found === "\\") return "\\\\";
      const bytes = Buffer.from(found, "latin1");
      const text = bytes.toString();
      if (isUtf8(bytes) && !/[\p{C}\p{Z}]/u.test(text)) return text;
      return bytes.toString("hex").replace(/../g, "\\x$&");
    });
}

/** The opposite of {@link keyText}. Any other backslash stands for itself. */
export function keyBytes(text: string): Buffer {
  const bytes = Buffer.from(text)
    .toString("latin1")
    .replace(/\\(?:\\|x([\da-f]{2}))/gi, (_, hex: string | undefined) =>
      hex === undefined ? "\\" : String.fromCharCode(Number.parseInt(hex, 16)),
    );
  return Buffer.from(bytes, "latin1");
}
