import assert from "node:assert/strict";
import { test } from "node:test";
import { bumpedRevision, firstRevision } from "../src/first-revision.ts";

const now = Date.UTC(2027, 0);
const saved = firstRevision(0, now - 60_000) + 500;

test("no bump passes a later recovery that finds no data", () => {
  assert.throws(
    () => bumpedRevision(saved, 1e9, now),
    /give --bump-revision 59999500 .*same number on every member/,
  );
  assert.ok(bumpedRevision(saved, 59_999_500, now) < firstRevision(0, now + 1));
});

test("the usual bump works without a recovery, 17 minutes after one, and with a clock that is not set", () => {
  assert.equal(bumpedRevision(500, 1e9, now), 500 + 1e9);
  for (const millis of [now + 16 * 60_000, 0])
    assert.equal(bumpedRevision(saved, 1e9, millis), saved + 1e9);
});
