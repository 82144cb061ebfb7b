/** Rows of numbers in a form that allows access to any row. */
export interface Rows {
  readonly cells: Int32Array;
  /** The index in `cells` at which each row ends. */
  readonly ends: Int32Array;
}

/** Receives a row as the first `size` of `cells`. The next row overwrites them. */
type RowVisitor = (cells: Int32Array, size: number, row: number) => void;

/** The most bytes that a number takes, at seven bits in each. */
const numberBytesMax = 5;

/**
 * Rows of numbers below 2^31, to be read in order. A row is stored as its size and each cell's
 * difference from the cell above it. Neighbouring series are alike, so most cells take one byte.
 */
export class PackedRows {
  #bytes = new Uint8Array(64);
  #byteCount = 0;
  #cellCount = 0;
  #count = 0;
  /** The latest cell at each place of a row. */
  readonly #above: number[] = [];

  get count(): number {
    return this.#count;
  }

  /** Appends the first `size` of `cells` as a row. */
  add(cells: ArrayLike<number>, size: number = cells.length): void {
    const needed = this.#byteCount + numberBytesMax * (size + 1);
    if (needed > this.#bytes.length) {
      const larger = new Uint8Array(Math.ceil(1.5 * needed));
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    this.#write(size);
    for (let at = 0; at < size; at++) {
      const cell = cells[at] ?? 0;
      const difference = cell - (this.#above[at] ?? 0);
      // The sign goes into the lowest bit.
      this.#write((difference << 1) ^ (difference >> 31));
      this.#above[at] = cell;
    }
    this.#cellCount += size;
    this.#count += 1;
  }

  forEach(visit: RowVisitor): void {
    const bytes = this.#bytes;
    const cells = new Int32Array(this.#above.length);
    let offset = 0;
    const read = (): number => {
      let number = 0;
      for (let shift = 0; ; shift += 7) {
        const byte = bytes[offset++] ?? 0;
        number |= (byte & 0x7f) << shift;
        if (byte < 0x80) return number;
      }
    };
    for (let row = 0; row < this.#count; row++) {
      const size = read();
      for (let at = 0; at < size; at++) {
        const number = read();
        cells[at] = (cells[at] ?? 0) + ((number >>> 1) ^ -(number & 1));
      }
      visit(cells, size, row);
    }
  }

  /** Returns all rows, with only the cells that `isKept` accepts. */
  unpack(isKept: (cell: number) => boolean): Rows {
    const kept = new Int32Array(this.#cellCount);
    const ends = new Int32Array(this.#count);
    let end = 0;
    this.forEach((cells, size, row) => {
      for (let at = 0; at < size; at++) if (isKept(cells[at] ?? 0)) kept[end++] = cells[at] ?? 0;
      ends[row] = end;
    });
    return { cells: kept, ends };
  }

  #write(number: number): void {
    let rest = number >>> 0;
    for (; rest >= 0x80; rest >>>= 7) this.#bytes[this.#byteCount++] = rest | 0x80;
    this.#bytes[this.#byteCount++] = rest;
  }
}

/** Whether two rows have the same cells. */
export function areEqual({ cells, ends }: Rows, row: number, other: number): boolean {
  const begin = ends[row - 1] ?? 0;
  const otherBegin = ends[other - 1] ?? 0;
  const size = (ends[row] ?? 0) - begin;
  if (size !== (ends[other] ?? 0) - otherBegin) return false;
  for (let at = 0; at < size; at++) if (cells[begin + at] !== cells[otherBegin + at]) return false;
  return true;
}
