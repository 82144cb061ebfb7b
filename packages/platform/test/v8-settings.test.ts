import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { getHeapSpaceStatistics } from "node:v8";
import { startWithSmallHeap } from "../src/node/v8-settings.ts";

function youngBytes(): number {
  return (
    getHeapSpaceStatistics().find((space) => space.space_name === "new_space")?.space_size ?? NaN
  );
}

test("startWithSmallHeap bounds the space for new objects, even if all of them survive", async () => {
  const boundBytes = Math.max(8 * 2 ** 20, youngBytes());
  startWithSmallHeap(boundBytes)();
  const kept: unknown[] = [];
  for (; kept.length < 1_000; await turn()) kept.push(Array<number>(10_000).fill(0));
  assert.ok(youngBytes() <= 2 * boundBytes, `${youngBytes()} bytes`);
});
