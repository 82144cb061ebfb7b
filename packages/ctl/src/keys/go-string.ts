/** Strings as Go quotes them, which etcdctl prints and reads. */
import { isUtf8 } from "node:buffer";

const letters = 'abfnrtv\\"';
const escaped = '\u0007\b\f\n\r\t\v\\"';

/** Quotes bytes as Go's `%q` does. */
export function quote(bytes: Uint8Array): string {
  const characters =
    /[\xc0-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf7][\x80-\xbf]{3}|[^ -~]|["\\]/g;
  const text = Buffer.from(bytes)
    .toString("latin1")
    .replace(characters, (found) => {
      if (escaped.includes(found)) return `\\${letters[escaped.indexOf(found)]}`;
      const data = Buffer.from(found, "latin1");
      if (data.length === 1 || !isUtf8(data)) return hexEscapes(data);
      const character = data.toString();
      if (!/[\p{C}\p{Z}]/u.test(character)) return character;
      const digits = (character.codePointAt(0) ?? 0).toString(16);
      return digits.length > 4 ? `\\U${digits.padStart(8, "0")}` : `\\u${digits.padStart(4, "0")}`;
    });
  return `"${text}"`;
}

/** Escapes every byte in the form `\x66`. */
export function hexEscapes(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex").replace(/../g, "\\x$&");
}

/**
 * Parses a double-quoted Go string; returns undefined if the quotes are missing or an escape is
 * unknown.
 */
export function unquote(quoted: string): Buffer | undefined {
  const piece =
    /\\x([0-9a-fA-F]{2})|\\([0-3][0-7]{2})|\\(u[0-9a-fA-F]{4}|U00(?:0[0-9a-fA-F]|10)[0-9a-fA-F]{4})|\\([abfnrtv\\"])|[^"\\]+/gy;
  const inner = /^"(.*)"$/s.exec(quoted)?.[1];
  if (inner === undefined) return undefined;
  const pieces = [...inner.matchAll(piece)];
  if (pieces.reduce((length, [text]) => length + text.length, 0) !== inner.length) return undefined;
  return Buffer.concat(
    pieces.map(([text, hex, octal, unicode, letter]) => {
      if (hex !== undefined) return Buffer.of(parseInt(hex, 16));
      if (octal !== undefined) return Buffer.of(parseInt(octal, 8));
      if (unicode !== undefined)
        return Buffer.from(String.fromCodePoint(parseInt(unicode.slice(1), 16)));
      return Buffer.from(letter === undefined ? text : escaped.charAt(letters.indexOf(letter)));
    }),
  );
}
