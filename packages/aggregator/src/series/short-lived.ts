/**
 * Memory that is given back at once, and not when V8 next collects all garbage.
 *
 * It shrinks. Detaching would free any buffer, but from the first time on V8 checks for that at each access
 * to any typed array, and compiles all code anew.
 */

/** For a large copy that {@link free} is called for. */
export function shortLived(sizeBytes: number): ArrayBuffer {
  return new ArrayBuffer(sizeBytes, { maxByteLength: sizeBytes });
}

/** Does nothing unless the buffer is from {@link shortLived}. All its views are empty afterwards. */
export function free(buffer: ArrayBufferLike): void {
  if (buffer instanceof ArrayBuffer && buffer.resizable) buffer.resize(0);
}
