import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../test/support/property.ts";
import { type Given, Harness, type Value } from "./harness.ts";

const companion = "x_total{pod=quorate-late-1}";

function harness(more = "", options = {}): Harness {
  const it = new Harness(
    `rules: [{ match: x_total, without: [pod], interval: 20s${more} }]`,
    options,
  );
  return Object.assign(it, { hasCompanions: true });
}

/** A counter that is scraped every 10 s, and by default rises by 1 a second. */
function scrapes(
  pod: string,
  from: number,
  to: number,
  valueAt = (at: number): Value => at,
): Given[] {
  const samples: Given[] = [];
  for (let at = from; at <= to; at += 10) samples.push([`x_total{pod="${pod}"}`, at, valueAt(at)]);
  return samples;
}

/** The samples of each series, with rounded times and values. */
function bySeries(results: Record<string, Value>): Record<string, Record<number, number>> {
  const all: Record<string, Record<number, number>> = {};
  for (const [id, value] of Object.entries(results)) {
    const [series = "", at] = id.split(" @");
    if (value === "stale") continue;
    (all[series] ??= {})[Math.round(Number(at))] = Math.round(
      typeof value === "number" ? value : value.count,
    );
  }
  return all;
}

function native(at: number): Value {
  const [positive, negative] = [
    { indexes: [0], counts: [at] },
    { indexes: [], counts: [] },
  ];
  const zeros = { schema: 0, zeroThreshold: 0, zeroCount: 0 };
  return { ...zeros, positive, negative, count: at, sum: at, kind: "counter", hasReset: false };
}

/** The results after the pod `b` has missed its scrapes from 45 s to 105 s. */
function afterGap(it: Harness, others = ["a"], valueAt?: typeof native): Record<string, Value> {
  for (const pod of others) it.add(scrapes(pod, 5, 155, valueAt));
  it.add(scrapes("b", 5, 35, valueAt));
  it.close(100);
  it.add(scrapes("b", 115, 155, valueAt));
  return it.close(160);
}

test("the increase of missed scrapes goes into a companion, and the total keeps the present rate", () => {
  for (const [more, valueAt] of [[""], [", dedupInterval: 1s"], ["", native]] as const) {
    const results = afterGap(harness(more), ["a"], valueAt);
    const { x_total: total, [companion]: late = {}, ...others } = bySeries(results);
    assert.deepEqual([total, others], [{ 120: 160, 140: 200, 160: 240 }, {}]);
    assert.deepEqual([late[40], late[70], late[100]], [0, 30, 60]);
    assert.equal(results[`${companion} @100.001`], valueAt ? undefined : "stale");
  }
});

test("there is no companion where a query might not add it up, or where it is not worth a series", () => {
  const many = Array.from({ length: 40 }, (_, at) => `a${at}`);
  for (const [name, it, others] of [
    ["a name of its own", harness(", record: y_total")],
    ["keep-total", harness(", gaps: keep-total")],
    ["a replica of 0.4.0", harness("", { version: 2 })],
    ["one pod of many", harness(), many],
  ] as const)
    assert.equal(Object.keys(bySeries(afterGap(it, others))).length, 1, name);
  const it = harness();
  for (let end = 20; end <= 300; end += 20) {
    it.add([...scrapes("a", end - 15, end), ...(end > 60 ? scrapes("b", end - 75, end - 60) : [])]);
    assert.deepEqual(
      Object.keys(bySeries(it.close(end))),
      ["x_total"],
      "a sender that is always late",
    );
  }
});

test("a backlog keeps its shape, and a companion that a receiver sends back is no input", () => {
  const it = harness();
  const burst = (at: number): number => (at < 70 ? at : at + 1_000);
  it.add([...scrapes("a", 5, 155), ...scrapes("b", 5, 35)]);
  it.close(120);
  it.add(scrapes("b", 45, 155, burst));
  it.restart();
  const { x_total: total, [companion]: late = {} } = bySeries(it.close(140));
  assert.deepEqual([total, late[60], late[80], late[120]], [{ 140: 180 }, 20, 1_040, 1_080]);
  it.add(scrapes("quorate-late-1", 40, 120));
  assert.deepEqual(it.close(160), { "x_total @160": 220 });
});

