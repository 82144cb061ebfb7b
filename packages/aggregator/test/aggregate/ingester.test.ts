import assert from "node:assert/strict";
import { test } from "node:test";
import { CompiledRules } from "@quorate/rules";
import { rereadBatch } from "@quorate/samples";
import { observe } from "../../../samples/test/observe.ts";
import { encodeRequest } from "../remote-write/messages.ts";
import { type Given, Harness, rollup } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const pod = (name: string | number) => `requests{route="/a",pod="${name}"}`;

test("samples over a limit are rejected, while known series and unmatched series are accepted", () => {
  const it = new Harness(rollup(), { maxSeries: 2, passesOriginals: true });
  const samples: Given[] = [
    ["up", 1, 1],
    [pod(1), 1, 1],
    [pod("x".repeat(70_000)), 1, 1],
    [pod(2), 1, 1],
    ['requests{route="/b"}', 1, 1],
    [pod(1), 2, 5],
    [pod(1), 2, 6],
    ["down", 1, 0],
    ["down", 700, 1],
  ];
  const rejected = it.add(samples.slice(0, 6), { receivedMillis: 0 });
  assert.deepEqual(rejected, { labelsTooLong: 1, tooManySeries: 1 });
  delete it.passed["requests{pod=1,route=/a} @2"];
  assert.deepEqual(it.add(samples.slice(6), { receivedMillis: 0 }), { duplicate: 1, future: 1 });
  assert.deepEqual([it.passed["down @1"], it.passed["down @700"]], [0, undefined]);
  assert.deepEqual(it.aggregation.outputCounts, new Map([["by_route", 1]]));
  assert.deepEqual(it.close(60), { "by_route{route=/a} @60": 6 });
});

test("series that come in any order are found by their hashes, also after a restart, and a wrong hint does no harm", () => {
  const it = new Harness(rollup());
  const scrape = (seconds: number, step: number): number => {
    const { index } = it.aggregation.table;
    const before = index.searchedRows;
    const pods = Array.from({ length: 401 }, (_, at) => (at * step) % 401);
    for (const tenant of ["", "shop"]) {
      const samples = pods.map((name): Given => [pod(name), seconds, name]);
      assert.deepEqual(it.add(samples, { tenant }), {});
    }
    return index.searchedRows - before;
  };
  scrape(1, 1);
  scrape(2, 7);
  scrape(3, 11);
  assert.ok(scrape(4, 13) < 10, "with hints");
  it.restart();
  assert.ok(scrape(5, 17) < 140, "after a restart, only the first hundred series lack hints");
  const { hints } = it.aggregation.table;
  const hashes = new Int32Array(hints.image().slice().buffer);
  for (const [row, hash] of hashes.entries()) hints.set(hashes.length - 1 - row, hash);
  assert.ok(scrape(6, 19) > 700, "with wrong hints");
  assert.equal(it.aggregation.seriesCount, 802);
  const sum = (400 * 401) / 2;
  const results = { "by_route{route=/a} @60": sum, "shop by_route{route=/a} @60": sum };
  assert.deepEqual(it.close(60), results);
});

test("the shortcut for consecutive series of an unmatched metric still checks limits and names", () => {
  const rules = "rules: [{ match: up2, without: [pod], interval: 1m }]";
  const it = new Harness(rules, { passesOriginals: true });
  const up = (name: string | number) => `up{pod="${name}"}`;
  const rejected = it.add(
    [
      ...[1, 2, 3].map((name): Given => [up(name), 1, name]),
      [up("x".repeat(70_000)), 1, 1],
      [up(4), 1, 4],
      [up(5), 700, 5],
      [up(6), 700, 6],
      [up(7), 1, 7],
      ['up2{pod="1"}', 1, 8],
      ['up{A="1"}', 1, 9],
      ['up2{A="1"}', 1, 10],
    ],
    { receivedMillis: 0 },
  );
  assert.deepEqual(rejected, { labelsTooLong: 1, future: 2 });
  assert.deepEqual(Object.values(it.passed).filter(Number), [1, 2, 3, 4, 7, 9]);
  assert.deepEqual(Object.values(it.close(60)).toSorted(), [10, 8]);
});

test("a name that no rule has concerned is aggregated once one does", () => {
  const it = new Harness(rollup(), { passesOriginals: true });
  const scrape = (seconds: number) =>
    it.add([
      ["other", seconds, 1],
      ['up{pod="1"}', seconds, 5],
    ]);
  scrape(0);
  it.rules = rulesOf("rules: [{ match: up, without: [pod], interval: 1m }]", it.rules, 60);
  it.aggregation.binder.invalidate();
  for (const seconds of [30, 45, 70]) scrape(seconds);
  assert.deepEqual(Object.values(it.close(120)), [5]);
});

