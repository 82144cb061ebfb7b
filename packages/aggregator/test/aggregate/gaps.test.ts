import assert from "node:assert/strict";
import { test } from "node:test";
import type { NativeHistogram } from "@quorate/samples";
import { findIncomplete } from "../../src/aggregate/completeness.ts";
import { type Given, Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const rules = "rules: [{ match: [x_total, g], without: [pod], interval: 20s }]";

/** The samples of a counter that increases by 1 a second, scraped every 10 s between two times. */
function scrapes(pod: string, from: number, to: number, name = "x_total"): Given[] {
  const samples: Given[] = [];
  for (let at = from; at <= to; at += 10) samples.push([`${name}{pod="${pod}"}`, at, 1_000 + at]);
  return samples;
}

const totals = (values: Record<number, unknown>) =>
  Object.fromEntries(Object.entries(values).map(([at, value]) => [`x_total @${at}`, value]));

/** An aggregation whose pods were scraped from 5 s to 35 s, and whose windows are closed up to 40 s. */
function begun(...pods: string[]): Harness {
  const it = new Harness(rules);
  for (const pod of pods) it.add(scrapes(pod, 5, 35));
  it.close(40);
  return it;
}

/** The increases from one result to the next. */
const steps = (results: Record<string, unknown>) =>
  (Object.values(results) as number[]).flatMap((value, at, all) =>
    at ? value - (all[at - 1] ?? 0) : [],
  );

test("a pod that returns beside others loses nothing, and counts for at most twice its rate", () => {
  const stale = (at: number): Given => ['x_total{pod="b"}', at, "stale"];
  for (const markers of [[stale(45)], [stale(85), stale(95)], []]) {
    const it = begun("a", "b");
    it.add([...scrapes("a", 45, 215), ...markers, ...scrapes("b", 105, 215)]);
    assert.deepEqual(it.close(120), totals({ 60: 80, 80: 100, 100: 120, 120: 170 }));
    it.restart();
    assert.deepEqual(it.close(200), totals({ 140: 230, 160: 290, 180: 340, 200: 380 }));
    assert.equal(it.aggregation.leftOut.size, 0);
  }
});

test("a pod that was scraped only once before it was away makes no spike either", () => {
  const it = begun("a");
  it.add([...scrapes("a", 45, 135), ...scrapes("b", 45, 45), ['x_total{pod="b"}', 55, "stale"]]);
  it.add(scrapes("b", 105, 135));
  assert.deepEqual(it.close(140), totals({ 60: 50, 80: 70, 100: 90, 120: 140, 140: 200 }));
});

test("gaps that follow each other are spread one after the other, also with deduplication", () => {
  for (const more of ["", ", dedupInterval: 1s"]) {
    const it = new Harness(rules.replace("20s", `20s${more}`));
    const times = [
      [5, 35],
      [195, 225],
      [285, 595],
    ] as const;
    it.add([...scrapes("a", 5, 595), ...times.flatMap(([from, to]) => scrapes("b", from, to))]);
    const results = it.close(600);
    assert.equal(Math.max(...steps(results)), 20 + 2 * 20, more);
    assert.equal(results["x_total @600"], 2 * 590, more);
  }
});

test("a total goes on until it has counted a gap, even if all its inputs end", () => {
  for (const more of ["", ", dedupInterval: 1s"]) {
    const it = new Harness(rules.replace("20s", `20s${more}`));
    it.add([...scrapes("a", 5, 115), ...scrapes("b", 5, 35), ...scrapes("b", 115, 115)]);
    it.add(["a", "b"].map((pod): Given => [`x_total{pod="${pod}"}`, 118, "stale"]));
    it.close(120);
    assert.deepEqual(it.close(300), totals({ 140: 180, 160: 200, 180: 220, 200: "stale" }), more);
  }
});

test("what is still owed counts in the last result before the rule ends or the shard moves", () => {
  const { ownership } = new Harness(rules).aggregation.options;
  const owns = (_: string, startMillis: number) => startMillis < 140_000;
  for (const it of [
    new Harness(rulesOf("rules: []", rulesOf(rules), 140)),
    new Harness(rules, { ownership: { ...ownership, owns } }),
  ]) {
    it.add([...scrapes("a", 5, 195), ...scrapes("b", 5, 35), ...scrapes("b", 115, 195)]);
    assert.equal(it.close(200)["x_total @140"], 2 * 130);
    assert.equal(it.aggregation.leftOut.size, 0);
  }
});

test("a counter that stays away for more than five minutes has ended, and its gap is left out", () => {
  for (const [back, leftOut] of [
    [335, []],
    [345, [["x_total", 290]]],
  ] as const) {
    const it = begun("a", "b");
    it.add([...scrapes("a", 45, 795), ...scrapes("b", back, 795)]);
    assert.equal(it.close(800)["x_total @800"], 2 * 790 - (leftOut[0]?.[1] ?? 0));
    assert.deepEqual([...it.aggregation.leftOut], leftOut);
  }
});

test("the first version of the log leaves all but one window's share of a gap out", () => {
  const it = new Harness(rules, { version: 1 });
  it.add([...scrapes("a", 5, 135), ...scrapes("b", 5, 35), ...scrapes("b", 105, 135)]);
  it.close(100);
  assert.deepEqual(it.close(140), totals({ 120: 160, 140: 200 }));
  assert.deepEqual([...it.aggregation.leftOut], [["x_total", 60]]);
});

test("the gap of a native histogram is spread in whole observations", () => {
  const it = new Harness("rules: [{ match: h, without: [pod], interval: 20s }]");
  const histograms = (pod: string, from: number, to: number) =>
    scrapes(pod, from, to, "h").map(([series, at]): Given => {
      const positive = { indexes: [0, 1], counts: [at, 2 * at] };
      const empty = { zeroThreshold: 0, zeroCount: 0, negative: { indexes: [], counts: [] } };
      const histogram = { ...empty, schema: 0, count: 3 * at, sum: at, positive, hasReset: false };
      return [series, at, { ...histogram, kind: "counter" }];
    });
  it.add([...histograms("a", 5, 215), ...histograms("b", 5, 35), ...histograms("b", 105, 215)]);
  it.close(120);
  it.restart();
  const results = Object.values(it.close(200)) as NativeHistogram[];
  const expected = [230, 290, 340, 380].map((count) => [count, 2 * count]);
  assert.deepEqual(
    results.map(({ positive }) => positive.counts),
    expected,
  );
});

test("if all pods were away, their increase goes into the hole, and nothing is left out", () => {
  const it = begun("a");
  it.add([['x_total{pod="a"}', 45, "stale"], ...scrapes("a", 105, 135)]);
  assert.deepEqual(it.close(140), totals({ 60: "stale", 120: 110, 140: 130 }));
  assert.equal(it.aggregation.leftOut.size, 0);
});

test("a series that begins and ends in one window counts, though all others are silent", () => {
  for (const output of ["count_series", "count_samples"]) {
    const rule = `match: x_total, by: [], record: n, outputs: [${output}], dedupInterval: 1s`;
    const it = new Harness(`rules: [{ ${rule}, interval: 20s }]`);
    it.add(scrapes("a", 5, 35));
    it.close(80);
    it.add([...scrapes("b", 85, 85), ['x_total{pod="b"}', 95, "stale"]]);
    assert.deepEqual(it.close(100), { "n @100": 1 }, output);
  }
});

test("a silent sender gives no results, and its delayed samples fill in their own windows", () => {
  const it = begun("a");
  it.add(scrapes("a", 45, 45));
  // The samples break off in the window, so its result comes before the first missing one.
  assert.deepEqual(it.close(100), totals({ 50: 40 }));
  it.restart();
  assert.deepEqual(it.add(scrapes("a", 55, 115)), {});
  assert.deepEqual(it.close(120), totals({ 60: 50, 80: 70, 100: 90, 120: 110 }));
});

test("a backlog that arrives after a cut-over counts at the new owner alone", () => {
  const [former, next] = [true, false].map((isFormer) => {
    const owns = (_: string, startMillis: number) => startMillis < 100_000 === isFormer;
    const { ownership } = new Harness(rules).aggregation.options;
    const it = new Harness(rules, { ownership: { ...ownership, owns } });
    it.add(scrapes("a", 5, 45));
    it.close(100);
    it.add(scrapes("a", 55, 115));
    return [it.close(120), [...it.aggregation.leftOut]];
  });
  assert.deepEqual(former, [{}, []]);
  assert.deepEqual(next, [totals({ 100.001: 0, 120: 40 }), []]);
});

test("a total starts from 0 when its shard returns, even if it was idle all the time", () => {
  const { ownership } = new Harness(rules).aggregation.options;
  const owns = (_: string, startMillis: number) => startMillis < 80_000 || startMillis >= 100_000;
  const it = new Harness(rules, { ownership: { ...ownership, owns } });
  it.add([...scrapes("a", 5, 35), ['x_total{pod="a"}', 45, "stale"]]);
  it.close(100);
  it.add(scrapes("b", 105, 115));
  assert.deepEqual(it.close(120), totals({ 100.001: 0, 120: 10 }));
});

test("the backlog of one sender among others makes no spike", () => {
  const it = begun("a", "b");
  it.add(scrapes("a", 45, 175));
  assert.deepEqual(it.close(100), totals({ 60: 80, 80: 100, 100: 120 }));
  it.add(scrapes("b", 45, 175));
  assert.deepEqual(it.close(180), totals({ 120: 180, 140: 240, 160: 300, 180: 340 }));
});

test("a slow sender with two queues delays only its own outputs, and they lose nothing", () => {
  const file = "rules: [{ match: [x_total, g], by: [site], interval: 20s }]";
  for (const name of ["x_total", "g"]) {
    const [timely, slow] = [new Harness(file), new Harness(file)];
    const far = (pod: string, from: number, to: number) =>
      scrapes(`${pod}",site="far`, 5, 1_000, name).filter(([, at]) => from <= at && at < to);
    // It falls behind at half speed from 100 s to 300 s, and one queue trails by up to 10 s.
    const reach = (now: number, trail: number) =>
      Math.min(now, Math.max(100 + (now - 100) / 2, 200 + 4 * (now - 300)) - trail);
    const [expected, found] = [{}, {}];
    for (let now = 5; now <= 500; now += 5) {
      for (const it of [timely, slow]) it.add(scrapes('n",site="near', now, now, name));
      for (const [pod, trail] of [
        ["a", 0],
        ["b", 10],
      ] as const) {
        timely.add(far(pod, now - 5, now));
        assert.deepEqual(slow.add(far(pod, reach(now - 5, trail), reach(now, trail))), {});
      }
      const [all, some] = [timely.close(now - 15), slow.close(now - 15, true, reach(now, 10))];
      for (const key of Object.keys(all)) assert.ok(key.includes("far") || key in some, key);
      Object.assign(expected, all);
      Object.assign(found, some);
    }
    assert.deepEqual(found, expected);
  }
});

test("a sender that is far behind does not hold back the last window of a pod that has vanished", () => {
  const [alone, beside] = [begun("a"), begun("a")];
  for (const it of [alone, beside]) it.add(scrapes("a", 45, 65));
  const expected = alone.close(120);
  assert.equal(Object.values(expected).at(-1), 60);
  assert.deepEqual(beside.close(120, true, 10), expected);
});

test("a backlog of a single scrape counts in the next window", () => {
  const it = begun("a", "b");
  it.add([...scrapes("a", 45, 45), ...scrapes("a", 57, 87), ...scrapes("b", 45, 45)]);
  assert.deepEqual(it.close(60), totals({ 60: 92 }));
  it.add(scrapes("b", 55, 75));
  assert.deepEqual(it.close(80), totals({ 80: 142 }));
});

test("the time in which no rule aggregated a series never counts, even if its samples were missed", () => {
  const changing = rulesOf(rules, rulesOf("rules: []", rulesOf(rules), 40), 100);
  const [whole, lacking] = [new Harness(changing), new Harness(changing)];
  whole.add(scrapes("a", 5, 135));
  lacking.add([...scrapes("a", 5, 35), ...scrapes("a", 105, 135)]);
  assert.deepEqual(lacking.close(140), whole.close(140));
});

test("a rule that ends leaves the series to its successor, even if that waits for a sender", () => {
  const rule = (output: string) =>
    `rules: [{ match: g, by: [], record: r, outputs: [${output}], interval: 20s }]`;
  const it = new Harness(rulesOf(rule("max"), rulesOf(rule("sum")), 40));
  it.add([...scrapes("a", 5, 35, "g"), ...scrapes("b", 5, 45, "g")]);
  it.close(40);
  assert.deepEqual(it.close(60, true), {});
  it.add(["a", "b"].flatMap((pod) => scrapes(pod, 45, 95, "g")));
  assert.deepEqual(it.close(80, true), { "r @60": 1_055, "r @80": 1_075 });
});

test("a sender that is always late loses nothing", () => {
  const it = begun("a", "b");
  let last;
  for (let end = 60; end <= 200; end += 20) {
    it.add([...scrapes("a", end - 15, end + 5), ...scrapes("b", Math.max(45, end - 35), end - 20)]);
    last = it.close(end);
  }
  assert.deepEqual(last, totals({ 200: 190 + 170 }));
});

test("a sum of silent gauges has no results until it is stale", () => {
  const it = new Harness(rules);
  it.add(scrapes("a", 5, 35, "g"));
  assert.deepEqual(it.close(400), { "g @20": 1_015, "g @40": 1_035 });
  // PromQL shows it no longer either way, and an early marker would stand in the way of a backlog.
  assert.deepEqual(it.close(2_740), { "g @340": "stale" });
});

test("half an hour of backlog gives the results of samples on time, and delays no other output", () => {
  const kinds = ["sum", "max", "count_samples", "increase", "quantiles(0.5)"].map(
    (output, at) =>
      `{ match: [x_total, g], by: [site], record: "r${at}", outputs: ["${output}"], interval: 20s }`,
  );
  for (const name of ["x_total", "g"]) {
    const [timely, late] = [0, 1].map(() => new Harness(`rules: [${kinds.join()}]`)) as [
      Harness,
      Harness,
    ];
    const lives = { a: [0, Infinity], b: [0, 900], c: [800, Infinity], d: [0, 500] } as const;
    const far = (pod: keyof typeof lives, from: number, to: number): Given[] =>
      scrapes(`${pod}",site="far`, 5, 3_000, name)
        .filter(([, at]) => at >= Math.max(from, lives[pod][0]) && at < Math.min(to, lives[pod][1]))
        .map(([series, at, value]) => [series, at, pod === "b" && at === 895 ? "stale" : value]);
    const reach = (end: number, pod: string) =>
      Math.min(end, Math.max(60, 4 * (end - 1_860) - (pod === "a" && end < 2_400 ? 50 : 0)));
    const [expected, found] = [{}, {}];
    for (let end = 20; end <= 2_600; end += 20) {
      for (const it of [timely, late]) it.add(scrapes('n",site="near', end - 15, end, name));
      for (const pod of ["a", "b", "c", "d"] as const) {
        timely.add(far(pod, end - 20, end));
        assert.deepEqual(late.add(far(pod, reach(end - 20, pod), reach(end, pod))), {});
      }
      if (end % 300 === 0) late.restart();
      const [all, some] = [timely.close(end), late.close(end)];
      for (const key of Object.keys(all)) assert.ok(key.includes("far") || key in some, key);
      Object.assign(expected, all);
      Object.assign(found, some);
    }
    assert.deepEqual(found, expected);
  }
});

test("a window is complete when each scraped series has delivered its last sample of it", () => {
  const it = begun("a", "b");
  const isComplete = (endMillis: number) =>
    findIncomplete(it.aggregation, { windowMillis: 20_000, endMillis }, 0).next().value ===
    undefined;
  it.add([...scrapes("a", 45, 55), ...scrapes("b", 45, 45)]);
  assert.equal(isComplete(60_000), false);
  it.add(scrapes("b", 55, 55));
  assert.equal(isComplete(60_000), true);
  // A new pod is expected as often as the others, and one that has died is not waited for again.
  it.add([...scrapes("a", 65, 115), ...scrapes("c", 105, 105)]);
  assert.equal(isComplete(120_000), false);
  it.add(scrapes("c", 115, 115));
  assert.equal(isComplete(120_000), true);
  it.add([['x_total{pod="d"}', 119, 1, { kind: "delta" }]]);
  assert.equal(isComplete(120_000), false);
});

test("the time of a result does not depend on which later samples a replica has already", () => {
  for (const later of [[], scrapes("a", 65, 65)]) {
    const it = begun("a");
    it.add([...scrapes("a", 45, 45), ...later]);
    it.restart();
    assert.deepEqual(it.close(60), totals({ 50: 40 }));
  }
});

test("a sample far out of order changes no total, though another output wants single samples", () => {
  const rule = "match: x_total, by: [], record: '${output}', outputs: [sum, count_samples]";
  const it = new Harness(`rules: [{ ${rule}, interval: 20s }]`);
  it.add([...scrapes("a", 5, 25), ...scrapes("a", 45, 215)]);
  it.close(200);
  assert.deepEqual(it.add(scrapes("a", 35, 35)), { late: 1 });
  assert.equal(it.close(220)["sum @220"], 210);
  assert.deepEqual([...it.aggregation.leftOut], []);
});

test("under a rule that is faster than its scrapes, the first window of an outage waits for the backlog", () => {
  const [timely, late] = [new Harness(rules), new Harness(rules)];
  // Each pod is scraped in every second window.
  const at = (...times: number[]): Given[] =>
    times.map((time) => [`x_total{pod="${time % 40}"}`, time, time]);
  for (const it of [timely, late]) {
    it.add(at(5, 25, 45, 65, 85, 105, 125, 145));
    it.close(160);
  }
  assert.deepEqual(late.close(220), {});
  for (const it of [timely, late]) it.add(at(165, 185, 205, 225, 245));
  assert.deepEqual(late.close(240), timely.close(240));
});
