import assert from "node:assert/strict";
import { test } from "node:test";
import { getHeapStatistics } from "node:v8";
import { capacityOf, countEnded, defaultMaxSeries, roomOfProcess } from "../src/capacity.ts";
import { Harness } from "./aggregate/harness.ts";

const roomOf = (memoryMebibytes: number, heapMebibytes = 4_096) => ({
  memoryBytes: memoryMebibytes * 2 ** 20,
  heapBytes: heapMebibytes * 2 ** 20,
});
const oneToOne = { series: 50_000, outputs: 50_000, indexFullness: 0.002 };

test("the capacity is the lowest of --max-series, the memory, the heap and the index", () => {
  assert.deepEqual(capacityOf(2e6, roomOf(1_024)), { limit: "max-series", series: 2e6 });
  assert.equal(capacityOf(2e6, roomOf(512)).limit, "memory");
  assert.equal(capacityOf(2e6, roomOf(16_384, 2_048), oneToOne).limit, "heap");
  assert.equal(capacityOf(5e7, roomOf(65_536)).limit, "index");
  const longLabels = { series: 100_000, outputs: 0, indexFullness: 0.5 };
  assert.deepEqual(capacityOf(2e6, roomOf(8_192), longLabels), { limit: "index", series: 200_000 });
});

test("an instance's own outputs count, unless it has too few series to tell", () => {
  const atStart = capacityOf(2e6, roomOf(512));
  assert.ok(capacityOf(2e6, roomOf(512), oneToOne).series < atStart.series / 5);
  for (const series of [0, 3])
    assert.deepEqual(capacityOf(2e6, roomOf(512), { ...oneToOne, series }), atStart);
});

test("the default of --max-series follows the memory, and leaves room", () => {
  const rooms = [256, 1_024, 4_096].map((mebibytes) => roomOf(mebibytes));
  assert.deepEqual(rooms.map(defaultMaxSeries), [135_000, 1_950_000, 9_500_000]);
  for (const room of rooms)
    assert.equal(capacityOf(defaultMaxSeries(room), room).limit, "max-series");
});

test("a small container still has room for a few series", () => {
  assert.ok(capacityOf(2e6, roomOf(192)).series > 10_000);
});

test("a small heap has room for what was seen to fit", () => {
  // With --max-old-space-size=128, an instance held 20,000 such series in 66 MB.
  assert.ok(capacityOf(2e6, roomOf(8_192, 128), oneToOne).series > 20_000);
});

test("a heap that a flag limits has no room for what was seen to end an instance", () => {
  const flags = '--max-old-space-size=4096 --expose-gc --max_old_space_size="256"';
  const { heapBytes } = roomOfProcess(1, flags);
  const fiveToOne = { ...oneToOne, outputs: 10_000 };
  // An instance on Node 24 ran out of heap at 560,000 such series.
  assert.ok(capacityOf(2e6, { ...roomOf(8_192), heapBytes }, fiveToOne).series < 560_000);
  assert.equal(roomOfProcess().heapBytes, getHeapStatistics().heap_size_limit);
});

test("the series that have ended are estimated from a sample", () => {
  const it = new Harness("rules: [{ match: x_total, without: [pod] }]", { maxSeries: 4_000 });
  const pods = Array.from({ length: 4_000 }, (_, pod) => `x_total{pod="${pod}"}`);
  it.add(pods.map((pod) => [pod, 5, 1]));
  it.add(pods.slice(0, 3_000).map((pod) => [pod, 10, "stale"]));
  assert.equal(countEnded(it.aggregation.table), 3_000);
});

test("workers share the memory, and each has a heap of its own", () => {
  const whole = roomOfProcess();
  assert.deepEqual(roomOfProcess(4), { ...whole, memoryBytes: whole.memoryBytes / 4 });
});
