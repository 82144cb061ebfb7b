import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMetric, parseRules, parseSelector, plainAggregationRule } from "@quorate/rules";
import { fc } from "../../../test/support/property.ts";
import type { Cadence } from "../src/expressions/replacement.ts";
import type { Timing } from "../src/expressions/uses.ts";
import { FamilyTypes } from "../src/family-types.ts";
import { formatAdvice } from "../src/suggest/advice-file.ts";
import { costliestMetrics } from "../src/suggest/costs.ts";
import { Readers } from "../src/suggest/readers.ts";
import { SeriesTable } from "../src/suggest/series-table.ts";
import type { Advice, SuggestOptions } from "../src/suggest/advice.ts";
import { suggestRules } from "../src/suggest/suggest.ts";

const usual: SuggestOptions = {
  intervalMillis: 60_000,
  scrapeIntervalMillis: 15_000,
  latenessMillis: 15_000,
  keptLabels: ["job"],
  leastSaving: 5,
  aggregatesUnread: false,
};

/** Builds a table of twelve pods on three nodes, with two series per pod for each metric name. */
function tableOf(names: readonly string[], stated?: string): SeriesTable {
  const table = new SeriesTable();
  for (const name of names)
    for (let pod = 0; pod < 12; pod++)
      for (const value of ["1", "2"]) {
        const own = `${name.endsWith("_bucket") ? "le" : "code"}="${value}"`;
        const target = `instance="i${pod}",pod="p${pod}",node="n${pod % 3}",job="j",zone="z"`;
        table.add(parseMetric(`${name}{${own},${target}}`), stated);
      }
  return table;
}

/** @param family - The metric's name and type, as in a `# TYPE` line. */
function adviceOf(
  family: string,
  texts: readonly string[],
  {
    stated,
    timing = {},
    cadence,
    ...options
  }: Partial<SuggestOptions> & { stated?: string; timing?: Timing; cadence?: Cadence } = {},
): Advice {
  const [name = "", type = ""] = family.split(" ");
  const types = new FamilyTypes();
  types.declare(name, type);
  const parts = { h: ["h_bucket", "h_count", "h_sum"], s: ["s", "s_count", "s_sum"] };
  const table = tableOf(name === "h" || name === "s" ? parts[name] : [name], stated);
  const readers = new Readers(
    texts.map((text) => ({ file: "f", line: 1, place: "A\nb: [", text, timing })),
  );
  return suggestRules(
    {
      table,
      types,
      readers,
      covered: new Map([["stored", "a rule"]]),
      ruleNames: new Set(["taken"]),
      cadences: new Map(cadence && [[name, [cadence]]]),
    },
    { ...usual, ...options },
  );
}

const pods = ["instance", "node", "pod"];
const all = ["code", ...pods];
const histogram = "h_bucket or h_count or h_sum";

test("suggestRules removes the labels that no expression needs, and keeps those that add no series", () => {
  const cases: readonly [string, string[], object, number, Parameters<typeof adviceOf>[2]?][] = [
    ["c_total counter", ["sum by (code) (rate(c_total[5m]))"], { without: pods }, 2],
    ["c_total", ["sum(rate(c_total[5m]))"], { without: all }, 1],
    ["c counter", ["sum(rate(c[2m]))"], { without: all, interval: "30s", type: "counter" }, 1],
    [
      "c_total counter",
      ["sum(rate(c_total[$__rate_interval]))"],
      { without: all, interval: "15s" },
      1,
    ],
    ["taken gauge", ["sum(taken)"], { without: all, name: "taken 2" }, 1],
    ["g_count gauge", ["sum(g_count)"], { without: all, type: "gauge" }, 1],
    ["g", ["sum(g)"], { without: all }, 1, { stated: "gauge" }],
    ["g gauge", ["sum by (pod) (g)"], { without: ["code"] }, 12],
    ["g gauge", ["sum(g)"], { without: ["code", "instance", "pod"] }, 3, { keptLabels: ["node"] }],
    ["g gauge", ["absent(g)", 'max(g{code="1"})'], { without: pods, outputs: ["max"] }, 2],
    [
      "g gauge",
      ["min(min_over_time(g[5m]))"],
      { without: all, outputs: ["min"], over: "samples" },
      1,
    ],
    ["h histogram", ["sum by (code) (rate(h_count[5m]))"], { match: histogram, without: pods }, 6],
    ["h", ["sum(rate(h_count[5m]))"], { match: histogram, without: all }, 4],
    ["s summary", ["sum(rate(s_sum[5m]))"], { match: "s_count or s_sum", without: all }, 2],
    ["c_total", ["sum(irate(c_total[5m]))"], { without: all, interval: "15s" }, 1],
    [
      "c_total counter",
      ["group without () (sum by (code) (c_total) or sum by (code) (other))"],
      { without: pods },
      2,
    ],
    [
      "n",
      ["histogram_quantile(0.9, sum by (code) (rate(n[5m])))", "sum(histogram_count(rate(n[5m])))"],
      { without: pods, type: "counter" },
      2,
      { stated: "counter-histogram" },
    ],
    ["c_total counter", [], { without: pods }, 2, { aggregatesUnread: true }],
    [
      "g gauge",
      ["sum(g)"],
      { match: 'g{code!=""}', without: pods },
      2,
      { scope: parseSelector('{code!=""}') },
    ],
  ];
  for (const [family, texts, keys, seriesAfter, options] of cases) {
    const { suggestions } = adviceOf(family, texts, options);
    assert.deepEqual(
      suggestions.map((each) => [plainAggregationRule(each.rule), each.seriesAfter]),
      [[{ match: family.split(" ")[0], interval: "1m", ...keys }, seriesAfter]],
      `${family}: ${texts.join()}`,
    );
  }
});

