import assert from "node:assert/strict";
import { test } from "node:test";
import { sleep } from "@quorate/platform";
import {
  SeededRandom,
  SimClock,
  SimScheduler,
  SimTimers,
} from "../../../../test/support/sim/index.ts";
import { Entrance } from "../../src/entrance/entrance.ts";
import type { SlowSender } from "../../src/model/backoff.ts";
import { NotReadyError } from "../../src/model/not-ready-error.ts";
import { countsOf } from "../../src/model/routed-part.ts";
import { SteadyClock } from "../../src/pipeline/steady-clock.ts";
import { batchOf } from "../aggregate/harness.ts";

function createEntrance(confirm: (timers: SimTimers) => Promise<unknown>) {
  const scheduler = new SimScheduler();
  const clock = new SteadyClock(new SimClock(scheduler));
  const timers = new SimTimers(scheduler);
  const entrance = new Entrance("a", {
    ...{ clock, timers, random: new SeededRandom(1n) },
    passOn: async ({ batch }) => (await confirm(timers), countsOf(batch)),
  });
  const write = (ageSeconds = 0, sender?: SlowSender): Promise<boolean> => {
    const receivedMillis = Math.floor(clock.wallMillis());
    const { bytes } = batchOf([["up", receivedMillis / 1_000 - ageSeconds, 1]]);
    return entrance
      .write({ format: "prometheus-1", source: "p", receivedMillis, bytes, sender })
      .then(
        () => true,
        (error: unknown) => (assert.ok(error instanceof NotReadyError), false),
      );
  };
  const heldAfter = async (seconds: number): Promise<number> => {
    await scheduler.advanceAndDrain(1_000 * seconds);
    return entrance.watermark.heldMillis / 1_000;
  };
  return { entrance, clock, write, heldAfter };
}

test("the watermark stays at a request's arrival until it is confirmed, and at its samples while nothing is", async () => {
  const { write, heldAfter } = createEntrance((timers) => sleep(timers, 3_000));
  void write(5);
  assert.deepEqual([await heldAfter(0.5), await heldAfter(1.5)], [0.5, 7]);
  void write(3_000);
  assert.deepEqual([await heldAfter(1.5), await heldAfter(2)], [1.5, 0]);
});

test("after a refusal it stays at the oldest sample until the sender can have retried, for ten minutes at most", async () => {
  const { write, heldAfter } = createEntrance(() => Promise.reject(new NotReadyError("no")));
  void write(5);
  assert.deepEqual([await heldAfter(6), await heldAfter(1)], [11, 0]);
  const held = [];
  for (let second = 0; second <= 600; second += 5)
    held.push((void write(second), await heldAfter(5)));
  assert.deepEqual(held.slice(-3), [595, 600, 0]);
});

test("a refusal counts for as long as its retry is held", async () => {
  let tries = 0;
  const { write, heldAfter } = createEntrance((timers) =>
    tries++ === 0 ? Promise.reject(new NotReadyError("no")) : sleep(timers, 4_000),
  );
  void write(10);
  await heldAfter(5);
  void write(15);
  assert.deepEqual([await heldAfter(3), await heldAfter(2)], [18, 0]);
});

test("vmagent and the collector get the longer, the longer their request may have been failing", async () => {
  const { write, heldAfter } = createEntrance(() => Promise.reject(new NotReadyError("no")));
  for (const [sender, age, pause] of [
    ["vmagent", 0, 6],
    ["vmagent", 31, 35],
    ["collector", 0, 8],
    ["collector", 300, 50],
  ] as const) {
    void write(age, sender);
    assert.deepEqual([await heldAfter(pause), await heldAfter(1)], [age + pause, 0]);
  }
});

test("a retry that may have failed unseen is awaited anew, and nothing else is", async () => {
  const { entrance, write, heldAfter } = createEntrance(() =>
    Promise.reject(new NotReadyError("no")),
  );
  void write();
  await heldAfter(5);
  entrance.refuseAgain();
  assert.deepEqual([await heldAfter(6), await heldAfter(1)], [11, 0]);
  entrance.refuseAgain();
  assert.equal(await heldAfter(1), 0);
});

test("under overload the work goes on at full speed, is confirmed soon, and none is spent on refused requests", async () => {
  const work = { begun: 0, longestMillis: 0, untilMillis: 0 };
  // The shard set does one request after the other, in 50 ms each.
  const { entrance, clock, write, heldAfter } = createEntrance((timers) => {
    const nowMillis = clock.monotonicMillis();
    work.untilMillis = Math.max(work.untilMillis, nowMillis) + 50;
    work.longestMillis = Math.max(work.longestMillis, work.untilMillis - nowMillis);
    work.begun += 1;
    return sleep(timers, work.untilMillis - nowMillis);
  });
  const outcomes: boolean[] = [];
  for (let sender = 0; sender < 200; sender++)
    void (async () => {
      while (clock.monotonicMillis() < 20_000) outcomes.push(await write());
    })();
  await heldAfter(20);
  assert.equal(entrance.watermark.isOverloaded, true);
  await heldAfter(10);
  assert.equal(outcomes.filter(Boolean).length, work.begun);
  assert.ok(outcomes.includes(false) && work.begun >= 400, `${work.begun} of ${outcomes.length}`);
  assert.ok(work.longestMillis <= 600, String(work.longestMillis));
});

test("a shard set that is far away, but idle, gets many requests at a time", async () => {
  const { write, heldAfter } = createEntrance((timers) => sleep(timers, 100));
  const all = Promise.all(Array.from({ length: 100 }, () => write()));
  assert.equal(await heldAfter(0.8), 0);
  assert.ok((await all).every(Boolean));
});
