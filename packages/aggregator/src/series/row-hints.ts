import { absent, withRoom } from "./interner.ts";

/**
 * The most slots that a lookup reads. Senders can craft equal hashes, which then only go without a
 * hint.
 */
const maxProbes = 8;

/**
 * Suggests the row of a series by a hash of its bytes, which the request already has. A hint may be
 * missing or wrong, so the caller must compare the row's labels.
 */
// Hot: test/bench/aggregator.
export class RowHints {
  /** The hash of each row's series; 0 if it is not known. */
  #hashes: Int32Array;
  #end: number;
  /**
   * A hash table, made for the first lookup: senders that keep their order of series never need it.
   * A slot holds a row plus one, with the high bits of its hash above that.
   */
  #slots: Int32Array | undefined;
  #usedSlots = 0;

  /** @param image - The result of {@link RowHints.image}. */
  constructor(image: Uint8Array = new Uint8Array()) {
    this.#end = image.length >>> 2;
    this.#hashes = new Int32Array(this.#end);
    new Uint8Array(this.#hashes.buffer).set(image.subarray(0, 4 * this.#end));
  }

  set(row: number, hash: number): void {
    this.#hashes = withRoom(this.#hashes, row + 1);
    this.#hashes[row] = hash;
    if (row >= this.#end) this.#end = row + 1;
    const slots = this.#slots;
    if (slots === undefined) return;
    // The slots of removed series are freed only by making the table again.
    if (4 * Math.max(row, this.#usedSlots) >= 3 * slots.length) this.#slots = undefined;
    else this.#insert(slots, row, hash);
  }

  /** Replaces each of the first `count` hashes by its row, or by {@link absent}. */
  findAll(hashes: Int32Array, count: number): void {
    const slots = this.#slots ?? this.#index();
    const mask = slots.length - 1;
    // The first pass has no branch, so that the processor waits for many slots at once.
    for (let at = 0; at < count; at++) firsts[at] = slots[(hashes[at] ?? 0) & mask] ?? 0;
    for (let at = 0; at < count; at++) {
      const hash = hashes[at] ?? 0;
      const first = firsts[at] ?? 0;
      const entry = ((first ^ hash) & ~mask) === 0 ? first : (slots[slotOf(slots, hash)] ?? 0);
      hashes[at] = ((entry ^ hash) & ~mask) === 0 ? (entry & mask) - 1 : absent;
    }
  }

  /** The hashes for a checkpoint, not copied: a later change at worst makes a wrong hint. */
  image(): Uint8Array {
    return new Uint8Array(this.#hashes.buffer, 0, 4 * this.#end);
  }

  #index(): Int32Array {
    const slots = (this.#slots = new Int32Array(2 ** Math.ceil(Math.log2(2 * this.#end + 16))));
    this.#usedSlots = 0;
    for (let row = 0; row < this.#end; row++) {
      const hash = this.#hashes[row] ?? 0;
      if (hash !== 0) this.#insert(slots, row, hash);
    }
    return slots;
  }

  #insert(slots: Int32Array, row: number, hash: number): void {
    const slot = slotOf(slots, hash);
    if (slots[slot] === 0) this.#usedSlots += 1;
    slots[slot] = (hash & ~(slots.length - 1)) | (row + 1);
  }
}

/** The most hashes for one call of {@link RowHints.findAll}. */
export const maxHints = 128;

const firsts = new Int32Array(maxHints);

/** The slot that has a hash, or else the one that should get it. */
function slotOf(slots: Int32Array, hash: number): number {
  const mask = slots.length - 1;
  let slot = hash & mask;
  for (let left = maxProbes; left > 1; left--, slot = (slot + 1) & mask) {
    const entry = slots[slot] ?? 0;
    if (entry === 0 || ((entry ^ hash) & ~mask) === 0) break;
  }
  return slot;
}
