/** V8 keeps arrays of up to this size in its own heap, where they are cheap. */
const onHeapSizeMax = 64;
/** Size of a slab, as of Node's pool of buffers. */
const slabSize = 8192;
/** Larger arrays are not cut from a slab: they would waste its rest. */
const slabbedSizeMax = 2048;
let slab = new ArrayBuffer(0);
/**
 * The offset of the first free byte of `slab`; "full" at first, so that nothing is allocated at
 * import.
 */
let slabOffset = slabSize;

/**
 * Hands out `size` bytes of zeros.
 *
 * An array of its own costs 0.4 µs once it is too large for V8's heap, five times what it takes to
 * fill it; a view into a slab costs 0.03 µs. The price is that the last view keeps its slab alive.
 * Never transfer the `buffer` of the array: others share it.
 */
export function allocate(size: number): Uint8Array {
  if (size <= onHeapSizeMax || size > slabbedSizeMax) return new Uint8Array(size);
  if (slabOffset + size > slabSize) {
    slab = new ArrayBuffer(slabSize);
    slabOffset = 0;
  }
  const bytes = new Uint8Array(slab, slabOffset, size);
  // Multiples of eight, so that copies into the next view start at a word.
  slabOffset += (size + 7) & ~7;
  return bytes;
}
