import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Coverage } from "./coverage.ts";
import { schedules } from "./schedules/schedules.ts";

const page = readFileSync(new URL("PROMISES.md", import.meta.url), "utf8");
const section = page.split(/^## /m).find((each) => each.startsWith("Promises\n")) ?? "";
const promises: readonly string[] = section.match(/(?<=^\| )[A-Z]\d+/gm) ?? [];

/** The promises that the end of a run names as not checked, on the lines that match. */
function named(coverage: Coverage, line = /promises were judged|only other tests/): string[] {
  const lines = coverage.describeReached().split("\n");
  const words = lines.filter((each) => line.test(each)).flatMap((each) => each.split(/,? /));
  return promises.filter((promise) => words.includes(promise));
}

test("a run names every promise of PROMISES.md that it has not checked", () => {
  assert.ok(promises.includes("P1") && promises.includes("X7"), promises.join());
  const coverage = Coverage.ofEverything();
  assert.deepEqual(named(coverage), promises);
  coverage.checked("P1");
  assert.deepEqual(
    named(coverage),
    promises.filter((promise) => promise !== "P1"),
  );
});

test("a promise that no seed judges has a schedule, except M6 and V3", () => {
  const scheduled = new Set(schedules.flatMap(({ rows }) => rows));
  const beyondSeeds = named(Coverage.ofEverything(), /only other tests/);
  assert.deepEqual(
    beyondSeeds.filter((promise) => !scheduled.has(promise)),
    ["M6", "V3"],
  );
});
