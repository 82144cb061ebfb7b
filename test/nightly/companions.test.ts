import { test } from "node:test";
import { playDay } from "../../packages/aggregator/test/companion-day.ts";

for (const course of ["failovers", "first placement", "moves"] as const)
  for (const seed of [1, 2, 3])
    test(`totals and companions stay right: ${course}, seed ${seed}`, () => playDay(course, seed));
