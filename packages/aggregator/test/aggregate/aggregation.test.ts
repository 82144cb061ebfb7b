import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseMetric } from "@quorate/rules";
import { encodeLabels, rereadBatch } from "@quorate/samples";
import { BatchWriter } from "../../../samples/src/batch-writer.ts";
import { InputBudget } from "../../../samples/src/input-limits.ts";
import type { NativeHistogram } from "../../../samples/src/native-histogram.ts";
import { observe } from "../../../samples/test/observe.ts";
import { Ingester } from "../../src/aggregate/ingester.ts";
import { type Given, Harness, rollup } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const pod = (name: string | number, metric = "requests") => `${metric}{route="/a",pod="${name}"}`;
const a = pod(1);
const b = pod(2);
const c = pod(3);
const countA = pod(1, "requests_total");
const countB = pod(2, "requests_total");
/** The expected results of one output series, from a table of seconds and values. */
const at = (values: Record<number, unknown>, series = "by_route{route=/a}") =>
  Object.fromEntries(
    Object.entries(values).map(([seconds, value]) => [`${series} @${seconds}`, value]),
  );

suite("sums of counters", () => {
  test("add up each series' increase across resets, staleness markers, NaN and Inf", () => {
    const it = new Harness(rollup());
    it.add([
      [countA, 5, 100],
      [countB, 6, 1_000],
      [countA, 20, 110],
      [countB, 21, 1_001],
    ]);
    // The total begins with a 0, because Prometheus counts an increase only from a series' first
    // sample on.
    assert.deepEqual(it.close(60), at({ 0.001: 0, 60: 11 }));
    it.add([
      [countA, 65, 4],
      [countA, 70, Infinity],
      [countA, 75, NaN],
      [countA, 80, 6],
    ]);
    it.add([
      [countB, 70, "stale"],
      [countB, 100, 1_003],
    ]);
    // The second series was away for longer than a window, so some of its increase counts in the
    // next.
    assert.equal(Object.values(it.close(180)).at(-1), 19);
  });

  test("continue until all inputs are stale, and later resume from the same total", () => {
    const it = new Harness(rollup());
    it.add([
      [countA, 5, 1],
      [countA, 20, 3],
      [countA, 130, "stale"],
    ]);
    assert.deepEqual(it.close(600), at({ 0.001: 0, 60: 2, 120: 2, 180: "stale" }));
    it.add([[countA, 610, 4]]);
    const totals = { 660: 3, 720: 3, 780: 3, 840: 3, 900: 3, 960: "stale" };
    assert.deepEqual(it.close(2_000), at(totals));
  });

  test("count a first value only with a recent start time", () => {
    const increaseOf = (...samples: Given[]) => {
      const it = new Harness(rollup());
      it.add(samples);
      return Object.values(it.close(60 * Math.ceil((samples[0]?.[1] ?? 0) / 60))).at(-1);
    };
    assert.equal(increaseOf([countA, 500, 30], [countA, 515, 55]), 25);
    assert.equal(increaseOf([countA, 500, 81_000], [countA, 515, 81_025]), 25);
    // Prometheus sends a start time as a sample of 0. It counts only if it is recent.
    assert.equal(increaseOf([countA, 515, 55], [countA, 500, 50], [countA, 400, 0]), 55);
    assert.equal(increaseOf([countA, 515, 55], [countA, 500, 50], [countA, 100, 0]), 5);
    const since = (seconds: number) => ({ kind: "counter", startMillis: seconds * 1_000 }) as const;
    assert.equal(increaseOf([countA, 500, 900, since(470)]), 900);
    assert.equal(increaseOf([countA, 500, 30, since(1)], [countA, 515, 55, since(1)]), 25);
    // A restarted collector gives a running counter a new start time. A job that exports once has
    // one each time.
    assert.equal(increaseOf([countA, 500, 5, since(1)], [countA, 515, 8, since(510)]), 3);
    assert.equal(increaseOf([countA, 500, 5, since(490)], [countA, 515, 8, since(510)]), 13);
  });

  test("keep streams with equal labels apart, and the results of different tenants", () => {
    const it = new Harness(rollup());
    const [one, other] = [1, 2].map((byte) => ({ stream: new Uint8Array(16).fill(byte) }));
    it.add([
      [countA, 5, 1_000, one],
      [countA, 5, 10, other],
      [countA, 9, 1_001, one],
      [countA, 9, 12, other],
    ]);
    it.add(
      [
        [countA, 5, 7],
        [countA, 9, 11],
      ],
      { tenant: "shop" },
    );
    const shop = at({ 0.001: 0, 60: 4 }, "shop by_route{route=/a}");
    assert.deepEqual(it.close(60), { ...at({ 0.001: 0, 60: 3 }), ...shop });
  });

  test("add a late increase to the next window", () => {
    const it = new Harness(rollup());
    it.add([
      [countA, 5, 3],
      [countA, 50, 5],
    ]);
    it.close(60);
    assert.deepEqual(it.add([[countA, 55, 9]]), {});
    assert.deepEqual(it.close(120), at({ 120: 6 }));
  });

  test("do not count a whole counter again when its sender's clock is set back", () => {
    const it = new Harness(rollup());
    it.add([
      [countA, 10, 1_000],
      [countA, 20, 1_001],
      [countA, 30, 1_002],
    ]);
    assert.deepEqual(
      it.add([
        [countA, 15, 1_003],
        [countA, 35, 1_004],
      ]),
      { outOfOrder: 1 },
    );
    assert.deepEqual(it.close(60), at({ 0.001: 0, 60: 4 }));
  });

  test("do not fall in a second rollup when one of its inputs goes stale", () => {
    const after = ", { rollup: { newName: in_all, tags: [], aggregation: [Sum] } }";
    const it = new Harness(rollup({ after }));
    const other = 'requests_total{route="/b"}';
    it.add([
      [countA, 5, 0],
      [countA, 6, 5],
      [countA, 7, "stale"],
      [other, 5, 0],
      [other, 70, 1],
    ]);
    assert.deepEqual(it.close(120), at({ 0.001: 0, 60: 5, 120: 6 }, "in_all"));
  });
});

