/**
 * CRC-32C (Castagnoli polynomial, reflected), as in RFC 3720 appendix B.4.
 *
 * Uses slicing-by-8 (Kounavis and Berry 2005): eight independent table look-ups process eight bytes
 * at once, instead of one look-up per byte that has to wait for the previous one.
 */

/**
 * Continues a checksum.
 *
 * @param crc - The result for the bytes before; 0 or a salt at the beginning.
 * @returns Unsigned 32 bits; of `"123456789"` from 0 it is `0xe3069283`.
 * @remarks Hot. Bytes are read four at a time, which saves a third of the time.
 */
export function crc32c(bytes: Uint8Array, crc: number = 0): number {
  return ~update(bytes, ~crc) >>> 0;
}

/**
 * Computes with signed numbers only: V8 drops its optimized loop each time that it meets a larger
 * one.
 */
function update(bytes: Uint8Array, begun: number): number {
  const t = tables;
  const end = bytes.length;
  const endOfWords = end - 7;
  const words = new DataView(bytes.buffer, bytes.byteOffset, end);
  let c = begun;
  let i = 0;
  for (; i < endOfWords; i += 8) {
    c ^= words.getInt32(i, true);
    const next = words.getInt32(i + 4, true);
    c =
      (t[0x700 + (c & 0xff)] ?? 0) ^
      (t[0x600 + ((c >>> 8) & 0xff)] ?? 0) ^
      (t[0x500 + ((c >>> 16) & 0xff)] ?? 0) ^
      (t[0x400 + (c >>> 24)] ?? 0) ^
      (t[0x300 + (next & 0xff)] ?? 0) ^
      (t[0x200 + ((next >>> 8) & 0xff)] ?? 0) ^
      (t[0x100 + ((next >>> 16) & 0xff)] ?? 0) ^
      (t[next >>> 24] ?? 0);
  }
  for (; i < end; i++) c = (c >>> 8) ^ (t[(c ^ (bytes[i] ?? 0)) & 0xff] ?? 0);
  return c;
}

/** Eight tables of 256 words: table `k` holds the effect of a byte followed by `k` zero bytes. */
const tables = createTables();

function createTables(): Int32Array {
  const made = new Int32Array(8 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let c = byte;
    for (let bit = 0; bit < 8; bit++) c = (c & 1) === 1 ? (c >>> 1) ^ 0x82f63b78 : c >>> 1;
    made[byte] = c;
  }
  for (let i = 256; i < made.length; i++) {
    const previous = made[i - 256] ?? 0;
    made[i] = (previous >>> 8) ^ (made[previous & 0xff] ?? 0);
  }
  return made;
}