test("under any gaps and backlogs, series stay in order, nothing is lost, and a restart changes nothing", () => {
  const fates = fc.array(
    fc.tuple(
      fc.constantFrom("sent", "missed", "held", "overtaken"),
      fc.integer({ min: 1, max: 8 }),
    ),
    { maxLength: 3 },
  );
  fc.assert(
    fc.property(
      fc.array(fates, { minLength: 1, maxLength: 4 }),
      fc.boolean(),
      fc.constantFrom(0, 15, 50),
      (pods, hasSlowSenders, lateness) => {
        const [steady, restarted] = [harness(), harness()];
        const courses = pods.map((runs) =>
          runs.flatMap(([fate, count]) => Array<string>(count).fill(fate)),
        );
        const held = pods.map((): Given[] => []);
        const retried: Given[][] = [];
        const last = new Map<string, readonly [at: number, value: number]>();
        let increase = 0;
        for (let at = 5; at < 800; at += 10) {
          for (const [pod, queue] of held.entries()) {
            const fate = courses[pod]?.[(at - 45) / 10];
            const into = fate === "overtaken" ? (retried[at + 50] ??= []) : queue;
            if (fate !== "missed") into.push(...scrapes(`${pod}`, at, at));
            const samples = fate === "held" ? [] : queue.splice(0);
            samples.push(...(retried[at]?.splice(0) ?? []));
            for (const it of [steady, restarted]) it.add(samples);
          }
          if (at < 320 && at % 30 === 5) restarted.restart();
          const until = at < 700 ? at + 5 - lateness : at + 5;
          const results = steady.close(until, hasSlowSenders && at < 400);
          assert.deepEqual(restarted.close(until, hasSlowSenders && at < 400), results);
          for (const [id, value] of Object.entries(results)) {
            const [series = "", time] = id.split(" @");
            const [lastAt, before] = last.get(series) ?? [0, 0];
            assert.ok(Number(time) > lastAt && (value === "stale" || Number(value) >= before), id);
            if (value !== "stale") increase += Number(value) - before;
            last.set(series, [Number(time), value === "stale" ? 0 : Number(value)]);
          }
        }
        assert.equal(increase, 790 * pods.length);
      },
    ),
    { numRuns: 20 },
  );
});

test("if all inputs have missed scrapes, the total itself takes the increase at its true times", () => {
  const total = { 60: 50, 80: 70, 100: 90, 120: 110, 140: 130, 160: 150 };
  assert.deepEqual(bySeries(afterGap(harness(), [])), { x_total: total });
});

test("a companion shows no rate while its total has a hole, unless its pod has samples there", () => {
  const lateOf = ({ more = "", valueAt = (at: number): Value => at, stale = true, back = 155 }) => {
    const it = harness(more);
    for (const pod of ["a", "b"]) it.add(scrapes(pod, 5, 35, valueAt));
    for (const pod of stale ? ["a", "b"] : []) it.add(scrapes(pod, 45, 45, () => "stale"));
    it.close(80);
    it.add(scrapes("a", 115, 175, valueAt));
    it.close(140);
    it.restart();
    it.add(scrapes("b", back, 175, valueAt));
    const results = it.close(160);
    const count = Object.keys(results).filter((id) => id.startsWith(companion)).length;
    return { late: bySeries(results)[companion] ?? {}, count };
  };
  const late = { 40: 0, 120: 80, 125: 85, 130: 90, 135: 95, 140: 100 };
  // As many samples as without the hole, since rate() extends a series by its average interval.
  assert.deepEqual(lateOf({}), { late, count: 22 });
  assert.deepEqual(lateOf({ valueAt: native }), { late, count: 21 });
  assert.equal(lateOf({ back: 65 }).late[80], 40, "a backlog");
  for (const more of ["", ", dedupInterval: 1s"])
    assert.equal(lateOf({ more, stale: false }).late[80], 40, `a hole that is filled${more}`);
});

