import assert from "node:assert/strict";
import { test } from "node:test";
import { riseOf, summaryOf } from "./verdict.ts";

const kept = summaryOf({ total: 1_000, functions: { same: 900, large: 99, small: 1 } });

test("a rise of 3 % passes, and so does a fall", () => {
  for (const total of [1_030, 800]) assert.equal(riseOf(kept, { ...kept, total }), undefined);
});

test("a larger rise names the functions that grew", () => {
  const rise = riseOf(kept, { total: 1_031, functions: { same: 900, large: 109, small: 22 } });
  assert.deepEqual(rise?.split("\n"), [
    "from 1000 to 1031 tokens (3.10 %)",
    "  small: from under 2 to 22",
    "  large: from 99 to 109",
  ]);
});