test("a forgotten series frees its place, and its first value does not count when it returns", () => {
  const it = new Harness(rollup(), { maxSeries: 1, seriesTtlMillis: 100_000 });
  const counter = (name: number) => `requests_total{route="/${name}"}`;
  for (const [round, name] of [1, 2, 1].entries()) {
    const start = round * 600;
    assert.deepEqual(
      it.add([
        [counter(name), start + 5, 1e6 * round],
        [counter(name), start + 6, 1e6 * round + 3],
      ]),
      {},
    );
    assert.equal(it.close(start + 600)[`by_route{route=/${name}} @${start + 60}`], 3);
    for (const _ of it.aggregation.forget((start + 600) * 1_000));
    assert.deepEqual([it.aggregation.seriesCount, it.aggregation.outputCounts.size], [0, 0]);
  }
});

test("samples pass through unchanged, or as the last of each window under a mapping rule", () => {
  const mapping = `mappingRules: [{ name: slow, filter: "name:slow*", storagePolicies: [1m:40d] }]`;
  const it = new Harness(mapping, { passesOriginals: true });
  const first = observe([1]);
  const second = observe([1, 2]);
  it.add([
    ["fast", 5, first],
    ["slow", 5, first],
    ["fast", 6, "stale"],
    ["slow", 20, second],
    ["slow_total", 9, 4],
  ]);
  assert.deepEqual(it.passed, { "fast @5": first, "fast @6": "stale" });
  assert.deepEqual(it.close(60), { "slow @60": second, "slow_total @60": 4 });
});

test("a pass-through series that a new rule drops gets one staleness marker", () => {
  const drop = `mappingRules: [{ name: drop, filter: "name:up env:dev", dropPolicy: drop_must }]`;
  // A gauge ends where the first result with its name begins.
  const sum = "rules: [{ match: up, without: [env], interval: 1m }]";
  for (const [rule, end] of [
    [drop, 65],
    [sum, 120],
  ] as const) {
    const it = new Harness(rollup(), { passesOriginals: true });
    it.rules = rulesOf(rule, it.rules, 60);
    for (const seconds of [50, 65, 80, 70, 125]) it.add([['up{env="dev"}', seconds, 1]]);
    assert.deepEqual(it.passed, { "up{env=dev} @50": 1, [`up{env=dev} @${end}`]: "stale" });
  }
});

test("an exemplar passes through with its scrape, even if that arrives after a new rule's cut-over", () => {
  const it = new Harness(rollup(), { passesOriginals: true });
  it.rules = rulesOf("rules: [{ match: up, without: [env], interval: 1m }]", it.rules, 60);
  const labels = [{ name: "__name__", value: "up" }];
  const points = [{ value: 1, timestamp: 59_000 }];
  const timeseries = [
    { labels, samples: points },
    { labels, exemplars: points },
  ];
  const arrival = { tenant: "", receivedMillis: 62_000, canRepeat: true };
  const { passThrough } = it.ingester.ingest(rereadBatch(encodeRequest({ timeseries })), arrival);
  assert.equal(passThrough.finish()?.exemplarCount, 1);
});

test("a pass-through series gets another staleness marker when a rule drops it a second time", () => {
  const drop = "rules: [{ match: up, outputs: [] }]";
  const rolledBack = rulesOf("rules: []", rulesOf(drop, rulesOf("rules: []"), 60), 120);
  const it = new Harness(rulesOf(drop, rolledBack, 180), { passesOriginals: true });
  for (const seconds of [50, 65, 80, 125, 185, 200]) it.add([["up", seconds, 1]]);
  assert.deepEqual(it.passed, { "up @50": 1, "up @65": "stale", "up @125": 1, "up @185": "stale" });
});

test("drop_if_only_match drops a pipeline's inputs but keeps its output, as M3's coordinator does", () => {
  const drop = `mappingRules: [{ name: drop, filter: "name:requests*", dropPolicy: drop_if_only_match }]`;
  const rules = rollup({ before: "{ transformation: Increase }, " }) + drop;
  const it = new Harness(rules, { passesOriginals: true });
  it.add([
    [pod(1), 5, 300],
    [pod(1), 35, 304],
  ]);
  assert.deepEqual(it.close(60), { "by_route{route=/a} @60": 4 });
  assert.deepEqual(Object.values(it.passed), ["stale"]);
});

test("a changed rule takes effect at its cut-over, even for series without a sample since", () => {
  const it = new Harness(rollup());
  it.add([
    [pod(1), 5, 3],
    [pod(2), 5, 4],
  ]);
  it.rules = rulesOf(rollup().replace("newName: by_route", "newName: renamed"), it.rules, 120);
  it.aggregation.binder.invalidate();
  it.add([[pod(1), 190, 5]]);
  assert.deepEqual(it.close(240), {
    "by_route{route=/a} @60": 7,
    "by_route{route=/a} @120": 7,
    "by_route{route=/a} @180": "stale",
    "renamed{route=/a} @180": 7,
    "renamed{route=/a} @240": 9,
  });
});

