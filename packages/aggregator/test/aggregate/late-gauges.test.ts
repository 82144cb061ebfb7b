import assert from "node:assert/strict";
import { test } from "node:test";
import { Replicas } from "../replicas.ts";
import type { Given, Value } from "./harness.ts";
import { harnessOf } from "./passing-harness.ts";

/** The time at which the late pod's sample arrives. */
type Arrives = (at: number) => number;

/** Scrapes a punctual pod with the value 1 and a late one with 10, from 600 s to 3,000 s. */
function play(copies: Readonly<Record<string, Arrives>>, more = "") {
  const it = harnessOf(`rules: [{ match: x, without: [pod], interval: 1m, type: gauge${more} }]`);
  const times = Array.from({ length: 80 }, (_, step) => 610 + 30 * step);
  const results: Record<string, Value> = {};
  const causes = new Set<string>();
  for (const now of times) {
    Object.assign(results, it.close(now - 15));
    const late = Object.entries(copies).flatMap(([labels, arrives]) =>
      times.filter((at) => arrives(at) === now).map((at): Given => [`x{${labels}}`, at, 10]),
    );
    for (const cause of Object.keys(it.add([['x{pod="a"}', now, 1], ...late]))) causes.add(cause);
  }
  const stored = Object.entries({ ...results, ...it.passed })
    .map(([id, value]) => ({ id: id.split(" @")[0], at: Number(id.split(" @")[1]), value }))
    .toSorted((a, b) => a.at - b.at);
  const sumAt = (seconds: number): number => {
    const seen = stored.filter(({ at }) => at <= seconds && at > seconds - 300);
    const latest = new Map(seen.map(({ id, value }) => [id, value]));
    return latest.values().reduce<number>((sum, value) => sum + (Number(value) || 0), 0);
  };
  /** The values that `sum(x)` has between two times, in their order. */
  const sums = (from: number, to: number): readonly number[] =>
    Array.from({ length: to - from }, (_, at) => sumAt(from + at)).filter(
      (sum, at, all) => sum !== all[at - 1],
    );
  const counts = it.aggregation.binder.passed.counts(3_000_000);
  return {
    sums,
    passed: Object.keys(it.passed),
    causes: [...causes],
    counts: counts.map(({ cause, series }) => [cause, series]),
  };
}

const backlog =
  (from: number, to: number): Arrives =>
  (at) =>
    at >= from && at < to ? to : at;
const replica = (name: string) => `pod="b",prometheus_replica="${name}"`;

for (const delay of [120, 300, 600])
  test(`a gauge that is always ${delay} s late passes beside its punctual result`, () => {
    const { sums, causes, counts } = play({ 'pod="b"': (at) => at + delay });
    assert.deepEqual([sums(660, 2_300), causes, counts], [[11], [], [["late", 1]]]);
  });

test("a late gauge is counted again from its first punctual sample", () => {
  const { sums, counts } = play({ 'pod="b"': backlog(0, 1_510) });
  assert.deepEqual([sums(660, 2_900), counts], [[11], []]);
});

test("a short backlog passes nothing, since results have carried its series", () => {
  const { sums, passed } = play({ 'pod="b"': backlog(1_000, 1_240) });
  assert.deepEqual([sums(660, 2_900), passed], [[11], []]);
});

for (const [name, arrives] of [
  ["has a long backlog", backlog(1_000, 2_110)],
  ["becomes late for good", (at) => (at < 1_000 ? at : at + 600)],
] satisfies [string, Arrives][])
  test(`a counted gauge that ${name} passes only where results lack it`, () => {
    const { sums } = play({ 'pod="b"': arrives });
    // The first result that lacks it is at 1,320 s, and its next sample at 1,330 s.
    assert.deepEqual([sums(660, 1_320), sums(1_330, 2_300)], [[11], [11]]);
  });

test("a late copy does not pass while its twin is counted", () => {
  for (const arrives of [backlog(1_000, 2_110), (at: number) => at + 600]) {
    const { sums, passed } = play({ [replica("a")]: arrives, [replica("b")]: (at) => at });
    assert.deepEqual([sums(660, 2_900), passed], [[11], []]);
  }
});

test("both copies of a late pair pass, and count once when they are on time", () => {
  const arrives: Arrives = (at) => Math.max(at, Math.min(at + 600, 2_110));
  const { sums } = play({ [replica("a")]: arrives, [replica("b")]: arrives });
  assert.deepEqual([sums(660, 1_500), sums(2_160, 2_900)], [[21], [11]]);
});

for (const more of [", record: y", ", outputs: [avg]"])
  test(`a late gauge is rejected where passing cannot make up for it${more}`, () => {
    const { causes, counts } = play({ 'pod="b"': (at) => at + 600 }, more);
    assert.deepEqual([causes, counts], [["late"], []]);
  });

test("a late gauge reaches the receiver through a change of leader", async () => {
  const world = new Replicas();
  await world.setRules("rules: [{ match: x, without: [pod], interval: 1m, type: gauge }]");
  await world.wait(1_200);
  const a = await world.start("a");
  const b = await world.start("b");
  for (let step = 0; step < 12; step++) {
    if (step === 6) a.kill();
    await world.wait(30);
    const now = b.clock.wallMillis() / 1_000;
    const samples: Given[] = [
      ['x{pod="a"}', now, 1],
      ['x{pod="b"}', now - 600, 10],
    ];
    // Before the first window has closed, no sample is late.
    await world.settle(b.write(step < 2 ? samples.slice(0, 1) : samples));
  }
  await world.wait(20);
  const [late, sum] = ['x{pod="b"}', "x"].map((id) => [
    ...(world.received.get(id)?.values() ?? []),
  ]);
  assert.deepEqual(
    [late, new Set(sum), world.received.size],
    [Array.from({ length: 10 }, () => 10), new Set([1]), 2],
  );
});
