import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeHead, headReader } from "../src/replication/stored-part.ts";

const clock = { monotonicMillis: () => 0, wallMillis: () => 1e6 };

test("a leader of an earlier release learns from a heartbeat what a router holds", () => {
  const heldOf = (heldMillis: number) =>
    JSON.parse(encodeHead({ shardSet: 0, heldMillis }, clock)).held;
  assert.deepEqual(
    [heldOf(20), heldOf(9_000)],
    [undefined, { source: "a router", oldestMillis: 1e6 - 9_000 }],
  );
});

test("a leader of 0.3.0 can tell a follower's parts from a router's", () => {
  const flagsOf = (head: object) => {
    const { isDirect, isForwarded } = JSON.parse(encodeHead({ shardSet: 0, ...head }, clock));
    return [isDirect, isForwarded];
  };
  assert.deepEqual(flagsOf({ via: "b" }), [true, true]);
  assert.deepEqual(flagsOf({ revisions: [1, 1] }), [undefined, undefined]);
});

test("the reports of a router of 0.3.0 become its watermark, and a follower's part goes no further", () => {
  let nowMillis = 0;
  const read = headReader("10.0.0.7", {
    monotonicMillis: () => nowMillis,
    wallMillis: () => 1e6 + nowMillis,
  });
  const heldAt = (millis: number) => {
    nowMillis = millis;
    return read({ shardSet: 0, windowsMillis: [] }).watermark?.heldMillis;
  };
  assert.equal(read({ shardSet: 0, held: { oldestMillis: 1e6 - 3_000 } }).watermark, undefined);
  assert.deepEqual([heldAt(500), heldAt(7_000)], [3_500, 0]);
  assert.notEqual(read({ shardSet: 0, isDirect: true, isForwarded: true }).via, undefined);
});
