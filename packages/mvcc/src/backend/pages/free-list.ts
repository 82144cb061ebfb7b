import type { PageMap, RefusePage } from "./page-map.ts";

/**
 * Reads one record of the list of free pages, in parts.
 *
 * A record consists of 64-bit words: first the number of words that follow and count, then page
 * numbers. A negative word is the length of a run, whose first page is the next word. Zeros are
 * unused room.
 */
export class FreeRecord {
  /** Page that the record belongs to. */
  readonly #page: number;
  readonly #map: PageMap;
  readonly #refuse: RefusePage;
  readonly #maxWords: number;
  #wordsLeft: number | undefined;
  /** Length of the run whose first page is the next word. */
  #run = 0;

  /** @param sizeBytes - Of the record, which its count must not exceed. */
  constructor(page: number, sizeBytes: number, map: PageMap, refuse: RefusePage) {
    this.#page = page;
    this.#map = map;
    this.#refuse = refuse;
    this.#maxWords = sizeBytes / 8 - 1;
    if (this.#maxWords < 0 || !Number.isInteger(this.#maxWords)) {
      refuse(page, `a record of free pages has ${sizeBytes} bytes`);
    }
  }

  /** Takes the next words; those after the last one that counts are ignored. */
  push(bytes: Buffer): void {
    let at = 0;
    if (this.#wordsLeft === undefined) {
      const words = Number(bytes.readBigUInt64LE(0));
      if (words > this.#maxWords) {
        this.#refuse(
          this.#page,
          `a record of ${this.#maxWords} free pages says that ${words} follow`,
        );
      }
      this.#wordsLeft = words;
      at = 8;
    }
    for (; at < bytes.length && this.#wordsLeft > 0; at += 8, this.#wordsLeft--) {
      const word = Number(bytes.readBigInt64LE(at));
      if (this.#run > 0) {
        this.#map.free(word, this.#run, this.#page);
        this.#run = 0;
      } else if (word < 0) this.#run = -word;
      else if (word > 0) this.#map.free(word, 1, this.#page);
    }
  }

  /** Checks that the record is complete. Call it after the last words. */
  end(): void {
    if (this.#run > 0) this.#refuse(this.#page, "a run of free pages has no first page");
  }
}
