import assert from "node:assert/strict";
import { test } from "node:test";
import { Prometheus } from "../../support/prometheus.ts";
import { playAndJudge } from "../../scenarios/metric-days/day.ts";
import { drawJobs } from "../../scenarios/metric-days/plan.ts";

test("an incident just after a scraper's backlog is seen with companions; a full tenant misses it, and loses no request", async () => {
  await using prometheus = await Prometheus.start();
  const found = [];
  const receivers = ["Prometheus", "full tenant", "full tenant with a budget"] as const;
  for (const [at, receiver] of receivers.entries()) {
    const begin = 1_600_002_000 + at * 10_800;
    const day = { seed: 18, jobs: drawJobs(18), begin, receiver, hasCompanions: true };
    const { findings, tenant, faults } = await playAndJudge(day, prometheus.url);
    assert.deepEqual(faults, []);
    assert.equal(tenant.companions > 0, receiver === "Prometheus");
    const kinds = ["incident", "missed", "results only", "inflated"] as const;
    found.push(kinds.filter((kind) => findings.some((each) => each.kind === kind)));
  }
  const without = ["incident", "missed", "results only"];
  assert.deepEqual(found, [["incident"], without, without]);
});
