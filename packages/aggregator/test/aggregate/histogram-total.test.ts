import assert from "node:assert/strict";
import { test } from "node:test";
import type { NativeHistogram } from "@quorate/samples";
import { custom, observe } from "../../../samples/test/observe.ts";
import { type Given, Harness } from "./harness.ts";

const rules = "rules: [{ match: x, without: [pod], interval: 10s }]";

type Layout = (values: readonly number[]) => NativeHistogram;
const fine: Layout = (values) => observe(values, { schema: 5 });
const coarse: Layout = (values) => observe(values, { schema: 0 });
const threes = (count: number): number[] => Array.from({ length: count }, () => 3);

/** The samples of a pod, one in each window, that has observed the value 3 so many times. */
function scrapes(pod: string, layout: Layout, counts: readonly number[]): Given[] {
  return counts.map((count, at) => [`x{pod="${pod}"}`, 5 + 10 * at, layout(threes(count))]);
}

/** The results of the first windows, with a checkpoint after each, and how many were adjusted. */
function run(samples: readonly Given[], windows: number, text = rules) {
  const it = new Harness(text);
  const results: Record<string, NativeHistogram> = {};
  const adjusted: Record<string, number> = {};
  it.add(samples);
  for (let window = 1; window <= windows; window++) {
    it.restart();
    for (const [key, value] of Object.entries(it.close(10 * window))) {
      assert.ok(typeof value === "object");
      results[key.replace(/.*@/, "")] = value;
    }
    for (const [cause, count] of Object.entries(it.aggregation.adjustedHistograms))
      if (count > 0) adjusted[cause] = (adjusted[cause] ?? 0) + count;
  }
  return { results, adjusted };
}

test("a total restarts from 0 with finer buckets once its coarse input is idle", () => {
  const samples = [...scrapes("a", fine, [0, 1, 2, 3]), ...scrapes("b", coarse, [0, 4, 4, 4])];
  for (const ordered of [samples, [...samples.slice(4), ...samples.slice(0, 4)]]) {
    const { results, adjusted } = run(ordered, 4);
    assert.deepEqual(
      [20, 20.001, 30, 40].map((at) => results[at]),
      [coarse(threes(5)), fine([]), fine([3]), fine([3, 3])],
    );
    assert.deepEqual(adjusted, { restart: 1 });
  }
});

test("a total whose inputs change their resolution all the time restarts once in ten windows", () => {
  const deltas = Array.from({ length: 14 }, (_, at): Given => {
    return ["x", 5 + 10 * at, { ...(at % 2 === 0 ? coarse : fine)([3]), kind: "delta" }];
  });
  const starts = Object.keys(run(deltas, 14).results).filter((at) => at.endsWith(".001"));
  assert.deepEqual(starts, ["0.001", "10.001", "110.001"]);
});

test("a total does not restart after a gap, where its starting value would make a spike", () => {
  const samples: Given[] = [
    ...scrapes("a", coarse, [0, 1, 2, 3]),
    ['x{pod="a"}', 75, fine(threes(2))],
    ['x{pod="a"}', 85, fine(threes(3))],
  ];
  const { results } = run(samples, 9);
  assert.deepEqual(
    [70.001, 80, 80.001, 90].map((at) => results[at]),
    [undefined, coarse(threes(5)), fine([]), fine([3])],
  );
});

test("custom buckets are summed at their common bounds, and regain the others", () => {
  const [many, few] = [
    [1, 2, 4, 8],
    [2, 8],
  ] as const;
  const { results } = run(
    [
      ...scrapes("a", (values) => custom(values, many), [0, 1, 2]),
      ...scrapes("b", (values) => custom(values, few), [0, 4, 4]),
    ],
    3,
  );
  assert.deepEqual(
    [20, 20.001, 30].map((at) => results[at]),
    [custom(threes(5), few), custom([], many), custom([3], many)],
  );
});

test("custom buckets are left out and counted while other inputs have exponential ones", () => {
  const bounded: Layout = (values) => custom(values, [2, 4]);
  const { results, adjusted } = run(
    [...scrapes("a", bounded, [0, 1, 2, 3]), ...scrapes("b", fine, [0, 0, 4, 4])],
    4,
  );
  assert.deepEqual(
    [20, 20.001, 30, 30.001, 40].map((at) => results[at]),
    [bounded([3]), fine([]), fine(threes(4)), bounded([]), bounded([3])],
  );
  assert.deepEqual(adjusted, { mixed_buckets: 1, restart: 2 });
});

test("a result with more than 1,024 buckets gets half the resolution", () => {
  // Each value is in the middle of a bucket of its own.
  const values = Array.from({ length: 1_200 }, (_, at) => 2 ** ((at + 0.5) / 32));
  const delta = (at: number, part: number[]): Given => ["x", at, { ...fine(part), kind: "delta" }];
  const halved = observe(values, { schema: 4 }).positive;
  const total = run([delta(5, values.slice(0, 600)), delta(15, values.slice(600))], 2);
  assert.deepEqual([total.results[10]?.schema, total.results[20]?.positive], [5, halved]);
  const increase = run([delta(5, values)], 1, rules.replace("}", ", outputs: [increase] }"));
  assert.deepEqual(increase.results[10]?.positive, halved);
  for (const { adjusted } of [total, increase]) assert.deepEqual(adjusted, { bucket_limit: 1 });
});
