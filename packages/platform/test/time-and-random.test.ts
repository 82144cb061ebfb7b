/** Time and randomness, real and simulated. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { NodeClock, NodeRandom, NodeTimers, type Random, within } from "../src/index.ts";
import {
  SeededRandom,
  SimClock,
  SimScheduler,
  SimTimers,
} from "../../../test/support/sim/index.ts";
import { describeTimers } from "../../../test/support/platform/index.ts";

describeTimers("NodeTimers", () => {
  const timers = new NodeTimers();
  const pass = (millis: number): Promise<void> =>
    new Promise((resolve) => timers.setTimer(millis, resolve));
  return { clock: new NodeClock(), timers, pass };
});

describeTimers("SimTimers", () => {
  const scheduler = new SimScheduler();
  const pass = (millis: number): Promise<void> => scheduler.advanceAndDrain(millis);
  return { clock: new SimClock(scheduler), timers: new SimTimers(scheduler), pass };
});

describe("NodeTimers", () => {
  test("a delay longer than the longest part is the sum of its parts (C50)", async () => {
    const clock = new NodeClock();
    const timers = new NodeTimers(4);
    const begin = clock.monotonicMillis();
    await new Promise<void>((resolve) => timers.setTimer(25, resolve));
    assert.ok(clock.monotonicMillis() - begin >= 25);
  });

  test("cancel stops a timer in a later part (C50)", async () => {
    const countTimeouts = (): number =>
      process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
    const before = countTimeouts();
    const timers = new NodeTimers(4);
    const long = timers.setTimer(86_400_000, () => undefined);
    await new Promise<void>((resolve) => timers.setTimer(30, resolve));
    assert.equal(countTimeouts(), before + 1);
    long.cancel();
    assert.equal(countTimeouts(), before);
  });
});

describe("SimScheduler", () => {
  test("advance runs events in order of time, then of scheduling", () => {
    const scheduler = new SimScheduler();
    const order: string[] = [];
    scheduler.schedule(10, () => {
      order.push(`a@${scheduler.nowMillis}`);
      scheduler.schedule(0, () => order.push(`nested@${scheduler.nowMillis}`));
    });
    scheduler.schedule(5, () => order.push(`b@${scheduler.nowMillis}`));
    scheduler.schedule(10, () => order.push(`c@${scheduler.nowMillis}`));
    scheduler.advance(10);
    assert.deepEqual(order, ["b@5", "a@10", "c@10", "nested@10"]);
    assert.equal(scheduler.nowMillis, 10);
    assert.equal(scheduler.step(), false);
  });

  test("a thousand events in random order come out sorted", () => {
    const scheduler = new SimScheduler();
    const seen: number[] = [];
    for (let i = 0; i < 1000; i++) {
      const timer = scheduler.schedule((i * 7919) % 1009, () => seen.push(scheduler.nowMillis));
      if (i % 3 === 0) timer.cancel();
    }
    assert.equal(scheduler.pending, 666);
    while (scheduler.step());
    assert.equal(seen.length, 666);
    assert.deepEqual(
      seen,
      seen.toSorted((a, b) => a - b),
    );
  });
});

describe("SimClock", () => {
  test("drift stretches timers and the wall jumps alone (B13)", () => {
    const scheduler = new SimScheduler();
    const clock = new SimClock(scheduler, { rate: 2, wallMillis: 1_000 });
    let firedAt = 0;
    new SimTimers(scheduler, clock).setTimer(10, () => (firedAt = clock.monotonicMillis()));
    scheduler.advance(5);
    assert.equal(firedAt, 10);
    clock.jumpWall(-3_600_000);
    assert.equal(clock.monotonicMillis(), 10);
    assert.equal(clock.wallMillis(), 1_010 - 3_600_000);
  });
});

describe("SimTimers", () => {
  test("cancelAll silences a dead process", () => {
    const scheduler = new SimScheduler();
    const timers = new SimTimers(scheduler);
    let fired = 0;
    timers.setTimer(1, () => fired++);
    timers.setImmediate(() => fired++);
    timers.cancelAll();
    scheduler.advance(10);
    assert.equal(fired, 0);
  });
});

const sources: readonly (readonly [string, () => Random])[] = [
  ["NodeRandom", () => new NodeRandom()],
  ["SeededRandom", () => new SeededRandom(42n)],
];

for (const [name, create] of sources) {
  describe(`${name} as Random`, () => {
    test("nextInt covers its range evenly and nothing else", () => {
      const random = create();
      const counts = new Array<number>(7).fill(0);
      for (let i = 0; i < 7_000; i++) {
        const value = random.nextInt(7);
        counts[value] = (counts[value] ?? NaN) + 1;
      }
      // Seven standard deviations: 1,000 +- 205.
      for (const count of counts) assert.ok(Math.abs(count - 1_000) < 205, String(counts));
    });

    test("nextInt takes 1 and 2^32, and refuses what lies beyond", () => {
      const random = create();
      assert.equal(random.nextInt(1), 0);
      let highest = 0;
      for (let i = 0; i < 100; i++) highest = Math.max(highest, random.nextInt(2 ** 32));
      assert.ok(highest > 2 ** 31 && highest < 2 ** 32);
      for (const bound of [0, -1, 1.5, 2 ** 32 + 1, NaN]) {
        assert.throws(() => random.nextInt(bound), RangeError);
      }
    });

    test("nextBigUint64 uses all 64 bits", () => {
      const random = create();
      let ones = 0n;
      let zeros = 0n;
      for (let i = 0; i < 100; i++) {
        const value = random.nextBigUint64();
        assert.ok(value >= 0n && value < 1n << 64n);
        ones |= value;
        zeros |= ~value & ((1n << 64n) - 1n);
      }
      assert.equal(ones, (1n << 64n) - 1n);
      assert.equal(zeros, (1n << 64n) - 1n);
    });
  });
}

describe("SeededRandom", () => {
  const draw = (random: SeededRandom): readonly number[] =>
    Array.from({ length: 5 }, () => random.nextInt(1000));

  test("the same seed repeats, another differs", () => {
    assert.deepEqual(draw(new SeededRandom(1n)), draw(new SeededRandom(1n)));
    assert.notDeepEqual(draw(new SeededRandom(1n)), draw(new SeededRandom(2n)));
    assert.notDeepEqual(draw(new SeededRandom(0n)), [0, 0, 0, 0, 0]);
  });

  test("numbers of a seed never change: a failing seed stays a failing seed", () => {
    assert.deepEqual(draw(new SeededRandom(123n)), [108, 40, 508, 729, 199]);
  });

  test("split streams depend on the name, not on what was drawn before (D2)", () => {
    const parent = new SeededRandom(9n);
    const before = draw(parent.split("disk"));
    parent.nextInt(10);
    assert.deepEqual(draw(parent.split("disk")), before);
    assert.notDeepEqual(draw(parent.split("net")), before);
    assert.notDeepEqual(draw(parent.split("disk").split("disk")), before);
  });

  test("shuffle keeps the items, pick takes one of them, between includes both ends", () => {
    const random = new SeededRandom(5n);
    const items = [1, 2, 3, 4, 5, 6, 7, 8];
    const shuffled = random.shuffle([...items]);
    assert.notDeepEqual(shuffled, items);
    assert.deepEqual(shuffled.toSorted(), items);
    const seen = new Set<number>();
    for (let i = 0; i < 200; i++) seen.add(random.between(3, 5));
    assert.deepEqual([...seen].sort(), [3, 4, 5]);
    assert.ok(items.includes(random.pick(items)));
    assert.throws(() => random.pick([]), RangeError);
    assert.equal(random.nextBytes(9).length, 9);
    assert.equal(random.chance(0), false);
    assert.equal(random.chance(1), true);
  });
});

test("within ends with the work, the limit or the signal, and leaves no timer", async () => {
  const scheduler = new SimScheduler();
  const timers = new SimTimers(scheduler);
  const never = Promise.withResolvers<void>().promise;
  assert.equal(await within(timers, 10, Promise.resolve(7)), 7);
  await assert.rejects(within(timers, 10, Promise.reject(new Error("failed"))), /failed/);
  assert.equal(await within(timers, 10, Promise.resolve(7), AbortSignal.abort()), undefined);
  const controller = new AbortController();
  const aborted = within(timers, 10, never, controller.signal);
  controller.abort();
  assert.equal(await aborted, undefined);
  assert.equal(scheduler.nextEventMillis(), undefined);
  const late = within(timers, 10, never);
  scheduler.advance(11);
  assert.equal(await late, undefined);
});
