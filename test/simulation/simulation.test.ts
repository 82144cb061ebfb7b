/** Plays one seed twice. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { drawPlan } from "./plan/draw-plan.ts";
import { runPlan } from "./run-plan.ts";
import { assertHolds } from "./schedules/play-schedules.ts";

test("a seed keeps every promise, and tells the same story each time (D2)", async () => {
  const one = await runPlan(drawPlan(1n));
  assertHolds(one);
  assert.equal((await runPlan(drawPlan(1n))).traceHash, one.traceHash);
});
