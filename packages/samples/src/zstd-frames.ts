const magic = 0xfd2fb528;
/** The magic number of a skippable frame. Its lowest four bits may have any value. */
const skippableMagic = 0x184d2a50;
/**
 * The most frames in one request. Senders write a single frame, and each frame needs its own
 * decompressor.
 */
const framesMax = 1_000;

/**
 * Splits Zstandard data into its frames (RFC 8878, section 3.1). Node's decompressor stops after
 * the first frame and accepts a truncated one. Both would lose samples silently.
 *
 * @throws Error unless the bytes are whole frames; RangeError if there are too many.
 */
export function zstdFrames(bytes: Uint8Array): readonly Uint8Array[] {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const frames: Uint8Array[] = [];
  let at = 0;
  const skip = (size: number): void => {
    at += size;
    if (at > bytes.length) throw new Error("A frame is cut off");
  };
  const read = (size: number): number => {
    skip(size);
    return buffer.readUIntLE(at - size, size);
  };
  while (at < bytes.length) {
    const begin = at;
    const first = read(4);
    if (first >>> 4 === skippableMagic >>> 4) {
      skip(read(4));
      continue;
    }
    if (first !== magic) throw new Error("A frame does not begin with the magic number");
    const flags = read(1);
    const isSingleSegment = (flags & 0x20) !== 0;
    const dictionaryBytes = (1 << (flags & 3)) >> 1;
    const sizeBytes = flags >> 6 === 0 ? Number(isSingleSegment) : 1 << (flags >> 6);
    skip(Number(!isSingleSegment) + dictionaryBytes + sizeBytes);
    for (let head = 0; (head & 1) === 0;) {
      head = read(3);
      const isOneByteRepeated = (head & 6) === 2;
      skip(isOneByteRepeated ? 1 : head >> 3);
    }
    const hasChecksum = (flags & 4) !== 0;
    if (hasChecksum) skip(4);
    if (frames.push(bytes.subarray(begin, at)) > framesMax) throw new RangeError("Too many frames");
  }
  return frames;
}
