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
    hash ^= scramble(
      byteAt(id, at) |
        (byteAt(id, at + 1) << 8) |
        (byteAt(id, at + 2) << 16) |
        (byteAt(id, at + 3) << 24),
    );
    hash = (hash << 13) | (hash >>> 19);
    hash = (Math.imul(hash, 5) + 0xe6546b64) | 0;
  }
  let rest = 0;
  for (let at = length - 1; at >= tail; at -= 1) rest = (rest << 8) | byteAt(id, at);
  hash ^= scramble(rest) ^ length;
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
