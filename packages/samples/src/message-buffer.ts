import { varintSize, writeVarint, writeVarint64 } from "@quorate/encoding";
import { Text } from "./text.ts";

/**
 * The number of bytes from which a native copy (`copyWithin`) is faster than a loop in JavaScript.
 */
const longBytes = 96;

/**
 * A reusable buffer for encoding one protobuf message at a time: a label set, an exemplar or
 * metadata.
 */
// Hot: runs for every label of remote write 2.0, OTLP and StatsD.
export class MessageBuffer {
  /** The number of bytes written. Set it to 0 to start the next message. */
  length = 0;
  #bytes: Uint8Array;
  #view: DataView;
  /** A cached `#bytes.buffer`, because V8 calls into C++ on every access to that property. */
  #buffer: ArrayBufferLike;

  /** @param room - The initial buffer. A larger one replaces it when it is full. */
  constructor(room: ArrayBuffer = new ArrayBuffer(1_024)) {
    this.#buffer = room;
    this.#bytes = new Uint8Array(this.#buffer);
    this.#view = new DataView(this.#buffer);
  }

  /** A view of the buffer, with the message at offset 0. The next write may invalidate it. */
  get view(): DataView {
    return this.#view;
  }

  /** Appends a label of a series or an exemplar, encoded as in a `SeriesKey`. */
  label(name: Text, value: Text): void {
    this.#reserve(name.length + value.length + maxLabelOverhead);
    this.length = writeLabel(this.#bytes, this.#view, this.length, name, value);
  }

  /** Appends fields that are already encoded. */
  raw(fields: Text): void {
    this.#reserve(fields.length);
    this.length = fields.copyTo(this.#view, this.length);
  }

  text(tag: number, text: Text): void {
    this.integer(tag, text.length);
    this.raw(text);
  }

  /** Appends a copy of this buffer's own bytes from `begin` to `end`. */
  repeat(begin: number, end: number): void {
    if (begin === end) return;
    this.#reserve(end - begin);
    if (end - begin >= longBytes) this.#bytes.copyWithin(this.length, begin, end);
    else this.part(begin, end).copyTo(this.#view, this.length);
    this.length += end - begin;
  }

  /** Appends an integer field as a varint. A negative value takes ten bytes. */
  integer(tag: number, value: number | bigint): void {
    this.#reserve(11);
    this.#bytes[this.length] = tag;
    this.length =
      typeof value === "number" && value >= 0
        ? writeVarint(this.#bytes, this.length + 1, value)
        : writeVarint64(this.#bytes, this.length + 1, BigInt(value));
  }

  double(tag: number, value: number): void {
    const at = this.#fixed(tag);
    this.#view.setFloat64(at, value, true);
  }

  fixed64(tag: number, value: bigint): void {
    const at = this.#fixed(tag);
    this.#view.setBigUint64(at, value, true);
  }

  /** Appends a fixed 64-bit field from its low and its high 32 bits. */
  halves(tag: number, low: number, high: number): void {
    const at = this.#fixed(tag);
    this.#view.setInt32(at, low, true);
    this.#view.setInt32(at + 4, high, true);
  }

  string(tag: number, text: string, encoding: "utf8" | "hex" = "utf8"): void {
    const begin = this.open(tag);
    this.#reserve(3 * text.length);
    const bytes = this.#bytes;
    let at = 0;
    if (encoding === "utf8")
      for (; at < text.length && text.charCodeAt(at) < 0x80; at++)
        bytes[begin + at] = text.charCodeAt(at);
    this.length += at === text.length ? at : Buffer.from(this.#buffer).write(text, begin, encoding);
    this.close(begin);
  }

  /** Starts a nested message. @returns The offset to pass to {@link close}. */
  open(tag: number): number {
    this.integer(tag, 0);
    return this.length;
  }

  close(begin: number): void {
    const size = this.length - begin;
    const shift = varintSize(size) - 1;
    if (shift > 0) {
      this.#reserve(shift);
      this.#bytes.copyWithin(begin + shift, begin, this.length);
      this.length += shift;
    }
    writeVarint(this.#bytes, begin - 1, size);
  }

  /**
   * Returns the written bytes without copying them. They are valid until the next message starts.
   */
  bytes(begin = 0, end: number = this.length): Uint8Array {
    return new Uint8Array(this.#buffer, begin, end - begin);
  }

  /** Returns a range of the written bytes, which is cheaper to make than a typed array. */
  part(begin: number, end: number): Text {
    return new Text(this.#view, begin, end - begin);
  }

  /**
   * Appends a tag and reserves eight bytes for a fixed-size value.
   * @returns The offset of those bytes.
   */
  #fixed(tag: number): number {
    this.#reserve(9);
    this.#bytes[this.length] = tag;
    this.length += 9;
    return this.length - 8;
  }

  #reserve(size: number): void {
    if (this.length + size <= this.#bytes.length) return;
    const before = this.bytes();
    this.#buffer = new ArrayBuffer(2 * (this.length + size));
    this.#bytes = new Uint8Array(this.#buffer);
    this.#view = new DataView(this.#buffer);
    this.#bytes.set(before);
  }
}

/** The most bytes that the tags and lengths of one label take. */
export const maxLabelOverhead = 18;

/** Encodes a label at offset `at` of a buffer that has room for it. @returns The end offset. */
export function writeLabel(
  bytes: Uint8Array,
  view: DataView,
  at: number,
  name: Text,
  value: Text,
): number {
  const size = name.length + value.length;
  if (size > 123) {
    const nameAt = writeHead(
      bytes,
      at,
      0x0a,
      2 + varintSize(name.length) + varintSize(value.length) + size,
    );
    const valueAt = name.copyTo(view, writeHead(bytes, nameAt, 0x0a, name.length));
    return value.copyTo(view, writeHead(bytes, valueAt, 0x12, value.length));
  }
  // Fast path: the label is so short that each of its three lengths fits in one byte.
  view.setInt32(at, 0x0a000a | ((size + 4) << 8) | (name.length << 24), true);
  const valueAt = name.copyTo(view, at + 4);
  view.setUint16(valueAt, 0x12 | (value.length << 8), true);
  return value.copyTo(view, valueAt + 2);
}

function writeHead(bytes: Uint8Array, at: number, tag: number, length: number): number {
  bytes[at] = tag;
  return writeVarint(bytes, at + 1, length);
}