suite("gauges", () => {
  test("are summed as in PromQL: by their last value, until they are stale", () => {
    const it = new Harness(rollup());
    it.add([
      [a, 5, 1],
      [a, 35, 2],
      [b, 5, 40],
      [c, 10, 500],
      [c, 59, "stale"],
    ]);
    it.add([
      [a, 125, Infinity],
      [a, 185, NaN],
      [a, 245, 3],
      [a, 370, "stale"],
    ]);
    const sums = { 60: 42, 120: 42, 180: Infinity, 240: NaN, 300: 43, 360: 3, 420: "stale" };
    assert.deepEqual(it.close(900), at(sums));
  });

  test("contribute every sample to aggregations other than Sum", () => {
    const it = new Harness(rollup({ aggregation: "[Sum, Max, Mean, Count, P50]" }));
    it.add([
      [a, 5, 1],
      [a, 20, 9],
      [a, 35, 2],
      [b, 5, 4],
    ]);
    assert.deepEqual(it.close(120), {
      ...at({ 60: 6, 120: 6 }, "by_route{agg=Sum,route=/a}"),
      "by_route{agg=Max,route=/a} @60": 9,
      "by_route{agg=Mean,route=/a} @60": 4,
      "by_route{agg=Count,route=/a} @60": 4,
      "by_route{agg=P50,route=/a} @60": 2,
    });
  });

  test("are distinguished from counters by the rule, else by metadata, else by name", () => {
    const metadata = (type: number, name: string) =>
      Buffer.concat([Buffer.of(8, type, 0x12, name.length), Buffer.from(name)]);
    const sumOf = (name: string, type?: number, more = "", ...others: Given[]) => {
      const it = new Harness(rollup({ more }));
      if (type !== undefined) it.add([], {}, metadata(type, name));
      it.restart();
      it.add([...others, [pod(1, name), 5, 50], [pod(1, name), 20, 57]]);
      return it.close(60)["by_route{route=/a} @60"];
    };
    assert.deepEqual([sumOf("requests_count"), sumOf("requests_count", 2)], [57, 57]);
    assert.deepEqual([sumOf("requests_total"), sumOf("requests_count", 1)], [7, 7]);
    assert.deepEqual([sumOf("requests"), sumOf("requests", 1)], [57, 7]);
    assert.equal(sumOf("requests_count", 2, "type: counter"), 7);
    // This metadata describes the counter `requests_total`, so `requests` itself stays a gauge.
    assert.equal(sumOf("requests", 1, "", ["requests_total", 1, 1]), 57);
  });

  test("are distinguished by the names of their own tenant, also if another has sent those before", () => {
    const it = new Harness(rollup());
    const typeOf = (tenant: string) => it.aggregation.binder.types.typeOf(tenant, "x");
    for (const tenant of ["a", "b", "c"]) it.add([], { tenant }, Buffer.of(8, 1, 0x12, 1, 0x78));
    for (const tenant of ["b", "c"]) it.add([["x_total", 1, 1]], { tenant });
    assert.deepEqual(["a", "b", "c"].map(typeOf), ["counter", undefined, undefined]);
  });

  test("are also recognized by the label __type__", () => {
    const it = new Harness(rollup());
    it.add([['requests_count{__type__="gauge",route="/a"}', 5, 50]]);
    assert.deepEqual(it.close(60), at({ 60: 50 }));
  });

  test("are rejected as late for a closed window, unless their rule has a longer lateness", () => {
    for (const [more, rejected, results] of [
      ["", { late: 1 }, at({ 180: 7 })],
      ["lateness: 2m", {}, at({ 60: 7 })],
    ] as const) {
      const it = new Harness(rollup({ more }));
      it.add([[b, 1, "stale"]]);
      it.close(120);
      assert.deepEqual(it.add([[a, 55, 7]]), rejected);
      assert.deepEqual(it.close(180), results);
    }
  });
});

