/**
 * The entries of `series-order.ts` or `last-samples.ts`, by the 64-bit hashes of their series. They
 * lie in the order in which their series first arrived.
 *
 * A full table is replaced without a pause: its recent entries move to the successor a few at a
 * time, or when they are looked up.
 */
import { patienceMillis } from "../../model/times.ts";

/** The 32-bit words of an entry. */
export const word = {
  low: 0,
  high: 1,
  request: 2,
  /** The second at which the newest sample arrived. */
  second: 3,
  /** The newest timestamp, which takes two words. */
  newest: 4,
  /** The time from the run's first sample to the newest; negative if its steps are uneven. */
  span: 6,
  /** The run's steps in the upper half, and a checksum of the newest value in the lower. */
  steps: 7,
} as const;
export const entryWords = 8;
/** The most entries for which room is reserved at a time. */
export const reservedMax = 512;

const entriesMin = 1 << 12;
const entriesPerPart = 1 << 15;
/** The number of entries that leave the former table for each one that is reserved. */
const movesPerEntry = 4;

/** A hash table of a fixed size. */
class Entries {
  readonly words: Int32Array;
  readonly times: Float64Array;
  /** The offset after the last entry. */
  end = 0;
  /** Open addressing, at most half full. A slot holds an entry's index plus one, or 0. */
  readonly #slots: Int32Array;

  constructor(capacity: number) {
    this.words = new Int32Array(capacity * entryWords);
    this.times = new Float64Array(this.words.buffer);
    this.#slots = new Int32Array(2 ** Math.ceil(Math.log2(2 * capacity)));
  }

  /** The offset of the entry with this hash; negative if there is none. */
  find(low: number, high: number): number {
    return ((this.#slots[this.#slotOf(low, high)] ?? 0) - 1) * entryWords;
  }

  /**
   * Finds or adds the entry with this hash, and returns its offset. A new entry has request number 0.
   */
  obtain(low: number, high: number): number {
    const slot = this.#slotOf(low, high);
    const known = this.#slots[slot] ?? 0;
    if (known > 0) return (known - 1) * entryWords;
    const at = this.end;
    this.end += entryWords;
    this.#slots[slot] = this.end / entryWords;
    this.words[at] = low;
    this.words[at + word.high] = high;
    this.times[(at + word.newest) >> 1] = -Infinity;
    return at;
  }

  /** Overwrites the entry at `to` with another of the same series. */
  copy(source: Int32Array, from: number, to: number): void {
    for (let i = word.request; i < entryWords; i += 1) this.words[to + i] = source[from + i] ?? 0;
  }

  #slotOf(low: number, high: number): number {
    const { words } = this;
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = low & mask;
    for (let at; (at = ((slots[slot] ?? 0) - 1) * entryWords) >= 0; slot = (slot + 1) & mask)
      if (words[at] === low && words[at + word.high] === high) break;
    return slot;
  }
}

export class OrderTable {
  entries: Entries = new Entries(entriesMin);
  /**
   * The table that is being replaced, the second at which that began, and the offset up to which it
   * is.
   */
  #former: { readonly entries: Entries; readonly second: number; movedEnd: number } | undefined;

  /**
   * Like {@link OrderTable.obtain}, but first tries the entry after the one at the offset `before`.
   */
  // Hot: once for each pass-through series.
  obtainAfter(before: number, low: number, high: number): number {
    const { words, end } = this.entries;
    const at = before + entryWords;
    const isNext = at < end && words[at] === low && words[at + word.high] === high;
    return isNext ? at : this.obtain(low, high);
  }

  /**
   * Finds or adds the entry with this hash, and returns its offset in {@link OrderTable.entries}.
   */
  // Hot: once for each pass-through series that does not follow the one before.
  obtain(low: number, high: number): number {
    const { entries } = this;
    const { end } = entries;
    const at = entries.obtain(low, high);
    const former = at === end ? this.#former?.entries : undefined;
    const from = former?.find(low, high) ?? -1;
    if (former !== undefined && from >= 0) entries.copy(former.words, from, at);
    return at;
  }

