/**
 * The set of operations that a search has placed, and a short string that identifies it.
 *
 * Completed operations are numbered by call time from 0, and pending ones after them. Only a few
 * operations can be placed before an older one, so the set is nearly always "all up to a number,
 * and a few more", such as 0 to 5,000, 5,002 and 5,003. The string holds that number and the bits
 * after it. With all bits, each visited configuration of 10,000 operations would take more than a
 * kilobyte.
 */
import { assert } from "@quorate/encoding";

const wordBits = 16;

/** The set of operations that the search has placed. */
export class PlacedSet {
  readonly #completedCount: number;
  /** One bit for each operation. The pending ones start at a new word. */
  readonly #words: Uint16Array;
  /** First word of the pending ones. */
  readonly #pendingFirst: number;
  /** The operations of all words before this one are placed. */
  #fullWords = 0;
  #placedCompleted = 0;

  constructor(counts: { readonly completed: number; readonly pending: number }) {
    this.#completedCount = counts.completed;
    this.#pendingFirst = Math.ceil(counts.completed / wordBits);
    this.#words = new Uint16Array(this.#pendingFirst + Math.ceil(counts.pending / wordBits));
  }

  /** How many completed operations are placed. */
  get placedCompleted(): number {
    return this.#placedCompleted;
  }

  /** Adds an operation, which must not be in the set. */
  add(id: number): void {
    const { word, bit } = this.#placeOf(id);
    const before = this.#words[word] ?? 0;
    assert((before & bit) === 0, "an operation is placed once");
    this.#words[word] = before | bit;
    if (id >= this.#completedCount) return;
    this.#placedCompleted++;
    while (this.#fullWords < this.#pendingFirst && this.#words[this.#fullWords] === 0xffff) {
      this.#fullWords++;
    }
  }

  /** Removes an operation, which must be in the set. */
  remove(id: number): void {
    const { word, bit } = this.#placeOf(id);
    const before = this.#words[word] ?? 0;
    assert((before & bit) !== 0, "only a placed operation is taken back");
    this.#words[word] = before & ~bit;
    if (id >= this.#completedCount) return;
    this.#placedCompleted--;
    if (word < this.#fullWords) this.#fullWords = word;
  }

  /** A string that is the same for two sets exactly if they are equal. */
  key(): string {
    const words = this.#words;
    let end = this.#fullWords;
    let rest = this.#placedCompleted - this.#fullWords * wordBits;
    for (; rest > 0; end++) rest -= bitCount(words[end] ?? 0);
    let text = `${this.#fullWords}.${end - this.#fullWords}.`;
    for (let word = this.#fullWords; word < end; word++) {
      text += String.fromCharCode(words[word] ?? 0);
    }
    for (let word = this.#pendingFirst; word < words.length; word++) {
      text += String.fromCharCode(words[word] ?? 0);
    }
    return text;
  }

  #placeOf(id: number): { readonly word: number; readonly bit: number } {
    const isPending = id >= this.#completedCount;
    const index = isPending ? id - this.#completedCount : id;
    const first = isPending ? this.#pendingFirst : 0;
    return { word: first + Math.floor(index / wordBits), bit: 1 << (index % wordBits) };
  }
}

function bitCount(word: number): number {
  let count = 0;
  for (let rest = word; rest !== 0; rest &= rest - 1) count++;
  return count;
}
