/**
 * Assembles a response from encoded records, at a cost that depends only on what fits into it.
 *
 *     all answers fit     they are sent, with as many additional addresses as fit; no TC
 *     they do not         TC, and a random sample in which every answer has its address
 *
 * So TC means what RFC 2181 §9 says, and a client that ignores it still gets usable records. Only
 * with `maxAddresses` is a sample of addresses sent without TC.
 */
import { headerBytes, types, type Query } from "./query.ts";
import { noRecords, type RecordSet, type Target, type WireRecord } from "./records.ts";

const rcodes = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  BADVERS: 16,
} as const;

/** A response code. */
export type Rcode = keyof typeof rcodes;
/** How a query came. */
export type Transport = "udp" | "tcp";

/** What a response says. */
export interface Result {
  readonly rcode: Rcode;
  /** A chain of CNAME records from the question's name to the owner of the answers. */
  readonly aliases?: readonly WireRecord[];
  readonly answers?: RecordSet;
  /** A record for the authority section, with its owner name. */
  readonly authority?: Buffer;
  /** Whether the name, or its last alias, is in another zone, so that a recursor may know more. */
  readonly isOutside?: boolean;
  /** Whether the query is refused because clients may not read the service or node. */
  readonly isDenied?: boolean;
}

/** The code of another server's response; one that is not known here counts as SERVFAIL. */
export function rcodeOf(response: Buffer): Rcode {
  const names = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"] as const;
  return names[response.readUInt8(3) & 0xf] ?? "SERVFAIL";
}

const udpMinBytes = 512;
/** What HAProxy asks for; it cannot fall back to TCP. */
const udpMaxBytes = 8_192;
const tcpMaxBytes = 65_535;
/** The size of queries that responses advertise: it needs no fragments on any usual path. */
const advertisedBytes = 1_232;
const optBytes = 11;
const pointerMax = 0x3fff;
const flags = {
  response: 0x8000,
  authoritative: 0x400,
  truncated: 0x200,
  recursive: 0x80,
} as const;
/** The opcode, RD and CD. */
const echoedFlags = 0x7910;

/** Writes responses, one after the other. Hot: every query passes here. */
export class ResponseWriter {
  readonly #maxAddresses: number | undefined;
  readonly #isRecursive: boolean;
  readonly #buffer = Buffer.alloc(tcpMaxBytes);
  #offset = 0;
  /** Where the next record must end at the latest. */
  #limit = 0;
  #answerCount = 0;
  #additionalCount = 0;

  constructor(options: { maxAddresses: number | undefined; isRecursive: boolean }) {
    this.#maxAddresses = options.maxAddresses;
    this.#isRecursive = options.isRecursive;
  }

