import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { LastHour } from "../src/node/last-hour.ts";

test("LastHour keeps the rates and percentiles of each step for an hour, also if the clock is set back", async () => {
  const time = new SimScheduler();
  const clock = new SimClock(time);
  const bounds = [0.001, 0.003];
  // Each second has 98 requests in the first bucket, and 2 in the second.
  const read = () => ({
    requests: { bounds, counts: [0.098 * time.nowMillis, 0.002 * time.nowMillis, 0] },
    syncs: { bounds, counts: [7, 0, 0] },
    processorSeconds: time.nowMillis / 4_000,
    memoryBytes: 5,
    databaseBytes: 6,
  });
  const hour = new LastHour(read, { clock, timers: new SimTimers(time) });
  await time.advanceAndDrain(2 * 3_600_000);
  const { points } = hour.report();
  assert.equal(points.length, 360);
  const { atMillis, syncP99Seconds, ...figures } = points.at(-1) ?? assert.fail();
  assert.deepEqual([atMillis % 10_000, syncP99Seconds], [0, undefined]);
  assert.deepEqual(
    Object.values(figures).map((value) => Number(value?.toFixed(5))),
    [100, 0.002, 0.25, 5, 6],
  );
  clock.jumpWall(-1_800_000);
  await time.advanceAndDrain(60_000);
  const times = hour.report().points.map((point) => point.atMillis);
  assert.ok(
    times.every((each, at) => each > (times[at - 1] ?? -Infinity) && each <= clock.wallMillis()),
  );
  hour.close();
  assert.equal(time.pending, 0);
});
