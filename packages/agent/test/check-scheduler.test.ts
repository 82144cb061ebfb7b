import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCheck } from "@quorate/consul-api";
import { SeededRandom, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import type { CheckDefinition, LocalNode, ProbeResult, Status } from "@quorate/registry";
import { CheckScheduler } from "../src/check-scheduler.ts";

const failure = { status: "critical", output: "down" } as const;

/** One check with an interval of a second, in virtual time. */
function schedule(
  probe: (deadline: AbortSignal) => Promise<ProbeResult>,
  stored: { status: Status; by: string },
  changes: Partial<CheckDefinition> = {},
) {
  const time = new SimScheduler();
  const given = { Name: "c", TCP: "127.0.0.1:1", Interval: "1s", Timeout: "1s" };
  const definition = { ...parseCheck(given).definition, ...changes };
  const state = { time, probes: 0, reports: [] as Status[], isUntested: false, pausedMillis: 0 };
  const clock = { monotonicMillis: () => time.nowMillis + state.pausedMillis };
  const runtime = { clock, timers: new SimTimers(time), random: new SeededRandom(1n) };
  const catalog = { client: { runtime }, ageMillis: stored.by === "" ? Infinity : 0 };
  const local = {
    catalog,
    own: {
      onChecks: (listener: (ids: string[]) => void) => listener(["c"]),
      check: () => ({ check: { ...stored, output: "", definition } }),
    },
    report: (_id: string, { status }: ProbeResult) => void state.reports.push(status),
    setUntested: (_id: string, isUntested: boolean) => (state.isUntested = isUntested),
  };
  const scheduler = new CheckScheduler(local as unknown as LocalNode, {
    prober: { trusted: (each) => each, probe: (_id, _probe, deadline) => probe(deadline) },
    onProbe: () => (state.probes += 1),
  });
  const afterProbes = async (count: number) => {
    await time.drainUntil(() => state.probes === count);
    return state.reports.join(" ");
  };
  return Object.assign(state, { catalog, scheduler, afterProbes });
}

test("the agent's own trouble keeps the status, and the instance", async () => {
  const own = () => Promise.resolve({ ...failure, isOwnTrouble: true });
  const check = schedule(own, { status: "passing", by: "host" });
  assert.equal(await check.afterProbes(2), "passing passing");
  assert.ok(check.isUntested);
});

test("a timeout across a pause of the agent is excused, but not for ever", async () => {
  const hang = (deadline: AbortSignal) => {
    check.pausedMillis += 5_000;
    return new Promise<ProbeResult>((resolve) => (deadline.onabort = () => resolve(failure)));
  };
  const check = schedule(hang, { status: "passing", by: "host" });
  assert.equal(await check.afterProbes(4), "passing passing passing critical");
});

test("thresholds hold after a restart, before the catalog is read and after", async () => {
  const thresholds = { passing: 0, warning: 3, critical: 3 };
  const stored = { status: "critical" as Status, by: "" };
  const check = schedule(() => Promise.resolve(failure), stored, { thresholds });
  assert.equal(await check.afterProbes(1), "");
  Object.assign(stored, { status: "passing", by: "host" });
  check.catalog.ageMillis = 0;
  assert.equal(await check.afterProbes(3), "passing critical");
});

test("a row may have any interval and timeout", async () => {
  for (const millis of [0, 0.5, 2 ** 33, 1e308]) {
    const changes = { intervalMillis: millis, timeoutMillis: millis };
    const check = schedule(
      () => Promise.resolve(failure),
      { status: "passing", by: "host" },
      changes,
    );
    assert.equal(await check.afterProbes(2), "critical critical", String(millis));
    assert.ok(check.time.nowMillis >= 100, String(millis));
  }
});
