import assert from "node:assert/strict";
import { test } from "node:test";
import { batchOf, type Given, type Harness, rollup } from "./harness.ts";
import { harnessOf } from "./passing-harness.ts";
import { rulesOf } from "./rules-of.ts";

const rule = (match: string, more = "") =>
  `rules: [{ match: '${match}', without: [pod], interval: 1m${more} }]`;
const metadata = (name: string, type: number) =>
  Uint8Array.of(0x08, type, 0x12, name.length, ...Buffer.from(name));
const pod = (name: string, id: string, at: number, value = 1): Given => [
  `${name}{pod="${id}"}`,
  at,
  value,
];

const countsOf = (it: Harness, at: number) => it.aggregation.binder.passed.counts(1_000 * at);

// These tests begin at 600 s, when no marker is owed to the rules' own cut-over any longer.
for (const passesOriginals of [true, false])
  test(`a series passes until its type is known, originals ${passesOriginals ? "sent" : "dropped"}`, () => {
    const it = harnessOf(rule("x"), { passesOriginals });
    it.add([pod("x", "a", 610, 5), pod("x", "b", 610, 7)], {}, metadata("x", 0));
    const [{ cause, series, isMissing } = {}] = countsOf(it, 610);
    assert.deepEqual([cause, series, isMissing], ["unknown_type", 2, false]);
    assert.deepEqual(it.close(660), {});
    it.add([pod("x", "a", 670, 5), pod("x", "new", 670, 1)], {}, metadata("x", 2));
    it.add([pod("x", "a", 685, 5), pod("x", "b", 685, 7)]);
    assert.deepEqual(it.close(720), { "x @720": 13 });
    assert.deepEqual(it.passed, {
      "x{pod=a} @610": 5,
      "x{pod=b} @610": 7,
      "x{pod=a} @720": "stale",
      "x{pod=b} @720": "stale",
    });
    assert.deepEqual(countsOf(it, 720), []);
  });

test("a counter that is sent again after its type is known ends behind what has passed", () => {
  const it = harnessOf(rule("x"));
  it.add([pod("x", "a", 610)]);
  it.add([pod("x", "a", 610)], {}, metadata("x", 1));
  it.add([pod("x", "a", 625, 4)]);
  assert.deepEqual(it.passed, { "x{pod=a} @610": 1, "x{pod=a} @610.001": "stale" });
});

const copy = (replica: string, at: number): Given => [
  `x{pod="a",prometheus_replica="${replica}"}`,
  at,
  1,
];

test("both copies of a pair's gauge end at the first result that counts one of them", () => {
  const it = harnessOf(rule("x"));
  it.add([copy("a", 646)]);
  it.add([copy("b", 653), copy("b", 668)], {}, metadata("x", 2));
  it.add([copy("a", 661)]);
  assert.deepEqual(it.close(660), { "x @660": 1 });
  assert.equal(it.passed["x{pod=a,prometheus_replica=a} @660"], "stale");
});

test("a copy beyond the limit ends once its twin is counted", () => {
  const it = harnessOf(rule("x", ", type: counter"), { maxSeries: 0 });
  it.add([copy("a", 610)]);
  Object.assign(it.aggregation.options, { maxSeries: 1 });
  for (const sample of [copy("b", 615), copy("a", 625), copy("a", 640)]) it.add([sample]);
  assert.deepEqual(Object.values(it.passed), [1, "stale"]);
});

test("a sum or count is a counter only beside buckets or quantiles, in any order", () => {
  const it = harnessOf(rule('{__name__=~".*_count"}'));
  const others: Given[] = [
    ['h_bucket{le="1"}', 610, 1],
    ['s{quantile="0.5"}', 610, 1],
  ];
  it.add([...["h", "s", "threads"].map((name) => pod(`${name}_count`, "a", 610)), ...others]);
  const passed = Object.keys(it.passed).filter((id) => id.includes("_count"));
  assert.deepEqual(passed, ["threads_count{pod=a} @610"]);
});

test("the label __type__ gives each series its own type", () => {
  const it = harnessOf(rule("x"));
  it.add(["unknown", "gauge"].map((type) => [`x{__type__="${type}",pod="a"}`, 610, 1]));
  assert.deepEqual(Object.keys(it.passed), ["x{__type__=unknown,pod=a} @610"]);
  assert.equal(it.aggregation.seriesCount, 1);
});

test("a series beyond the limit passes, and ends when it gets a row", () => {
  const it = harnessOf(rule("x_total"), { maxSeries: 1 });
  assert.deepEqual(it.add([pod("x_total", "a", 610), pod("x_total", "b", 610)]), {});
  const [{ cause, series, isMissing } = {}] = countsOf(it, 610);
  assert.deepEqual([cause, series, isMissing], ["series_limit", 1, false]);
  Object.assign(it.aggregation.options, { maxSeries: 2 });
  const notes = { kind: "counter", startMillis: 605_000 } as const;
  it.add([['x_total{pod="b"}', 625, 3, notes]]);
  it.add([['x_total{pod="b"}', 640, 7, notes]]);
  assert.deepEqual(it.passed, { "x_total{pod=b} @610": 1, "x_total{pod=b} @625": "stale" });
  assert.equal(it.close(660)["x_total @660"], 4, "what has passed is not counted again");
});

