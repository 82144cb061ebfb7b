/** Forms of keys, rows and checksums in the database. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { decodeStored, isInRange, keyFromBytes, keyToBytes, prefixRangeEnd } from "@quorate/mvcc";
import {
  checksumBytes,
  rowSeed,
  sealRow,
  sealVersion,
  versionSeed,
  xxh32,
} from "../src/backend/row-checksum.ts";
import { Slab } from "../src/backend/slab.ts";
import { encodeKeyValue } from "../src/key-value.ts";
import { isTombstoneKey, mainOf, revisionKey, subOf } from "../src/revision-key.ts";
import { bytes } from "./support.ts";

test("keys: strings and bytes convert exactly and order alike", async () => {
  const key = fc.uint8Array({ maxLength: 6 });
  await fc.assert(
    fc.property(key, key, (left, right) => {
      assert.deepEqual(new Uint8Array(keyToBytes(keyFromBytes(left))), left);
      const order = Buffer.compare(left, right);
      const a = keyFromBytes(left);
      const b = keyFromBytes(right);
      assert.equal(a < b ? -1 : a > b ? 1 : 0, order);
      assert.equal(isInRange(b, a, prefixRangeEnd(a)), b.startsWith(a), "prefix range");
    }),
  );
  assert.equal(prefixRangeEnd("a\xff"), "b");
  assert.equal(prefixRangeEnd("\xff\xff"), "\0");
});

test("row keys have etcd's form, and byte order is history", async () => {
  assert.equal(
    Buffer.from(revisionKey(2 ** 40 + 5, 258, true), "latin1").toString("hex"),
    "0000010000000005" + "5f" + "0000000000000102" + "74",
  );
  const main = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
  const sub = fc.nat(2 ** 31 - 1);
  await fc.assert(
    fc.property(main, sub, fc.boolean(), main, sub, (m1, s1, isTombstone, m2, s2) => {
      const row = revisionKey(m1, s1, isTombstone);
      assert.equal(mainOf(row), m1);
      assert.equal(subOf(row), s1);
      assert.equal(isTombstoneKey(row), isTombstone);
      if (m1 !== m2 || s1 !== s2) {
        assert.equal(row < revisionKey(m2, s2, false), m1 < m2 || (m1 === m2 && s1 < s2));
      }
    }),
  );
});

test("rows round-trip, and damage is a typed error", async () => {
  const revision = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
  const text = fc.uint8Array({ maxLength: 200 });
  const lease = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
  await fc.assert(
    fc.property(
      text,
      revision,
      revision,
      revision,
      text,
      lease,
      (k, create, main, version, v, l) => {
        const row = encodeKeyValue(keyFromBytes(k), create, main, version, v, l);
        const stored = decodeStored(row);
        assert.deepEqual(
          { ...stored, key: new Uint8Array(stored.key), value: new Uint8Array(stored.value) },
          { key: k, createRevision: create, modRevision: main, version, value: v, lease: l },
        );
        const code = { code: "store-corrupt" };
        assert.throws(() => decodeStored(row.subarray(0, row.length - 1)), code);
        assert.throws(() => decodeStored(Buffer.concat([row, Uint8Array.of(0xff)])), code);
      },
    ),
  );
});

test("xxh32 gives the check values of the reference implementation", () => {
  const hash = (text: string, seed = 0): string => {
    const data = bytes(text);
    const view = new DataView(data.buffer, data.byteOffset, data.length);
    return (xxh32(view, 0, data.length, seed) >>> 0).toString(16);
  };
  assert.equal(hash(""), "2cc5d05");
  assert.equal(hash("", 0x9e3779b1), "36b78ae7");
  assert.equal(hash("a"), "550d7456");
  assert.equal(hash("abc"), "32d153ff");
  assert.equal(hash("Nobody inspects the spammish repetition"), "e2293b2f");
});

test("B7 a sealed row differs in its checksum after any one flipped bit", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), fc.nat(), (value, at) => {
      const sealed = sealRow("lease", "a", value);
      assert.deepEqual(sealed.subarray(0, value.length), Buffer.from(value));
      const bit = at % (sealed.length * 8);
      sealed[bit >> 3] = (sealed[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      const view = new DataView(sealed.buffer, sealed.byteOffset, sealed.length);
      const hash = xxh32(view, 0, value.length, rowSeed("lease", "a"));
      assert.notEqual(hash, view.getInt32(value.length, true));
    }),
  );
});

test("B7 rowSeed depends on the bucket and on each byte of the key", () => {
  const seeds = new Set<number>();
  let total = 0;
  const add = (seed: number): void => {
    seeds.add(seed);
    total++;
  };
  for (const bucket of ["key", "lease", "meta"] as const) {
    for (const key of ["a", "b", "aa", "ab", "ba", "\0", "\0\0", "a\0"]) add(rowSeed(bucket, key));
  }
  for (const main of [1, 2, 2 ** 32, 2 ** 32 + 1, 2 ** 53 - 1]) {
    for (const sub of [0, 1, 2 ** 31]) {
      for (const isTombstone of [false, true]) {
        const seed = versionSeed(main, sub, isTombstone);
        assert.equal(rowSeed("key", revisionKey(main, sub, isTombstone)), seed);
        assert.notEqual(rowSeed("meta", revisionKey(main, sub, isTombstone)), seed);
        add(seed);
      }
    }
  }
  assert.equal(seeds.size, total);
});

test("sealVersion writes what sealRow writes", () => {
  const slab = new Slab(1000);
  const value = Buffer.alloc(300, "x");
  slab.bytes.set(value, 7);
  slab.start = 7;
  slab.end = 7 + value.length + checksumBytes;
  for (const isTombstone of [false, true]) {
    sealVersion(slab, 5, 3, isTombstone);
    const sealed = sealRow("key", revisionKey(5, 3, isTombstone), value);
    assert.deepEqual(slab.bytes.subarray(slab.start, slab.end), sealed);
  }
});
