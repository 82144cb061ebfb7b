import assert from "node:assert/strict";
import { test } from "node:test";
import {
  encodeLabels,
  increaseOfHistogram,
  isFinerHistogram,
  limitBuckets,
  type NativeHistogram,
  rereadBatch,
  sumOfHistograms,
} from "@quorate/samples";
import { BatchWriter } from "../src/batch-writer.ts";
import { InputBudget } from "../src/input-limits.ts";
import { custom, observe } from "./observe.ts";

test("a histogram with custom buckets is read as it was encoded", () => {
  const histogram = custom([1, 3, 3, 9], [1, 2, 4]);
  const writer = new BatchWriter(new InputBudget("samples", false));
  writer.beginSeries(encodeLabels([{ name: "__name__", value: "a" }]));
  writer.histogram(5, histogram);
  writer.endSeries();
  assert.deepEqual(rereadBatch(writer.finish()).histograms.get(0), histogram);
});

test("a sum of custom buckets keeps the bounds that all have", () => {
  const one = custom([1, 2, 9], [1, 2, 4]);
  const other = custom([3, 5], [2, 3, 4, 8]);
  const sum = sumOfHistograms([one, other]);
  assert.deepEqual(sum, custom([1, 2, 9, 3, 5], [2, 4]));
  assert.deepEqual([isFinerHistogram(one, sum), isFinerHistogram(sum, one)], [true, false]);
  assert.throws(() => sumOfHistograms([one, observe([1])]), /only some have custom buckets/);
});

test("a change of bounds is a counter reset only if a common bucket falls", () => {
  const before = custom([1, 3], [1, 2, 4]);
  const increase = (after: NativeHistogram) => ({
    ...increaseOfHistogram(after, before),
    kind: "counter",
  });
  assert.deepEqual(increase(custom([1, 3, 5], [2, 4, 8])), custom([5], [2, 4]));
  for (const reset of [custom([3, 3, 5], [2, 4, 8]), observe([1, 3, 5])])
    assert.deepEqual(increase(reset), reset);
});

test("limitBuckets halves the resolution until the buckets are within the limit", () => {
  const values = Array.from({ length: 2_000 }, (_, at) => at + 1);
  assert.deepEqual(
    limitBuckets(observe(values, { schema: 8 }), 300),
    observe(values, { schema: 5 }),
  );
  const eighths = values.filter((value) => value % 8 === 0);
  assert.deepEqual(limitBuckets(custom(values, values), 300), custom(values, eighths));
});
