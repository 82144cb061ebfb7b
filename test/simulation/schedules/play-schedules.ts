import assert from "node:assert/strict";
import { test } from "node:test";
import type { RunResult } from "../run-plan.ts";
import { runSchedule, type Schedule } from "./schedule.ts";

/**
 * Makes a test of each schedule. Their groups are in files of their own, which run side by side.
 */
export function playSchedules(schedules: readonly Schedule[]): void {
  for (const schedule of schedules) {
    const { name, rows } = schedule;
    test(`${rows.join(", ")}: ${name}`, async () => assertHolds(await runSchedule(schedule, 1n)));
  }
}

/** Fails with the story when a promise was broken. */
export function assertHolds({ failure }: RunResult): void {
  const story = [...(failure?.lines ?? []), failure?.stack, failure?.message].join("\n");
  assert.ok(failure === undefined, story);
}
