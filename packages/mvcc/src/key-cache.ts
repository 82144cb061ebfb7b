import type { Key } from "./key.ts";

/** Rows above this size are not worth their place. */
const maxRowBytes = 8 * 1024;

const firstBytes = 64 * 1024;
const maxBytes = 32 * 1024 * 1024;
/** Bytes of rows for which there is one slot. */
const bytesPerSlot = 64;
/** Slots in which a key may be: half a line of the processor's cache. */
const slotsPerKey = 8;
/** Records begin at multiples of this, so that 22 bits can address all of them. */
const alignBytes = 8;
const positionBits = 22;
const positionMask = 2 ** positionBits - 1;
const headBytes = 4;

/**
 * The newest rows of keys that were read, by key.
 *
 * The way through the index to a row passes a dozen objects, one after the other, and few of them
 * are in the processor's caches. This way touches one slot and the row:
 *
 *     slot     10 bits of the key's hash | position of the record      0 if it is free
 *     record   length of the row | length of the key | row, which begins with the key
 *
 * Records are appended. When there is no room for another, the cache starts over, with twice the
 * memory until it has 32 MiB. So it holds no objects and makes no garbage.
 */
export class KeyCache {
  #bytes = new Uint8Array(0);
  #slots = new Int32Array(slotsPerKey);
  #used = 0;

  /** The row of a key, valid until the next `add`; undefined if it is not cached. */
  // Hot: test/bench/questions/range.ts.
  get(key: Key): Uint8Array | undefined {
    const hash = hashOf(key);
    const first = this.#firstSlot(hash);
    for (let slot = first; slot < first + slotsPerKey; slot++) {
      const entry = this.#slots[slot] ?? 0;
      if (!mayBeOf(entry, hash)) continue;
      const row = this.#rowAt((entry & positionMask) * alignBytes, key);
      if (row !== undefined) return row;
    }
    return undefined;
  }

  /** Keeps a copy of the newest row of a key that is not cached. */
  add(key: Key, row: Uint8Array): void {
    if (row.length > maxRowBytes) return;
    const size = Math.ceil((headBytes + row.length) / alignBytes) * alignBytes;
    if (this.#used + size > this.#bytes.length) this.#startOver();
    const bytes = this.#bytes;
    const at = this.#used;
    this.#used += size;
    bytes[at] = row.length;
    bytes[at + 1] = row.length >>> 8;
    bytes[at + 2] = key.length;
    bytes[at + 3] = key.length >>> 8;
    bytes.set(row, at + headBytes);
    const hash = hashOf(key);
    const first = this.#firstSlot(hash);
    // Without a free slot, the last one changes hands.
    let slot = first;
    while (slot < first + slotsPerKey - 1 && this.#slots[slot] !== 0) slot++;
    this.#slots[slot] = (hash & ~positionMask) | (at / alignBytes);
  }

  /** Forgets a key that is being written, and perhaps one with a similar hash. */
  forget(key: Key): void {
    if (this.#used === 0) return;
    const hash = hashOf(key);
    const first = this.#firstSlot(hash);
    for (let slot = first; slot < first + slotsPerKey; slot++) {
      if (mayBeOf(this.#slots[slot] ?? 0, hash)) this.#slots[slot] = 0;
    }
  }

  #firstSlot(hash: number): number {
    return hash & (this.#slots.length - slotsPerKey);
  }

  /** The row of a record, if it is that of `key`. */
  #rowAt(at: number, key: Key): Uint8Array | undefined {
    const bytes = this.#bytes;
    if (lengthAt(bytes, at + 2) !== key.length) return undefined;
    const begin = at + headBytes;
    // After the tag of the field and its length.
    const keyBegin = begin + (key.length < 128 ? 2 : 3);
    for (let index = 0; index < key.length; index++) {
      if (bytes[keyBegin + index] !== key.charCodeAt(index)) return undefined;
    }
    return bytes.subarray(begin, begin + lengthAt(bytes, at));
  }

  #startOver(): void {
    const size = Math.max(firstBytes, this.#bytes.length * 2);
    if (size <= maxBytes) {
      this.#bytes = new Uint8Array(size);
      this.#slots = new Int32Array(size / bytesPerSlot);
    } else {
      this.#slots.fill(0);
    }
    // No record at 0, which marks a free slot.
    this.#used = alignBytes;
  }
}

function mayBeOf(entry: number, hash: number): boolean {
  return (entry ^ hash) >>> positionBits === 0 && entry !== 0;
}

function lengthAt(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
}

/** FNV-1a, mixed once more so that all bits depend on the last character. */
function hashOf(key: Key): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b);
  return hash ^ (hash >>> 13);
}
