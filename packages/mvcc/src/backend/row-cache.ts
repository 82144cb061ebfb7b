/** Most rows that the cache can hold: 32 MiB of rows of 256 bytes. A power of two. */
const slots = 131_072;
const pageBytes = 64 * 1024;
/** Rows above this size are not worth their place. */
const maxRowBytes = pageBytes / 8;

/**
 * Keeps rows that are read again and again, so that they need no lookup in the database.
 *
 * A row never changes, so nothing is kept up to date. It has one slot, chosen by its revision:
 * neighbours in history never compete. It is kept from the second read on, if no other row of its
 * slot was read in between. So a single scan of the whole store displaces nothing. Rows are copied
 * into pages, and the oldest page is dropped as a whole. That bounds the memory, and a caller that
 * still uses a row keeps only one page alive.
 */
export class RowCache {
  readonly #maxPages: number;
  readonly #mains = new Float64Array(slots);
  readonly #subs = new Float64Array(slots);
  readonly #rows = new Array<Uint8Array | undefined>(slots).fill(undefined);
  /** Pages with the slots of their rows, oldest first. */
  #pages: Page[] = [];

  /** @param maxBytes - Most bytes of rows; 0 keeps nothing. */
  constructor(maxBytes: number) {
    this.#maxPages = Math.floor(maxBytes / pageBytes);
  }

  /** Bytes of the pages. */
  get sizeBytes(): number {
    return this.#pages.length * pageBytes;
  }

  /** A cached row; undefined if it is not cached. */
  get(main: number, sub: number): Uint8Array | undefined {
    const slot = slotOf(main, sub);
    if (this.#mains[slot] !== main || this.#subs[slot] !== sub) return undefined;
    return this.#rows[slot];
  }

  /** Offers a row that was read from the database; its bytes are copied if it is kept. */
  offer(main: number, sub: number, row: Uint8Array): void {
    const slot = slotOf(main, sub);
    if (this.#mains[slot] !== main || this.#subs[slot] !== sub) {
      this.#mains[slot] = main;
      this.#subs[slot] = sub;
      this.#rows[slot] = undefined;
      return;
    }
    if (row.length > maxRowBytes || this.#maxPages === 0) return;
    const page = this.#pageFor(row.length);
    const begin = page.used;
    page.used += row.length;
    page.slots.push(slot);
    const copy = page.bytes.subarray(begin, page.used);
    copy.set(row);
    this.#rows[slot] = copy;
    page.rows.push(copy);
  }

  /** Forgets a row that is about to be removed or replaced. */
  forget(main: number, sub: number): void {
    const slot = slotOf(main, sub);
    if (this.#mains[slot] === main && this.#subs[slot] === sub) this.#rows[slot] = undefined;
  }

  /** Forgets all rows. */
  clear(): void {
    this.#pages = [];
    this.#mains.fill(0);
    this.#rows.fill(undefined);
  }

  #pageFor(rowBytes: number): Page {
    const last = this.#pages[this.#pages.length - 1];
    if (last !== undefined && last.used + rowBytes <= pageBytes) return last;
    if (this.#pages.length >= this.#maxPages) this.#dropOldest();
    const page = new Page();
    this.#pages.push(page);
    return page;
  }

  #dropOldest(): void {
    const page = this.#pages.shift();
    page?.slots.forEach((slot, at) => {
      // Its slot may have gone to another row since.
      if (this.#rows[slot] === page.rows[at]) this.#rows[slot] = undefined;
    });
  }
}

class Page {
  readonly bytes = Buffer.allocUnsafeSlow(pageBytes);
  readonly slots: number[] = [];
  readonly rows: Uint8Array[] = [];
  used = 0;
}

/** Distance of the slots of two sub revisions of one revision: the golden section of all, odd. */
const subStride = 81_007;

function slotOf(main: number, sub: number): number {
  return ((main >>> 0) + Math.imul(sub, subStride)) & (slots - 1);
}
