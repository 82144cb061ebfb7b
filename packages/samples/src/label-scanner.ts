import { isUtf8 } from "node:buffer";
import { hashLabels } from "./label-hash.ts";

/**
 * Finds series whose labels are encoded as a `SeriesKey` wants them, so that their bytes are the
 * key: sorted by name, none empty, each length in as few bytes as possible.
 *
 * ```text
 * 0a 0e | 0a 08 __name__ | 12 02 up    0a 08 | 0a 03 job | 12 01 a    12 ..
 *                                                                     ^ end
 * ```
 */
// Hot: labels of Prometheus pass here.
export class LabelScanner {
  /** Behind the last label that was in order. */
  end = 0;
  /** Of the labels of a valid series. */
  readonly hash: Int32Array = new Int32Array(2);
  readonly #bytes: Buffer;
  readonly #view: DataView;
  #begin = 0;
  /** Behind the length that was read last. */
  #at = 0;
  /** Places in the long label that was read last. */
  #name = 0;
  #nameOver = 0;
  #labelEnd = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /**
   * Reads labels from `begin` on, as long as they are in order.
   *
   * @param limit - End of the series.
   * @returns Whether they are the labels of a valid series. There may be more, out of order.
   */
  scan(begin: number, limit: number): boolean {
    const view = this.#view;
    let at = begin;
    let hasName = false;
    let before = 0;
    let beforeEnd = 0;
    let firstBefore = 0;
    // The shortest label has six bytes.
    while (at + 6 <= limit) {
      // Both tags and both lengths at once: 0a .. 0a ..
      const head = view.getInt32(at, true);
      if ((head & 0xff) !== 0x0a) break;
      let name = at + 4;
      let nameEnd = name + (head >>> 24);
      let end = at + 2 + ((head >>> 8) & 0xff);
      if ((head & 0x8000) !== 0) {
        if (!this.#scanLong(at, limit)) break;
        name = this.#name;
        nameEnd = this.#nameOver;
        end = this.#labelEnd;
      } else {
        if ((head & 0xff0000) !== 0x0a0000 || end > limit || nameEnd + 3 > end) break;
        const valueHead = view.getUint16(nameEnd, true);
        if ((valueHead & 0xff) !== 0x12 || nameEnd + 2 + (valueHead >>> 8) !== end) break;
      }
      if (name === nameEnd) break;
      // Most names differ from the one before in their first three bytes.
      const nameBytes = nameEnd - name;
      const first = (view.getInt32(name) >>> 8) & (nameBytes < 3 ? -1 << (24 - 8 * nameBytes) : -1);
      if (first <= firstBefore && !this.#isAfter(before, beforeEnd, name, nameEnd)) break;
      hasName ||= nameBytes === 8 && this.#isMetricName(name);
      before = name;
      beforeEnd = nameEnd;
      firstBefore = first;
      at = end;
    }
    this.#begin = begin;
    this.end = at;
    return hasName && (hashLabels(view, begin, at, this.hash, 0) || this.#isText());
  }

  /** Finds the parts of a label of more than 127 bytes; returns whether it is in order. */
  #scanLong(at: number, limit: number): boolean {
    const bytes = this.#bytes;
    const size = this.#length(at + 1);
    this.#labelEnd = this.#at + size;
    if (size < 0 || this.#labelEnd > limit || bytes[this.#at] !== 0x0a) return false;
    const nameSize = this.#length(this.#at + 1);
    this.#name = this.#at;
    this.#nameOver = this.#at + nameSize;
    if (nameSize < 0 || bytes[this.#nameOver] !== 0x12) return false;
    const valueSize = this.#length(this.#nameOver + 1);
    return valueSize > 0 && this.#at + valueSize === this.#labelEnd;
  }

  /** Reads a length of up to two bytes; returns -1 for others, which are rare. */
  #length(at: number): number {
    const first = this.#bytes[at] ?? 0;
    this.#at = at + 1;
    if (first < 0x80) return first;
    const second = this.#bytes[at + 1] ?? 0;
    this.#at = at + 2;
    return second === 0 || second >= 0x80 ? -1 : (first & 0x7f) | (second << 7);
  }

  /** Whether the second of two names comes after the first. */
  #isAfter(a: number, aEnd: number, b: number, bEnd: number): boolean {
    const bytes = this.#bytes;
    while (a < aEnd && b < bEnd) {
      const difference = (bytes[b++] ?? 0) - (bytes[a++] ?? 0);
      if (difference !== 0) return difference > 0;
    }
    return b < bEnd;
  }

  /** Whether the eight bytes are `__name__`. */
  #isMetricName(at: number): boolean {
    const view = this.#view;
    return view.getInt32(at) === 0x5f5f6e61 && view.getInt32(at + 4) === 0x6d655f5f;
  }

  /** Whether all names and values are UTF-8. Lengths above 127 are what makes this necessary. */
  #isText(): boolean {
    let at = this.#begin;
    while (at < this.end) {
      this.#length(at + 1);
      for (let field = 0; field < 2; field++) {
        const size = this.#length(this.#at + 1);
        at = this.#at + size;
        if (!isUtf8(this.#bytes.subarray(this.#at, at))) return false;
        this.#at = at;
      }
    }
    return true;
  }
}

/**
 * Tells counters by the names that Prometheus gives them, as do its `rate` hints and linters.
 *
 * @returns Undefined for other names: most are gauges, but older programs have counters among them.
 */
export function kindOfName(name: string): "counter" | undefined {
  return /_(total|sum|count|bucket)$/.test(name) ? "counter" : undefined;
}
