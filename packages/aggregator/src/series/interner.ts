/**
 * Gives each distinct byte string a numeric id, and stores the strings outside the JavaScript heap.
 * Strings are hashed in place and compared in full, so a hash collision only costs time.
 *
 * ```text
 * slots    . 2 . . 0 1 .                  open addressing by hash, at most half full
 * spans    0: offset, length, hash   1: …
 * arena    | bytes of 0 | bytes of 1 | …
 * ```
 *
 * Every string must have at least four bytes, because they are read four at a time.
 */
import { randomInt } from "node:crypto";

/** A snapshot of all strings of an {@link Interner}, as a checkpoint saves them. */
export interface InternerImage {
  readonly arena: Uint8Array;
  /** The offset in the arena and the length for each id; the length is 0 if the id is unused. */
  readonly places: Int32Array;
}

/** The id that a lookup returns when it finds nothing. */
export const absent = -1;

/** The hash is seeded at random, so that no sender can craft collisions. Results do not depend on it. */
const seed = randomInt(2 ** 32) | 0;
const multiplier = randomInt(2 ** 32) | 0x4000_0001;

/** A hash table from byte strings to small numeric ids, kept in typed arrays. */
// Hot: test/bench/aggregator.
export class Interner {
  /** The hash of the bytes last passed to {@link Interner.find}, which `add` can reuse. */
  searchedHash = 0;
  #arena: DataView = new DataView(new ArrayBuffer(256));
  /** The arena's length, cached because V8 is slow to read it from a `DataView`. */
  #arenaBytes = 256;
  #usedBytes = 0;
  #garbageBytes = 0;
  #spans: Int32Array = new Int32Array(3 * 8);
  /**
   * The hash table. A slot holds an id plus one, or 0 if it is empty. Its unused high bits hold part of
   * the hash, so that a lookup can skip other strings without reading their spans, which would miss the
   * cache.
   */
  #slots = new Int32Array(16);
  #end = 0;
  readonly #free: number[] = [];

  /** Begins empty, or from a snapshot whose arena it takes over without copying. */
  constructor(image?: InternerImage) {
    if (image === undefined) return;
    const { arena, places } = image;
    this.#arena = viewOf(arena);
    this.#arenaBytes = this.#usedBytes = this.#garbageBytes = arena.length;
    this.#end = places.length / 2;
    this.#spans = new Int32Array(3 * (this.#end + 8));
    for (let id = 0; id < this.#end; id++) {
      const offset = places[2 * id] ?? 0;
      const length = places[2 * id + 1] ?? 0;
      if (length === 0) this.#free.push(id);
      else this.#setSpan(id, offset, length, hashOf(this.#arena, offset, offset + length));
      this.#garbageBytes -= length;
    }
    this.#index();
  }

  get size(): number {
    return this.#end - this.#free.length;
  }

  /** An exclusive upper bound of the ids in use. */
  get end(): number {
    return this.#end;
  }

  get sizeBytes(): number {
    return this.#usedBytes;
  }

  /** The memory that holds the strings. Adding or removing a string may replace it. */
  get arena(): DataView {
    return this.#arena;
  }

  offsetOf(id: number): number {
    return this.#spans[3 * id] ?? 0;
  }

  /** The length of the string with this id; 0 if the id is unused. */
  lengthOf(id: number): number {
    return this.#spans[3 * id + 1] ?? 0;
  }

  /** Whether the string with this id equals the bytes from `begin` to `end`. */
  equals(id: number, bytes: DataView, begin: number, end: number): boolean {
    const spans = this.#spans;
    if (spans[3 * id + 1] !== end - begin) return false;
    const arena = this.#arena;
    const shift = (spans[3 * id] ?? 0) - begin;
    // Compare from the end, where similar labels differ.
    let at = (end - 8) | 0;
    // Doubles compare eight bytes at once. Equal ones have equal bytes, apart from 0 and -0.
    for (; at >= begin; at = (at - 8) | 0) {
      const word = bytes.getFloat64(at, true);
      if (word !== arena.getFloat64((at + shift) | 0, true) || word === 0) break;
    }
    for (at = (at + 4) | 0; at > begin; at = (at - 4) | 0)
      if (bytes.getInt32(at, true) !== arena.getInt32((at + shift) | 0, true)) return false;
    return bytes.getInt32(begin, true) === arena.getInt32((begin + shift) | 0, true);
  }

