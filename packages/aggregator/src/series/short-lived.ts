/**
 * Buffers whose memory can be released at once, without waiting for V8's next full garbage collection.
 *
 * They are released by resizing them to 0. Detaching would release any buffer, but after the first
 * detach V8 recompiles all code with a check at every access to a typed array.
 */

/** Allocates a buffer for a large temporary copy. Release it with {@link free}. */
export function shortLived(sizeBytes: number): ArrayBuffer {
  return new ArrayBuffer(sizeBytes, { maxByteLength: sizeBytes });
}

/** Releases a buffer from {@link shortLived}, which empties its views. Other buffers are left alone. */
export function free(buffer: ArrayBufferLike): void {
  if (buffer instanceof ArrayBuffer && buffer.resizable) buffer.resize(0);
}
