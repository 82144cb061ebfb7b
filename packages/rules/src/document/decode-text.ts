import { decodeUtf8, encodingOf } from "@quorate/encoding";

/**
 * Decodes a file as editors and shells save it: UTF-8, or UTF-16 as Windows PowerShell writes it,
 * with or without a byte-order mark.
 *
 * @returns Undefined if it is neither.
 */
export function decodeText(bytes: Uint8Array): string | undefined {
  const encoding = encodingOf(bytes);
  if (encoding === "utf-8") return decodeUtf8(bytes);
  const units = Buffer.from(bytes.subarray(0, bytes.length & ~1));
  return (encoding === "utf-16be" ? units.swap16() : units).toString("utf16le");
}

/** Finds the first line, from 1, that holds other bytes than UTF-8. */
export function findForeignLine(bytes: Uint8Array): number {
  let begin = 0;
  for (let line = 1; ; line += 1) {
    const end = bytes.indexOf(0x0a, begin);
    if (end < 0 || decodeUtf8(bytes.subarray(begin, end)) === undefined) return line;
    begin = end + 1;
  }
}

/**
 * The lines, from 1, that are indented with a tab; none unless the text is indented with spaces
 * too.
 */
export function findMixedTabs(text: string): readonly number[] {
  const indents = text.split(/\r\n?|\n/).map((line) => /^[ \t]*(?=[^\s#])/.exec(line)?.[0] ?? "");
  if (!indents.some((indent) => indent.includes(" "))) return [];
  return indents.flatMap((indent, index) => (indent.includes("\t") ? index + 1 : []));
}

/** Blanks of other kinds, as they come with text from web pages and word processors. */
export const otherBlanks: RegExp = /[\u00a0\u2000-\u200a\u202f\u3000]/g;

/**
 * Replaces what only looks like YAML's blanks: the byte-order mark, line ends of Windows, tabs and
 * no-break spaces before the first character of a line, and the latter after a key. A tab counts as
 * two blanks.
 */
export function cleanText(text: string): string {
  return text
    .replace(/^\ufeff/, "")
    .replace(/\r\n?/g, "\n")
    .replace(/^(?:[ \t\u00a0\u2000-\u200a\u202f\u3000]|-(?=\s))+/gm, (indent) =>
      indent.replace(/-\t/g, "- ").replace(/\t/g, "  ").replace(/[^ -]/g, " "),
    )
    .replace(/^([ -]*[\w$][\w$-]*:)[\u00a0\u2000-\u200a\u202f\u3000]/gm, "$1 ");
}
