import type { NativeHistogram, SeriesKey } from "@quorate/samples";

/** An increase of one series that began to build up before its window. */
export interface Gap {
  readonly increase: number;
  /**
   * The increase of a native histogram, and the identity of its series; undefined and empty for a
   * counter.
   */
  readonly histogram: NativeHistogram | undefined;
  readonly series: SeriesKey;
  /** The timestamps of the two samples between which the counter has increased. */
  readonly fromMillis: number;
  readonly toMillis: number;
  /** The series' usual interval; 0 if it has none. */
  readonly intervalMillis: number;
  /** Whether the second sample arrived after its own window was closed. */
  readonly isLate: boolean;
}

/**
 * A gap apart from its increase. The counters of one target have the same, and share the object.
 */
export type GapTimes = Omit<Gap, "increase">;

/** The times of recent gaps, by their end. */
const recent = Array<GapTimes | undefined>(251).fill(undefined);

const width = 3;

/**
 * The gaps of one window, by row. After an outage every series has one, so a gap takes three cells
 * of a hash table and no object of its own: a fifth of the memory of a `Map`.
 */
export class GapTable {
  size = 0;
  /**
   * Each slot holds a row, an increase and the times. A deleted gap leaves its row, without times.
   */
  #cells: (number | GapTimes | undefined)[] = emptyCells(4);
  #usedSlots = 0;

  timesOf(row: number): GapTimes | undefined {
    const times = this.#cells[this.#placeOf(row) + 2];
    return typeof times === "object" ? times : undefined;
  }

  get(row: number): Gap | undefined {
    const times = this.timesOf(row);
    return times && { ...times, increase: Number(this.#cells[this.#placeOf(row) + 1]) };
  }

  set(row: number, gap: Gap): void {
    if (8 * width * (this.#usedSlots + 1) > 7 * this.#cells.length) this.#grow();
    this.#put(row, gap.increase, sharedTimes(gap));
  }

  delete(row: number): void {
    if (this.timesOf(row) === undefined) return;
    this.#cells[this.#placeOf(row) + 2] = undefined;
    this.size -= 1;
  }

  /** Visits all gaps, in no particular order. */
  forEach(visit: (row: number, increase: number, times: GapTimes) => void): void {
    const cells = this.#cells;
    for (let at = 0; at < cells.length; at += width) {
      const times = cells[at + 2];
      if (typeof times === "object") visit(Number(cells[at]), Number(cells[at + 1]), times);
    }
  }

  copy(): GapTable {
    const copy = new GapTable();
    copy.size = this.size;
    copy.#cells = this.#cells.slice();
    copy.#usedSlots = this.#usedSlots;
    return copy;
  }

  /** The first cell of the row's slot, or of the empty slot in which it would be put. */
  #placeOf(row: number): number {
    const cells = this.#cells;
    const mask = cells.length / width - 1;
    const mixed = Math.imul(row, 0x9e37_79b1);
    for (let slot = mixed ^ (mixed >>> 15), step = 1; ; slot += step++) {
      const at = width * (slot & mask);
      if (cells[at] === row || cells[at] === undefined) return at;
    }
  }

  #put(row: number, increase: number, times: GapTimes): void {
    const cells = this.#cells;
    const at = this.#placeOf(row);
    if (cells[at] === undefined) this.#usedSlots += 1;
    if (cells[at + 2] === undefined) this.size += 1;
    cells[at] = row;
    // A small integer fits into its cell, while any other number is an object on the heap.
    cells[at + 1] = (increase | 0) === increase ? increase | 0 : increase;
    cells[at + 2] = times;
  }

  #grow(): void {
    const before = new GapTable();
    const slots = this.#cells.length / width;
    before.#cells = this.#cells;
    this.#cells = emptyCells((slots < 64 ? 4 : 2) * slots);
    this.size = this.#usedSlots = 0;
    before.forEach((row, increase, times) => this.#put(row, increase, times));
  }
}

function emptyCells(slots: number): undefined[] {
  return Array<undefined>(width * slots).fill(undefined);
}

function sharedTimes(gap: Gap): GapTimes {
  const { histogram, series, fromMillis, toMillis, intervalMillis, isLate } = gap;
  const place = (toMillis >>> 0) % recent.length;
  const known = histogram === undefined ? recent[place] : undefined;
  const isSame = known?.toMillis === toMillis && known.fromMillis === fromMillis;
  if (isSame && known.intervalMillis === intervalMillis && known.isLate === isLate) return known;
  const times = { histogram, series, fromMillis, toMillis, intervalMillis, isLate };
  if (histogram === undefined) recent[place] = times;
  return times;
}
