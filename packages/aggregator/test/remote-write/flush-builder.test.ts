import assert from "node:assert/strict";
import { test } from "node:test";
import { RemoteWriteFlushBuilder } from "../../src/storage/remote-write-flush-builder.ts";
import { key, minute, rowsOf } from "./harness.ts";

const end = 1_800_000_000_000;

test("a flush has each series once, with its samples in order, in requests of bounded size", () => {
  const builder = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis: end });
  const expected = [];
  for (let i = 0; i < 4500; i += 1) {
    builder.add(key(`m${i}`), end, i);
    expected.push([key(`m${i}`), end, i]);
    if (i === 9) {
      builder.add(key("m9"), end - 1, 5);
      expected.splice(-1, 0, [key("m9"), end - 1, 5]);
    }
  }
  builder.add(key("m3"), end + 1, 7);
  expected.splice(4, 0, [key("m3"), end + 1, 7]);
  // The greater of two values for one timestamp is kept, whichever comes first.
  builder.add(key("m4"), end, 3);
  builder.add(key("m5"), end, 6);
  expected[6] = [key("m5"), end, 6];
  const flush = builder.finish();
  assert.deepEqual(rowsOf(flush.requests), expected);
  assert.equal(flush.samples, expected.length);
  assert.deepEqual(
    flush.requests.map((request) => rowsOf([request]).length),
    [2002, 2000, 500],
  );

  const large = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis: end });
  for (let i = 0; i < 30; i += 1) large.add(key(`${i}${"x".repeat(100_000)}`), end, i);
  const sizes = large.finish().requests.map(({ length }) => length);
  assert.ok(sizes.length === 3 && Math.max(...sizes) < 1.2 * 2 ** 20, sizes.join());
});
