import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../../test/support/sim/index.ts";
import { type NativeHistogram, noBuckets } from "@quorate/samples";
import { SeriesState } from "../../src/series/series-state.ts";
import { Restorer } from "../../src/storage/restorer.ts";
import { Ingester } from "../../src/aggregate/ingester.ts";
import type { SavedState } from "../../src/storage/saved-state.ts";
import { snapshotOf } from "../../src/storage/snapshot.ts";
import { decodeState, encodeState } from "../../src/storage/state-format.ts";
import { type Given, Harness, type Value } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const rule = (more = "without: [pod]", name = "r") =>
  `{ name: ${name}, match: '{__name__=~"x_total|g|h"}', interval: 60s, ${more} }`;
const rules = (...all: readonly string[]) => `rules: [${all.join() || rule()}]`;
const of = (name: string, replica: string, pod = 1) =>
  `${name}{pod="${pod}",prometheus_replica="${replica}"}`;

/** The samples of one scraper, every 10 s from `from` to `to`. */
function scrapes(
  series: string,
  from: number,
  to: number,
  valueAt: (seconds: number) => Value = (at) => 1_000 + at,
): readonly Given[] {
  const times = Array.from({ length: (to - from) / 10 + 1 }, (_, at) => from + 10 * at);
  return times.map((at) => [series, at, valueAt(at)]);
}

/** Sends samples in the order of their timestamps, and closes each window 5 s after its end. */
function play(it: Harness, end: number, ...all: readonly (readonly Given[])[]) {
  const results: Record<string, Value> = {};
  for (const sample of all.flat().toSorted((one, other) => one[1] - other[1])) {
    Object.assign(results, it.close(sample[1] - 5));
    assert.deepEqual(it.add([sample]), {});
  }
  return Object.assign(results, it.close(end));
}

for (const label of ["__replica__", "prometheus_replica"])
  test(`series that differ only in ${label} count once, and those of other shards count too`, () => {
    const results = play(
      new Harness(rules()),
      120,
      ...["x_total", "g"].flatMap((name) => [
        scrapes(`${name}{pod="1",${label}="0-a"}`, 1, 111),
        scrapes(`${name}{pod="1",${label}="0-b"}`, 4, 114),
        scrapes(`${name}{pod="2",${label}="1-a"}`, 1, 111),
      ]),
    );
    assert.equal(results["x_total @120"], 2 * 110);
    assert.equal(results["g @120"], 2 * 1_111);
  });

test("a standby takes over from a scraper that dies, with no companion and no hole", () => {
  const it = new Harness(rules());
  it.hasCompanions = true;
  const results = play(
    it,
    180,
    ...["x_total", "g"].flatMap((name) => [
      scrapes(of(name, "a"), 1, 111),
      scrapes(of(name, "b"), 8, 178),
    ]),
  );
  assert.deepEqual(results, {
    "x_total @0.001": 0,
    "x_total @60": 50,
    "x_total @120": 110,
    "x_total @180": 177,
    "g @60": 1_051,
    "g @120": 1_111,
    "g @180": 1_178,
  });
});

test("a gauge is stale only when all its scrapers say so", () => {
  const a: readonly Given[] = [...scrapes(of("g", "a"), 9, 49), [of("g", "a"), 59, "stale"]];
  const b: readonly Given[] = [...scrapes(of("g", "b"), 12, 102), [of("g", "b"), 112, "stale"]];
  const expected = { "g @60": 1_052, "g @120": "stale" };
  assert.deepEqual(play(new Harness(rules()), 120, a, b), expected);
  const delayed = new Harness(rules());
  for (const sample of [...a, ...b]) delayed.add([sample]);
  assert.deepEqual(delayed.close(120), expected);
});

test("a counter reset counts once, whichever scraper sees it first", () => {
  for (const reset of [62, 66]) {
    const value = (at: number) => (at < reset ? 1_000 + at : at - reset);
    const a = scrapes(of("x_total", "a"), 1, 111, value);
    const b = scrapes(of("x_total", "b"), 4, 114, value);
    // Until 61 s, and from the reset to the last sample of the first scraper, which still leads.
    assert.equal(play(new Harness(rules()), 120, a, b)["x_total @120"], 60 + 111 - reset);
  }
});

test("a counter reset that only the standby sees counts, even if the counter falls little", () => {
  const a = scrapes(of("x_total", "a"), 1, 61, () => 10);
  const b = scrapes(of("x_total", "b"), 4, 114, (at) => (at < 62 ? 10 : 8));
  assert.equal(play(new Harness(rules()), 120, a, b)["x_total @120"], 8);
});

test("a scraper whose clock is a minute ahead causes no counter reset", () => {
  const it = new Harness(rules());
  for (let at = 5; at < 240; at += 10) {
    if (at < 120) it.add([[of("x_total", "a"), at, 1e7 + at]]);
    it.add([[of("x_total", "b"), at + 60, 1e7 + at]]);
  }
  assert.equal(it.close(300)["x_total @300"], 230);
});

test("a backlog of one scraper adds nothing, and is not rejected as late", () => {
  const it = new Harness(rules());
  const both = (replica: string, from: number, to: number) =>
    ["x_total", "g"].flatMap((name) => scrapes(of(name, replica), from, to));
  play(it, 240, both("a", 1, 31), both("b", 4, 244));
  assert.deepEqual(it.add(both("a", 41, 241)), {});
  const results = play(it, 300, both("a", 251, 291), both("b", 254, 294));
  assert.deepEqual(results, { "x_total @300": 293, "g @300": 1_294 });
});

