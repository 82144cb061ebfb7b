import { maxLabelBytes } from "../series/series-index.ts";
import { fieldEnd, type SeriesRef } from "../series/series-ref.ts";

/**
 * Knows where each label of one series begins, and compares the next series of the batch with that
 * one.
 */
// Hot: test/bench/aggregator.
export class LabelPlaces {
  /** The offset of each label, and then the end of the last one. */
  #offsets = new Int32Array(maxLabelBytes / 8 + 2);
  #spare = new Int32Array(maxLabelBytes / 8 + 2);
  #count = 0;
  #bytes: DataView | undefined;

  clear(): void {
    this.#bytes = undefined;
  }

  /**
   * Makes `series` the current one. @returns The offset of each of its labels, and then their end.
   */
  offsetsOf({ bytes, begin, end }: SeriesRef): Int32Array {
    const offsets = this.#offsets;
    if (bytes === this.#bytes && offsets[0] === begin) return offsets;
    let count = 0;
    for (let at = begin; at < end; at = fieldEnd(bytes, at)) offsets[count++] = at;
    offsets[count] = end;
    this.#count = count;
    this.#bytes = bytes;
    return offsets;
  }

  /**
   * Makes `series` the current one if it has the label names of the current one, and also its
   * values wherever `isCompared` says so. A label of more than 127 bytes counts as different.
   */
  moveIfAlike({ bytes, begin, end }: SeriesRef, isCompared: readonly boolean[]): boolean {
    if (bytes !== this.#bytes) return false;
    const before = this.#offsets;
    const offsets = this.#spare;
    const count = this.#count;
    let at = begin;
    for (let place = 0; place < count; place++) {
      if (at >= end) return false;
      const other = before[place] ?? 0;
      // A label begins with four bytes: its tag and length, and the tag and length of its name.
      const head = bytes.getInt32(at, true);
      const differences = head ^ bytes.getInt32(other, true);
      const length = 2 + ((head >>> 8) & 0xff);
      const isWhole = isCompared[place] === true;
      if ((head & 0x8000) !== 0 || (differences & (isWhole ? -1 : ~0x7f00)) !== 0) return false;
      for (let last = isWhole ? length - 4 : head >>> 24; last > 0; last -= 4) {
        // The word must not reach back to the label's length.
        const word = last === 1 ? 2 : last;
        if (bytes.getInt32(at + word, true) !== bytes.getInt32(other + word, true)) return false;
      }
      offsets[place] = at;
      at += length;
    }
    if (at !== end) return false;
    offsets[count] = end;
    this.#offsets = offsets;
    this.#spare = before;
    return true;
  }
}
