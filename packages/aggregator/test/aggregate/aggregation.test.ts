import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { deserialize, serialize } from "node:v8";
import { parseMetric } from "@quorate/rules";
import { Aggregation, type AggregationOptions } from "../../src/aggregate/aggregation.ts";
import type { Output } from "../../src/aggregate/output.ts";
import type { SeriesKind } from "../../../samples/src/sample-sink.ts";
import { decodeLabels, encodeLabels } from "../../../samples/src/labels.ts";
import type { NativeHistogram } from "../../../samples/src/native-histogram.ts";
import { observe } from "../../../samples/test/observe.ts";
import { rulesOf } from "./rules-of.ts";

const minute = 60_000;

/** A rollup of `requests` by route, with these aggregations and steps around it. */
function rollup({ before = "", aggregation = "[]", after = "" }): string {
  return `
rollupRules:
  - name: by route
    filter: "name:requests* route:*"
    targets:
      - pipeline: [${before}{ rollup: { newName: by_route, tags: [route], aggregation: ${aggregation} } }${after}]
        storagePolicies: [1m:40d]
`;
}

function aggregationBy(text: string, options: Partial<AggregationOptions> = {}): Aggregation {
  const rules = rulesOf(text);
  const aggregation = new Aggregation({
    match: (metric, atMillis) => rules.match(metric, atMillis),
    ownership: { has: () => true, owns: () => true, passesOn: () => true },
    windowsOf: (policies) => policies.map(({ windowNanos }) => Number(windowNanos / 1_000_000n)),
    ...{
      keepsOriginals: false,
      passOn: () => undefined,
      maxSeries: 1_000,
      settlingMillis: 5 * minute,
    },
    ...options,
  });
  // Of the window in which the first sample came, nothing would be emitted.
  add(aggregation, [["up", 0, 1]]);
  return aggregation;
}

/** `[series, seconds, value]` */
type Given = readonly [string, number, number];

function add(
  to: Aggregation,
  samples: readonly (readonly [string, number, number | NativeHistogram])[],
  kind?: SeriesKind,
): void {
  to.begin(Number.MAX_SAFE_INTEGER, true);
  for (const [series, seconds, value] of samples) {
    to.series(encodeLabels(parseMetric(series).labels), kind);
    if (typeof value === "number") to.sample(seconds * 1_000, value);
    else to.histogram(seconds * 1_000, value);
  }
}

function close(of: Aggregation, endSeconds: number): Record<string, number | NativeHistogram> {
  const results: Record<string, number | NativeHistogram> = {};
  const emit = (key: string, timestampMillis: number, value: number | NativeHistogram): void => {
    const labels = decodeLabels(key).map(({ name, value: text }) => `${name}=${text}`);
    results[`${labels.join(",").replace("__name__=", "")} @${timestampMillis / 1_000}`] = value;
  };
  for (const _ of of.close(minute, endSeconds * 1_000, emit));
  return results;
}

