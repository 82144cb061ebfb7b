/**
 * Decompresses Snappy's block format (`format_description.txt` in google/snappy). Unlike the
 * `snappy` library, it can write into a buffer that the caller reuses.
 *
 * ```text
 * decompressed length (varint) | element | element …
 * element's tag   ......00 literal bytes     ......01, 10, 11 copy of earlier output
 * ```
 */

/**
 * Spare bytes at the end of the output, because copying four bytes at a time can overrun an
 * element.
 */
const slackBytes = 4;
/** The number of bytes from which a native copy is faster than a loop in JavaScript. */
const longBytes = 96;

/**
 * Decompresses a Snappy block.
 *
 * @param allocate - Returns an output buffer of at least the given size.
 * @throws RangeError if the result is longer than `maxBytes`; SyntaxError if the input is not
 *   Snappy.
 */
export function uncompressSnappy(
  packed: Uint8Array,
  maxBytes: number,
  allocate: (sizeBytes: number) => ArrayBuffer = (sizeBytes) => new ArrayBuffer(sizeBytes),
): Uint8Array {
  let length = 0;
  let at = 0;
  for (let byte = 0x80; byte >= 0x80; at++) {
    byte = packed[at] ?? fail();
    length += (byte & 0x7f) * 0x80 ** at;
    if (at > 4) fail();
  }
  if (length > maxBytes) throw new RangeError(`${length} bytes are too many`);
  // Reject an impossible length before allocating: three compressed bytes expand to at most 64.
  if (length > 22 * packed.length) fail();
  const output = new Uint8Array(allocate(length + slackBytes));
  // Buffers have several shapes, and V8 would compile the loop again for each.
  const plain = new Uint8Array(packed.buffer, packed.byteOffset, packed.length);
  if (readElements(plain, at, output, length) !== length) fail();
  return output.subarray(0, length);
}

/** Decodes Snappy's literals and copies into `output`. @returns The number of bytes written. */
// Hot: measured by test/bench/aggregator.
function readElements(packed: Uint8Array, begin: number, output: Uint8Array, end: number): number {
  const from = new DataView(packed.buffer, packed.byteOffset, packed.length);
  const to = new DataView(output.buffer);
  const packedEnd = packed.length;
  let written = 0;
  for (let at = begin; at < packedEnd;) {
    const tag = from.getUint8(at++);
    const kind = tag & 3;
    let length = (tag >>> 2) + 1;
    if (kind === 0) {
      if (length > 60) {
        const count = length - 60;
        length = littleEndian(packed, at, count) + 1;
        at += count;
      }
      if (length > packedEnd - at || length > end - written) fail();
      if (length >= longBytes || at + length + slackBytes > packedEnd)
        output.set(packed.subarray(at, at + length), written);
      else {
        for (let done = 0; done < length; done += 4)
          to.setInt32(written + done, from.getInt32(at + done, true), true);
      }
      at += length;
      written += length;
      continue;
    }
    const next = at + (kind === 3 ? 4 : kind);
    if (next > packedEnd) fail();
    let distance: number;
    if (kind === 1) {
      length = ((tag >>> 2) & 7) + 4;
      distance = ((tag >>> 5) << 8) | from.getUint8(at);
    } else distance = kind === 2 ? from.getUint16(at, true) : littleEndian(packed, at, 4);
    at = next;
    // Snappy splits a long copy into elements of up to 64 bytes. Join those that have the same
    // distance.
    while (length >= 60 && at + 3 <= packedEnd && (from.getUint8(at) & 3) === 2) {
      if (from.getUint16(at + 1, true) !== distance) break;
      length += (from.getUint8(at) >>> 2) + 1;
      at += 3;
    }
    if (distance === 0 || distance > written || length > end - written) fail();
    const stop = written + length;
    if (length >= longBytes && distance >= length)
      output.copyWithin(written, written - distance, stop - distance);
    else if (distance >= 4) {
      for (; written < stop; written += 4)
        to.setInt32(written, to.getInt32(written - distance, true), true);
    } else for (; written < stop; written++) to.setUint8(written, to.getUint8(written - distance));
    written = stop;
  }
  return written;
}

function littleEndian(bytes: Uint8Array, begin: number, count: number): number {
  let value = 0;
  for (let at = begin + count - 1; at >= begin; at--) value = value * 256 + (bytes[at] ?? fail());
  return value;
}

function fail(): never {
  throw new SyntaxError("not Snappy");
}
