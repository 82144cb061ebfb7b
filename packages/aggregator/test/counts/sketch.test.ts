import assert from "node:assert/strict";
import { test } from "node:test";
import { Census } from "../../src/counts/census.ts";
import { mix } from "../../src/model/mix.ts";
import { atOnce } from "./steps.ts";

function censusOf(begin: number, end: number): Census {
  const census = new Census();
  const sketch = census.sketchOf("metrics", "größe");
  for (let number = begin; number < end; number++) sketch?.add(mix(number + 1));
  return census;
}
const countOf = (census: Census): number => census.tables.metrics.get("größe")?.count ?? 0;

test("a sketch is exact while it is small, and within three standard errors beyond", () => {
  for (const size of [0, 1, 3, 100, 256]) assert.equal(countOf(censusOf(0, size)), size);
  for (const size of [257, 1_000, 5_000, 30_000, 2_000_000]) {
    const count = countOf(censusOf(0, size));
    assert.ok(Math.abs(count / size - 1) < 0.07, `${count} for ${size}`);
  }
});

test("merged sketches count what one sketch of all their hashes counts", () => {
  for (const size of [30, 300, 600, 90_000]) {
    const parts = [censusOf(0, size / 2), censusOf(size / 3, size), censusOf(5, 9)];
    const merged = atOnce(
      new Census().merge([Buffer.concat(parts.map((each) => atOnce(each.encode())))]),
    );
    assert.equal(countOf(merged), countOf(censusOf(0, size)), `${size} hashes`);
  }
  assert.throws(
    () => atOnce(new Census().merge([atOnce(censusOf(0, 9).encode()).subarray(0, -1)])),
    RangeError,
  );
});
