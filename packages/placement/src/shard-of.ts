/**
 * The shard that a series belongs to: murmur3 (x86, 32 bits, seed 0) of its id, modulo the number of
 * shards, as in M3's `src/aggregator/sharding`.
 *
 * @param id - Bytes, or a string with a character for each byte. Of a string, nothing is copied.
 * @returns From 0 to `shards - 1`.
 */
export function shardOf(id: Uint8Array | string, shards: number): number {
  const { length } = id;
  const tail = length & ~3;
  let hash = 0;
  for (let at = 0; at < tail; at += 4) {
    const low = byteAt(id, at) | (byteAt(id, at + 1) << 8);
    hash = withBlock(hash, low | (byteAt(id, at + 2) << 16) | (byteAt(id, at + 3) << 24));
  }
  let rest = 0;
  for (let at = length - 1; at >= tail; at -= 1) rest = (rest << 8) | byteAt(id, at);
  return finish(hash, rest, length, shards);
}

/** Computes {@link shardOf} of an id that lies in several ranges of bytes, without joining them. */
// Hot: test/bench/aggregator.
export class ShardHasher {
  #hash = 0;
  /** The bytes since the last whole block of four. */
  #rest = 0;
  #length = 0;

  add(bytes: DataView, begin: number, end: number): void {
    let hash = this.#hash;
    let rest = this.#rest;
    let length = this.#length;
    let at = begin;
    for (; at < end && (length & 3) !== 0; at++) {
      rest |= bytes.getUint8(at) << (8 * (length++ & 3));
      if ((length & 3) !== 0) continue;
      hash = withBlock(hash, rest);
      rest = 0;
    }
    this.#length = length + end - at;
    for (; at + 4 <= end; at += 4) hash = withBlock(hash, bytes.getInt32(at, true));
    for (let shift = 0; at < end; at++, shift += 8) rest |= bytes.getUint8(at) << shift;
    this.#hash = hash;
    this.#rest = rest;
  }

  /** Returns the shard of the bytes so far, and begins the next id. */
  finish(shards: number): number {
    const shard = finish(this.#hash, this.#rest, this.#length, shards);
    this.#hash = this.#rest = this.#length = 0;
    return shard;
  }
}

function withBlock(hash: number, block: number): number {
  const mixed = hash ^ scramble(block);
  return (Math.imul((mixed << 13) | (mixed >>> 19), 5) + 0xe6546b64) | 0;
}

function finish(blocks: number, rest: number, length: number, shards: number): number {
  let hash = blocks ^ scramble(rest) ^ length;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) % shards;
}

function scramble(block: number): number {
  const mixed = Math.imul(block, 0xcc9e2d51);
  return Math.imul((mixed << 15) | (mixed >>> 17), 0x1b873593);
}

function byteAt(id: Uint8Array | string, at: number): number {
  return typeof id === "string" ? id.charCodeAt(at) : (id[at] ?? 0);
}
