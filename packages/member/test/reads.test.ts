/** Reads: the rounds that confirm them, and the turns of the event loop that serve them. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import type { Clock, Timers } from "@quorate/platform";
import { testDataDirectory } from "../../../test/support/platform/index.ts";
import { noopMemberMeter } from "../../../test/support/noop-member-meter.ts";
import { ListenedRead, ReadQueue, type QueuedRead } from "../src/reads/read-queue.ts";
import { playSteps } from "./support/play-steps.ts";

testDataDirectory(join(import.meta.dirname, "testdata/read-queue"), () => {
  const events: string[] = [];
  let now = 0;
  let applied = 0;
  const queue = new ReadQueue(
    {
      clock: { monotonicMillis: () => now, wallMillis: () => now },
      timers: { setImmediate: () => assert.fail("not expected") },
      timing: { requestTimeoutMillis: 1_000 },
      limits: { readsMax: 3 },
      meter: {
        ...noopMemberMeter,
        readsFailed: { add: (count = 1) => events.push(`failed ${count}`) },
        slowReads: { add: () => events.push("slow") },
      },
    },
    () => applied,
  );
  const steps: Readonly<Record<string, (first: string, second: string) => void>> = {
    read: (name) => {
      const end = (failure = "served"): unknown => events.push(`${name}: ${failure}`);
      queue.add(now, new ListenedRead(end));
    },
    start: () => {
      const id = queue.startRound();
      events.push(id === undefined ? "no round" : `round ${id}`);
    },
    confirm: (id, index) => queue.confirm(Number(id), Number(index)),
    abandon: (id) => queue.abandon(Number(id)),
    applied: (index) => {
      applied = Number(index);
      queue.serve();
    },
    advance: (millis) => queue.tick((now += Number(millis))),
    close: () => queue.close(),
  };
  return ({ input }) => `${playSteps(input, steps, events)}waiting=${queue.size}`;
});

/** Reads that take time, in turns of an event loop that are ended by hand. */
class Bench {
  readonly queue: ReadQueue;
  now = 0;
  /** Numbers of reads, in the order in which they ended. */
  readonly settled: number[] = [];
  slices = 0;
  refused = 0;
  appliedIndex: number | undefined = 1;
  #asked = 0;
  readonly #immediates: (() => void)[] = [];

  constructor() {
    const clock: Clock = { monotonicMillis: () => this.now, wallMillis: () => this.now };
    const timers: Pick<Timers, "setImmediate"> = {
      setImmediate: (callback) => {
        this.#immediates.push(callback);
        return { cancel: () => assert.fail("not expected") };
      },
    };
    const readsFailed = { add: (count = 1) => (this.refused += count) };
    this.queue = new ReadQueue(
      {
        clock,
        timers,
        timing: { requestTimeoutMillis: 1e6 },
        limits: { readsMax: 5_000 },
        meter: { ...noopMemberMeter, readsFailed },
      },
      () => {
        this.slices += 1;
        return this.appliedIndex;
      },
    );
  }

  /** Confirms a round of reads at index 1, each of which takes `millis`. */
  confirm(count: number, millis: number, isLong: boolean): void {
    for (let index = 0; index < count; index += 1) this.queue.add(0, this.#read(millis, isLong));
    this.queue.confirm(this.queue.startRound() ?? assert.fail("no round"), 1);
    this.queue.serve();
  }

  /** Ends a turn of the event loop. */
  turn(): void {
    for (const callback of this.#immediates.splice(0)) callback();
  }

  #read(millis: number, isLong: boolean): QueuedRead {
    const number = this.#asked++;
    const settle = (): void => {
      this.settled.push(number);
      this.now += millis;
    };
    return { deadlineMillis: 0, isLong, settle };
  }
}

test("ReadQueue serves one slice a turn, in order, while more reads arrive", () => {
  const bench = new Bench();
  bench.confirm(4_000, 0.5, true);
  let turns = 1;
  for (; bench.queue.size > 0; turns += 1) {
    assert.ok(turns < 1_000, "the backlog falls");
    const before = { now: bench.now, slices: bench.slices };
    bench.turn();
    if (turns < 100) bench.confirm(5, 0.5, true);
    // Entries are applied.
    for (let slice = 0; slice < 3; slice += 1) bench.queue.serve();
    assert.ok(bench.now - before.now <= 10, `turn ${turns} took ${bench.now - before.now} ms`);
    assert.ok(bench.slices - before.slices <= 1 || bench.queue.size === 0);
  }
  assert.deepEqual(
    bench.settled,
    Array.from({ length: 4_000 + 99 * 5 }, (_, index) => index),
  );
  assert.equal(turns, 225, "no turn is idle while reads wait");
  bench.slices = 0;
  bench.turn();
  assert.equal(bench.slices, 0, "nothing is left to carry on");
});

test("ReadQueue checks the time after each long read, and every few short ones", () => {
  for (const [isLong, count] of [
    [true, 2],
    [false, 16],
  ] as const) {
    const bench = new Bench();
    bench.confirm(40, 6, isLong);
    assert.equal(bench.settled.length, count);
  }
  const bench = new Bench();
  bench.appliedIndex = 0;
  for (let round = 0; round < 100; round += 1) bench.confirm(1, 6, true);
  bench.appliedIndex = 1;
  bench.queue.serve();
  assert.equal(bench.settled.length, 2, "over many short rounds, too");
});

test("ReadQueue serves nothing while the state is being replaced, and then continues", () => {
  const bench = new Bench();
  bench.confirm(40, 6, true);
  bench.appliedIndex = undefined;
  bench.turn();
  assert.equal(bench.settled.length, 2);
  bench.appliedIndex = 1;
  bench.queue.serve();
  bench.turn();
  assert.equal(bench.settled.length, 6);
});