suite("steps", () => {
  test("before a rollup apply to each series, those after it to the result", () => {
    const resultsOf = (rules: Parameters<typeof rollup>[0]): readonly unknown[] => {
      const it = new Harness(rollup(rules));
      it.add([
        [countA, 30, 10],
        [countB, 30, 10],
        [countA, 90, 40],
        [countB, 90, 20],
      ]);
      return Object.values(it.close(120));
    };
    const [increase, perSecond, add] = ["Increase", "PerSecond", "Add"].map(
      (name) => `{ transformation: ${name} }`,
    );
    assert.deepEqual(resultsOf({ before: `${increase}, `, aggregation: "[Max]" }), [0, 30]);
    assert.deepEqual(resultsOf({ before: `${increase}, `, after: `, ${add}` }), [0, 0, 40]);
    assert.deepEqual(resultsOf({ before: `${perSecond}, `, aggregation: "[Max]" }), [0.5]);
    assert.deepEqual(resultsOf({ after: `, ${perSecond}` }), [40 / 60]);
  });

  test("that roll up a rollup close and go stale in the same window as their input", () => {
    const after = ", { rollup: { newName: in_all, tags: [], aggregation: [Max] } }";
    const it = new Harness(rollup({ after }));
    const other = 'requests{route="/b"}';
    it.add([
      [a, 5, 3],
      [other, 5, 4],
      [other, 70, "stale"],
      [a, 130, "stale"],
    ]);
    assert.deepEqual(it.close(240), at({ 60: 4, 120: 3, 180: "stale" }, "in_all"));
  });
});

