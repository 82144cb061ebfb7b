import assert from "node:assert/strict";
import { test } from "node:test";

import { shardOf } from "@quorate/placement";

test("a series has the same shard as in M3, whether given as bytes or as a string", () => {
  const hashes: readonly (readonly [string, number])[] = [
    ["", 0],
    ["a", 0x3c2569b2],
    ["hello", 0x248bfa47],
    ["hello, world", 0x149bbb7f],
    ["The quick brown fox jumps over the lazy dog", 0x2e4ff723],
  ];
  for (const [id, hash] of hashes) assert.equal(shardOf(id, 2 ** 32), hash, id);
  // These values are from M3's own test.
  const shards = { foo: 32, bar: 397, baz: 234, foobar: 189, barbaz: 350, foobarbaz: 950 };
  for (const [id, shard] of Object.entries(shards)) assert.equal(shardOf(id, 1024), shard, id);
  const bytes = Uint8Array.from({ length: 255 }, (_, at) => 255 - at);
  for (let length = 0; length <= bytes.length; length += 1) {
    const id = bytes.subarray(0, length);
    const text = Buffer.from(id).toString("latin1");
    assert.equal(shardOf(id, 4096), shardOf(text, 4096), `${length} bytes`);
  }
});