  /** The newest timestamp of the series with this hash; -Infinity if it has no entry. */
  newestMillis(low: number, high: number): number {
    const entries = this.entries.find(low, high) >= 0 ? this.entries : this.#former?.entries;
    const at = entries?.find(low, high) ?? -1;
    return at < 0 ? -Infinity : (entries?.times[(at + word.newest) >> 1] ?? -Infinity);
  }

  /**
   * Makes room for `more` entries, by dropping old series and by growing.
   *
   * @param entriesMax - If over two thirds as many series are recent when the table fills, all are
   *   dropped.
   * @returns Whether series were dropped.
   */
  reserve(more: number, second: number, entriesMax: number): boolean {
    const { entries } = this;
    const isFull = entries.end + more * entryWords > entries.words.length;
    const hasDropped = isFull && this.#replace(second, entriesMax);
    this.#move(movesPerEntry * more);
    return hasDropped;
  }

  /** Gives all entries one request number. */
  renumber(request: number): void {
    this.#move(Infinity);
    const { words, end } = this.entries;
    for (let at = 0; at < end; at += entryWords) words[at + word.request] = request;
  }

  /**
   * The entries that there are now, each as it is when its part is read. Of two for one series, the
   * later counts.
   */
  save(): Iterable<Uint8Array> {
    const tables = [this.#former?.entries ?? [], this.entries].flat();
    const all = tables.map(({ words, end }) => words.subarray(0, end));
    return (function* () {
      const step = entriesPerPart * entryWords;
      for (const words of all)
        for (let at = 0; at < words.length; at += step)
          yield new Uint8Array(words.slice(at, at + step).buffer);
    })();
  }

  /** Replaces the entries with those of {@link OrderTable.save} that are recent at `second`. */
  restore(parts: readonly Uint8Array[], second: number): void {
    const count = parts.reduce((sum, { length }) => sum + length, 0) / 4 / entryWords;
    const entries = new Entries(Math.ceil(1.25 * count) + entriesMin);
    for (const part of parts) {
      const words = new Int32Array(new Uint8Array(part).buffer);
      for (let at = 0; at < words.length; at += entryWords)
        if (isRecent(words, at, second))
          entries.copy(words, at, entries.obtain(words[at] ?? 0, words[at + word.high] ?? 0));
    }
    this.entries = entries;
    this.#former = undefined;
  }

  /** @returns Whether series are dropped. */
  #replace(second: number, entriesMax: number): boolean {
    const { entries } = this;
    const count = entries.end / entryWords;
    let recent = 0;
    for (let at = 0; at < entries.end; at += entryWords)
      if (isRecent(entries.words, at, second)) recent += 1;
    if (recent > (2 * entriesMax) / 3 - reservedMax) {
      this.entries = new Entries(entriesMax);
      return true;
    }
    // The successor must not fill before the last entry has moved.
    const needed = recent + Math.ceil(count / movesPerEntry) + 2 * reservedMax;
    const wanted = Math.min(2 * (recent + reservedMax), entriesMax);
    this.entries = new Entries(Math.max(needed, wanted, entriesMin));
    this.#former = { entries, second, movedEnd: 0 };
    return recent < count;
  }

  #move(count: number): void {
    const former = this.#former;
    if (former === undefined) return;
    const { entries } = this;
    const { words } = former.entries;
    const end = Math.min(former.entries.end, former.movedEnd + count * entryWords);
    for (let from = former.movedEnd; from < end; from += entryWords) {
      if (!isRecent(words, from, former.second)) continue;
      const next = entries.end;
      const to = entries.obtain(words[from] ?? 0, words[from + word.high] ?? 0);
      if (to === next) entries.copy(words, from, to);
    }
    former.movedEnd = end;
    if (end === former.entries.end) this.#former = undefined;
  }
}

function isRecent(words: Int32Array, at: number, second: number): boolean {
  return Math.abs((second - (words[at + word.second] ?? 0)) | 0) <= patienceMillis / 1_000;
}
