import type { FileHandle } from "@quorate/platform";
import type { RefusePage } from "./page-map.ts";

/** Most bytes that are read ahead. */
const maxAheadBytes = 256 * 1024;
/** Pages that may be skipped by a reader that still counts as reading in order. */
const maxGapPages = 8;

/**
 * Reads pages of a file into one buffer. While they are asked for in the order of the file, it
 * reads further and further ahead; a page elsewhere costs only itself.
 */
export class PageReader {
  readonly pageBytes: number;
  readonly refuse: RefusePage;
  readonly #file: Pick<FileHandle, "readSync">;
  #bytes: Buffer = Buffer.allocUnsafeSlow(maxAheadBytes);
  /** The pages in the buffer. */
  #begin = 0;
  #end = 0;

  constructor(file: Pick<FileHandle, "readSync">, pageBytes: number, refuse: RefusePage) {
    this.#file = file;
    this.pageBytes = pageBytes;
    this.refuse = refuse;
  }

  /** Some pages in a row; borrowed until the next call. */
  read(first: number, count: number): Buffer {
    if (first < this.#begin || first + count > this.#end) this.#fill(first, count);
    const offset = (first - this.#begin) * this.pageBytes;
    return this.#bytes.subarray(offset, offset + count * this.pageBytes);
  }

  #fill(first: number, count: number): void {
    const { pageBytes } = this;
    const isInOrder = first >= this.#begin && first <= this.#end + maxGapPages;
    const aheadBytes = isInOrder ? 4 * (this.#end - this.#begin) * pageBytes : 0;
    const wanted = Math.max(count * pageBytes, Math.min(aheadBytes, maxAheadBytes));
    if (wanted > this.#bytes.length) this.#bytes = Buffer.allocUnsafeSlow(wanted);
    const size = this.#file.readSync(this.#bytes.subarray(0, wanted), first * pageBytes);
    this.#begin = first;
    this.#end = first + Math.floor(size / pageBytes);
    if (first + count > this.#end) this.refuse(first, "it cannot be read to its end");
  }
}
