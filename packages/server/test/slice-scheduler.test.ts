import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock, Timers } from "@quorate/platform";
import { SliceScheduler, type SlicedTask } from "../src/services/slice-scheduler.ts";

const sliceBytes = 1_000_000;

/** Simulates slices that take time, and an event loop that the test advances. */
class Bench {
  readonly slices: SliceScheduler;
  now = 0;
  /** Names of tasks in the order of their slices. */
  log = "";
  readonly #immediates: (() => void)[] = [];

  constructor(maxHeldBytes?: number) {
    const clock: Clock = { monotonicMillis: () => this.now, wallMillis: () => this.now };
    const timer = { cancel: () => assert.fail("not expected") };
    const timers: Timers = {
      setImmediate: (callback) => {
        this.#immediates.push(callback);
        return timer;
      },
      setTimer: () => assert.fail("no task waits for a time"),
    };
    this.slices = new SliceScheduler(clock, timers, maxHeldBytes);
  }

  /** Ends a turn of the event loop. Returns whose slices ran in it. */
  turn(): string {
    this.log = "";
    const callbacks = this.#immediates.splice(0);
    assert.ok(callbacks.length <= 1, "all share one chain of turns");
    for (const callback of callbacks) callback();
    return this.log;
  }
}

/** A task with slices of a few milliseconds, each of which adds bytes to a response. */
class Task implements SlicedTask {
  heldBytes: number | undefined;
  isCancelled = false;
  readonly #bench: Bench;
  readonly #name: string;
  readonly #millis: number;
  readonly #bytes: number;
  #left: number;

  constructor(
    bench: Bench,
    name: string,
    { slices = 3, millis = 4, isHolding = false, bytes = sliceBytes } = {},
  ) {
    this.#bench = bench;
    this.#name = name;
    this.#millis = millis;
    this.#bytes = bytes;
    this.#left = slices;
    if (isHolding) this.heldBytes = 0;
  }

  runSlice(): boolean {
    assert.ok(this.#left > 0 && !this.isCancelled);
    this.#bench.log += this.#name;
    this.#bench.now += this.#millis;
    this.#left -= 1;
    if (this.heldBytes !== undefined) this.heldBytes += this.#bytes;
    return this.#left > 0;
  }
}

test("tasks run in rotation, for 10 ms in each turn of the event loop", () => {
  const bench = new Bench();
  for (const name of "abcde") bench.slices.add(new Task(bench, name));
  const turns = Array.from({ length: 6 }, () => bench.turn());
  assert.deepEqual(turns, ["abc", "dea", "bcd", "eab", "cde", ""]);
});

test("a single task runs one slice a turn, the first at once", () => {
  const bench = new Bench();
  bench.slices.begin(new Task(bench, "a", { millis: 0 }));
  assert.equal(bench.log, "a");
  assert.deepEqual([bench.turn(), bench.turn(), bench.turn()], ["a", "a", ""]);
  bench.slices.begin(new Task(bench, "b", { slices: 1 }));
  assert.equal(bench.log, "b");
  assert.equal(bench.turn(), "", "nothing is left to carry on");
});

test("a task that is added again while it waits does not run twice", () => {
  const bench = new Bench();
  const task = new Task(bench, "a", { millis: 0 });
  bench.slices.add(task);
  bench.slices.add(task);
  assert.deepEqual([bench.turn(), bench.turn(), bench.turn(), bench.turn()], ["a", "a", "a", ""]);
});

test("a task of a cancelled call is removed, and its memory is no longer counted", () => {
  const bench = new Bench(sliceBytes);
  const task = new Task(bench, "a", { isHolding: true });
  bench.slices.begin(task);
  assert.ok(bench.slices.isFull);
  task.isCancelled = true;
  assert.equal(bench.turn(), "");
  assert.ok(!bench.slices.isFull);
});

test("while responses hold too much, only one task continues, and those that hold nothing", () => {
  const bench = new Bench(3 * sliceBytes);
  const options = { millis: 0, isHolding: true };
  for (const name of "abc") bench.slices.add(new Task(bench, name, options));
  bench.slices.add(new Task(bench, "x", { millis: 0, slices: 5 }));
  const turns = Array.from({ length: 6 }, () => bench.turn());
  // `a` ends in the third turn. That makes room for a slice of `b`; `c` is the next to go on alone.
  assert.deepEqual(turns, ["abcx", "ax", "abcx", "cx", "bx", ""]);
  assert.ok(!bench.slices.isFull);
});

test("a short list waits for no long one", () => {
  const bench = new Bench(sliceBytes);
  const options = { millis: 0, isHolding: true };
  for (const name of "ab") bench.slices.begin(new Task(bench, name, options));
  bench.slices.begin(new Task(bench, "s", { ...options, bytes: 100_000 }));
  assert.deepEqual([bench.turn(), bench.turn()], ["as", "abs"]);
});