for (const more of [", record: y", ", outputs: [avg]"])
  test(`beyond the limit, the sender learns what passing cannot make up for${more}`, () => {
    const it = harnessOf(rule("x_total", more), { maxSeries: 1 });
    const rejected = it.add([pod("x_total", "a", 610), pod("x_total", "b", 610)]);
    assert.deepEqual(rejected, { tooManySeries: 1 });
    assert.equal(it.passed["x_total{pod=b} @610"], 1);
    assert.equal(countsOf(it, 610)[0]?.isMissing, true);
  });

test("a series leaves the count as soon as it has a type or a row, or ends", () => {
  const it = harnessOf(rule('{__name__=~"x|y|z_total"}'), { maxSeries: 0 });
  const counts = () => countsOf(it, 630).map(({ series, metrics }) => [series, ...metrics]);
  it.add(["x", "y", "z_total"].flatMap((name) => [pod(name, "a", 610), pod(name, "b", 610)]));
  assert.deepEqual(counts(), [
    [4, "x", "y"],
    [2, "z_total"],
  ]);
  Object.assign(it.aggregation.options, { maxSeries: 1 });
  it.add([pod("z_total", "a", 625), ['y{pod="a"}', 625, "stale"]], {}, metadata("x", 2));
  assert.deepEqual(counts(), [
    [1, "y"],
    [1, "z_total"],
  ]);
});

test("M3's rules take a count for a gauge, unless its histogram is seen", () => {
  const it = harnessOf(rollup());
  const series = (name: string, at: number, value: number): Given => [
    `requests_${name}`,
    at,
    value,
  ];
  const counts = (at: number, value: number) =>
    ["open", "h"].map((id) => series(`${id}_count{route="${id}"}`, at, value));
  it.add([...counts(610, 9), series('h_bucket{le="1",route="b"}', 610, 0)]);
  it.add(counts(625, 12));
  const results = Object.entries(it.close(660)).filter(([id]) => id.endsWith("@660"));
  const valueOf = (route: string) => results.find(([id]) => id.includes(`route=${route}`))?.[1];
  assert.deepEqual([valueOf("open"), valueOf("h")], [12, 3]);
});

test("many series are counted within 5 %, and forgotten after five minutes", () => {
  const it = harnessOf(rule("x"));
  const batch = (at: number) =>
    batchOf(Array.from({ length: 20_000 }, (_, id) => pod("x", `${id}`, at)));
  for (const at of [290, 310])
    it.ingester.ingest(batch(at), { tenant: "", receivedMillis: 1_000 * at, canRepeat: true });
  assert.ok(Math.abs((countsOf(it, 310)[0]?.series ?? 0) / 20_000 - 1) < 0.05);
  assert.deepEqual(countsOf(it, 610), []);
});

test("behind routers, only the owner of its result passes a series that cannot be counted", () => {
  const passedBy = (use: "results" | "originals", owns: boolean): readonly string[] => {
    const ownership = { has: () => true, owns: () => owns, passesThrough: () => true };
    const it = harnessOf(rule('{__name__=~"x|y_total"}'), {
      ownership: { ...ownership, signature: "some", routedSince: () => 0 },
      maxSeries: 0,
    });
    const batch = batchOf([pod("x", "a", 610), pod("y_total", "a", 610)]);
    it.ingest(
      batch,
      { tenant: "", receivedMillis: 610_000, canRepeat: true },
      { use, untilMillis: 1e6 },
    );
    return Object.keys(it.passed);
  };
  assert.deepEqual(passedBy("results", true), ["x{pod=a} @610", "y_total{pod=a} @610"]);
  assert.deepEqual([passedBy("results", false), passedBy("originals", true)], [[], []]);
});

for (const isRouted of [false, true])
  test(`a gauge's sum stays whole when its rule comes and goes${isRouted ? ", behind routers" : ""}`, () => {
    const [it, other] = [harnessOf("rules: []"), harnessOf("rules: []")];
    const added = rulesOf(rule("x", ", type: gauge"), it.rules, 120);
    it.rules = other.rules = rulesOf("rules: []", added, 300);
    const results = {};
    for (let at = 0; at < 420; at += 5) {
      const batch = batchOf([pod("x", `${at % 15}`, at)]);
      const arrival = { tenant: "", receivedMillis: 1_000 * at, canRepeat: true };
      it.ingest(batch, arrival, { use: isRouted ? "results" : "all" });
      if (isRouted) other.ingest(batch, arrival, { use: "originals" });
      Object.assign(results, it.close(at - 15));
    }
    const stored = Object.entries({ ...it.passed, ...other.passed, ...results })
      .map(([id, value]) => ({ series: id.split(" @")[0], at: Number(id.split("@")[1]), value }))
      .sort((one, another) => one.at - another.at);
    for (const { at } of stored.filter((each) => each.at >= 10)) {
      const latest = new Map(
        stored.filter((each) => each.at <= at).map((each) => [each.series, each.value]),
      );
      const values = [...latest.values()].filter((value) => typeof value === "number");
      assert.equal(
        values.reduce((sum, value) => sum + value, 0),
        3,
        `at ${at}`,
      );
    }
    assert.ok(Object.keys(results).length > 0);
  });