test("a shard that comes back behind routers does not sum series that ended while it was away", () => {
  const owns = (_: string, startMillis: number) => startMillis < 60_000 || startMillis >= 180_000;
  const routedSince = (endMillis: number) => (endMillis > 180_000 ? 180_000 : 0);
  const ownership = {
    has: () => true,
    owns,
    passesThrough: () => true,
    signature: "",
    routedSince,
  };
  const it = new Harness(rollup(), { ownership });
  for (const seconds of [25, 40, 55])
    it.add([
      [pod(1), seconds, 3],
      [pod(2), seconds, 4],
    ]);
  for (const seconds of [160, 175]) it.add([[pod(1), seconds, 5]]);
  assert.deepEqual(it.close(240), { "by_route{route=/a} @60": 7, "by_route{route=/a} @240": 5 });
});

test("an output series gets its staleness marker even if a changed rule produces the same series", () => {
  const it = new Harness(rollup());
  it.add([[pod(1), 5, 3]]);
  it.rules = rulesOf(rollup({ aggregation: "[Max]" }), it.rules, 60);
  it.aggregation.binder.invalidate();
  it.add([
    [pod(1), 70, "stale"],
    [pod(2), 130, 4],
  ]);
  assert.deepEqual(it.close(180), {
    "by_route{route=/a} @60": 3,
    "by_route{route=/a} @120": "stale",
    "by_route{route=/a} @180": 4,
  });
});

test("so it does if the changed rule waits for a slow sender, and then has no result", () => {
  const it = new Harness(rollup());
  it.add([35, 45, 55].map((at) => [pod(1), at, 3]));
  it.rules = rulesOf(rollup({ aggregation: "[Max]" }), it.rules, 60);
  it.aggregation.binder.invalidate();
  assert.deepEqual(it.close(120, true), { "by_route{route=/a} @60": 3 });
  it.restart();
  it.add([[pod(1), 65, "stale"]]);
  assert.deepEqual(it.close(240), { "by_route{route=/a} @120": "stale" });
});

test("the new owner of a shard marks a series stale that only the former owner has sent", () => {
  const owns = (_: string, startMillis: number): boolean => startMillis >= 60_000;
  const ownership = {
    has: () => true,
    owns,
    passesThrough: () => true,
    signature: "",
    routedSince: () => undefined,
  };
  const it = new Harness(rollup(), { ownership });
  it.add([
    [pod(1), 5, 3],
    [pod(1), 70, "stale"],
  ]);
  assert.deepEqual(it.close(180), { "by_route{route=/a} @120": "stale" });
});

test("rules are not matched again for a new pod, after a restart, or when an unrelated rule changes", ({
  mock,
}) => {
  const it = new Harness(rollup().replace("route:*", "route:* pod:web-*"));
  const match = mock.method(CompiledRules.prototype, "matchOnce");
  it.add([
    [pod("web-1"), 1, 1],
    [pod("db-1"), 1, 1],
  ]);
  assert.ok(match.mock.callCount() > 0);
  match.mock.resetCalls();
  it.add([
    [pod("web-2"), 2, 1],
    [pod("db-2"), 2, 1],
  ]);
  it.restart();
  it.add([[pod("web-1"), 3, 2]]);
  it.rules = rulesOf(
    `mappingRules: [{ name: b, filter: "__name__:up", storagePolicies: [1m:2d] }]`,
    it.rules,
    4,
  );
  it.aggregation.binder.invalidate();
  // A filter on `name` also matches a label called `name`, so the new rule uses `__name__` to stay
  // unrelated.
  it.add([[pod("web-2"), 5, 2]]);
  assert.deepEqual(it.close(60), { "by_route{route=/a} @60": 4 });
  assert.equal(match.mock.callCount(), 0);
  match.mock.restore();
});

test("a coarser storage policy is computed if a receiver asks for it", () => {
  const text = rollup().replace("[1m:40d]", "[30s:2d, 1m:40d, 2m:1y]");
  const it = new Harness(text, { storagePolicies: ["1m:40d"] });
  it.add([
    [pod(1), 40, 3],
    [pod(1), 61, "stale"],
  ]);
  assert.deepEqual(it.close(120), {
    "by_route{route=/a} @60": 3,
    "by_route{route=/a} @90": "stale",
    "1m:40d by_route{route=/a} @60": 3,
    "1m:40d by_route{route=/a} @120": "stale",
  });
});