  /** Looks a string up. @returns Its id, or {@link absent}. */
  find(bytes: DataView, begin: number, end: number): number {
    const hash = (this.searchedHash = hashOf(bytes, begin, end));
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const entry = slots[slot] ?? 0;
      if (entry === 0) return absent;
      const id = (entry & mask) - 1;
      if (((entry ^ hash) & ~mask) === 0 && this.equals(id, bytes, begin, end)) return id;
    }
  }

  /** Stores a string that is not in the table yet. @returns Its id. */
  add(
    bytes: DataView,
    begin: number,
    end: number,
    hash: number = hashOf(bytes, begin, end),
  ): number {
    const length = end - begin;
    if (this.#usedBytes + length > this.#arenaBytes) this.#grow(roomFor(this.#usedBytes + length));
    const id = this.#free.pop() ?? this.#end++;
    // Keep one spare span: callers that guess the next id may read one past the last.
    this.#spans = withRoom(this.#spans, 3 * (this.#end + 1));
    this.#setSpan(id, this.#usedBytes, length, hash);
    this.#usedBytes = copyBytes(bytes, begin, end, this.#arena, this.#usedBytes);
    if (2 * this.#end > this.#slots.length) this.#index();
    else this.#insert(id);
    return id;
  }

  /** Removes a string. Its id will be reused. */
  remove(id: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let hole = (this.#spans[3 * id + 2] ?? 0) & mask;
    while (((slots[hole] ?? 0) & mask) !== id + 1) hole = (hole + 1) & mask;
    // Knuth's algorithm R: entries that were pushed past the hole move back into it.
    for (let slot = (hole + 1) & mask; slots[slot] !== 0; slot = (slot + 1) & mask) {
      const other = slots[slot] ?? 0;
      const home = this.#spans[3 * (other & mask) - 1] ?? 0;
      if (((slot - home) & mask) < ((slot - hole) & mask)) continue;
      slots[hole] = other;
      hole = slot;
    }
    slots[hole] = 0;
    this.#garbageBytes += this.lengthOf(id);
    this.#setSpan(id, 0, 0, 0);
    this.#free.push(id);
    if (2 * this.#garbageBytes > this.#usedBytes + 4096) this.#compact();
  }

  /** A snapshot of the strings. It shares the arena, which is safe because bytes are never overwritten. */
  image(): InternerImage {
    const places = new Int32Array(2 * this.#end);
    for (let id = 0; id < this.#end; id++) {
      places[2 * id] = this.offsetOf(id);
      places[2 * id + 1] = this.lengthOf(id);
    }
    return { arena: this.#usedArena(), places };
  }

  #grow(length: number): void {
    const larger = new Uint8Array(reserve(length));
    larger.set(this.#usedArena());
    this.#arena = viewOf(larger);
    this.#arenaBytes = larger.length;
  }

  #usedArena(): Uint8Array {
    return new Uint8Array(this.#arena.buffer, this.#arena.byteOffset, this.#usedBytes);
  }

  #setSpan(id: number, offset: number, length: number, hash: number): void {
    this.#spans[3 * id] = offset;
    this.#spans[3 * id + 1] = length;
    this.#spans[3 * id + 2] = hash;
  }

  #index(): void {
    this.#slots = new Int32Array(2 ** Math.ceil(Math.log2(2 * this.#end + 16)));
    for (let id = 0; id < this.#end; id++) if (this.lengthOf(id) > 0) this.#insert(id);
  }

  #insert(id: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    const hash = this.#spans[3 * id + 2] ?? 0;
    let slot = hash & mask;
    while (slots[slot] !== 0) slot = (slot + 1) & mask;
    slots[slot] = (hash & ~mask) | (id + 1);
  }

  #compact(): void {
    const arena = new DataView(new ArrayBuffer(this.#usedBytes));
    let at = 0;
    for (let id = 0; id < this.#end; id++) {
      const offset = this.offsetOf(id);
      const length = this.lengthOf(id);
      if (length === 0) continue;
      this.#spans[3 * id] = at;
      at = copyBytes(this.#arena, offset, offset + length, arena, at);
    }
    this.#arena = arena;
    this.#arenaBytes = this.#usedBytes;
    this.#usedBytes = at;
    this.#garbageBytes = 0;
  }
}

/** Copies at least four bytes without allocating a subarray. @returns The end offset of the copy. */
export function copyBytes(
  from: DataView,
  begin: number,
  end: number,
  to: DataView,
  offset: number,
): number {
  const shift = offset - begin;
  for (let at = begin; at < end - 4; at += 4)
    to.setInt32(at + shift, from.getInt32(at, true), true);
  to.setInt32(end - 4 + shift, from.getInt32(end - 4, true), true);
  return end + shift;
}

/**
 * The new length for an array that has become too short. It is generous, because unwritten pages use no
 * memory, and copying is most of the cost of growing.
 */
export function roomFor(length: number): number {
  return length + Math.min(3 * length, 2 ** 28);
}

/**
 * Allocates at least so many bytes for an array that grows. From 32 MiB on, glibc always maps memory apart from its
 * heap, so that only the written pages count. The buffer is a shared one, although no thread shares it: V8 would
 * count all of an ordinary one as used, and collect all garbage because of it.
 */
export function reserve(sizeBytes: number): ArrayBufferLike {
  if (sizeBytes < 2 ** 20) return new ArrayBuffer(sizeBytes);
  return new SharedArrayBuffer(Math.max(sizeBytes, 2 ** 26));
}

/** Returns the array if it has at least `length` elements, and otherwise a longer copy. */
export function withRoom(numbers: Int32Array, length: number): Int32Array {
  if (length <= numbers.length) return numbers;
  const larger = new Int32Array(reserve(4 * roomFor(length)));
  larger.set(numbers);
  return larger;
}

export function viewOf({ buffer, byteOffset, byteLength }: ArrayBufferView): DataView {
  return new DataView(buffer, byteOffset, byteLength);
}

function hashOf(bytes: DataView, begin: number, end: number): number {
  let hash = seed + end - begin;
  for (let at = begin; at < end - 4; at += 4) hash = mix(hash, bytes.getInt32(at, true));
  hash = mix(hash, bytes.getInt32(end - 4, true));
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  return hash ^ (hash >>> 15);
}

function mix(hash: number, word: number): number {
  const scrambled = Math.imul(word ^ seed, multiplier);
  return Math.imul(((hash << 13) | (hash >>> 19)) ^ scrambled ^ (scrambled >>> 15), 0x9e37_79b1);
}
