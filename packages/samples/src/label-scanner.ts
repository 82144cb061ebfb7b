import { hashLabels } from "./label-hash.ts";
import { Text } from "./text.ts";

/**
 * Checks whether the labels of a remote write series are already in canonical form: sorted by name,
 * none empty, and each length in the shortest encoding. Their bytes can then serve as the
 * `SeriesKey`.
 *
 * ```text
 * 0a 0e | 0a 08 __name__ | 12 02 up    0a 08 | 0a 03 job | 12 01 a    12 ..
 *                                                                     ^ end
 * ```
 */
// Hot: runs for every label of remote write 1.0.
export class LabelScanner {
  /** The offset just past the last label that `scan` found in canonical form. */
  end = 0;
  /** The 64-bit hash of the scanned labels. Valid only if `scan` returned true. */
  readonly hash: Int32Array = new Int32Array(2);
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** The offsets of the series' two-byte lengths, whose first byte is neither ASCII nor text. */
  readonly #longLengths: number[] = [];
  #longCount = 0;
  /** The offset just past the varint that `#length` read last. */
  #at = 0;
  /**
   * Offsets found by `#scanLong`: the start of the label's name, the end of the name, the end of
   * the label.
   */
  #name = 0;
  #nameEnd = 0;
  #labelEnd = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /**
   * Scans labels from `begin`, and stops at the first that is not in canonical form or order.
   *
   * @param limit - The offset at which the series ends.
   * @returns Whether the scanned labels include `__name__` and are UTF-8. Unsorted labels may still
   *   follow.
   */
  scan(begin: number, limit: number): boolean {
    const view = this.#view;
    let at = begin;
    let hasName = false;
    let before = 0;
    let beforeEnd = 0;
    let firstBefore = 0;
    this.#longCount = 0;
    // An encoded label takes at least six bytes.
    while (at + 6 <= limit) {
      // Read four bytes at once: the label's tag and length, and the name's tag and length (0a ..
      // 0a ..).
      const head = view.getInt32(at, true);
      if ((head & 0xff) !== 0x0a) break;
      let name = at + 4;
      let nameEnd = name + (head >>> 24);
      let end = at + 2 + ((head >>> 8) & 0xff);
      if ((head & 0x8000) !== 0) {
        if (!this.#scanLong(at, limit)) break;
        name = this.#name;
        nameEnd = this.#nameEnd;
        end = this.#labelEnd;
      } else {
        if ((head & 0xff0000) !== 0x0a0000 || end > limit || nameEnd + 3 > end) break;
        const valueHead = view.getUint16(nameEnd, true);
        if ((valueHead & 0xff) !== 0x12 || nameEnd + 2 + (valueHead >>> 8) !== end) break;
      }
      if (name === nameEnd) break;
      // Check that this label's name sorts after the previous label's. Their first three bytes
      // usually show that; otherwise compare the whole names.
      const nameBytes = nameEnd - name;
      const first = (view.getInt32(name) >>> 8) & (nameBytes < 3 ? -1 << (24 - 8 * nameBytes) : -1);
      if (first <= firstBefore && !this.#isAfter(before, beforeEnd, name, nameEnd)) break;
      hasName ||= nameBytes === 8 && this.#isMetricName(name);
      before = name;
      beforeEnd = nameEnd;
      firstBefore = first;
      at = end;
    }
    this.end = at;
    return hasName && (hashLabels(view, begin, at, this.hash, 0) || this.#isText(begin));
  }

  /**
   * Parses a label longer than 127 bytes, whose length takes two bytes. Returns whether it is
   * well-formed.
   */
  #scanLong(at: number, limit: number): boolean {
    const bytes = this.#bytes;
    const size = this.#length(at + 1);
    this.#labelEnd = this.#at + size;
    if (size < 0 || this.#labelEnd > limit || bytes[this.#at] !== 0x0a) return false;
    const nameSize = this.#length(this.#at + 1);
    this.#name = this.#at;
    this.#nameEnd = this.#at + nameSize;
    if (nameSize < 0 || bytes[this.#nameEnd] !== 0x12) return false;
    const valueSize = this.#length(this.#nameEnd + 1);
    return valueSize > 0 && this.#at + valueSize === this.#labelEnd;
  }

  /**
   * Reads a varint length of one or two bytes. Returns -1 for longer or padded varints, which are
   * rare.
   */
  #length(at: number): number {
    const first = this.#bytes[at] ?? 0;
    this.#at = at + 1;
    if (first < 0x80) return first;
    const second = this.#bytes[at + 1] ?? 0;
    this.#at = at + 2;
    this.#longLengths[this.#longCount++] = at;
    return second === 0 || second >= 0x80 ? -1 : (first & 0x7f) | (second << 7);
  }

  /** Whether the label name at offsets `b` to `bEnd` sorts after the one at `a` to `aEnd`. */
  #isAfter(a: number, aEnd: number, b: number, bEnd: number): boolean {
    const bytes = this.#bytes;
    while (a < aEnd && b < bEnd) {
      const difference = (bytes[b++] ?? 0) - (bytes[a++] ?? 0);
      if (difference !== 0) return difference > 0;
    }
    return b < bEnd;
  }

  /** Whether the eight bytes at offset `at` spell `__name__`. */
  #isMetricName(at: number): boolean {
    const view = this.#view;
    return view.getInt32(at) === 0x5f5f6e61 && view.getInt32(at + 4) === 0x6d655f5f;
  }

  /**
   * Whether all label names and values are UTF-8. The tags and short lengths between them are
   * ASCII.
   */
  #isText(begin: number): boolean {
    for (let index = 0; begin < this.end; index++) {
      const next = index < this.#longCount ? (this.#longLengths[index] ?? 0) : this.end;
      const end = Math.min(next, this.end);
      if (!new Text(this.#view, begin, end - begin).isUtf8()) return false;
      begin = end + 1;
    }
    return true;
  }
}

/**
 * Guesses that a metric is a counter if its name ends in `_total`, `_sum`, `_count` or `_bucket`.
 *
 * @returns Undefined for other names. Most of those are gauges, but older programs also have
 *   counters without such a suffix.
 */
export function kindOfName(name: string): "counter" | undefined {
  return /_(total|sum|count|bucket)$/.test(name) ? "counter" : undefined;
}
