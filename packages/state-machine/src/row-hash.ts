import { createHash } from "node:crypto";

/** SHA-256 over rows, each behind its length, so that they cannot run into one another. */
export class RowHash {
  readonly #hash = createHash("sha256");
  // Many small rows are handed over at once: each time costs a microsecond.
  readonly #waiting = Buffer.allocUnsafe(16_384);
  #length = 0;

  add(row: Uint8Array): void {
    if (this.#length + 4 + row.length > this.#waiting.length) this.#flush();
    this.#length = this.#waiting.writeUInt32BE(row.length, this.#length);
    if (this.#length + row.length > this.#waiting.length) {
      this.#flush();
      this.#hash.update(row);
    } else {
      this.#waiting.set(row, this.#length);
      this.#length += row.length;
    }
  }

  digest(): string {
    this.#flush();
    return this.#hash.digest("hex");
  }

  #flush(): void {
    this.#hash.update(this.#waiting.subarray(0, this.#length));
    this.#length = 0;
  }
}
