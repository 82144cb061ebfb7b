import assert from "node:assert/strict";
import { test } from "node:test";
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

/**
 * An aggregation whose pods were scraped from 5 s to 35 s, and whose windows are closed up to 40 s.
 */
function begun(...pods: string[]): Harness {
  const it = new Harness(rules);
  for (const pod of pods) it.add(scrapes(pod, 5, 35));
  it.close(40);
  return it;
}

test("without a companion, the increase of a gap or a backlog counts at once, however long it was", () => {
  const stale: Given = ['x_total{pod="b"}', 45, "stale"];
  for (const [back, before] of [
    [105, []],
    [105, [stale]],
    [105, scrapes("b", 45, 95)],
    [705, []],
  ] as const) {
    const it = begun("a", "b");
    it.add(scrapes("a", 45, 795));
    assert.equal(it.close(back - 5)[`x_total @${back - 5}`], back - 15 + 30);
    it.add([...before, ...scrapes("b", back, 795)]);
    it.restart();
    assert.equal(it.close(800)[`x_total @${back + 15}`], 2 * (back + 5));
  }
});

test("if all pods were away, their increase goes into the hole", () => {
  const variants = ["", "maxSeries: 5", "replicaLabel: r", "maxSeries: 5, replicaLabel: r"];
  for (const options of variants) {
    const it = new Harness(
      `rules: [{ match: x_total, without: [pod], interval: 20s, ${options} }]`,
    );
    it.add(scrapes("a", 5, 35));
    it.close(40);
    it.add([['x_total{pod="a"}', 45, "stale"], ...scrapes("a", 105, 135)]);
    assert.deepEqual(it.close(140), totals({ 60: "stale", 120: 110, 140: 130 }), options);
  }
});

test("under a full cap, series that were away return to the totals that they have left", () => {
  const it = new Harness(
    "rules: [{ match: x_total, without: [pod], interval: 20s, maxSeries: 1 }]",
  );
  const of = (user: string, samples: Given[]) =>
    samples.map(([, ...rest]): Given => [`x_total{pod="p",user="${user}"}`, ...rest]);
  const marker: Given = ["", 65, "stale"];
  it.add([
    ...of("z", [...scrapes("p", 5, 55), marker]),
    ...of("a", [...scrapes("p", 25, 55), marker]),
  ]);
  const before = Object.keys(it.close(440)).map((id) => id.split(" @")[0]);
  it.add(["a", "z"].flatMap((user) => of(user, scrapes("p", 445, 455))));
  assert.deepEqual(
    Object.keys(it.close(460)).sort(),
    [...new Set(before)].sort().map((series) => `${series} @460`),
  );
});

test("a total that has waited in vain for its scraper does not claim that nothing happened", () => {
  for (const hasCompanions of [false, true]) {
    const it = Object.assign(begun("a"), { hasCompanions });
    assert.deepEqual(it.close(100), {});
    it.add(scrapes("a", 105, 135));
    assert.deepEqual(it.close(140), totals({ 120: 110, 140: 130 }));
  }
});

test("nor does a total that has a cap or removes duplicates", () => {
  for (const options of ["maxSeries: 5", "replicaLabel: r", "maxSeries: 5, replicaLabel: r"]) {
    const it = new Harness(
      `rules: [{ match: x_total, without: [pod], interval: 20s, ${options} }]`,
    );
    it.add(scrapes("a", 5, 35));
    it.close(40);
    assert.deepEqual(it.close(80), {}, options);
    it.add(scrapes("a", 105, 135));
    assert.deepEqual(it.close(140), totals({ 120: 110, 140: 130 }), options);
  }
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
  assert.deepEqual(it.close(100), totals({ 60: 40 }));
  it.restart();
  assert.deepEqual(it.add(scrapes("a", 55, 115)), {});
  assert.deepEqual(it.close(120), totals({ 80: 70, 100: 90, 120: 110 }));
});

test("a backlog that arrives after a cut-over counts at the new owner alone", () => {
  const [former, next] = [true, false].map((isFormer) => {
    const owns = (_: string, startMillis: number) => startMillis < 100_000 === isFormer;
    const { ownership } = new Harness(rules).aggregation.options;
    const it = new Harness(rules, { ownership: { ...ownership, owns } });
    it.add(scrapes("a", 5, 45));
    it.close(100);
    it.add(scrapes("a", 55, 115));
    return it.close(120);
  });
  assert.deepEqual(former, {});
  assert.deepEqual(next, totals({ 100.001: 0, 120: 70 }));
});