test("a backlog that lacks its oldest requests gives the total of samples on time, with no companion", () => {
  const times = [45, 55, 65, 75, 85];
  for (const valueAt of [undefined, native]) {
    const timely = harness();
    timely.add(["a", "b"].flatMap((pod) => scrapes(pod, 5, 155, valueAt)));
    const expected = bySeries(timely.close(160));
    // Each bit of `held` is a request of pod b that its sender retries last. Pod a lacks the first three.
    for (let held = 0; held < 2 ** times.length; held++) {
      const it = harness();
      const isHeld = ([series, at]: Given): boolean =>
        times.includes(at) && ((series.includes('"a"') ? 7 : held) & (1 << times.indexOf(at))) > 0;
      const all = ["a", "b"].flatMap((pod) => scrapes(pod, 5, 155, valueAt));
      it.add(all.filter((each) => !isHeld(each)));
      const first = it.close(60);
      it.restart();
      it.add(all.filter(isHeld));
      assert.deepEqual(bySeries({ ...first, ...it.close(160) }), expected, `held ${held}`);
    }
  }
});

test("a gap is filled with the steps of slow scrapes, and not across a staleness marker", () => {
  const resultsOf = (samples: readonly Given[]) => {
    const it = harness();
    it.add(samples);
    return it.close(340);
  };
  const slow = scrapes("a", 5, 345).filter(([, at]) => at % 40 === 5);
  assert.deepEqual(
    bySeries(resultsOf(slow.filter(([, at]) => at !== 165 && at !== 205))),
    bySeries(resultsOf(slow)),
  );
  const marker = scrapes("a", 55, 55, () => "stale");
  const results = resultsOf([...scrapes("a", 5, 45), ...marker, ...scrapes("a", 115, 345)]);
  assert.deepEqual([results["x_total @60"], results["x_total @80"]], [40, "stale"]);
});

test("of a gap that began before the closing window, only the earlier part goes into a companion", () => {
  const it = harness();
  it.add([...scrapes("a", 5, 155), ...scrapes("b", 5, 35)]);
  it.close(80);
  it.add(scrapes("b", 135, 155));
  const { x_total: total, [companion]: late = {} } = bySeries(it.close(160));
  assert.deepEqual([total, late[80]], [{ 100: 140, 120: 180, 140: 220, 160: 260 }, 40]);
});

test("a gap that ends after its shard has moved is left to the next owner", () => {
  const { ownership } = harness().aggregation.options;
  const it = harness("", {
    ownership: { ...ownership, owns: (_: string, at: number) => at < 60_000 },
  });
  it.add([...scrapes("a", 5, 95), ...scrapes("b", 5, 35), ...scrapes("b", 75, 95)]);
  assert.equal(bySeries(it.close(100))["x_total"]?.[60], 80);
});

test("a total whose samples break off keeps its rate up to its last result", () => {
  const it = harness();
  it.add([...scrapes("a", 1, 61), ...scrapes("b", 2, 62)]);
  assert.deepEqual(bySeries(it.close(80)), { x_total: { 0: 0, 20: 20, 40: 60, 60: 100, 70: 120 } });
});

test("a lost scrape leaves no dip, also if it was due just before a window's end", () => {
  const it = harness();
  it.add([...scrapes("a", 9.875, 70), ...scrapes("a", 89.875, 120)]);
  for (const [at, total] of Object.entries(bySeries(it.close(120))["x_total"] ?? {}).slice(1))
    assert.equal(total, Number(at) - 10, `at ${at} s`);
});