suite("StatsD's deltas, timers, sets and gauge changes", () => {
  test("are converted to the series that statsd_exporter would expose", () => {
    const it = new Harness(rollup(), { passesOriginals: true });
    const [delta, timer] = [{ kind: "delta" }, { kind: "timer", weight: 2.5 }] as const;
    const [set, change] = [{ kind: "set" }, { kind: "gauge", isChange: true }] as const;
    const samples: Given[] = [
      ["hits", 1, 1, delta],
      ["hits", 1, 1, delta],
      ["hits", 12, 5, delta],
      ["level", 1, -5, change],
      ["level", 12, 2, change],
      ["users", 1, 7, set],
      ["users", 2, 8, set],
      ["users", 3, 7, set],
      ["took", 1, 0, timer],
      ["took", 2, 0, timer],
    ];
    it.add(samples, { canRepeat: false });
    assert.deepEqual(it.add([["hits", 13, 9, change]], { canRepeat: false }), { otherType: 1 });
    assert.deepEqual(it.passed, {});
    assert.deepEqual(it.close(20), {
      ...at({ 0.001: 0, 10: 2, 20: 7 }, "hits"),
      ...at({ 10: -5, 20: -3 }, "level"),
      "users @10": 2,
      ...at({ 0.001: 0, 10: 5, 20: 5 }, "took_count"),
      ...at({ 0.001: 0, 10: 0, 20: 0 }, "took_sum"),
      ...Object.fromEntries([0.5, 0.9, 0.99].map((share) => [`took{quantile=${share}} @10`, 0])),
    });
  });

  test("count in a total even as the very first sample", () => {
    const it = new Harness(rollup());
    it.aggregation.tracker.beganMillis = Infinity;
    it.add([[a, 5, 10, { kind: "delta" }]]);
    assert.deepEqual(it.close(120), at({ 60.001: 0, 120: 10 }));
  });

  test("are summed to one running total, with or without an Add step in the rule", () => {
    const samples: Given[] = [5, 65].map((seconds) => [a, seconds, 10, { kind: "delta" }]);
    for (const after of ["", ", { transformation: Add }"]) {
      const it = new Harness(rollup({ after }));
      it.add(samples);
      assert.deepEqual(it.add(samples), { repeated: 2 });
      assert.deepEqual(it.close(120), at({ 0.001: 0, 60: 10, 120: 20 }));
    }
  });
});

