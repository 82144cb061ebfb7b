/** Recognises range requests of the simplest form without decoding a message. */

const keyTag = 0x0a;
const serializableTag = 0x38;

/** A request for one key at the current revision, with the position of the key in the bytes. */
export interface PointRequest {
  keyBegin: number;
  keyEnd: number;
  isSerializable: boolean;
}

/**
 * Reads a `RangeRequest` for one key without other options, which is what nearly all requests are:
 * the key, optionally followed by `serializable`.
 *
 * @param found - Receives the result; the caller can reuse one object for all requests.
 * @returns false for every other form, valid or not, which has to be decoded.
 */
// Hot: called for every Range.
export function readPointRequest(bytes: Uint8Array, found: PointRequest): boolean {
  const { length } = bytes;
  if (length < 3 || bytes[0] !== keyTag) return false;
  let keyLength = bytes[1] ?? 0;
  let begin = 2;
  if (keyLength >= 0x80) {
    const high = bytes[2] ?? 0;
    // The length has a third byte, or is padded with zeros.
    if (high >= 0x80 || high === 0) return false;
    keyLength += (high - 1) * 0x80;
    begin = 3;
  }
  const end = begin + keyLength;
  if (keyLength === 0) return false;
  found.keyBegin = begin;
  found.keyEnd = end;
  found.isSerializable = false;
  if (end === length) return true;
  found.isSerializable = true;
  return end + 2 === length && bytes[end] === serializableTag && bytes[end + 1] === 1;
}
