import { allocate } from "./allocate.ts";

/**
 * Writes little-endian fields of fixed width into chunks, so that long byte strings need not be
 * copied.
 */
// Hot: every write of the log and every message between members. Making a DataView costs more than
// writing a few bytes.
export class FixedWidthWriter {
  readonly #chunks: Uint8Array[] = [];
  #buffer: Uint8Array;
  #length = 0;

  /** @param capacity - About how many bytes will be copied. */
  constructor(capacity: number) {
    this.#buffer = allocate(capacity);
  }

  /** One byte. */
  u8(value: number): void {
    const offset = this.#reserve(1);
    this.#buffer[offset] = value;
  }

  /** Two bytes. */
  u16(value: number): void {
    const offset = this.#reserve(2);
    this.#buffer[offset] = value;
    this.#buffer[offset + 1] = value >>> 8;
  }

  /** Four bytes. */
  u32(value: number): void {
    const offset = this.#reserve(4);
    const buffer = this.#buffer;
    buffer[offset] = value;
    buffer[offset + 1] = value >>> 8;
    buffer[offset + 2] = value >>> 16;
    buffer[offset + 3] = value >>> 24;
  }

  /** Eight bytes for all 64 bits, as identifiers need them. */
  u64(value: bigint): void {
    word.setBigUint64(0, value, true);
    this.u32(word.getUint32(0, true));
    this.u32(word.getUint32(4, true));
  }

  /** Eight bytes for a safe integer that is not negative. */
  safeInteger(value: number): void {
    this.u32(value % two32);
    this.u32(Math.floor(value / two32));
  }

  /** Bytes without their length. Long ones become a chunk of their own and are not copied. */
  bytes(value: Uint8Array): void {
    if (value.length >= ownChunkBytes) {
      this.#flush();
      this.#chunks.push(value);
      return;
    }
    const offset = this.#reserve(value.length);
    this.#buffer.set(value, offset);
  }

  /** Everything written, in order. */
  finish(): readonly Uint8Array[] {
    const buffer = this.#buffer;
    // For a view of a short array, V8 first has to move that array out of its heap.
    const written = this.#length === buffer.length ? buffer : buffer.subarray(0, this.#length);
    if (written.length > 0) this.#chunks.push(written);
    return this.#chunks;
  }

  #flush(): void {
    if (this.#length === 0) return;
    this.#chunks.push(this.#buffer.subarray(0, this.#length));
    this.#buffer = this.#buffer.subarray(this.#length);
    this.#length = 0;
  }

  /** Call before touching `#buffer`: growing replaces it. */
  #reserve(count: number): number {
    const offset = this.#length;
    if (offset + count > this.#buffer.length) this.#grow(offset + count);
    this.#length = offset + count;
    return offset;
  }

  #grow(needed: number): void {
    const grown = new Uint8Array(Math.max(needed, this.#buffer.length * 2, 64));
    grown.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = grown;
  }
}

/** One array of all chunks; the chunk itself when there is only one. */
export function joinChunks(chunks: readonly Uint8Array[]): Uint8Array {
  const [first] = chunks;
  if (chunks.length === 1 && first !== undefined) return first;
  const joined = new Uint8Array(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    joined.set(chunk, offset);
    offset += chunk.length;
  }
  return joined;
}

const two32 = 2 ** 32;
const word = new DataView(new ArrayBuffer(8));

/** The size below which a copy is cheaper than another chunk in a vectored write. */
const ownChunkBytes = 2048;

/** How many bytes {@link FixedWidthWriter.bytes} copies of a value: all of it, or none. */
export function copiedBytes({ length }: Uint8Array): number {
  return length < ownChunkBytes ? length : 0;
}