suite("native histograms", () => {
  test("are summed to a running total across resets and restarts", () => {
    const it = new Harness(rollup({ aggregation: "[Sum, Max]" }));
    const fine = { schema: 3, zeroThreshold: 0.125 };
    const coarse = { zeroThreshold: 0.125 };
    it.add([
      [a, 5, observe([1, 5], fine)],
      [b, 6, observe([7])],
      [a, 20, observe([1, 5, 3, 0.0625], fine)],
      [b, 21, observe([7, -3])],
      [b, 21, observe([7, -3])],
    ]);
    const key = "by_route{agg=Sum,route=/a}";
    const first = { 0.001: observe([], coarse), 60: observe([3, 0.0625, -3], coarse) };
    assert.deepEqual(it.close(60), at(first, key));
    // Pod 1 resets and goes stale. Pod 2 sends a late sample, and later observes a NaN.
    it.add([
      [a, 65, observe([2], fine)],
      [a, 70, "stale"],
      [b, 50, observe([7, -3, 9])],
    ]);
    it.restart();
    const all = observe([3, 0.0625, -3, 2, 9], coarse);
    assert.deepEqual(it.close(120), at({ 120: all }, key));
    it.add([
      [b, 130, { ...observe([7, -3, 9]), count: 4, sum: NaN }],
      [b, 190, "stale"],
    ]);
    assert.deepEqual(it.close(240), at({ 180: { ...all, count: 6 }, 240: "stale" }, key));
  });

  test("are summed by last value for gauges, and by the rule's steps for other kinds", () => {
    const resultsOf = (rules: Parameters<typeof rollup>[0], kind: NativeHistogram["kind"]) => {
      const it = new Harness(rollup(rules));
      const { notSummed = 0 } = it.add([
        [a, 5, observe([1, 5], { kind })],
        [b, 6, observe([7], { kind })],
        [a, 20, observe([1, 5, 3], { kind })],
      ]);
      return [...Object.values(it.close(60)), notSummed];
    };
    const before = "{ transformation: Increase }, ";
    const after = ", { transformation: Add }";
    assert.deepEqual(resultsOf({}, "gauge"), [observe([1, 5, 3, 7], { kind: "gauge" }), 0]);
    assert.deepEqual(resultsOf({}, "delta"), [observe([]), observe([1, 5, 7, 1, 5, 3]), 0]);
    assert.deepEqual(resultsOf({ before }, "counter"), [observe([3], { kind: "delta" }), 0]);
    assert.deepEqual(resultsOf({ before, after }, "counter"), [observe([]), observe([3]), 0]);
    assert.deepEqual(resultsOf({ aggregation: "[Max]" }, "counter"), [3]);
    assert.deepEqual(resultsOf({ after: ", { transformation: PerSecond }" }, "counter"), [3]);
  });

  test("with an unknown schema pass through, unless a rule drops them", () => {
    const passedOf = (rule: string) => {
      const rules = `mappingRules: [{ name: r, filter: "name:requests*", ${rule} }]`;
      const it = new Harness(rules, { passesOriginals: true });
      const writer = new BatchWriter(new InputBudget("samples", false));
      writer.beginSeries(encodeLabels(parseMetric(a).labels));
      writer.histogram(400_000, { ...observe([1]), schema: -9 });
      writer.endSeries();
      const arrival = { tenant: "", receivedMillis: 400_000, canRepeat: true };
      const { passThrough } = new Ingester(it.aggregation).ingest(
        rereadBatch(writer.finish()),
        arrival,
      );
      return passThrough.finish() !== undefined;
    };
    assert.equal(passedOf("storagePolicies: [1m:40d]"), true);
    assert.equal(passedOf("dropPolicy: drop_must"), false);
  });
});

test("a table in reserved memory survives a checkpoint, and grows afterwards", () => {
  const harness = new Harness("rules: [{ match: a_total, without: [pod], interval: 1m }]", {
    maxSeries: 70_000,
  });
  const scrape = (pods: number, seconds: number) =>
    harness.add(
      Array.from({ length: pods }, (_, pod) => [`a_total{pod="${pod}"}`, seconds, seconds]),
    );
  scrape(40_000, 60);
  scrape(40_000, 70);
  harness.restart();
  scrape(70_000, 80);
  scrape(70_000, 90);
  assert.equal(Object.values(harness.close(120)).at(-1), 40_000 * 30 + 30_000 * 10);
});

test("a copy of a sample is recognized for as long as its window is open", () => {
  const it = new Harness("rules: [{ match: size, by: [], outputs: [sum_samples], interval: 10s }]");
  // The smallest ring of earlier states holds 16 s of these, and a window is open for 18 s.
  const scrape = (seconds: number): Given[] =>
    Array.from({ length: 64 }, (_, pod) => [`size{pod="${pod}"}`, seconds, seconds]);
  for (let seconds = 5; seconds < 100; seconds++) {
    it.add(scrape(seconds));
    it.close(seconds - 8);
    const oldest = Math.max(5, 10 * Math.floor((seconds - 8) / 10));
    assert.deepEqual(it.add(scrape(oldest)), { repeated: 64 }, `at ${seconds} s`);
  }
});

test("a series that ends at the cut-over to a new interval gets one staleness marker", () => {
  const every = (interval: string) => rollup().replace("1m:", `${interval}:`);
  const it = new Harness(rulesOf(every("20s"), rulesOf(every("10s")), 120));
  const series = 'requests_total{route="/a"}';
  it.add([
    [series, 107, 0],
    [series, 120, "stale"],
  ]);
  assert.equal(it.close(200)["by_route{route=/a} @140"], "stale");
});