  /** @returns Bytes that the caller owns. */
  write(query: Query, result: Result, transport: Transport): Buffer {
    const { packet, question, edns } = query;
    const { rcode, authority } = result;
    const buffer = this.#buffer;
    const udpBytes = Math.min(Math.max(edns?.payloadBytes ?? 0, udpMinBytes), udpMaxBytes);
    this.#limit = (transport === "tcp" ? tcpMaxBytes : udpBytes) - (edns ? optBytes : 0);
    // The question is copied as it came, so owner names keep the client's case.
    this.#offset = packet.copy(buffer, 0, 0, question?.end ?? headerBytes);
    this.#answerCount = 0;
    this.#additionalCount = 0;
    const isAddress = question?.type === types.A || question?.type === types.AAAA;
    const hasAnswers = this.#writeAnswers(result, isAddress ? this.#maxAddresses : undefined);
    const hasAuthority = hasAnswers && authority !== undefined && this.#fits(authority.length);
    if (hasAuthority) this.#put(authority);
    if (edns !== undefined) this.#writeOpt(rcodes[rcode] >> 4, edns.isDnssecOk);

    let bits = flags.response | (packet.readUInt16BE(2) & echoedFlags) | (rcodes[rcode] & 0xf);
    if (rcode === "NOERROR" || rcode === "NXDOMAIN") bits |= flags.authoritative;
    if (this.#isRecursive) bits |= flags.recursive;
    if (!hasAnswers || (authority !== undefined && !hasAuthority)) bits |= flags.truncated;
    buffer.writeUInt16BE(bits, 2);
    buffer.writeUInt16BE(question === undefined ? 0 : 1, 4);
    buffer.writeUInt16BE(this.#answerCount, 6);
    buffer.writeUInt16BE(Number(hasAuthority), 8);
    buffer.writeUInt16BE(this.#additionalCount, 10);
    return Buffer.from(buffer.subarray(0, this.#offset));
  }

  /**
   * Writes the answers and their additional records.
   * @returns Whether all answers fit, or a sample that is enough.
   */
  #writeAnswers(
    { aliases = [], answers = noRecords }: Result,
    sampleSize: number | undefined,
  ): boolean {
    let owner = headerBytes;
    for (const { bytes, target } of aliases) {
      if (!this.#fits(2 + bytes.length)) return false;
      this.#putRecord(owner, bytes);
      this.#answerCount++;
      owner = this.#offset - (target?.nameBytes ?? 0);
    }
    const { records, sizeBytes } = answers;
    const isWhole = this.#fits(sizeBytes);
    /** Where the name of each target stands in the response. */
    const targets = new Map<Target, number>();
    let reservedBytes = 0;
    const count = Math.min(records.length, sampleSize ?? records.length);
    for (let index = 0; index < count; index++) {
      const { bytes, target } = drawRecord(records, index);
      const nameOffset = this.#offset + 2 + bytes.length - (target?.nameBytes ?? 0);
      const isNew = target?.address !== undefined && !targets.has(target);
      if (isNew && !isWhole) reservedBytes += additionalBytes(target, nameOffset);
      if (!this.#fits(2 + bytes.length + reservedBytes)) break;
      this.#putRecord(owner, bytes);
      this.#answerCount++;
      if (isNew) targets.set(target, nameOffset);
    }
    targets.forEach((nameOffset, target) => this.#writeAdditional(target, nameOffset));
    return isWhole || (sampleSize !== undefined && this.#answerCount > aliases.length);
  }

  #writeAdditional(target: Target, nameOffset: number): void {
    const { address, nameBytes } = target;
    if (address === undefined || !this.#fits(additionalBytes(target, nameOffset))) return;
    this.#additionalCount++;
    if (nameOffset <= pointerMax) return this.#putRecord(nameOffset, address);
    this.#put(this.#buffer.subarray(nameOffset, nameOffset + nameBytes));
    this.#put(address);
  }

  #writeOpt(extendedRcode: number, isDnssecOk: boolean): void {
    const buffer = this.#buffer;
    const begin = this.#offset;
    buffer.writeUInt8(0, begin);
    buffer.writeUInt16BE(types.OPT, begin + 1);
    buffer.writeUInt16BE(advertisedBytes, begin + 3);
    buffer.writeUInt32BE((extendedRcode << 24) | (isDnssecOk ? 0x8000 : 0), begin + 5);
    this.#offset = buffer.writeUInt16BE(0, begin + 9);
    this.#additionalCount++;
  }

  #fits(sizeBytes: number): boolean {
    return this.#offset + sizeBytes <= this.#limit;
  }

  #putRecord(owner: number, bytes: Buffer): void {
    this.#buffer[this.#offset++] = 0xc0 | (owner >> 8);
    this.#buffer[this.#offset++] = owner & 0xff;
    this.#put(bytes);
  }

  #put(bytes: Buffer): void {
    this.#buffer.set(bytes, this.#offset);
    this.#offset += bytes.length;
  }
}

/** One step of the Fisher-Yates shuffle: moves a random record of the rest to `index`. */
export function drawRecord(records: WireRecord[], index: number): WireRecord {
  const other = index + Math.floor(Math.random() * (records.length - index));
  const drawn = records[other];
  const displaced = records[index];
  if (drawn === undefined || displaced === undefined) throw new RangeError("No record is left");
  records[other] = displaced;
  records[index] = drawn;
  return drawn;
}

function additionalBytes({ address, nameBytes }: Target, nameOffset: number): number {
  return (nameOffset <= pointerMax ? 2 : nameBytes) + (address?.length ?? 0);
}
