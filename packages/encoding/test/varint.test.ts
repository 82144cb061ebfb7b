import assert from "node:assert/strict";
import { test } from "node:test";
import { varint64Size, varintSize, writeVarint, writeVarint64 } from "@quorate/encoding";
import { fc } from "../../../test/support/property.ts";

/** The definition: seven bits a byte, the lowest first. */
function definition(value: bigint): number[] {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, value);
  for (; rest >= 128n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  return [...bytes, Number(rest)];
}

/** What a function writes between two guards that it must not touch. */
function written(size: number, write: (bytes: Uint8Array) => number): number[] {
  const bytes = new Uint8Array(size + 2).fill(0xee);
  assert.equal(write(bytes), size + 1);
  assert.deepEqual([bytes[0], bytes[size + 1]], [0xee, 0xee]);
  return [...bytes.subarray(1, size + 1)];
}

// Both sides of every power of two, where sizes and the ways to write change.
const powers = Array.from({ length: 65 }, (_, bits) => 2n ** BigInt(bits));
const edges = powers.flatMap((power) => [power - 1n, power, -power]);

test("writeVarint and varintSize follow the definition for all safe integers", async () => {
  const check = (value: number): void => {
    const bytes = written(varintSize(value), (target) => writeVarint(target, 1, value));
    assert.deepEqual(bytes, definition(BigInt(value)), String(value));
  };
  for (const edge of edges) if (edge >= 0n && edge < 2n ** 53n) check(Number(edge));
  await fc.assert(fc.property(fc.maxSafeNat(), check));
});

test("writeVarint64 and varint64Size follow the definition for all 64 bits", async () => {
  const check = (value: bigint): void => {
    const bytes = written(varint64Size(value), (target) => writeVarint64(target, 1, value));
    assert.deepEqual(bytes, definition(value), String(value));
  };
  for (const edge of edges) if (edge >= -(2n ** 63n) && edge < 2n ** 64n) check(edge);
  await fc.assert(fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n - 1n }), check));
});
