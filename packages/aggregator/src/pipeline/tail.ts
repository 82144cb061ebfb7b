import type { Position } from "../storage/entry.ts";

/** An entry of the log, as the journal and followers get it. */
export interface EncodedEntry extends Position {
  readonly encoded: Uint8Array;
}

/** The last entries of a log, kept in memory for followers that may still need them. */
export class Tail {
  sizeBytes = 0;
  /** The position of the entry before the first one that is kept. */
  #base: Position = { term: 0, index: 0 };
  #entries: EncodedEntry[] = [];

  /** The index of the last entry that is no longer kept. */
  get baseIndex(): number {
    return this.#base.index;
  }

  reset(base: Position): void {
    this.#base = base;
    this.#entries = [];
    this.sizeBytes = 0;
  }

  push(entry: EncodedEntry): void {
    this.#entries.push(entry);
    this.sizeBytes += entry.encoded.length;
  }

  /**
   * Whether a log that ends at `position` is a prefix of this one, and all the entries that it
   * lacks are kept.
   */
  continues({ term, index }: Position): boolean {
    const own = index === this.#base.index ? this.#base : this.#entries[index - this.baseIndex - 1];
    // States of earlier releases all have term 0, however they differ.
    return term !== 0 && own?.term === term;
  }

  /** The entries after `index`: at least one if there is any, and then no more than `maxBytes`. */
  after(index: number, maxBytes: number): readonly EncodedEntry[] {
    const begin = index - this.#base.index;
    let end = begin;
    for (let bytes = 0; end < this.#entries.length && bytes < maxBytes; end++)
      bytes += this.#entries[end]?.encoded.length ?? 0;
    return this.#entries.slice(begin, end);
  }

  /** Frees the entries up to `index`. */
  trim(index: number): void {
    for (const entry of this.#entries.splice(0, Math.max(0, index - this.#base.index))) {
      this.sizeBytes -= entry.encoded.length;
      this.#base = { term: entry.term, index: entry.index };
    }
  }
}
