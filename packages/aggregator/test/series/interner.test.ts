import assert from "node:assert/strict";
import { test } from "node:test";
import { Interner, viewOf } from "../../src/series/interner.ts";

test("strings are found, also those that come and go while the table's successor is filled", () => {
  const interner = new Interner();
  const ids = new Map<number, number>();
  const bytesOf = (value: number) => viewOf(Int32Array.of(value));
  for (let value = 0; value < 30_000; value++) {
    ids.set(value, interner.add(bytesOf(value), 0, 4));
    const earlier = (7_919 * value) % (value + 1_000);
    const id = value % 3 === 0 ? ids.get(earlier) : undefined;
    if (id !== undefined && ids.delete(earlier)) interner.remove(id);
  }
  assert.ok(ids.size < 28_000);
  for (let value = 0; value < 30_000; value++)
    assert.equal(interner.find(bytesOf(value), 0, 4), ids.get(value) ?? -1);
});
