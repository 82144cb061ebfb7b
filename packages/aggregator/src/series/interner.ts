/**
 * Gives each distinct byte string a numeric id, and stores the strings outside the JavaScript heap.
 * Strings are hashed in place and compared in full, so a hash collision only costs time.
 *
 * ```text
 * slots    . 2 . . 0 1 .                  open addressing by hash, at most two thirds full
 * spans    0: offset, length, hash   1: …
 * arena    | bytes of 0 | bytes of 1 | …
 * ```
 *
 * No call takes time in proportion to the table: its successor is filled a few ids at a time.
 *
 * Every string must have at least four bytes, because they are read four at a time.
 */
import { randomInt } from "node:crypto";

/** A snapshot of all strings of an {@link Interner}, as a checkpoint saves them. */
export interface InternerImage<Places = Int32Array> {
  readonly arena: Uint8Array;
  /** The offset in the arena and the length for each id; the length is 0 if the id is unused. */
  readonly places: Places;
}

/**
 * An array of a snapshot, in pieces. The caller must be done with one before it asks for the next.
 */
export interface Blocks {
  readonly totalBytes: number;
  readonly blocks: Iterable<Uint8Array>;
}

/** The id that a lookup returns when it finds nothing. */
export const absent = -1;

/**
 * The hash is seeded at random, so that no sender can craft collisions. Results do not depend on
 * it.
 */
const seed = randomInt(2 ** 32) | 0;
const multiplier = randomInt(2 ** 32) | 0x4000_0001;

/**
 * The successor of the table begins at this load, and each new string moves it on by so many ids.
 */
const fullShare = 5 / 8;
const idsPerAdd = 16;
const idsPerBlock = 2 ** 17;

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
   * The hash table. A slot holds an id plus one, or 0 if it is empty. Its unused high bits hold
   * part of the hash, so that a lookup can skip other strings without reading their spans, which
   * would miss the cache.
   */
  #slots: Int32Array = new Int32Array(16);
  /** The table of twice the size that is being filled, and the id up to which it is. */
  #next: Int32Array | undefined;
  #nextEnd = 0;
  #end = 0;
  readonly #free: number[] = [];

  /** Begins empty, or from a snapshot whose arena it takes over, with the rest of its buffer. */
  constructor(image?: InternerImage) {
    if (image === undefined) return;
    const { arena, places } = image;
    this.#arena = new DataView(arena.buffer, arena.byteOffset);
    this.#arenaBytes = this.#arena.byteLength;
    this.#usedBytes = this.#garbageBytes = arena.length;
    this.#end = places.length / 2;
    this.#spans = withRoom(this.#spans, 3 * (this.#end + 8));
    for (let id = 0; id < this.#end; id++) {
      const offset = places[2 * id] ?? 0;
      const length = places[2 * id + 1] ?? 0;
      if (length === 0) this.#free.push(id);
      else this.#setSpan(id, offset, length, hashOf(this.#arena, offset, offset + length));
      this.#garbageBytes -= length;
    }
    this.#slots = new Int32Array(2 ** Math.ceil(Math.log2(this.#end / fullShare + 16)));
    for (let id = 0; id < this.#end; id++) if (this.lengthOf(id) > 0) this.#insert(this.#slots, id);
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
    this.#insert(this.#slots, id);
    if (this.#next !== undefined && id < this.#nextEnd) this.#insert(this.#next, id);
    if (this.#end > fullShare * this.#slots.length) this.#fillNext();
    return id;
  }

  /** Removes a string. Its id will be reused. */
  remove(id: number): void {
    this.#unlink(this.#slots, id);
    if (this.#next !== undefined && id < this.#nextEnd) this.#unlink(this.#next, id);
    this.#garbageBytes += this.lengthOf(id);
    this.#setSpan(id, 0, 0, 0);
    this.#free.push(id);
    if (2 * this.#garbageBytes > this.#usedBytes + 4096) this.#compact();
  }

  /**
   * A snapshot of the strings, which copies nothing at once. It shares the arena, whose bytes are
   * never overwritten. No string may be removed until its places are read.
   */
  image(): InternerImage<Blocks> {
    const blocks = this.#placesOf(this.#end, this.#usedBytes);
    return { arena: this.#usedArena(), places: { totalBytes: 8 * this.#end, blocks } };
  }

  *#placesOf(end: number, usedBytes: number): Generator<Uint8Array> {
    const places = new Int32Array(2 * Math.min(end, idsPerBlock));
    for (let first = 0; first < end; first += idsPerBlock) {
      const count = Math.min(idsPerBlock, end - first);
      for (let at = 0; at < count; at++) {
        const offset = this.offsetOf(first + at);
        // A string beyond the snapshot's arena has taken an id that was unused.
        const isOld = offset < usedBytes;
        places[2 * at] = isOld ? offset : 0;
        places[2 * at + 1] = isOld ? this.lengthOf(first + at) : 0;
      }
      yield new Uint8Array(places.buffer, 0, 8 * count);
    }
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

  #fillNext(): void {
    const next = (this.#next ??= new Int32Array(2 * this.#slots.length));
    const end = Math.min(this.#end, this.#nextEnd + idsPerAdd);
    for (let id = this.#nextEnd; id < end; id++) if (this.lengthOf(id) > 0) this.#insert(next, id);
    this.#nextEnd = end;
    if (end < this.#end) return;
    this.#slots = next;
    this.#next = undefined;
    this.#nextEnd = 0;
  }

  #unlink(slots: Int32Array, id: number): void {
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
  }

  #insert(slots: Int32Array, id: number): void {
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

/**
 * Copies at least four bytes without allocating a subarray. @returns The end offset of the copy.
 */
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
 * The new length for an array that has become too short. It is generous, because unwritten pages
 * use no memory, and copying is most of the cost of growing.
 */
export function roomFor(length: number): number {
  return length + Math.min(3 * length, 2 ** 28);
}

/**
 * Allocates at least so many bytes for an array that grows. From 32 MiB on, glibc always maps
 * memory apart from its heap, so that only the written pages count. The buffer is a shared one,
 * although no thread shares it: V8 would count all of an ordinary one as used, and collect all
 * garbage because of it.
 */
export function reserve(sizeBytes: number): ArrayBufferLike {
  if (sizeBytes < 2 ** 20) return new ArrayBuffer(sizeBytes);
  if (sizeBytes <= 2 ** 26) return new SharedArrayBuffer(2 ** 26);
  try {
    // An array that has outgrown 64 MiB gets so much room that it is not copied again.
    return new SharedArrayBuffer(Math.max(sizeBytes, 2 ** 30));
  } catch {
    // Linux refuses a mapping that is larger than the host's memory.
    return new SharedArrayBuffer(sizeBytes);
  }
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

export function hashOf(bytes: DataView, begin: number, end: number): number {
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
