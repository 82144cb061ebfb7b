/**
 * The series that budgets have admitted, as an open-addressing hash table in one typed array. A
 * series is known by a 64-bit hash of its labels and tenant; two that collide share a place, which
 * loses no sample.
 */

/** The columns of a place. */
export const place = {
  low: 0,
  high: 1,
  /** The pool's id, the {@link kinds | kind}, flags and the epoch; 0 in an empty slot. */
  state: 2,
  /** The tick at which the place is freed, unless the series has another sample. */
  expiry: 3,
  /** The hash that gives the series' shard, modulo the number of shards. */
  spread: 4,
  stride: 5,
} as const;

/**
 * How the series of a pool are divided among shard sets, which decides what one of them stands for.
 */
export const kinds = {
  /** A pass-through series from a sender that writes to all instances: one set has all of them. */
  direct: 0,
  /** A series whose own hash decides its shard. */
  spread: 1,
  /** An output series of a histogram or summary, which shares its shard with the other parts. */
  bucket: 2,
  /** An output series whose metric is in one shard as a whole. */
  whole: 3,
} as const;

export const poolMask = 0xf_ffff;
export const kindShift = 20;
/** The series has had a staleness marker. */
export const endedFlag = 0x40_0000;
/** The series is in a shard that this shard set holds, and so counts in its pool. */
export const countedFlag = 0x80_0000;
/** The epoch says for which budgets the pool was found; 0 for unknown ones. */
export const epochShift = 24;
export const epochMask = 0x7f00_0000;
/** The series is an output of a rule. */
export const outputFlag: number = 1 << 31;

export function kindOf(state: number): number {
  return (state >> kindShift) & 3;
}

const minSlots = 1_024;
const { stride } = place;

export class Places {
  /** The slots. Offsets into it are valid until the next `add`, `remove` or `shrink`. */
  slots: Int32Array = new Int32Array(minSlots * stride);
  size = 0;
  #mask = minSlots - 1;

  /** The offset of a series' place; -1 if it has none. */
  // Hot: once for each series that a receiver gets, if there are budgets.
  find(low: number, high: number): number {
    const { slots } = this;
    for (let slot = low & this.#mask; ; slot = (slot + 1) & this.#mask) {
      const at = slot * stride;
      if (slots[at + place.state] === 0) return -1;
      if (slots[at] === low && slots[at + place.high] === high) return at;
    }
  }

  /**
   * Adds a place for a series that has none. The caller must set its state. @returns Its offset.
   */
  add(low: number, high: number): number {
    if (++this.size > 0.75 * this.#mask) this.#resize(2 * (this.#mask + 1));
    const at = this.#freeOffset(low);
    this.slots[at] = low;
    this.slots[at + place.high] = high;
    return at;
  }

  /** Removes a place. Another one may move to its offset. */
  remove(at: number): void {
    const slots = this.slots;
    const mask = this.#mask;
    let hole = at / stride;
    for (let slot = (hole + 1) & mask; slots[slot * stride + place.state] !== 0;) {
      const home = (slots[slot * stride] ?? 0) & mask;
      if (((slot - home) & mask) >= ((slot - hole) & mask)) {
        slots.copyWithin(hole * stride, slot * stride, (slot + 1) * stride);
        hole = slot;
      }
      slot = (slot + 1) & mask;
    }
    slots[hole * stride + place.state] = 0;
    this.size -= 1;
  }

  /** Gives memory back if the table is mostly empty. */
  shrink(): void {
    if (this.#mask >= minSlots && this.size < this.#mask / 8) this.#resize((this.#mask + 1) / 2);
  }

  /**
   * Makes room for `size` places at once. Adding places in the order of another table is slow
   * without it.
   */
  reserve(size: number): void {
    if (size > 0.75 * this.#mask) this.#resize(2 ** Math.ceil(Math.log2(size / 0.75 + 1)));
  }

  #freeOffset(low: number): number {
    let slot = low & this.#mask;
    while (this.slots[slot * stride + place.state] !== 0) slot = (slot + 1) & this.#mask;
    return slot * stride;
  }

  #resize(slotCount: number): void {
    const old = this.slots;
    this.slots = new Int32Array(slotCount * stride);
    this.#mask = slotCount - 1;
    for (let from = 0; from < old.length; from += stride) {
      if (old[from + place.state] === 0) continue;
      const to = this.#freeOffset(old[from] ?? 0);
      for (let column = 0; column < stride; column++)
        this.slots[to + column] = old[from + column] ?? 0;
    }
  }
}