test("suggestRules says why it leaves a metric alone", () => {
  const cases: readonly [string, string[], RegExp, Parameters<typeof adviceOf>[2]?][] = [
    ["g gauge", ["sum(g)", "g > 1"], /^read: in A b: \[ \(f:1\), g .*series by series/],
    ["g gauge", ["sum by (pod, code) (g)"], /^read: .* needs the label pod/],
    ["g gauge", ["sum by (instance) (g)", "g"], /^read: .*series by series/],
    ["g gauge", ["sum(g)", "max(g)"], /^read: .* max\(\)/],
    ["g gauge", ["avg(g)"], /^read: .* avg\(\)/],
    ["g gauge", ["sum(g)", '{__name__=~"g.*"}'], /^read: .*series by series/],
    ["g gauge", ["sum(g)", "g +* 1"], /^read: .* cannot be read/],
    ["c_total counter", ["sum(c_total)"], /^read: .* without rate\(\)/],
    ["c_total counter", ["sum(rate(c_total[30s]))"], /^read: .* has a range of 30s/],
    ["h histogram", ["sum by (le) (rate(h_bucket[5m]))", "rate(h_sum[5m])"], /^read: .* h_sum/],
    ["c_total counter", [], /^unread: .* without instance, node, pod it would have 2$/],
    ["g gauge", [], /^unread: .* how to merge/, { aggregatesUnread: true }],
    ["s summary", ["max(s)"], /^type: quantiles/],
    ["up gauge", ["sum(up)"], /^type: Prometheus makes it/],
    ["up gauge", ["other"], /^type: Prometheus makes it/, { dropsUnread: true }],
    ["mysql_up gauge", ["other"], /^type: it says whether/, { dropsUnread: true }],
    ["g gauge", ["g +* 1"], /^read: .* cannot be read/, { dropsUnread: true }],
    ["n", ["sum(rate(n[5m]))"], /^type: it is a gauge histogram/, { stated: "gauge-histogram" }],
    ["n histogram", ["max(histogram_avg(rate(n[5m])))"], /^read: .* histogram_avg/],
    ["a_info gauge", ["sum(a_info)"], /^type: an info metric/],
    ["g", ["sum(g)"], /^type: no metadata/],
    ["c untyped", ["sum(rate(c[5m]))"], /^type: no metadata/],
    ["c", ["sum(increase(c[5m]))"], /^read: .* sum of gauges/, { stated: "gauge" }],
    ["c_total", ["sum(c_total)"], /^type: no metadata/],
    ["g gauge", ["sum(g)"], /^type: its senders disagree/, { stated: "counter" }],
    ["stored gauge", ["sum(stored)"], /^stored: a rule covers it/],
    [
      "g gauge",
      ["sum(g)"],
      /^small: a rule would save only 22/,
      { keptLabels: ["code"], leastSaving: 23 },
    ],
  ];
  for (const [family, texts, expected, options] of cases) {
    const { suggestions, leftAlone } = adviceOf(family, texts, options);
    assert.deepEqual(suggestions, [], `${family}: ${texts.join()}`);
    const { cause, reason } =
      leftAlone.find(({ metric, series }) => metric !== "s" || series === 24) ?? {};
    assert.match(`${cause}: ${reason}`.replace("\n", " "), expected);
  }
});

test("suggestRules drops unread metrics, and the unread buckets of a histogram", () => {
  for (const [family, text, expected] of [
    ["g", "other", ["g: 0"]],
    ["h histogram", "other", ["h_bucket or h_count or h_sum: 0"]],
    ["h histogram", "rate(h_sum[5m])", ["h_bucket: 0"]],
    ["h histogram", "sum(rate(h_sum[5m]))", ["h_count or h_sum: 2", "h_bucket: 0"]],
    ["h histogram", "rate(h_bucket[5m])", []],
    ["g gauge", '{__name__=~"g.*"}', []],
  ] as const) {
    const { suggestions } = adviceOf(family, [text], { dropsUnread: true });
    assert.deepEqual(
      suggestions.map(({ rule, seriesAfter }) => `${rule.filter}: ${seriesAfter}`),
      expected,
      text,
    );
    for (const { rule, seriesAfter } of suggestions)
      assert.equal(rule.aggregate.outputs.length === 0, seriesAfter === 0);
  }
});

test("suggestRules names the one expression in the way of a large saving, with a rewrite", () => {
  const sum = "sum(rate(c_total[5m]))";
  const cases: readonly (readonly [
    others: string[],
    text: string,
    rewrite: string | undefined,
    saved: number,
  ])[] = [
    [
      ["sum by (code) (rate(c_total[5m]))", 'sum(rate(c_total{code="1"}[5m]))'],
      'sum by (pod) (rate(c_total{job="$job"}[$__rate_interval])) > $limit',
      'sum by (pod) (rate(c_total:by_pod{job="$job"}[$__rate_interval])) > $limit',
      10,
    ],
    [
      [sum],
      "$factor * rate(c_total[$__range]) > 1",
      "$factor * sum without (instance, node, pod) (rate(c_total[$__range])) > 1",
      22,
    ],
    [[sum], "sum by (code, pod) (rate(c_total[5m]))", "sum by (code) (rate(c_total[5m]))", 22],
    [[sum], "sum(rate(c_total[30s]))", "sum(rate(c_total[1m]))", 23],
    [["min(g)"], "g < 1", "min without (instance, node, pod) (g) < 1", 22],
    [["sum(g)", "sum(g) > 1"], "max(g)", "max(g:max)", 22],
    [["sum(g)"], "stddev(g)", undefined, 23],
  ];
  for (const [others, text, rewrite, saved] of cases) {
    const family = text.includes("c_total") ? "c_total counter" : "g gauge";
    const { blockers = [] } = adviceOf(family, [...others, text]);
    assert.deepEqual(
      blockers.map((each) => [each.expression, each.rewrite?.expression, each.savedSeries]),
      [[text, rewrite, saved]],
    );
  }
  assert.deepEqual(adviceOf("g gauge", ["sum(g)", "g > 1", "g < 0"]).blockers, []);
});

test("suggestRules picks an interval that suits the scrapes, alerts and panels", () => {
  const every = (seconds: number, lateMillis = 0) => ({
    cadence: { job: "j", everyMillis: 1_000 * seconds, lateMillis },
  });
  for (const [text, options, seconds] of [
    ["sum(rate(c_total[5m]))", every(30), 60],
    ["sum(rate(c_total[5m]))", every(13), 60],
    ["sum(rate(c_total[5m]))", every(120), undefined],
    ["sum(rate(c_total[1h]))", every(120), 60],
    ["sum(rate(c_total[1m]))", every(30), undefined],
    ['sum(rate(c_total{job="other"}[5m]))', every(120), 60],
    ["sum(irate(c_total[5m]))", every(30), 30],
    ["sum(irate(c_total[5m]))", every(10), 10],
    ["sum(irate(c_total[1m]))", every(30), undefined],
    ["sum(rate(c_total[$__rate_interval]))", { timing: { panelIntervalMillis: 2_000 } }, 15],
    ["sum(rate(c_total[$__interval]))", { timing: { panelIntervalMillis: 2_000 } }, undefined],
    ["sum(g)", every(120), 60],
    ["sum(g)", every(15, 100_000), undefined],
    ["sum(g) > 1", { timing: { pendingMillis: 300_000 } }, 60],
    ["sum(g) > 1", { timing: { pendingMillis: 120_000 } }, 30],
    ["sum(g) > 1", { timing: { pendingMillis: 30_000 } }, 15],
    ["max_over_time(sum(g)[2m:])", {}, 15],
    ["sum(g @ 1700000010)", {}, 30],
    ["sum(rate(c_total[$__rate_interval]))", { timing: { minIntervalMillis: 2_000 } }, undefined],
    ["sum(increase(c_total[$__range]))", { timing: { rangeMillis: 60_000 } }, 15],
  ] as const) {
    const [found] = adviceOf(
      text.includes("c_total") ? "c_total counter" : "g gauge",
      [text],
      options,
    ).suggestions;
    assert.equal(
      found?.rule.aggregate.intervalMillis,
      seconds && 1_000 * seconds,
      `${text} ${JSON.stringify(options)}`,
    );
  }
});

test("suggestRules writes only rules under which alerts hold, and says what an offset would gain", () => {
  const advise = (texts: readonly string[], queryOffsetMillis: number): string => {
    const rule = { kind: "alert", name: "A" } as const;
    const readers = new Readers(
      texts.map((text) => ({ file: "f", line: 1, place: "", text, rule })),
    );
    const table = tableOf(["a_total", "b_total"], "counter");
    const input = { table, types: new FamilyTypes(), readers, covered: new Map() };
    const { suggestions, withOffset } = suggestRules(input, { ...usual, queryOffsetMillis });
    return [
      ...suggestions.map((each) => `${each.metric} ${each.rule.aggregate.intervalMillis / 1000}`),
      ...(withOffset ? [`${withOffset.queryOffsetSeconds}s saves ${withOffset.savedSeries}`] : []),
    ].join(", ");
  };
  const failing = "1 - sum(rate(a_total[5m])) / sum(rate(b_total[5m])) > 0.1";
  const busy = "sum(rate(b_total[1m])) > 9";
  for (const [texts, offsetMillis, expected] of [
    [[failing], 0, "a_total 60, b_total 60"],
    [[failing, "rate(b_total[5m]) > 9"], 35_000, ""],
    [[failing, busy], 0, "35s saves 46"],
    [[failing, busy], 35_000, "a_total 15, b_total 15"],
    [["sum(rate(a_total[5m])) > 9"], 35_000, "a_total 30"],
  ] as const)
    assert.equal(advise(texts, offsetMillis), expected, texts.join());
});

test("suggestRules never sums the two replicas of an HA pair", () => {
  for (const pair of ["replica", "prometheus_replica", "__replica__"]) {
    const table = new SeriesTable();
    for (let at = 0; at < 24; at++)
      table.add(parseMetric(`g{${pair}="${at % 2}",cluster="${at % 3}",pod="${at}"}`), "gauge");
    const readers = new Readers([{ file: "f", line: 1, place: "", text: "sum(g)" }]);
    const input = { table, types: new FamilyTypes(), readers, covered: new Map() };
    const [{ rule } = assert.fail()] = suggestRules(input, usual).suggestions;
    assert.deepEqual(rule.aggregate.labels, pair === "__replica__" ? ["pod"] : ["cluster", "pod"]);
  }
});

test("formatAdvice writes a valid rule file, whatever characters the titles contain", () => {
  for (const texts of [["sum(rate(s_sum[2m]))"], ["s_sum"]]) {
    const advice = adviceOf("s summary", texts);
    const [document] = parseRules(formatAdvice(advice, ["one\rtwo\u2028three"]));
    assert.deepEqual(
      document?.aggregationRules,
      advice.suggestions.map(({ rule }) => rule),
    );
  }
});

test("costliestMetrics finds labels that save series only when removed together", () => {
  const [cost] = costliestMetrics(tableOf(["c"]), 1);
  assert.deepEqual(cost?.removals, [
    { without: pods, series: 2, saved: 22 },
    { without: ["instance", "pod"], series: 6, saved: 18 },
    { without: ["code"], series: 12, saved: 12 },
  ]);
});

test("costliestMetrics counts exactly, also where series lack labels", () => {
  const labels = fc.dictionary(fc.constantFrom("a", "b", "c", "d"), fc.constantFrom("1", "2", "3"));
  const idOf = (series: Record<string, string>, without: readonly string[] = []): string => {
    const kept = Object.keys(series).filter((label) => !without.includes(label));
    return `m{${kept
      .sort()
      .map((label) => `${label}="${series[label]}"`)
      .join()}}`;
  };
  const many = fc.uniqueArray(labels, {
    selector: (each) => idOf(each),
    minLength: 2,
    maxLength: 60,
    size: "max",
  });
  fc.assert(
    fc.property(many, (series) => {
      const table = new SeriesTable();
      for (const each of series) table.add(parseMetric(idOf(each)));
      const [{ removals } = assert.fail()] = costliestMetrics(table, 1);
      assert.notEqual(removals.length, 0);
      for (const { without, series: count } of removals)
        assert.equal(count, new Set(series.map((each) => idOf(each, without))).size);
    }),
  );
});
