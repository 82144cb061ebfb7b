import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../test/support/property.ts";
import { type Given, Harness, type Value } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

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
  const positive = { indexes: [0], counts: [at] };
  const negative = { indexes: [], counts: [] };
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
    // Otherwise irate() would go on showing the last slope.
    assert.deepEqual(results[`${companion} @99.999`], results[`${companion} @100`]);
    assert.equal(results[`${companion} @100.001`], valueAt ? undefined : "stale");
  }
});

test("there is no companion where a query might not add it up, or for a sender that is always late", () => {
  for (const [name, it] of [
    ["a name of its own", harness(", record: y_total")],
    ["keep-total", harness(", gaps: keep-total")],
  ] as const)
    assert.equal(Object.keys(bySeries(afterGap(it))).length, 1, name);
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

test("under any gaps and backlogs, series stay in order, nothing is lost, and a restart changes nothing", async () => {
  const fates = fc.array(
    fc.tuple(
      fc.constantFrom("sent", "missed", "held", "overtaken"),
      fc.integer({ min: 1, max: 8 }),
    ),
    { maxLength: 3 },
  );
  await fc.assert(
    fc.property(
      fc.array(fates, { minLength: 1, maxLength: 4 }),
      fc.boolean(),
      fc.constantFrom(0, 15, 50),
      (pods, hasSlowSenders, lateness) => {
        const steady = harness();
        const restarted = harness();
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

test("a companion begins no earlier than its rule has returned", () => {
  const rule = (more = "") =>
    `rules: [{ name: r, match: x_total, without: [pod], interval: 20s${more} }]`;
  const away = rulesOf(rule(", record: y_total"), rulesOf(rule()), 40);
  const back = rulesOf(rule(), away, 60);
  const beside = rulesOf(rule(" }, { name: s, match: x_total, by: [], record: z_total"), back, 80);
  for (const rules of [back, beside]) {
    const it = Object.assign(new Harness(rules), { hasCompanions: true });
    const { [companion]: late = {} } = bySeries(afterGap(it));
    assert.ok(Math.min(...Object.keys(late).map(Number)) >= 60 && late[100] !== undefined);
  }
});
