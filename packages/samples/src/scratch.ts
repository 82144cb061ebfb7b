/** The size of the largest buffer that is kept for reuse. */
const maxKeptBytes = 8 * 1024 * 1024;

/**
 * Reusable buffers for reading one batch after another. Allocating new buffers for each request
 * costs more than parsing it: their pages must be mapped, and V8 runs a full garbage collection for
 * every 64 MB allocated.
 */
export class Scratch {
  readonly #buffers = new Map<string, ArrayBuffer>();

  /**
   * Returns an uncleared buffer of at least `sizeBytes`. It is valid until the next call with the
   * same `use`.
   */
  take(
    use:
      | "unpacked"
      | "converted"
      | "repeats"
      | "labels"
      | "written"
      | "layout"
      | "numbers"
      | "selected",
    sizeBytes: number,
  ): ArrayBuffer {
    const kept = this.#buffers.get(use);
    if (kept !== undefined && kept.byteLength >= sizeBytes) return kept;
    if (sizeBytes > maxKeptBytes) return new ArrayBuffer(sizeBytes);
    const buffer = new ArrayBuffer(2 ** Math.ceil(Math.log2(sizeBytes + 1)));
    this.#buffers.set(use, buffer);
    return buffer;
  }
}
