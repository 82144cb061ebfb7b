import { isUtf8 } from "node:buffer";

/**
 * A string as a range of bytes in a request. Decoding it to a JavaScript string would cost more
 * than all other work on it.
 */
// Hot: used for every label of remote write 2.0, OTLP and StatsD.
export class Text {
  readonly view: DataView;
  readonly begin: number;
  readonly length: number;

  constructor(view: DataView, begin: number, length: number) {
    this.view = view;
    this.begin = begin;
    this.length = length;
  }

  static of(text: string, encoding: "utf8" | "latin1" = "utf8"): Text {
    const { buffer, byteOffset, length } = Buffer.from(text, encoding);
    return new Text(new DataView(buffer), byteOffset, length);
  }

  isUtf8(): boolean {
    const { view } = this;
    const end = this.begin + this.length;
    let bits = 0;
    let at = this.begin;
    for (; at + 4 <= end; at += 4) bits |= view.getInt32(at, true);
    for (; at < end; at += 1) bits |= view.getUint8(at);
    return (bits & 0x80808080) === 0 || isUtf8(this.bytes());
  }

  /**
   * Whether `other` contains this text's bytes at offset `otherBegin`. The caller must ensure that
   * `other` has at least `length` bytes from that offset on.
   */
  isAt(other: DataView, otherBegin: number): boolean {
    const { view, begin, length } = this;
    if (length < 4) {
      for (let at = 0; at < length; at += 1)
        if (view.getUint8(begin + at) !== other.getUint8(otherBegin + at)) return false;
      return true;
    }
    for (let at = length - 4; at > 0; at -= 4)
      if (view.getInt32(begin + at, true) !== other.getInt32(otherBegin + at, true)) return false;
    return view.getInt32(begin, true) === other.getInt32(otherBegin, true);
  }

  /** Compares two texts byte by byte. The result is negative if this text sorts first. */
  compare(other: Text): number {
    const { view, begin } = this;
    const length = Math.min(this.length, other.length);
    let at = 0;
    while (at + 4 <= length && view.getInt32(begin + at) === other.view.getInt32(other.begin + at))
      at += 4;
    for (; at < length; at += 1) {
      const difference = view.getUint8(begin + at) - other.view.getUint8(other.begin + at);
      if (difference !== 0) return difference;
    }
    return this.length - other.length;
  }

  /** Copies the text to offset `to`, faster than `set` for short texts. @returns The end offset. */
  copyTo(target: DataView, to: number): number {
    const { view, begin, length } = this;
    if (length < 4) {
      for (let at = 0; at < length; at++) target.setUint8(to + at, view.getUint8(begin + at));
      return to + length;
    }
    const last = length - 4;
    for (let at = 0; at < last; at += 4)
      target.setInt32(to + at, view.getInt32(begin + at, true), true);
    target.setInt32(to + last, view.getInt32(begin + last, true), true);
    return to + length;
  }

  /** Returns the text's bytes as a view of the underlying buffer, not as a copy. */
  bytes(): Buffer {
    return Buffer.from(this.view.buffer, this.view.byteOffset + this.begin, this.length);
  }

  toString(): string {
    return this.bytes().toString();
  }
}