suite("Aggregation", () => {
  test("the sum of counters grows by what each of them has grown, through restarts and ends", () => {
    const aggregation = aggregationBy(rollup({ aggregation: "[Sum]" }));
    const [a, b] = ['requests{route="/a",pod="1"}', 'requests{route="/a",pod="2"}'];
    add(
      aggregation,
      [
        [a, 5, 100],
        [b, 6, 1_000],
        [a, 20, 110],
        [b, 21, 1_001],
      ],
      "counter",
    );
    // Prometheus counts what a series has grown by from its first sample on.
    assert.deepEqual(close(aggregation, 60), {
      "by_route,route=/a @30": 0,
      "by_route,route=/a @60": 11,
    });
    // Pod 1 starts again, pod 2 is gone.
    add(
      aggregation,
      [
        [a, 65, 4],
        [a, 80, 6],
      ],
      "counter",
    );
    assert.deepEqual(close(aggregation, 120), { "by_route,route=/a @120": 17 });
    // A pod that comes later began at 0.
    add(
      aggregation,
      [
        [a, 500, 7],
        ['requests{route="/a",pod="3"}', 500, 30],
      ],
      "counter",
    );
    assert.deepEqual(close(aggregation, 540), { "by_route,route=/a @540": 48 });
  });

  test("gauges count once in a sum, with their last value, and each sample in all else", () => {
    const types = "[Sum, Max, Mean, Count, P50]";
    const aggregation = aggregationBy(rollup({ aggregation: types }));
    const [a, b] = ['requests{route="/a",pod="1"}', 'requests{route="/a",pod="2"}'];
    add(
      aggregation,
      [
        [a, 5, 1],
        [a, 20, 9],
        [a, 35, 2],
        [b, 5, 4],
      ],
      "gauge",
    );
    assert.deepEqual(close(aggregation, 60), {
      "by_route,agg=Sum,route=/a @60": 6,
      "by_route,agg=Max,route=/a @60": 9,
      "by_route,agg=Mean,route=/a @60": 4,
      "by_route,agg=Count,route=/a @60": 4,
      "by_route,agg=P50,route=/a @60": 2,
    });
  });

  test("steps before a rollup apply to each series, those after it to the result", () => {
    const samples: Given[] = [
      ['requests{route="/a",pod="1"}', 30, 10],
      ['requests{route="/a",pod="2"}', 30, 10],
      ['requests{route="/a",pod="1"}', 90, 40],
      ['requests{route="/a",pod="2"}', 90, 20],
    ];
    const resultsOf = (rules: Parameters<typeof rollup>[0]): readonly unknown[] => {
      const aggregation = aggregationBy(rollup(rules));
      add(aggregation, samples, "counter");
      return Object.values(close(aggregation, 120));
    };
    const [increase, perSecond] = ["Increase", "PerSecond"].map(
      (name) => `{ transformation: ${name} }`,
    );
    assert.deepEqual(resultsOf({ before: `${increase}, `, aggregation: "[Max]" }), [0, 30]);
    assert.deepEqual(
      resultsOf({
        before: `${increase}, `,
        aggregation: "[Sum]",
        after: ", { transformation: Add }",
      }),
      [0, 0, 40],
    );
    assert.deepEqual(resultsOf({ before: `${perSecond}, `, aggregation: "[Max]" }), [0.5]);
    assert.deepEqual(resultsOf({ aggregation: "[Sum]", after: `, ${perSecond}` }), [40 / 60]);
  });

  test("rollups of rollups close with the window that they are made of", () => {
    const next = ", { rollup: { newName: in_all, tags: [], aggregation: [Max] } }";
    const aggregation = aggregationBy(rollup({ aggregation: "[Sum]", after: next }));
    const samples: Given[] = [
      ['requests{route="/a"}', 5, 3],
      ['requests{route="/b"}', 5, 4],
    ];
    add(aggregation, samples, "gauge");
    assert.deepEqual(close(aggregation, 60), { "in_all @60": 4 });
  });

  test("what is beyond a limit is refused and counted, and known series go on", () => {
    const aggregation = aggregationBy(rollup({ aggregation: "[Sum]" }), { maxSeries: 3 });
    const known = 'requests{route="/a",pod="1"}';
    add(aggregation, [
      [known, 1, 1],
      [`requests{route="/a",pod="${"x".repeat(70_000)}"}`, 1, 1],
      ['requests{route="/a",pod="2"}', 1, 1],
      ['requests{route="/a",pod="3"}', 1, 1],
      [known, 2, 5],
    ]);
    const { labelsTooLong, tooManySeries } = aggregation.refused;
    assert.deepEqual({ labelsTooLong, tooManySeries }, { labelsTooLong: 1, tooManySeries: 1 });
    assert.deepEqual(aggregation.outputCounts, new Map([["by_route", 1]]));
    assert.deepEqual(close(aggregation, 60), { "by_route,route=/a @60": 6 });
  });

  test("repeated samples count once; late increases count in the next window, late gauges not", () => {
    const aggregation = aggregationBy(rollup({ aggregation: "[Sum]" }));
    const samples: Given[] = [
      ['requests{route="/a"}', 5, 3],
      ['requests{route="/a"}', 50, 5],
    ];
    add(aggregation, samples, "counter");
    add(aggregation, samples, "counter");
    const early: Given = ['requests_open{route="/b"}', 5, 7];
    add(aggregation, [early]);
    assert.deepEqual(close(aggregation, 60), {
      "by_route,route=/a @30": 0,
      "by_route,route=/a @60": 2,
      "by_route,route=/b @60": 7,
    });
    add(aggregation, [['requests{route="/a"}', 55, 9]], "counter");
    add(aggregation, [['requests_open{route="/b"}', 55, 1]]);
    assert.deepEqual(close(aggregation, 120), { "by_route,route=/a @120": 6 });
    const { repeated, late } = aggregation.refused;
    assert.deepEqual([repeated, late], [2, 1]);
  });

  test("another instance goes on from a saved state as if nothing had happened", () => {
    const rules = rollup({ aggregation: "[Sum, Max]" });
    const [first, second] = [aggregationBy(rules), aggregationBy(rules)];
    const before: Given[] = [
      ['requests{route="/a"}', 5, 3],
      ['requests{route="/a"}', 50, 5],
    ];
    add(first, before, "counter");
    const outputs: Output[] = [];
    for (const part of first.save()) second.restore(structuredClone(part), outputs);
    // Its sender repeats what this instance has not confirmed.
    add(second, before, "counter");
    for (const each of [first, second]) {
      add(each, [['requests{route="/a"}', 55, 6]], "counter");
      assert.deepEqual(close(each, 60), {
        "by_route,agg=Sum,route=/a @30": 0,
        "by_route,agg=Sum,route=/a @60": 3,
        "by_route,agg=Max,route=/a @60": 6,
      });
    }
  });

  test("the sum of histograms is one of all values since the first, through restarts and saves", () => {
    const rules = rollup({ aggregation: "[Sum, Max]" });
    let aggregation = aggregationBy(rules);
    const [a, b] = ['requests{route="/a",pod="1"}', 'requests{route="/a",pod="2"}'];
    const fine = { schema: 3, zeroThreshold: 0.125 };
    add(aggregation, [
      [a, 5, observe([1, 5], fine)],
      [b, 6, observe([7])],
      [a, 20, observe([1, 5, 3, 0.0625], fine)],
      [b, 21, observe([7, -3])],
      [b, 21, observe([7, -3])],
    ]);
    const key = "by_route,agg=Sum,route=/a";
    const coarse = { zeroThreshold: 0.125 };
    assert.deepEqual(close(aggregation, 60), {
      [`${key} @30`]: observe([], coarse),
      [`${key} @60`]: observe([3, 0.0625, -3], coarse),
    });
    // Pod 1 starts again and ends, pod 2 is late with a value and observes one that has no size.
    add(aggregation, [
      [a, 65, observe([2], fine)],
      [a, 70, Number.NaN],
      [b, 50, observe([7, -3, 9])],
    ]);
    const saved = aggregationBy(rules);
    const outputs: Output[] = [];
    for (const part of aggregation.save()) saved.restore(deserialize(serialize(part)), outputs);
    aggregation = saved;
    const unknown = { ...observe([7, -3, 9]), count: 4, sum: Number.NaN };
    add(aggregation, [[b, 80, unknown]]);
    const all = observe([3, 0.0625, -3, 2, 9], coarse);
    assert.deepEqual(close(aggregation, 120), {
      [`${key} @120`]: { ...all, count: 6, sum: Number.NaN },
    });
    // A pod that comes later began at 0.
    add(aggregation, [['requests{route="/a",pod="3"}', 500, observe([4])]]);
    const last = close(aggregation, 540)[`${key} @540`];
    assert.ok(typeof last === "object");
    assert.deepEqual([last.sum, last.count], [0.0625 + 2 + 4, 7]);
  });

  test("histograms of gauges count with their last one, those of others as their rules say", () => {
    const [a, b] = ['requests{route="/a",pod="1"}', 'requests{route="/a",pod="2"}'];
    const resultsOf = (
      rules: Parameters<typeof rollup>[0],
      kind: NativeHistogram["kind"],
    ): readonly unknown[] => {
      const aggregation = aggregationBy(rollup(rules));
      add(aggregation, [
        [a, 5, observe([1, 5], { kind })],
        [b, 6, observe([7], { kind })],
        [a, 20, observe([1, 5, 3], { kind })],
      ]);
      return [...Object.values(close(aggregation, 60)), aggregation.refused.notSummed];
    };
    const aggregation = "[Sum]";
    const before = "{ transformation: Increase }, ";
    const after = ", { transformation: Add }";
    const all = observe([1, 5, 3, 7], { kind: "gauge" });
    assert.deepEqual(resultsOf({ aggregation }, "gauge"), [all, 0]);
    const deltas = observe([1, 5, 7, 1, 5, 3], { kind: "delta" });
    assert.deepEqual(resultsOf({ aggregation }, "delta"), [deltas, 0]);
    const increase = observe([3], { kind: "delta" });
    assert.deepEqual(resultsOf({ before, aggregation }, "counter"), [increase, 0]);
    const totals = [observe([]), observe([3])];
    assert.deepEqual(resultsOf({ before, aggregation, after }, "counter"), [...totals, 0]);
    assert.deepEqual(resultsOf({ aggregation: "[Max]" }, "counter"), [3]);
    assert.deepEqual(
      resultsOf({ aggregation, after: ", { transformation: PerSecond }" }, "counter"),
      [3],
    );
  });

  test("histograms are kept as they came, or the last one of each window if a rule says so", () => {
    const passed: unknown[] = [];
    const mapping = `
mappingRules:
  - name: once a minute
    filter: "name:slow"
    storagePolicies: [1m:40d]
`;
    const aggregation = aggregationBy(mapping, {
      keepsOriginals: true,
      passOn: (_key, timestampMillis, value) => passed.push([timestampMillis, value]),
    });
    passed.length = 0;
    const [first, second] = [observe([1]), observe([1, 2])];
    add(aggregation, [
      ["fast", 5, first],
      ["fast", 6, Number.NaN],
      ["slow", 5, first],
      ["slow", 20, second],
    ]);
    assert.deepEqual(passed, [
      [5_000, first],
      [6_000, Number.NaN],
    ]);
    assert.deepEqual(close(aggregation, 60), { "slow @60": second });
  });

  test("what it makes is not aggregated again when it comes back", () => {
    const text = rollup({ aggregation: "[Sum]" }).replace("by_route", "requests_by_route");
    const aggregation = aggregationBy(text);
    add(aggregation, [['requests{route="/a"}', 5, 3]]);
    add(aggregation, [['requests_by_route{route="/a"}', 6, 3]]);
    assert.deepEqual(close(aggregation, 60), { "requests_by_route,route=/a @60": 3 });
  });
});
