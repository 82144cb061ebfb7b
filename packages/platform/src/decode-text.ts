import { encodingOf } from "@quorate/encoding";

/** A text file as people and their editors save it, or the line at which it is none. */
export type DecodedText = { readonly text: string } | { readonly wrongLine: number };

/**
 * Decodes UTF-8 or UTF-16, recognised by the first bytes. Unifies line breaks, and replaces the
 * various Unicode spaces by plain ones.
 */
export function decodeText(bytes: Uint8Array): DecodedText {
  const text = decodeUnicode(bytes).replace(/\r\n?/g, "\n");
  const wrong = text.search(/[\ufffd\0]/);
  if (wrong >= 0) return { wrongLine: text.slice(0, wrong).split("\n").length };
  return {
    text: text.replace(/[\u00a0\u2000-\u200a\u202f\u3000]/g, " ").replace(/[\u200b\ufeff]/g, ""),
  };
}

/** The password or token in a file, without a byte order mark and the white space at its end. */
export function decodeSecret(bytes: Uint8Array): string {
  return decodeUnicode(bytes).trimEnd();
}

function decodeUnicode(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}
