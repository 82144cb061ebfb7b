import assert from "node:assert/strict";
import { test } from "node:test";
import type { Outcome } from "./measure.ts";
import { verdictOf, worstFirst } from "./verdict.ts";

const heading = { name: "put", unit: "call" };

function outcome(size: number, micros: number, peakBytes = 1): Outcome {
  const theirs = { micros: 10, units: 1, peakBytes: 1 };
  return { name: "put", size, ours: { micros, units: 1, peakBytes }, theirs };
}

test("a row misses by its time at either size, by its growth, or by its memory", () => {
  const misses = (...outcomes: Outcome[]) =>
    verdictOf({ ...heading, requiredMemory: 2 }, outcomes).misses;
  assert.deepEqual(misses(outcome(1, 20), outcome(10, 25, 2)), []);
  assert.deepEqual(misses(outcome(1, 26), outcome(10, 10)), ["time"]);
  assert.deepEqual(misses(outcome(10, 14), outcome(1, 10)), ["growth"]);
  assert.deepEqual(misses(outcome(1, 10), outcome(10, 10, 3)), ["memory"]);
  assert.deepEqual(misses(outcome(1, 10), { name: "put", size: 10, failure: "500" }), ["failed"]);
});

test("the row with the worst ratio at any size comes first", () => {
  const even = verdictOf(heading, [outcome(1, 20), outcome(10, 20)]);
  const uneven = verdictOf(heading, [outcome(1, 30), outcome(10, 5)]);
  assert.deepEqual(worstFirst([even, uneven]), [uneven, even]);
});
