import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { observe } from "../../../samples/test/observe.ts";
import { type Given, Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const rules = (rule: string) => `rules: [{ match: '{__name__=~"x.*"}', ${rule} }]`;
const of = (rule: string, options = {}) => new Harness(rules(rule), options);
/** The samples of one series, from a table of seconds and values. */
const series = (name: string, values: Record<number, number | "stale">): Given[] =>
  Object.entries(values).map(([seconds, value]) => [name, Number(seconds), value]);
const valuesOf = (results: object) => Object.values(results).map(round);
const round = (value: unknown) => (typeof value === "number" ? Number(value.toFixed(6)) : value);

test("a rule replaces its inputs with their sum, and treats an absent label as empty", () => {
  const it = new Harness(`rules: [{ match: 'x{env!="dev"}', by: [cluster, job] }]`, {
    passesOriginals: true,
  });
  it.add([
    ['x{job="a",pod="1"}', 400, 1],
    ['x{job="a",pod="2",env="prod"}', 401, 2],
    ['x{job="a",pod="3",env="dev"}', 402, 4],
    ['x{cluster="c",pod="1"}', 403, 8],
  ]);
  assert.deepEqual(it.close(420), { "x{job=a} @420": 3, "x{cluster=c} @420": 8 });
  assert.deepEqual(it.passed, { "x{env=dev,job=a,pod=3} @402": 4 });
});

test("rules of the default namespace apply in addition to those of a series' own namespace", () => {
  const namespaces = new Map([
    ["default", rulesOf(rules("by: [], record: all"))],
    ["shop", rulesOf(rules("by: [], record: shop, labels: { team: a }"))],
  ]);
  const it = of("by: []", { rules: () => namespaces });
  it.add([...series('x{namespace="shop"}', { 5: 1 }), ...series('x{namespace="web"}', { 5: 2 })]);
  assert.deepEqual(it.close(60), { "all @60": 3, "shop{team=a} @60": 1 });
});

test("an input is not dropped if its rule cannot aggregate it", () => {
  const it = of("by: [], outputs: [max]", { passesOriginals: true });
  assert.deepEqual(it.add([["x", 400, observe([1])]]), { notSummed: 1 });
  assert.deepEqual(Object.keys(it.passed), ["x @400"]);
});

test("operators use each series' value at the window's end, or with over: samples every sample but NaN", () => {
  const resultsOf = (over: string) => {
    const it = of(`by: [], over: ${over}, outputs: [sum, min, max, avg, count, stddev, stdvar]`);
    it.add([
      ...series('x{pod="1"}', { 50: 2 }),
      ...series('x{pod="2"}', { 70: 12, 80: NaN, 110: 6 }),
    ]);
    it.close(60);
    it.restart();
    return it.close(120);
  };
  assert.deepEqual(valuesOf(resultsOf("values")), [8, 2, 6, 4, 2, 2, 4]);
  assert.deepEqual(valuesOf(resultsOf("samples")), [18, 6, 12, 9, 2, 3, 9]);
  assert.equal(Object.keys(resultsOf("values"))[1], "x:1m_min @120");
});

test("whether a counter's first value counts depends on the output", () => {
  const it = of("by: [], record: '${output}', outputs: [sum, total, total_prometheus, increase]");
  it.add([
    ...series('x_total{pod="1"}', { 10: 500, 310: 510 }),
    ...series('x_total{pod="2"}', { 320: 1_000, 330: 1_002 }),
  ]);
  it.close(300);
  assert.deepEqual(it.close(360), {
    "sum @360": 12,
    "total @360": 1_012,
    "total_prometheus @360": 12,
    "increase @360": 1_012,
  });
});

test("vmagent's count_series, unique_samples, last, rate and quantiles outputs are correct", () => {
  const outputs = "count_series, unique_samples, last, rate_sum, rate_avg, quantiles(0, 0.5, 1)";
  const it = of(`by: [], record: '\${output}', outputs: [${outputs}]`);
  it.add([
    ...series('x{pod="1"}', { 10: 1, 30: 5, 50: 9 }),
    ...series('x{pod="2"}', { 20: 5, 40: 11 }),
  ]);
  assert.deepEqual(it.close(60), {
    "count_series @60": 2,
    "unique_samples @60": 4,
    "last @60": 9,
    "rate_sum @60": 0.5,
    "rate_avg @60": 0.25,
    "quantiles{quantile=0} @60": 1,
    "quantiles{quantile=0.5} @60": 5,
    "quantiles{quantile=1} @60": 11,
  });
});

test("an increase has no result for a window without samples, while a total continues", () => {
  const it = of("record: '${output}', outputs: [increase, total]");
  it.add(series("x", { 10: 1, 20: 3 }));
  it.close(60);
  assert.deepEqual(it.close(120), { "total @120": 2 });
});

test("NaN and infinite samples do not lengthen the period of a rate", () => {
  const it = of("outputs: [rate_sum]");
  it.add(series("x", { 10: 0, 20: 10, 30: Number.NaN, 40: Infinity }));
  assert.deepEqual(valuesOf(it.close(60)), [1]);
});

test("deduplication keeps the last number of each dedupInterval, ignoring markers and NaN", () => {
  const it = of("outputs: [sum_samples], dedupInterval: 30s");
  it.add(series("x", { 5: 1, 10: "stale", 15: 2, 35: 4, 40: Number.NaN }));
  assert.deepEqual(valuesOf(it.close(60)), [6]);
});

test("sum_samples_total adds up samples from window to window", () => {
  const it = of("outputs: [sum_samples_total]");
  it.add(series("x", { 10: 1, 20: 2, 130: 4 }));
  assert.deepEqual(valuesOf(it.close(180)), [0, 3, 3, 7]);
});

test("histogram_bucket outputs are totals that continue until their input is stale", () => {
  const it = of("outputs: [histogram_bucket], record: h");
  it.add(series("x", { 10: 1, 20: 1, 70: 0, 80: -1, 130: "stale" }));
  it.close(60);
  it.restart();
  const zero = "h{vmrange=0...1.000e-09}";
  const one = "h{vmrange=8.799e-01...1.000e+00}";
  assert.deepEqual(it.close(180), {
    [`${one} @120`]: 2,
    [`${zero} @60.001`]: 0,
    [`${zero} @120`]: 1,
    [`${one} @180`]: "stale",
    [`${zero} @180`]: "stale",
  });
});

test("a range function has results once the rule has seen a whole range, until no samples are in it", () => {
  const it = of("by: [], record: r, over: increase(2m)");
  it.add(series("x", { 15: 100, 45: 130, 75: 160, 105: 30, 135: 60, 165: 90, 170: "stale" }));
  assert.deepEqual(it.close(120), {});
  it.restart();
  assert.deepEqual(valuesOf(it.close(400)), [120, 60, "stale"]);
});

test("samples kept for a rule stop counting when the rule is no longer in force", () => {
  const before = rulesOf(rules("by: [], record: r, over: last_over_time(1m), replicaLabel: a"));
  const changed = rulesOf(rules("by: [], record: r, replicaLabel: b"), before, 120);
  const it = new Harness(rulesOf("rules: []", changed, 180));
  it.add(series("x", { 10: 1, 110: 2, 130: 3 }));
  assert.deepEqual(it.close(400), { "r @120": 2, "r @180": 3, "r @240": "stale" });
});

suite("deduplication of two HA scrapers", () => {
  const a = 'x_total{replica="a"}';
  const b = 'x_total{replica="b"}';

  test("counts a counter once, in any order, even when one scraper dies", () => {
    const samples = [
      ...series(a, { 10: 1_010, 30: 1_030, 50: 1_050, 70: 1_070 }),
      ...series(b, { 15: 1_015, 35: 1_035, 55: 1_055, 75: 1_075, 95: 1_095, 115: 1_115, 135: 20 }),
    ];
    for (const ordered of [samples, samples.toReversed()]) {
      const it = of("replicaLabel: replica");
      it.add(ordered);
      assert.deepEqual(valuesOf(it.close(60)), [0, 40]);
      it.restart();
      assert.deepEqual(valuesOf(it.close(180)), [105, 125]);
    }
  });

  test("treats the first values of a counter and of a histogram alike", () => {
    const rule =
      "rules: [{ match: [x_bucket, x_total], by: [], record: r, replicaLabel: replica }]";
    const totalOf = (name: string) => {
      const it = new Harness(rule);
      it.add(series(`${name}{replica="a"}`, { 370: 10, 390: 20 }));
      return it.close(420)["r @420"];
    };
    assert.deepEqual(["x_total", "x_bucket"].map(totalOf), [10, 10]);
  });

  test("marks a gauge stale only when both scrapers have", () => {
    const it = of("replicaLabel: replica, type: gauge");
    it.add([...series(a, { 10: 1, 50: "stale" }), ...series(b, { 15: 2, 65: 3, 125: "stale" })]);
    assert.deepEqual(valuesOf(it.close(180)), [1, 3, "stale"]);
  });

  test("marks a gauge stale if one scraper does so just after the other has died", () => {
    const it = of("replicaLabel: replica, type: gauge");
    it.add([...series(a, { 30: 1, 50: 2 }), ...series(b, { 15: 3, 35: 4, 55: "stale" })]);
    assert.deepEqual(valuesOf(it.close(60)), [4]);
    it.restart();
    assert.deepEqual(valuesOf(it.close(180)), ["stale"]);
  });

  test("counts a counter from 0 that went stale in one scraper and returns in the other", () => {
    const it = of("replicaLabel: replica, outputs: [increase]");
    it.add([...series(a, { 5: 10, 15: 12, 25: "stale" }), ...series(b, { 45: 3 })]);
    assert.deepEqual(valuesOf(it.close(60)), [5]);
  });

  test("sees no counter reset when one scraper reads a value earlier but timestamps it later", () => {
    const it = of("replicaLabel: replica, dedupInterval: 10s, outputs: [increase, count_samples]");
    it.add([
      ...series(a, { 5: 1_000, 19: 1_020, 35: 1_040 }),
      ...series(b, { 6: 1_001, 21: 1_019 }),
    ]);
    assert.deepEqual(valuesOf(it.close(60)), [39, 4]);
  });
});

test("maxSeries admits a histogram's count together with its buckets", () => {
  const it = new Harness("rules: [{ match: [x_bucket, x_count], without: [pod], maxSeries: 1 }]");
  const names = ['x_bucket{le="1",user="b"}', 'x_count{user="b"}', 'x_count{user="a"}'];
  it.add(names.slice(0, 1).flatMap((name) => series(name, { 1: 1, 9: 2 })));
  it.close(60);
  it.add(names.flatMap((name) => series(name, { 61: 3, 69: 4 })));
  const counts = Object.keys(it.close(120)).filter((key) => /^x_count.*@120$/.test(key));
  assert.deepEqual(counts.sort(), ["x_count{quorate_overflow=true} @120", "x_count{user=b} @120"]);
});

test("beyond maxSeries a rule adds to an overflow series, keeping a histogram's buckets together", () => {
  const it = of("without: [pod], maxSeries: 1");
  const buckets = (user: string, values: Record<number, number | "stale">) =>
    ["1", "+Inf"].flatMap((le) => series(`x_bucket{le="${le}",user="${user}"}`, values));
  const infinite = (results: object) =>
    Object.entries(results).filter(([key]) => /Inf.*@(60|120|180|240)$/.test(key));
  it.add([
    ...buckets("c", { 1: 100, 9: 104, 70: 105, 190: 109 }),
    ...buckets("b", { 1: 10, 9: 12, 70: 15, 130: "stale" }),
  ]);
  const first = it.close(60);
  it.restart();
  it.add(buckets("a", { 61: 50, 69: 57, 190: 59 }));
  assert.deepEqual(Object.fromEntries(infinite({ ...first, ...it.close(240) })), {
    "x_bucket{le=+Inf,user=b} @60": 2,
    "x_bucket{le=+Inf,quorate_overflow=true} @60": 4,
    "x_bucket{le=+Inf,user=b} @120": 5,
    "x_bucket{le=+Inf,quorate_overflow=true} @120": 12,
    "x_bucket{le=+Inf,user=b} @180": "stale",
    "x_bucket{le=+Inf,user=a} @180": 0,
    "x_bucket{le=+Inf,quorate_overflow=true} @180": 12,
    "x_bucket{le=+Inf,user=a} @240": 2,
    "x_bucket{le=+Inf,quorate_overflow=true} @240": 16,
  });
});
