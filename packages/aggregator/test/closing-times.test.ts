import assert from "node:assert/strict";
import { test } from "node:test";
import { ClosingTimes } from "../src/pipeline/closing-times.ts";
import { SteadyClock } from "../src/pipeline/steady-clock.ts";

const start = 1_800_000_000;

/** A `ClosingTimes` with a lateness of 10 s, whose wall clock is off by `wrongBy` seconds. */
function createTimes(wrongBy = 0) {
  const clock = { now: 0, wrongBy };
  const steady = new SteadyClock({
    monotonicMillis: () => clock.now * 1_000,
    wallMillis: () => (start + clock.now + clock.wrongBy) * 1_000,
  });
  const times = new ClosingTimes(10_000, steady);
  /**
   * Advances time, while each sender writes a sample a second that is ahead by what its function
   * returns.
   *
   * @returns How many seconds window closing lagged behind the true time: the minimum and the last
   *   value.
   */
  const run = (seconds: number, senders: Record<string, (second: number) => number>) => {
    const lags = Array.from({ length: seconds }, (_, second) => {
      clock.now += 1;
      for (const [source, aheadOf] of Object.entries(senders)) {
        const newestMillis = (start + clock.now + aheadOf(second)) * 1_000;
        steady.observe(newestMillis, 1);
        times.received(source, newestMillis);
      }
      return start + clock.now - times.closableMillis() / 1_000;
    });
    return [Math.min(...lags), lags.at(-1)];
  };
  return { clock, run, times };
}

const sound = { a: () => 0 };

test("after an interruption, windows wait until senders have caught up", () => {
  const { clock, run, times } = createTimes();
  assert.deepEqual(run(20, sound), [10, 10]);
  clock.now += 300;
  // Windows stay open for over a minute, because some senders back off that long between retries.
  assert.deepEqual(run(65, sound), [Infinity, Infinity]);
  assert.deepEqual(run(100, { ...sound, b: (second) => -300 + 2 * second }), [112, 112]);
  assert.equal(times.reason, "b catches up");
  assert.deepEqual(run(1, { ...sound, b: () => 0 }), [10, 10]);
});

test("no window waits for a backlog of closed windows, and its sender is named", () => {
  const { run, times } = createTimes();
  run(20, sound);
  for (let behind = 1_800; behind > 0; behind -= 3) {
    assert.deepEqual(run(1, { ...sound, b: () => -behind }), [10, 10]);
    if (behind !== 900) continue;
    assert.deepEqual(times.lateSenders, [{ sender: "b", behindSeconds: 900 }]);
    times.hold({ source: "b", oldestMillis: times.nowMillis - 900_000, isWaiting: true });
  }
});

test("a late sender is named for half a minute, also if others with its address are on time", () => {
  const { run, times } = createTimes();
  run(20, sound);
  times.received("a", times.nowMillis - 60_000);
  run(30, sound);
  assert.deepEqual(times.lateSenders, [{ sender: "a", behindSeconds: 60 }]);
  run(1, sound);
  assert.deepEqual(times.lateSenders, []);
});

test("no window closes early that ends after the last sample of senders that are cut off", () => {
  const { run, times } = createTimes();
  for (let second = 0; second < 70; second++) {
    run(1, sound);
    times.observeDelay(times.nowMillis - 1_000);
  }
  const lastMillis = times.nowMillis;
  assert.equal(times.earlyMillis(), lastMillis - 1_700);
  run(4, {});
  assert.equal(times.earlyMillis(), lastMillis);
});

const held = { source: "a", oldestMillis: (start + 20) * 1_000 };

test("windows wait for a request that a router holds, and for its retry if the router dies", () => {
  const { run, times } = createTimes();
  run(25, sound);
  assert.equal(times.reason, undefined);
  for (let second = 1; second <= 5; second++) {
    times.hold({ ...held, isWaiting: true });
    assert.deepEqual(run(1, sound), [15 + second, 15 + second]);
  }
  assert.deepEqual(run(5, sound), [21, 25]);
  assert.deepEqual([run(1, sound), times.reason], [[10, 10], undefined]);
});

test("a request that is slow for a moment delays no window, and ends no wait for a refused one", () => {
  const { run, times } = createTimes();
  run(24, sound);
  times.hold({ ...held, isWaiting: true });
  assert.deepEqual(run(7, sound), [10, 10]);
  const next = { ...held, oldestMillis: times.nowMillis };
  times.hold(next);
  times.hold({ ...next, isWaiting: true });
  assert.deepEqual(run(6, sound), [11, 16]);
});

test("after a follower falls silent, its senders get one lateness to retry, which no repeat extends", () => {
  const { run, times } = createTimes();
  run(20, sound);
  for (let second = 0; second < 9; second++) {
    times.interrupt();
    assert.deepEqual(run(1, sound), [Infinity, Infinity]);
  }
  assert.equal(times.reason, "senders get time to retry after an interruption");
  assert.deepEqual(run(1, sound), [10, 10]);
});

