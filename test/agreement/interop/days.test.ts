import assert from "node:assert/strict";
import { test } from "node:test";
import { Prometheus } from "../../support/prometheus.ts";
import { judge } from "../judge.ts";
import { drawJobs } from "../plan.ts";
import { play } from "../play.ts";

test("an incident just after a scraper's backlog is seen with companions, and missed if gaps are spread", async () => {
  await using prometheus = await Prometheus.start();
  const found = [];
  for (const [at, gaps] of [undefined, "spread"].entries()) {
    const day = { seed: 18, jobs: drawJobs(18), begin: 1_600_002_000 + at * 10_800, gaps };
    assert.equal(await play(day, prometheus.url), 0);
    const kinds = (await judge(day, prometheus)).map(({ kind }) => kind);
    found.push(
      (["incident", "missed", "results only"] as const).filter((kind) => kinds.includes(kind)),
    );
  }
  assert.deepEqual(found, [["incident"], ["incident", "missed", "results only"]]);
});