test("a sample that went to the next owner of a shard makes no gap for the former one", () => {
  const { ownership } = new Harness(rules).aggregation.options;
  const owns = (_: string, startMillis: number) => startMillis < 120_000;
  const it = new Harness(rules, { ownership: { ...ownership, owns } });
  // The scrape at 125 s is missing. The next one arrives, since the shard is about to return.
  it.add([5, 35, 65, 95, 155].flatMap((at) => scrapes("a", at, at)));
  assert.equal(it.close(120)["x_total @120"], 90);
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

test("a slow sender with two queues delays only its own outputs, and they lose nothing", () => {
  const file = "rules: [{ match: [x_total, g], by: [site], interval: 20s }]";
  for (const name of ["x_total", "g"]) {
    const timely = new Harness(file);
    const slow = new Harness(file);
    const far = (pod: string, from: number, to: number) =>
      scrapes(`${pod}",site="far`, 5, 1_000, name).filter(([, at]) => from <= at && at < to);
    // It falls behind at half speed from 100 s to 300 s, and one queue trails by up to 10 s.
    const reach = (now: number, trail: number) =>
      Math.min(now, Math.max(100 + (now - 100) / 2, 200 + 4 * (now - 300)) - trail);
    const expected = {};
    const found = {};
    for (let now = 5; now <= 500; now += 5) {
      for (const it of [timely, slow]) it.add(scrapes('n",site="near', now, now, name));
      for (const [pod, trail] of [
        ["a", 0],
        ["b", 10],
      ] as const) {
        timely.add(far(pod, now - 5, now));
        assert.deepEqual(slow.add(far(pod, reach(now - 5, trail), reach(now, trail))), {});
      }
      const all = timely.close(now - 15);
      const some = slow.close(now - 15, true, reach(now, 10));
      for (const key of Object.keys(all)) assert.ok(key.includes("far") || key in some, key);
      Object.assign(expected, all);
      Object.assign(found, some);
    }
    assert.deepEqual(found, expected);
  }
});

test("a sender that is far behind does not hold back the last window of a pod that has vanished", () => {
  const alone = begun("a");
  const beside = begun("a");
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
  const whole = new Harness(changing);
  const lacking = new Harness(changing);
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

test("a sum of silent gauges waits for them, and then ends where PromQL would end it", () => {
  const it = new Harness(rules);
  it.add(scrapes("a", 5, 35, "g"));
  assert.deepEqual(it.close(400), { "g @20": 1_015, "g @40": 1_035 });
  // Earlier results would stand in the way of a backlog.
  assert.deepEqual(Object.entries(it.close(2_740)).slice(-2), [
    ["g @320", 1_035],
    ["g @340", "stale"],
  ]);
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
    const expected = {};
    const found = {};
    for (let end = 20; end <= 2_600; end += 20) {
      for (const it of [timely, late]) it.add(scrapes('n",site="near', end - 15, end, name));
      for (const pod of ["a", "b", "c", "d"] as const) {
        timely.add(far(pod, end - 20, end));
        assert.deepEqual(late.add(far(pod, reach(end - 20, pod), reach(end, pod))), {});
      }
      if (end % 300 === 0) late.restart();
      const all = timely.close(end);
      const some = late.close(end);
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

test("a sample far out of order changes no total, though another output wants single samples", () => {
  const rule = "match: x_total, by: [], record: '${output}', outputs: [sum, count_samples]";
  const it = new Harness(`rules: [{ ${rule}, interval: 20s }]`);
  it.add([...scrapes("a", 5, 25), ...scrapes("a", 45, 215)]);
  it.close(200);
  assert.deepEqual(it.add(scrapes("a", 35, 35)), { late: 1 });
  assert.equal(it.close(220)["sum @220"], 210);
});

test("under a rule that is faster than its scrapes, the first window of an outage waits for the backlog", () => {
  const timely = new Harness(rules);
  const late = new Harness(rules);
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
