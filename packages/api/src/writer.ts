import { allocate, varint64Size, varintSize, writeVarint, writeVarint64 } from "@quorate/encoding";

const int64Min = -(2n ** 63n);
const int64Max = 2n ** 63n - 1n;
const uint64Max = 2n ** 64n - 1n;

/**
 * Fills one array of exactly the size that was computed before. The array may be a view into a
 * larger buffer that it shares with others: never transfer its `buffer`.
 *
 * Numbers must be in the range of their type: a mistake of the program otherwise, and a RangeError
 * from the functions below, which measure. The writer itself trusts what was measured.
 *
 * @example
 * ```ts
 * const writer = new Writer(1 + bytesSize(stored.length));
 * writer.byte(18);
 * writer.view(stored);
 * return writer.finish();
 * ```
 */
// Hot: every answer and every peer message passes here.
export class Writer {
  readonly bytes: Uint8Array;
  /** The position of the next byte to write. */
  offset = 0;
  readonly #lengths: readonly number[];
  #nextLength = 0;

  /**
   * @param size - Bytes that will be written.
   * @param lengths - Sizes of the nested messages in the order of {@link Writer.nestedLength}.
   * @param bytes - An array of that size; all of it is overwritten.
   */
  constructor(size: number, lengths: readonly number[] = [], bytes: Uint8Array = allocate(size)) {
    this.bytes = bytes;
    this.#lengths = lengths;
  }

  /** Writes one byte: a tag below 128, or a bool. */
  byte(value: number): void {
    this.bytes[this.offset++] = value;
  }

  /** Writes an integer in [0, 2^32): a longer tag, a length, `uint32`. */
  // Not by `writeVarint`: that also writes to Buffers, and is slower for it in V8.
  uint32(value: number): void {
    const bytes = this.bytes;
    let offset = this.offset;
    while (value > 0x7f) {
      bytes[offset++] = (value & 0x7f) | 0x80;
      value >>>= 7;
    }
    bytes[offset++] = value;
    this.offset = offset;
  }

  /** Writes `int32`, `int64`, `uint64` or an enum; a negative number takes ten bytes. */
  varint(value: number): void {
    if (value >= 0 && value <= 0xffffffff) this.uint32(value);
    else if (value >= 0) this.offset = writeVarint(this.bytes, this.offset, value);
    else this.varintExact(BigInt(value));
  }

  /** Writes `int64` or `uint64`. */
  varintExact(value: bigint): void {
    this.offset = writeVarint64(this.bytes, this.offset, value);
  }

  /** Writes a length and `value`. */
  view(value: Uint8Array): void {
    this.uint32(value.length);
    this.raw(value);
  }

  /** Writes `value` as it is. */
  raw(value: Uint8Array): void {
    this.bytes.set(value, this.offset);
    this.offset += value.length;
  }

  /** Writes a length and `value` in UTF-8. */
  string(value: string): void {
    this.uint32(Buffer.byteLength(value));
    this.offset += Buffer.prototype.write.call(this.bytes, value, this.offset);
  }

  /** Writes the length of the next nested message. */
  nestedLength(): void {
    this.uint32(this.#lengths[this.#nextLength++] ?? 0);
  }

  /**
   * Hands out the array.
   *
   * @throws Error if it is not exactly full: the message changed between sizing and writing.
   */
  finish(): Uint8Array {
    if (this.offset !== this.bytes.length) {
      throw new Error(
        `Cannot encode message: wrote ${this.offset} bytes, expected ${this.bytes.length}`,
      );
    }
    return this.bytes;
  }
}

/**
 * Counts the bytes of `int32` or an enum as a varint.
 *
 * @throws RangeError unless `value` is an integer of 32 bits with sign.
 */
export function int32Size(value: number): number {
  if (value !== (value | 0)) throw outOfRange(value, "an integer of 32 bits with sign");
  return value < 0 ? 10 : varintSize(value);
}

/**
 * Counts the bytes of a `uint32` field as a varint.
 *
 * @throws RangeError unless `value` is an integer of 32 bits without sign.
 */
export function checkedUint32Size(value: number): number {
  if (value !== value >>> 0) throw outOfRange(value, "an integer of 32 bits without sign");
  return varintSize(value);
}

/**
 * Counts the bytes of `int64` as a varint.
 *
 * @throws RangeError unless `value` is a safe integer.
 */
export function int64Size(value: number): number {
  if (!Number.isSafeInteger(value)) throw outOfRange(value, "a safe integer");
  return value < 0 ? 10 : varintSize(value);
}

/**
 * Counts the bytes of `uint64` as a varint.
 *
 * @throws RangeError unless `value` is a safe integer of at least 0.
 */
export function uint64Size(value: number): number {
  if (value < 0) throw outOfRange(value, "0 or more");
  return int64Size(value);
}

/**
 * Counts the bytes of an exact `int64` as a varint.
 *
 * @throws RangeError if `value` does not fit.
 */
export function int64ExactSize(value: bigint): number {
  if (value < int64Min || value > int64Max) throw outOfRange(value, "64 bits with sign");
  return varint64Size(value);
}

/**
 * Counts the bytes of an exact `uint64` as a varint.
 *
 * @throws RangeError if `value` does not fit.
 */
export function uint64ExactSize(value: bigint): number {
  if (value < 0n || value > uint64Max) throw outOfRange(value, "64 bits without sign");
  return varint64Size(value);
}

/** Counts the bytes of a length and as many bytes. */
export function bytesSize(length: number): number {
  return varintSize(length) + length;
}

/** Counts the bytes of a length and `value` in UTF-8. */
export function stringSize(value: string): number {
  return bytesSize(Buffer.byteLength(value));
}

function outOfRange(value: number | bigint, wanted: string): RangeError {
  return new RangeError(`Cannot encode ${value}: expected ${wanted}`);
}
