import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { Calls, drain, type DrainOptions, stopMillisOf } from "../src/serving/drain.ts";

/** How long an instance drains. The times of its calls are in seconds from when it leaves. */
async function drainSeconds(
  times: readonly number[],
  options: Partial<DrainOptions> = {},
  ageSeconds = 600,
): Promise<number> {
  const scheduler = new SimScheduler();
  const [clock, timers] = [new SimClock(scheduler), new SimTimers(scheduler)];
  const calls = new Calls(clock.monotonicMillis());
  for (const time of times)
    timers.setTimer(1_000 * (ageSeconds + time), () => calls.add(clock.monotonicMillis()));
  await scheduler.advanceAndDrain(1_000 * ageSeconds);
  const leftMillis = clock.monotonicMillis();
  const { signal } = new AbortController();
  const usual = { leave: async () => undefined, stopMillis: 30_000, fixedMillis: undefined };
  const ended = drain({ clock, timers }, { ...usual, calls, signal, ...options }).then(
    () => (clock.monotonicMillis() - leftMillis) / 1_000,
  );
  await scheduler.advanceAndDrain(60_000);
  return await ended;
}

function every(seconds: number, first: number, last: number): number[] {
  const length = Math.floor((last - first) / seconds) + 1;
  return Array.from({ length }, (_, index) => first + index * seconds);
}

test("drain takes a second if nobody has called, or nobody for a minute", async () => {
  assert.equal(await drainSeconds([]), 1);
  assert.equal(await drainSeconds([-400, -61]), 1);
});

test("drain takes a second for a program that was called at once and ends at once", async () => {
  assert.equal(await drainSeconds([0], {}, 0.1), 1);
});

test("drain ends a second after busy callers have noticed, whenever they do", async () => {
  assert.equal(await drainSeconds(every(0.25, -600, 2)), 3);
  assert.equal(await drainSeconds(every(0.25, -600, 16)), 17);
});

test("drain waits for rare calls, and for the next burst", async () => {
  assert.equal(await drainSeconds(every(4, -599, 1)), 13);
  assert.equal(await drainSeconds(every(12, -599, -11)), 18);
  const bursts = every(5, -599, -4).flatMap((time) => every(0.125, time, time + 1));
  assert.equal(await drainSeconds(bursts), 9);
});

test("drain leaves time to stop although probes come for ever", async () => {
  const probes = every(2, -600, 60);
  assert.equal(await drainSeconds(probes), 18);
  assert.equal(await drainSeconds(probes, { stopMillis: 600_000 }), 18);
  assert.equal(await drainSeconds(probes, { stopMillis: 10_000 }), 6);
  assert.equal(await drainSeconds(probes, { stopMillis: 1_600 }), 0.96);
});

test("drain keeps a time that is set, with calls and without", async () => {
  assert.equal(await drainSeconds([], { fixedMillis: 40_000 }), 40);
  assert.equal(await drainSeconds(every(2, -600, 60), { fixedMillis: 0 }), 0);
});

test("stopMillisOf knows when Kubernetes, Docker and PM2 kill", () => {
  assert.equal(stopMillisOf({}, false), 30_000);
  assert.equal(stopMillisOf({ KUBERNETES_SERVICE_HOST: "10.0.0.1" }, true), 30_000);
  assert.equal(stopMillisOf({}, true), 10_000);
  assert.equal(stopMillisOf({ pm_id: "0" }, false), 1_600);
  assert.equal(stopMillisOf({ pm_id: "0", kill_timeout: "10000" }, false), 10_000);
});
