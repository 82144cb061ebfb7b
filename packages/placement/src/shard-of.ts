/**
 * The shard that a series belongs to: murmur3 (x86, 32 bits, seed 0) of its id, modulo the number
 * of shards, as in M3's `src/aggregator/sharding`.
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

  /** Adds the bytes from `begin` to `end`, which must be four or more. */
  add(bytes: DataView, begin: number, end: number): void {
    const held = this.#length & 3;
    const missing = (4 - held) & 3;
    let hash = this.#hash;
    if (held > 0) hash = withBlock(hash, this.#rest | (bytes.getInt32(begin, true) << (8 * held)));
    const last = (end - 4) | 0;
    let at = (begin + missing) | 0;
    for (; at <= last; at = (at + 4) | 0) hash = withBlock(hash, bytes.getInt32(at, true));
    this.#hash = hash;
    this.#rest = at === end ? 0 : (bytes.getInt32(last, true) >>> (8 * (at - last))) | 0;
    this.#length += end - begin;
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
