/**
 * Gives each string of bytes a number, outside the heap. Bytes are hashed where they lie, and compared
 * in full before they count as equal, so a collision costs time and nothing else.
 *
 * ```text
 * slots    . 2 . . 0 1 .                  open addressing by hash, at most half full
 * spans    0: offset, length, hash   1: …
 * arena    | bytes of 0 | bytes of 1 | …
 * ```
 *
 * All strings have four bytes or more, because they are read four at a time.
 */
import { randomInt } from "node:crypto";
import { shortLived } from "./short-lived.ts";

/** All strings of an {@link Interner}. */
export interface InternerImage {
  readonly arena: Uint8Array;
  /** Offset and length for each number; the length is 0 if it is free. */
  readonly places: Int32Array;
}

/** The number of no string. */
export const absent = -1;

/** Secret, so that no sender can choose strings that collide. No result depends on them. */
const seed = randomInt(2 ** 32) | 0;
const multiplier = randomInt(2 ** 32) | 0x4000_0001;

/** See the head of the file. */
// Hot: test/bench/aggregator.
export class Interner {
  /** Of the bytes that {@link Interner.find} was given last. */
  searchedHash = 0;
  #arena: DataView = new DataView(new ArrayBuffer(256));
  /** Its length, which V8 is slow to read from a view. */
  #arenaBytes = 256;
  #usedBytes = 0;
  #garbageBytes = 0;
  #spans: Int32Array = new Int32Array(3 * 8);
  /**
   * A number plus one; 0 if empty. The bits that no number needs are those of its hash, so that a search
   * passes other strings without a look at their spans, which are far apart in memory.
   */
  #slots = new Int32Array(16);
  #end = 0;
  readonly #free: number[] = [];

  /** @param image - Its arena is kept. */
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

  /** All numbers are below it. */
  get end(): number {
    return this.#end;
  }

  get sizeBytes(): number {
    return this.#usedBytes;
  }

  /** Holds the strings. Another one may do so after each change. */
  get arena(): DataView {
    return this.#arena;
  }

  offsetOf(id: number): number {
    return this.#spans[3 * id] ?? 0;
  }

  /** 0 if the number is free. */
  lengthOf(id: number): number {
    return this.#spans[3 * id + 1] ?? 0;
  }

  /** Whether a number stands for these bytes. */
  equals(id: number, bytes: DataView, begin: number, end: number): boolean {
    const spans = this.#spans;
    if (spans[3 * id + 1] !== end - begin) return false;
    const arena = this.#arena;
    const shift = (spans[3 * id] ?? 0) - begin;
    // Similar labels differ at their ends.
    for (let at = end - 4; at > begin; at -= 4)
      if (bytes.getInt32(at, true) !== arena.getInt32(at + shift, true)) return false;
    return bytes.getInt32(begin, true) === arena.getInt32(begin + shift, true);
  }

  /** @returns The number of the bytes, or {@link absent}. */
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

  /** Gives a number to bytes that have none. */
  add(
    bytes: DataView,
    begin: number,
    end: number,
    hash: number = hashOf(bytes, begin, end),
  ): number {
    const length = end - begin;
    if (this.#usedBytes + length > this.#arenaBytes) this.#grow(roomFor(this.#usedBytes + length));
    const id = this.#free.pop() ?? this.#end++;
    // Callers may guess one number too far.
    this.#spans = withRoom(this.#spans, 3 * (this.#end + 1));
    this.#setSpan(id, this.#usedBytes, length, hash);
    this.#usedBytes = copyBytes(bytes, begin, end, this.#arena, this.#usedBytes);
    if (2 * this.#end > this.#slots.length) this.#index();
    else this.#insert(id);
    return id;
  }

  /** Frees a number for other bytes. */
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

  /** The present strings. Later changes do not show in it, as bytes are never overwritten. */
  image(): InternerImage {
    const places = new Int32Array(shortLived(8 * this.#end), 0, 2 * this.#end);
    for (let id = 0; id < this.#end; id++) {
      places[2 * id] = this.offsetOf(id);
      places[2 * id + 1] = this.lengthOf(id);
    }
    return { arena: this.#usedArena(), places };
  }

  #grow(length: number): void {
    const larger = new Uint8Array(length);
    larger.set(this.#usedArena());
    this.#arena = viewOf(larger);
    this.#arenaBytes = length;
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

/** Copies four bytes or more, without the object that a subarray takes. @returns The end of the copy. */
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
 * The next length of an array that has become too short. Its pages take no memory until they are written,
 * and copying into fresh pages is most of what growing costs.
 */
export function roomFor(length: number): number {
  return length + Math.min(3 * length, 2 ** 28);
}

/** The array itself if it has that length, or else a longer copy. */
export function withRoom(numbers: Int32Array, length: number): Int32Array {
  if (length <= numbers.length) return numbers;
  const larger = new Int32Array(roomFor(length));
  larger.set(numbers);
  return larger;
}

/** A view of the same bytes. */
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
