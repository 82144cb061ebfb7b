import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "./harness.ts";

const of = (rule: string) => new Harness(`rules: [{ match: x, by: [], record: r, ${rule} }]`);

test("the labels of a series are read once, however many samples and windows it has", (t) => {
  const it = of("outputs: [count_series]");
  it.add([['x{pod="1"}', 10, 1]]);
  const read = t.mock.method(it.aggregation.table.index, "read");
  for (let at = 20; at < 180; at += 10) it.add([['x{pod="1"}', at, 1]]);
  assert.deepEqual(it.close(180), { "r @60": 1, "r @120": 1, "r @180": 1 });
  assert.equal(read.mock.callCount(), 0);
});

test("a series in a row that was freed is not taken for the one before it", () => {
  const it = of("outputs: [count_series]");
  const { aggregation } = it;
  it.add([
    ['x{pod="1"}', 10, 1],
    ['x{pod="1"}', 20, "stale"],
  ]);
  for (const _ of aggregation.forget(0, 30_000));
  assert.equal(aggregation.seriesCount, 0);
  it.add([['x{pod="2"}', 40, 1]]);
  assert.equal(aggregation.table.index.end, 1);
  assert.deepEqual(it.close(60), { "r @60": 2 });
});

test("the output of a bucket is looked up once, and again after it was forgotten", (t) => {
  const it = of("outputs: [histogram_bucket]");
  const { aggregation } = it;
  const bucket = "r{vmrange=8.799e-01...1.000e+00}";
  it.add([["x", 10, 1]]);
  it.close(60);
  const obtain = t.mock.method(aggregation.outputs, "obtain");
  it.add([["x", 70, 1]]);
  assert.deepEqual(it.close(120), { [`${bucket} @120`]: 2 });
  assert.equal(obtain.mock.callCount(), 0);

  it.close(7_200);
  for (const _ of aggregation.outputs.forget(3_600_000, 3_600_000));
  assert.equal(aggregation.outputCounts.get("r"), undefined);
  it.add([["x", 7_210, 1]]);
  assert.equal(it.close(7_260)[`${bucket} @7260`], 1);
});