test("native histograms count once, also across a change of scrapers", () => {
  const histogram = (count: number): NativeHistogram => ({
    ...{ kind: "counter", hasReset: false, schema: 0, zeroThreshold: 0, zeroCount: 0 },
    ...{ count, sum: count, positive: { indexes: [1], counts: [count] }, negative: noBuckets },
  });
  const a = scrapes(of("h", "a"), 1, 71, histogram);
  const b = scrapes(of("h", "b"), 4, 114, histogram);
  assert.partialDeepStrictEqual(play(new Harness(rules()), 120, a, b)["h @120"], {
    count: 113,
    positive: { counts: [113] },
  });
});

test("a rule that keeps the label counts each scraper, beside one that deduplicates", () => {
  const each = rule("by: [prometheus_replica], record: each_total", "each");
  const a = scrapes(of("x_total", "a"), 1, 71);
  const b = scrapes(of("x_total", "b"), 4, 114);
  assert.partialDeepStrictEqual(play(new Harness(rules(rule(), each)), 120, a, b), {
    "x_total @120": 113,
    "each_total{prometheus_replica=a} @120": 70,
    "each_total{prometheus_replica=b} @120": 110,
  });
});

test("a rule that keeps the samples of each series deduplicates too", () => {
  const it = new Harness(rules(rule("by: [], record: n, outputs: [count_series]")));
  const results = play(it, 120, scrapes(of("g", "a"), 1, 71), scrapes(of("g", "b"), 4, 114));
  assert.deepEqual(Object.values(results), [1, 1]);
});

test("a standby also stands by under the next rule", () => {
  const it = new Harness(rulesOf(rules(rule("by: [pod]")), rulesOf(rules()), 60));
  const results = play(it, 120, scrapes(of("g", "a"), 1, 111), scrapes(of("g", "b"), 4, 114));
  assert.partialDeepStrictEqual(results, { "g @60": 1_051, "g{pod=1} @120": 1_111 });
});

test("a companion does not get the replica label", () => {
  const it = new Harness(rules(rule("without: [zone]")));
  it.hasCompanions = true;
  const series = (zone: string) => `x_total{prometheus_replica="a",zone="${zone}"}`;
  const parts = [scrapes(series("1"), 1, 51), scrapes(series("1"), 241, 291)];
  const keys = Object.keys(play(it, 300, ...parts, scrapes(series("2"), 1, 291)));
  assert.match(keys.join(), /zone=quorate-late/);
  assert.doesNotMatch(keys.join(), /replica/);
});

test("in a state that does not say who stands by, the scraper with the newest sample goes on", () => {
  const it = new Harness(rules(rule("by: []")));
  // Both rows count, as in 0.6.0: each is the leader while it gets its binding.
  it.add([[of("x_total", "a"), 1, 1_001]]);
  it.add([[of("x_total", "b"), 4, 1_004]]);
  const { table, bindings } = it.aggregation;
  const state = table.states.read(1, new SeriesState());
  table.states.write(1, state, bindings.move(state.owner, bindings.get(table.states.ownerAt(0))));
  const restorer = new Restorer(it.aggregation.options);
  for (const part of snapshotOf(it.aggregation, {})) {
    const old = part.part === "head" ? { ...part, standbys: undefined } : part;
    restorer.add(decodeState(encodeState(old)) as SavedState);
  }
  it.aggregation = restorer.finish();
  it.ingester = new Ingester(it.aggregation);
  const a = scrapes(of("x_total", "a"), 11, 51);
  assert.equal(play(it, 60, a, scrapes(of("x_total", "b"), 14, 54))["x_total @60"], 50);
});

test("scrapers that fail, lag and repeat requests give exact sums, whenever the aggregator restarts", () => {
  for (let seed = 1n; seed <= 10n; seed++) {
    const random = new SeededRandom(seed);
    const arrivals: (readonly [arrival: number, sample: Given])[] = [];
    for (const replica of ["a", "b", "c"].slice(random.between(0, 1))) {
      const phase = random.between(1, 9);
      for (let at = phase; at < 600; at += 10) {
        const isCalm = at < 30 || at > 500;
        if (!isCalm && random.chance(0.2)) continue;
        const fails = !isCalm && random.chance(0.1);
        // The counter stands still at both ends, so its increase is the same for every scraper.
        const counter = 1_000 + Math.min(Math.max(at, 30), 520);
        for (let copies = random.chance(0.1) ? 2 : 1; copies > 0; copies--) {
          const arrival = at + (isCalm ? 0 : random.between(0, 25));
          arrivals.push([arrival, [of("x_total", replica), at, fails ? "stale" : counter]]);
          arrivals.push([arrival, [of("g", replica), at, fails ? "stale" : 7]]);
        }
      }
    }
    arrivals.sort(([one], [other]) => one - other);
    const [steady = {}, restarted] = [0, 0.03].map((restarts) => {
      const it = new Harness(rules());
      const results: Record<string, Value> = {};
      for (const [arrival, sample] of arrivals) {
        Object.assign(results, it.close(arrival - 30));
        it.add([sample]);
        if (random.chance(restarts)) it.restart();
      }
      return Object.assign(results, it.close(600));
    });
    assert.deepEqual(restarted, steady, `seed ${seed}`);
    assert.equal(steady["x_total @600"], 490, `seed ${seed}`);
    const valuesOf = (name: string) =>
      Object.entries(steady).flatMap(([key, value]) =>
        key.startsWith(name) && typeof value === "number" ? [value] : [],
      );
    assert.deepEqual(new Set(valuesOf("g ")), new Set([7]), `seed ${seed}`);
    const totals = valuesOf("x_total ");
    assert.deepEqual(
      totals,
      totals.toSorted((one, other) => one - other),
      `seed ${seed}`,
    );
  }
});
