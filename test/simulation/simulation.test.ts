/** Plays one seed twice, and those that have failed once (`seeds.txt`). */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { drawPlan } from "./plan/draw-plan.ts";
import { focuses } from "./plan/focus.ts";
import { runPlan } from "./run-plan.ts";
import { assertHolds } from "./schedules/play-schedules.ts";

test("a seed keeps every promise, and tells the same story each time (D2)", async () => {
  const one = await runPlan(drawPlan(1n));
  assertHolds(one);
  assert.equal((await runPlan(drawPlan(1n))).traceHash, one.traceHash);
});

const failedSeeds = readFileSync(new URL("seeds.txt", import.meta.url), "utf8");
for (const [, seed = "", theme, why] of failedSeeds.matchAll(/^(\d+) (?:--focus (\S+) )?(.+)$/gm)) {
  test(`seed ${seed}, ${why}`, async () => {
    const focus = focuses.find((each) => each === theme);
    assert.equal(focus, theme);
    assertHolds(await runPlan(drawPlan(BigInt(seed), focus)));
  });
}
