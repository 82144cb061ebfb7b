/**
 * The finalizer of MurmurHash3. It must not change: shards, saved places and exchanged sketches
 * depend on it.
 */
export function mix(word: number): number {
  const once = Math.imul(word ^ (word >>> 16), 0x85eb_ca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2_ae35);
  return twice ^ (twice >>> 16);
}
