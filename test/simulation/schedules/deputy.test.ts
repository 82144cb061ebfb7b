import { deputySchedules } from "./deputy-schedules.ts";
import { mirrorSchedules } from "./discovery-schedules.ts";
import { playSchedules } from "./play-schedules.ts";

// `test/nightly/schedules.test.ts` plays all of them.
playSchedules([
  ...deputySchedules.filter(({ name }) => /first.*killed|both.*cut off/.test(name)),
  ...mirrorSchedules.filter(({ rows }) => rows.includes("H1") || rows.includes("H2")),
]);