test("results that are fed back are not aggregated again, but an input with the same labels is", () => {
  const renaming = new Harness(rollup().replace("newName: by_route", "newName: requests_by_route"));
  renaming.add([
    [pod(1), 5, 3],
    ['requests_by_route{route="/a"}', 6, 3],
  ]);
  assert.deepEqual(renaming.close(60), { "requests_by_route{route=/a} @60": 3 });
  const keeping = new Harness(rollup().replace("newName: by_route", "newName: requests"));
  const plain = 'requests{route="/a"}';
  keeping.add([
    [pod(1), 5, 3],
    [plain, 6, 4],
  ]);
  keeping.restart();
  assert.deepEqual(keeping.close(60), { "requests{route=/a} @60": 7 });
  keeping.add([[plain, 60, 7]]);
  assert.deepEqual(keeping.close(120), { "requests{route=/a} @120": 7 });
});

/** The totals of a counter that increases by 1 a second, under successive versions of the rules. */
function totalsUnder(...versions: readonly (readonly [seconds: number, rules: string])[]) {
  const rules = versions.reduce(
    (before, [seconds, text]) => rulesOf(text, before, seconds),
    rulesOf(rollup()),
  );
  const it = new Harness(rules);
  const totals: [number, unknown][] = [];
  for (let seconds = 0; seconds < 1_000; seconds += 15) {
    assert.deepEqual(it.add([['requests_total{route="/a"}', seconds + 1, 1_000 + seconds]]), {});
    if (seconds % 45 === 0) it.restart();
    const flush = Object.entries(it.close(seconds - 15));
    totals.push(
      ...flush
        .map(([id, value]): [number, unknown] => [Number(id.split("@")[1]), value])
        .sort(([a], [b]) => a - b),
    );
  }
  return totals;
}

test("a gauge's only sample counts in its window, even if many windows are closed at once", () => {
  const it = new Harness("rules: [{ match: load, without: [pod], interval: 1m }]");
  it.add([['load{pod="1"}', 70, 5]]);
  assert.deepEqual(Object.entries(it.close(600))[0], ["load @120", 5]);
});

test("a total continues, in order, when only the lateness of its rule changes", () => {
  const totals = totalsUnder([120, rollup({ more: "lateness: 3m" })], [420, rollup()]);
  const expected = Array.from({ length: 16 }, (_, index) => [60 * index + 60, 60 * index + 45]);
  assert.deepEqual(totals, [[0.001, 0], ...expected]);
});

test("a total goes on through another interval and back", () => {
  const totals = totalsUnder([240, rollup().replace("1m:", "2m:")], [360, rollup()]);
  assert.deepEqual(
    totals.filter(([seconds]) => seconds >= 240 && seconds <= 420),
    [240, 360, 420].map((seconds) => [seconds, seconds - 15]),
  );
});

test("a total restarts from 0 when its rule comes back after another version", () => {
  const totals = totalsUnder([240, rollup({ aggregation: "[Count]" })], [360, rollup()]);
  const expected = [
    [240, 225],
    [300, 4],
    [360, 4],
    [360.001, 0],
    [420, 60],
  ];
  assert.deepEqual(
    totals.filter(([seconds]) => seconds >= 240 && seconds <= 420),
    expected,
  );
});

test("an input label named agg is renamed to exported_agg", () => {
  const it = new Harness(
    rollup({ aggregation: "[Min, Max]" }).replace("tags: [route]", "tags: [agg]"),
  );
  it.add([
    ['requests{agg="u",route="/a"}', 5, 1],
    ['requests{agg="w",route="/a"}', 5, 5],
  ]);
  assert.equal(it.close(60)["by_route{agg=Min,exported_agg=u} @60"], 1);
});

test("a value wins against a staleness marker with the same timestamp, in either order", () => {
  for (const values of [
    [7, "stale"],
    ["stale", 7],
  ] as const) {
    const it = new Harness(rollup());
    it.add([
      [pod(1), 5, 1],
      [pod(1), 20, values[0]],
      [pod(1), 70, 9],
      [pod(1), 20, values[1]],
    ]);
    assert.deepEqual(Object.values(it.close(120)), [7, 9]);
  }
});

test("a late increase is rejected once its rule has ended, and gives no result after that", () => {
  const it = new Harness(rollup());
  it.rules = rulesOf(rollup().replace("newName: by_route", "newName: renamed"), it.rules, 120);
  it.aggregation.binder.invalidate();
  const series = 'requests_total{pod="1",route="/a"}';
  it.add([[series, 10, 100]]);
  it.close(180);
  assert.deepEqual(it.add([[series, 50, 130]]), { late: 1 });
  assert.deepEqual(Object.keys(it.close(240)), ["renamed{route=/a} @240"]);
});

test("a gauge that returns before its staleness marker is sent loses no window", () => {
  const it = new Harness(rollup());
  it.add([[pod(1), 10, 1]]);
  it.close(60);
  it.add([
    [pod(1), 70, "stale"],
    [pod(1), 130, 2],
  ]);
  assert.equal(it.close(240)["by_route{route=/a} @180"], 2);
});
