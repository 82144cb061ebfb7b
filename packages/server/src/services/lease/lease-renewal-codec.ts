/**
 * Reads and writes the messages of keep-alive streams with lease ids as two 32-bit halves: a
 * renewal needs neither a message object nor a bigint.
 */
import { decodeLeaseKeepAliveRequest, int64Size, Writer } from "@quorate/api";
import type { LeaseRenewal } from "@quorate/member";
import { highOfId, lowOfId } from "@quorate/state-machine";
import type { HeaderEncoder } from "../header.ts";

const idRequestTag = 0x08;
const idResponseTag = 0x10;
const ttlResponseTag = 0x18;
/** A varint of this many bytes holds 63 bits. Longer ones need the general codec. */
const maxPlainIdBytes = 9;
const frameHeadBytes = 5;

/** Reads `LeaseKeepAliveRequest`s. The fields hold the id of the last one. */
export class RenewalReader {
  /** The upper 32 bits of the lease id, as a signed integer. */
  idHigh = 0;
  /** The lower 32 bits. */
  idLow = 0;

  /**
   * Reads a request.
   *
   * @throws DecodeError when the bytes are malformed.
   */
  read(bytes: Uint8Array): void {
    if (this.#readPlain(bytes)) return;
    const { id } = decodeLeaseKeepAliveRequest(bytes);
    this.idHigh = highOfId(id);
    this.idLow = lowOfId(id);
  }

  /**
   * Reads the usual form of a request: one id that is not negative.
   *
   * @returns false for any other form, which the general codec reads.
   */
  #readPlain(bytes: Uint8Array): boolean {
    const last = bytes.length - 1;
    if (last < 1 || last > maxPlainIdBytes || bytes[0] !== idRequestTag) return false;
    let high = 0;
    let low = 0;
    for (let at = 1; at <= last; at += 1) {
      const byte = bytes[at] ?? 0;
      // Only the last byte of a varint is below 128.
      if (byte < 0x80 !== (at === last)) return false;
      const bits = byte & 0x7f;
      const shift = 7 * (at - 1);
      if (shift < 32) low |= bits << shift;
      if (shift === 28) high = bits >>> 4;
      else if (shift > 28) high |= bits << (shift - 32);
    }
    this.idHigh = high;
    this.idLow = low;
    return true;
  }
}

/**
 * Encodes the responses to renewals, each a `LeaseKeepAliveResponse` framed for gRPC, one after the
 * other.
 *
 * @param renewals - Those in `[begin, end)` must be completed.
 */
export function composeRenewals(
  headers: HeaderEncoder,
  raftTerm: number,
  renewals: readonly LeaseRenewal[],
  { begin, end }: { readonly begin: number; readonly end: number },
): Uint8Array {
  let size = 0;
  for (let index = begin; index < end; index += 1) {
    const renewal = renewals[index];
    if (renewal === undefined) break;
    size += frameHeadBytes + headers.field(renewal.revision, raftTerm).length + bodySize(renewal);
  }
  const writer = new Writer(size);
  for (let index = begin; index < end; index += 1) {
    const renewal = renewals[index];
    if (renewal === undefined) break;
    const header = headers.field(renewal.revision, raftTerm);
    const { bytes } = writer;
    // Responses are shorter than 128 bytes, so the first four bytes of the frame head stay 0.
    bytes[writer.offset + frameHeadBytes - 1] = header.length + bodySize(renewal);
    writer.offset += frameHeadBytes;
    // For so few bytes a loop is faster than `set`.
    for (let at = 0; at < header.length; at += 1) writer.byte(header[at] ?? 0);
    writeBody(writer, renewal);
  }
  return writer.finish();
}

type Response = Pick<LeaseRenewal, "idHigh" | "idLow" | "ttlSeconds">;

/** The size of a `LeaseKeepAliveResponse` without its header. */
function bodySize({ idHigh, idLow, ttlSeconds = 0 }: Response): number {
  let size = 0;
  if (idHigh !== 0 || idLow !== 0) size += 1 + halvesSize(idHigh, idLow);
  if (ttlSeconds !== 0) size += 1 + int64Size(ttlSeconds);
  return size;
}

function writeBody(writer: Writer, { idHigh, idLow, ttlSeconds = 0 }: Response): void {
  if (idHigh !== 0 || idLow !== 0) {
    writer.byte(idResponseTag);
    let high = idHigh;
    let low = idLow;
    while (high !== 0 || low >>> 7 !== 0) {
      writer.byte((low & 0x7f) | 0x80);
      low = (low >>> 7) | (high << 25);
      high >>>= 7;
    }
    writer.byte(low);
  }
  if (ttlSeconds !== 0) {
    writer.byte(ttlResponseTag);
    writer.varint(ttlSeconds);
  }
}

/** The size of a 64-bit varint that is not 0. */
function halvesSize(high: number, low: number): number {
  const bits = high === 0 ? 32 - Math.clz32(low) : 64 - Math.clz32(high);
  return Math.ceil(bits / 7);
}
