/**
 * Reads a query (RFC 1035 §4.1, RFC 6891 §6.1) in one pass.
 *
 * Only the question and the OPT record matter. Other records are skipped by their lengths, and no
 * compression pointer is ever followed, so the cost is linear whatever the packet claims.
 */

export const headerBytes = 12;
export const nameMaxBytes = 255;
export const labelMaxBytes = 63;

/** The codes of the record types that are treated differently from unknown ones. */
export const types = {
  A: 1,
  NS: 2,
  CNAME: 5,
  SOA: 6,
  PTR: 12,
  TXT: 16,
  AAAA: 28,
  SRV: 33,
  OPT: 41,
  IXFR: 251,
  AXFR: 252,
  ANY: 255,
} as const;

/** What is asked. */
export interface Question {
  /** The labels of the name, in lower case, without the root. */
  readonly labels: readonly string[];
  readonly type: number;
  readonly class: number;
  /** The offset in the packet at which the question ends. */
  readonly end: number;
}

/** The OPT record of a query. */
export interface Edns {
  readonly payloadBytes: number;
  readonly version: number;
  readonly isDnssecOk: boolean;
}

/** A query, as far as it could be read. */
export interface Query {
  readonly packet: Buffer;
  readonly opcode: number;
  /** The question; undefined unless the packet is well-formed and has exactly one. */
  readonly question: Question | undefined;
  readonly edns: Edns | undefined;
}

/** @returns Undefined for what must get no response: a response, or less than a header. */
export function readQuery(packet: Buffer): Query | undefined {
  if (packet.length < headerBytes || packet.readUInt8(2) >= 0x80) return undefined;
  const opcode = packet.readUInt8(2) >> 3;
  const malformed = { packet, opcode, question: undefined, edns: undefined };
  const questionCount = packet.readUInt16BE(4);
  let offset = headerBytes;
  for (let left = questionCount; left > 0; left--) {
    offset = skipName(packet, offset) + 4;
    if (offset > packet.length) return malformed;
  }
  const question = questionCount === 1 ? readQuestion(packet, offset) : undefined;
  const additionalCount = packet.readUInt16BE(10);
  let edns: Edns | undefined;
  for (let left = packet.readUInt16BE(6) + packet.readUInt16BE(8) + additionalCount; left; left--) {
    const fields = skipName(packet, offset);
    if (fields + 10 > packet.length) return { ...malformed, edns };
    const end = fields + 10 + packet.readUInt16BE(fields + 8);
    if (packet.readUInt16BE(fields) === types.OPT) {
      const isInPlace = edns === undefined && left <= additionalCount && fields === offset + 1;
      edns = {
        payloadBytes: packet.readUInt16BE(fields + 2),
        version: packet.readUInt8(fields + 5),
        isDnssecOk: packet.readUInt8(fields + 6) >= 0x80,
      };
      if (!isInPlace || !hasWholeOptions(packet, fields + 10, end)) return { ...malformed, edns };
    }
    offset = end;
  }
  return { packet, opcode, question: offset > packet.length ? undefined : question, edns };
}

/** The first name of a packet has nothing before it to point to, so a pointer in it is an error. */
function readQuestion(packet: Buffer, end: number): Question | undefined {
  if (end - 4 - headerBytes > nameMaxBytes) return undefined;
  const labels: string[] = [];
  for (let offset = headerBytes; packet[offset] !== 0;) {
    const length = packet.readUInt8(offset++);
    if (length > labelMaxBytes) return undefined;
    labels.push(packet.toString("utf8", offset, offset + length).toLowerCase());
    offset += length;
  }
  return { labels, type: packet.readUInt16BE(end - 4), class: packet.readUInt16BE(end - 2), end };
}

/** @returns The offset after the name; beyond the packet if it is malformed. */
function skipName(packet: Buffer, begin: number): number {
  for (let offset = begin; offset < packet.length;) {
    const length = packet.readUInt8(offset);
    if (length === 0) return offset + 1;
    if (length >= 0xc0) return offset + 2;
    if (length > labelMaxBytes) break;
    offset += 1 + length;
  }
  return packet.length + 1;
}

function hasWholeOptions(packet: Buffer, begin: number, end: number): boolean {
  if (end > packet.length) return false;
  let offset = begin;
  while (offset + 4 <= end) offset += 4 + packet.readUInt16BE(offset + 2);
  return offset === end;
}
