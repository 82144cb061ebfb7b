/** The seeds that have failed once, from `seeds.txt`. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { inTurn } from "../support/in-turn.ts";
import { drawPlan } from "./plan/draw-plan.ts";
import { focuses } from "./plan/focus.ts";
import { runPlan } from "./run-plan.ts";
import { assertHolds } from "./schedules/play-schedules.ts";

/**
 * Makes tests of the seeds with routers, or of the others. A commit plays three of them, and the
 * night all.
 */
export function playFailedSeeds({ hasRouters }: { readonly hasRouters: boolean }): void {
  const text = readFileSync(new URL("seeds.txt", import.meta.url), "utf8");
  const seeds = [...text.matchAll(/^(\d+) (?:--focus (\S+) )?(.+)$/gm)].filter(
    ([, , theme]) => (theme === "routers") === hasRouters,
  );
  for (const [, seed = "", theme, why] of inTurn(seeds, 3)) {
    test(`seed ${seed}, ${why}`, async () => {
      const focus = focuses.find((each) => each === theme);
      assert.equal(focus, theme);
      assertHolds(await runPlan(drawPlan(BigInt(seed), focus)));
    });
  }
}
