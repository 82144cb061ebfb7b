/** The blocks of a PEM file (RFC 7468). */
export interface PemFile {
  readonly blocks: readonly PemBlock[];
  /** Whether a block is truncated or contains something other than Base64. It is left out. */
  readonly isDamaged: boolean;
}

/** One block of a PEM file. */
export interface PemBlock {
  /** The word after `BEGIN`, such as `CERTIFICATE`. */
  readonly label: string;
  readonly bytes: Buffer;
}

/** Reads a PEM file in linear time. Text between blocks is ignored, as are a BOM and CRLF. */
export function readPem(file: Buffer): PemFile {
  const blocks: PemBlock[] = [];
  let isDamaged = false;
  let open: { readonly label: string; readonly lines: string[] } | undefined;
  for (const untrimmed of file.toString("utf8").split("\n")) {
    const line = untrimmed.trim();
    if (line.startsWith("-----BEGIN")) {
      isDamaged ||= open !== undefined;
      open = { label: line.slice("-----BEGIN ".length, -"-----".length), lines: [] };
    } else if (open !== undefined && line.startsWith("-----")) {
      const text = open.lines.join("");
      const isWhole = line === `-----END ${open.label}-----` && !/[^A-Za-z0-9+/=]/.test(text);
      if (isWhole) blocks.push({ label: open.label, bytes: Buffer.from(text, "base64") });
      else isDamaged = true;
      open = undefined;
    } else {
      open?.lines.push(line);
    }
  }
  return { blocks, isDamaged: isDamaged || open !== undefined };
}
