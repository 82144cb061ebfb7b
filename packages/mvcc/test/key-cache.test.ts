import assert from "node:assert/strict";
import { test } from "node:test";
import { KeyCache } from "../src/key-cache.ts";
import { keyValueSize, writeKeyValue } from "../src/key-value.ts";

function rowOf(key: string, version: number, valueBytes: number): Buffer {
  const value = Buffer.alloc(valueBytes, version);
  const row = Buffer.alloc(keyValueSize(key, 2, 2, version, value, 0n));
  writeKeyValue(row, 0, key, 2, 2, version, value, 0n);
  return row;
}

test("KeyCache has the newest row of a key or none, while it grows and starts over", () => {
  const cache = new KeyCache();
  // Enough keys for many with the same bits of hash in one place. Some need two bytes of length.
  const keys = Array.from({ length: 20_000 }, (_, index) => `\xff${index}`.padEnd(index % 200));
  let hits = 0;
  // A round writes a third of the keys; together they fill the largest cache, too.
  for (let round = 0; round < 12; round++) {
    for (const [index, key] of keys.entries()) {
      if ((round + index) % 3 === 0) cache.forget(key);
      const row = rowOf(key, 1 + Math.floor((round + (index % 3)) / 3), index % 1_500);
      const cached = cache.get(key);
      if (cached === undefined) cache.add(key, row);
      else assert.ok(row.equals(cached), `${key} in round ${round}`);
      if (cached !== undefined) hits++;
    }
  }
  assert.ok(hits > keys.length * 4, `${hits} hits`);
});

test("KeyCache keeps no row above 8 KiB, so that callers need not copy those", () => {
  const cache = new KeyCache();
  cache.add("a", rowOf("a", 1, 8 * 1024));
  assert.equal(cache.get("a"), undefined);
});

test("KeyCache never returns the row of another key with a similar hash", () => {
  const cache = new KeyCache();
  const keyAt = (index: number): string => String(index).padStart(6, "0");
  for (let index = 0; index < 500; index++) cache.add(keyAt(index), rowOf(keyAt(index), 1, 1));
  // Of these, about one in 260 has the place and the bits of hash of a cached key.
  for (let index = 500; index < 20_000; index++) assert.equal(cache.get(keyAt(index)), undefined);
});

test("KeyCache forgets all rows before it uses their memory again", () => {
  const cache = new KeyCache();
  // It reaches its full size after some 4,200 of these, and is full after as many more.
  for (let index = 0; index < 9_000; index++) cache.add(`${index}`, rowOf(`${index}`, 1, 8_000));
  assert.equal(cache.get("8000"), undefined);
  assert.notEqual(cache.get("8999"), undefined);
});