test("a follower that comes to lead waits only as long as its leader would have", () => {
  for (const [ageMillis, lag] of [
    [20_000, 10],
    [2_000, Infinity],
  ] as const) {
    const { clock, run, times } = createTimes();
    clock.now += 300;
    times.follow({ ageMillis, lengthMillis: 10_000 });
    assert.deepEqual(times.waking, { ageMillis, lengthMillis: 10_000 });
    assert.deepEqual(run(7, sound), [lag, lag]);
    assert.deepEqual(run(1, sound), [10, 10]);
  }
});

test("new samples from the same address do not end the wait for a request that a router has refused", () => {
  const { run, times } = createTimes();
  run(20, sound);
  times.hold(held);
  assert.deepEqual(run(6, sound), [11, 16]);
  assert.equal(times.reason, "a router has not confirmed samples of a");
  assert.deepEqual(run(1, sound), [10, 10]);
});

test("after long refusals, windows wait as long again for senders that back off", () => {
  const { run, times } = createTimes();
  run(20, sound);
  for (let second = 0; second < 40; second++) {
    times.hold(held);
    run(1, sound);
  }
  assert.equal(run(40, sound).at(-1), 90);
  assert.equal(run(5, sound).at(-1), 10);
});

test("windows wait while all routers are silent, and then for the senders", () => {
  const { run, times } = createTimes();
  run(20, sound);
  times.heardFrom("router");
  assert.deepEqual(run(4, {}), [11, 14]);
  assert.deepEqual(run(4, {}), [15, Infinity]);
  times.heardFrom("router");
  assert.deepEqual(run(3, sound), [Infinity, Infinity]);
  times.heardFrom("sender");
  assert.deepEqual(run(10, sound), [10, 10]);
});

test("after a short silence of all routers, the first one back does not speak for the others", () => {
  const { run, times } = createTimes();
  const beat = () => (times.heardFrom("router"), run(1, {}).at(-1));
  run(20, sound);
  assert.deepEqual([beat(), beat(), run(3, {}).at(-1)], [11, 11, 14]);
  assert.deepEqual([beat(), beat(), beat(), beat()], [15, 16, 17, 11]);
});

test("a replica that has copied a routed state waits for routers that it has never heard", () => {
  const { run, times } = createTimes();
  times.restored(0, start * 1_000, true);
  assert.deepEqual([run(60, {}).at(-1), times.reason], [Infinity, "all routers are silent"]);
});

test("while all senders are silent, windows wait for twenty latenesses", () => {
  const { run } = createTimes();
  run(70, sound);
  assert.deepEqual(run(60, {}), [10, 60]);
  assert.deepEqual(run(30, { a: (second) => Math.min(0, -60 + 3 * second) }).at(-1), 10);
  assert.equal(run(200, {}).at(-1), 200);
  assert.equal(run(1, {}).at(-1), 10);
});

test("one long pause, as in a failover, does not hide the next silence", () => {
  const { run } = createTimes();
  for (const pause of [...Array.from({ length: 20 }, () => 4), 7, 4]) {
    run(pause - 1, {});
    run(1, sound);
  }
  assert.deepEqual(run(12, {}), [10, 12]);
});

test("after a silence, windows wait for a retried request that is a little older than the last one", () => {
  const { run, times } = createTimes();
  run(70, sound);
  run(50, {});
  assert.deepEqual([run(1, { a: () => -53 }), times.reason], [[63, 63], "a catches up"]);
});

test("a sender with a wrong clock neither delays windows nor closes them early", () => {
  const { run } = createTimes();
  run(20, sound);
  const senders = { ...sound, behind: (second: number) => -300 - (second % 5), ahead: () => 500 };
  for (let second = 0; second < 60; second++) assert.deepEqual(run(1, senders), [10, 10]);
});

test("the time that samples need does not add to the lateness", () => {
  assert.deepEqual(createTimes().run(20, { a: () => -1.5 }), [10, 10]);
});

test("a step of our clock is not followed while senders disagree", () => {
  const { clock, run } = createTimes();
  run(20, sound);
  for (clock.wrongBy of [3_660, -3_660, 0]) assert.deepEqual(run(1_000, sound), [10, 10]);
});

test("a clock that is wrong from the start closes no window early, and its correction is followed", () => {
  for (const [wrongBy, lag] of [
    [3_600, 10],
    [-200, 210],
  ] as const) {
    const { clock, run } = createTimes(wrongBy);
    assert.deepEqual(run(60, sound), [lag, lag]);
    clock.wrongBy = 0;
    assert.deepEqual(run(20, sound), [10, 10]);
  }
});

test("a clock that runs fast closes no window early", () => {
  const { run } = createTimes();
  // Seen from our fast clock, the sender falls behind by one second in twenty.
  assert.deepEqual(run(1_001, { a: (second) => -second / 20 }).at(-1), 60);
});
