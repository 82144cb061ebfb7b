import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMetric, parseRules, parseSelector, plainAggregationRule } from "@quorate/rules";
import { fc } from "../../../test/support/property.ts";
import type { PlacedExpression } from "../src/expressions/find-expressions.ts";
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
const histogram = { name: "h", match: "h_bucket or h_count or h_sum" };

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
    ["h histogram", ["sum by (code) (rate(h_count[5m]))"], { ...histogram, without: pods }, 6],
    ["h", ["sum(rate(h_count[5m]))"], { ...histogram, without: all }, 4],
    [
      "s summary",
      ["sum(rate(s_sum[5m]))"],
      { name: "s", match: "s_count or s_sum", without: all },
      2,
    ],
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
      { name: "g", match: 'g{code!=""}', without: pods },
      2,
      { scope: parseSelector('{code!=""}') },
    ],
  ];
  for (const [family, texts, keys, seriesAfter, options] of cases) {
    const { suggestions } = adviceOf(family, texts, options);
    const type = /^g$| gauge$/.test(family) ? "gauge" : "counter";
    assert.deepEqual(
      suggestions.map((each) => [plainAggregationRule(each.rule), each.seriesAfter]),
      [[{ match: family.split(" ")[0], interval: "1m", type, ...keys }, seriesAfter]],
      `${family}: ${texts.join()}`,
    );
  }
});

test("suggestRules says why it leaves a metric alone", () => {
  const cases: readonly [string, string[], RegExp, Parameters<typeof adviceOf>[2]?][] = [
    ["g gauge", ["sum(g)", "g > 1"], /^read: in A b: \[ \(f:1\), g .*series by series/],
    ["g gauge", ["sum by (pod, code) (g)"], /^read: .* needs the label pod/],
    ["g gauge", ["sum by (code) (g)", "sum by (pod) (g)"], /^read: .* needs the label pod/],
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
    [["sum(g)"], "group without () (sum by (code, pod) (g))", undefined, 23],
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
    ["sum(g offset 35s) > 1", {}, 60],
    ["sum(g offset 40s) > 1", {}, 20],
    ["max_over_time(sum(g offset 35s)[5m:1m])", {}, undefined],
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

/** Advises on a gauge of 12 pods in three clusters, each with two values of the label `pair`. */
function adviseOnPair(
  pair: string,
  text: string,
  { isScrapedTwice = true, externalLabels = [] as readonly string[] } = {},
) {
  const table = new SeriesTable();
  for (let at = 0; at < 24; at++) {
    const target = `cluster="${(at % 12) % 3}",pod="${at % 12}"`;
    const own = `${pair}="${Math.floor(at / 12)}",${target}`;
    table.add(parseMetric(`g{${own}}`), "gauge");
    if (isScrapedTwice || at < 12) table.add(parseMetric(`up{${own}}`), "gauge");
  }
  const readers = new Readers([{ file: "f", line: 1, place: "", text }]);
  const input = { table, types: new FamilyTypes(), readers, covered: new Map(), externalLabels };
  return suggestRules(input, usual);
}

test("suggestRules counts the scrapers of an HA pair once, and keeps their clusters apart", () => {
  for (const pair of ["replica", "prometheus_replica", "__replica__"]) {
    const [{ rule, seriesAfter } = assert.fail()] = adviseOnPair(pair, "sum(g)").suggestions;
    assert.deepEqual(rule.aggregate.labels, ["pod"]);
    assert.equal(rule.aggregate.replicaLabel, pair === "replica" ? pair : undefined);
    assert.equal(seriesAfter, 3);
  }
});

test("suggestRules keeps a label replica unless a target is scraped twice", () => {
  const { suggestions } = adviseOnPair("replica", "sum(g)", { isScrapedTwice: false });
  const [{ rule, seriesAfter, caveats } = assert.fail()] = suggestions;
  assert.deepEqual([rule.aggregate.replicaLabel, seriesAfter], [undefined, 6]);
  assert.match(caveats?.join() ?? "", /add "replicaLabel: replica"/);
});

test("suggestRules takes an external label replica for that of a scraper", () => {
  const given = { isScrapedTwice: false, externalLabels: ["replica"] };
  const [{ rule } = assert.fail()] = adviseOnPair("replica", "sum(g)", given).suggestions;
  assert.equal(rule.aggregate.replicaLabel, "replica");
});

test("suggestRules takes no replica label from a reader that needs it, and saves no mere copies", () => {
  const count = (pair: string, text: string) => adviseOnPair(pair, text).suggestions.length;
  assert.equal(count("prometheus_replica", "sum by (prometheus_replica) (g)"), 0);
  assert.equal(count("prometheus_replica", "sum by (pod) (g)"), 0);
  assert.equal(count("__replica__", "sum without (pod) (g)"), 1);
});

/**
 * Advises on series for twelve instances, whose number replaces `N`. The job `slow` is scraped
 * every minute.
 */
function adviceOnFleet(
  series: readonly string[],
  texts: readonly string[],
  options: Partial<SuggestOptions> = {},
): Advice {
  const table = new SeriesTable();
  for (const text of series)
    for (let at = 0; at < 12; at++) table.add(parseMetric(text.replaceAll("N", `${at}`)));
  const readers = new Readers(
    texts.map((text) => ({
      ...{ file: "f", line: 1, place: "", text },
      ...(text.includes(">") && { rule: { kind: "alert", name: "A" } as const }),
    })),
  );
  const scrapes = [
    { job: "fast", everyMillis: 15_000, lateMillis: 0 },
    { job: "slow", everyMillis: 60_000, lateMillis: 0 },
  ];
  const input = { table, types: new FamilyTypes(), readers, covered: new Map() };
  return suggestRules(
    { ...input, cadences: new Map([["c_total", scrapes]]) },
    { ...usual, ...options },
  );
}

function rulesOf({ suggestions }: Advice): readonly string[] {
  return suggestions.map(
    ({ rule: { name, filter, aggregate }, series, seriesAfter }) =>
      `${name}: ${filter} ${series}>${seriesAfter} ${aggregate.intervalMillis / 1000}s`,
  );
}

test("suggestRules treats a job with a slow scrape apart, if it would prevent the rule", () => {
  const series = ['c_total{job="fast",instance="N"}', 'c_total{job="slow",instance="N"}'];
  const others = (seconds: number): string => `c_total: c_total{job!~"slow"} 12>1 ${seconds}s`;
  const slow = 'c_total of slow: c_total{job="slow"} 12>1 60s';
  for (const [texts, expected] of [
    [["sum(rate(c_total[5m]))"], ["c_total: c_total 24>2 60s"]],
    [["sum(irate(c_total[5m]))"], [slow, others(15)]],
    [["sum(rate(c_total[1m]))"], [others(15)]],
    [
      ['sum(rate(c_total{job="fast"}[1m]))', "sum(rate(c_total[5m]))"],
      [slow, others(15)],
    ],
    [["sum(rate(c_total[5m])) > 9"], [others(30)]],
  ] as const) {
    const advice = adviceOnFleet(series, texts, { queryOffsetMillis: 35_000, dropsUnread: true });
    assert.deepEqual(rulesOf(advice), expected, texts.join());
    for (const { reason } of advice.leftAlone) assert.match(reason, /^for \{job="slow"\}: /);
  }
});

test("suggestRules takes a _total without metadata for a counter, and says so", () => {
  for (const texts of [[], ["absent(c_total)"]]) {
    const { suggestions } = adviceOf("c_total", texts, { aggregatesUnread: true });
    assert.match(suggestions[0]?.caveats?.join() ?? "", /taken for a counter/);
  }
  assert.deepEqual(adviceOf("c_total gauge", [], { aggregatesUnread: true }).suggestions, []);
});

test("suggestRules keeps the instances of Quorate's own programs apart", () => {
  const series = [
    'quorate_a_total{job="store",instance="N"}',
    'etcd_a_total{job="store",instance="N"}',
    'cpu_total{job="store",instance="N"}',
    'cpu_total{job="shop",instance="N"}',
  ];
  assert.deepEqual(rulesOf(adviceOnFleet(series, [], { aggregatesUnread: true })), [
    'cpu_total: cpu_total{job!~"store"} 12>1 60s',
  ]);
});

test("suggestRules drops the buckets that no threshold reads, unless a quantile needs all", () => {
  const buckets = ["0.1", "0.5", "1", "+Inf"].map((le) => `h_bucket{le="${le}",pod="N"}`);
  const series = [...buckets, 'h_count{pod="N"}'];
  const share = 'sum(rate(h_bucket{le="0.5"}[5m])) / sum(rate(h_count[5m]))';
  const whole = ["h: h_bucket or h_count 60>5 60s"];
  const [kept, dropped] = ["!~", "=~"].map((operator) => `{le${operator}"0\\\\.1|1"}`);
  for (const [texts, dropsUnread, expected] of [
    [
      [share],
      true,
      [`h: h_bucket${kept} or h_count${kept} 36>3 60s`, `h_bucket: h_bucket${dropped} 24>0 60s`],
    ],
    [[share], false, whole],
    [[share, "histogram_quantile(0.9, sum by (le) (rate(h_bucket[5m])))"], true, whole],
    [[share, 'sum(rate(h_bucket{le="$bound"}[5m]))'], true, whole],
  ] as const)
    assert.deepEqual(rulesOf(adviceOnFleet(series, texts, { dropsUnread })), expected);
});

test("suggestRules says what ids in a label's values cost, unless a rule removes the label", () => {
  const series = [
    'a_total{path="/users/N/cart"}',
    'a_total{path="/vN"}',
    'b_total{pod="N",uid="123456N"}',
  ];
  const { ids } = adviceOnFleet(series, ["count(sum by (path) (rate(a_total[5m])))"]);
  const found = { metric: "a_total", label: "path", example: "/users/1/cart" };
  assert.deepEqual(ids, [
    { ...found, pattern: "/users/:id/cart", savedSeries: 11, neededBy: ["f:1"] },
  ]);
  assert.deepEqual(adviceOnFleet(series, ["sum(rate(a_total[5m]))"]).ids, []);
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

test("costliestMetrics counts exactly, also where series lack labels", async () => {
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
  await fc.assert(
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

/** Advice on the gauge `g` of 12 pods in each of two jobs, which the file `all` reads as a sum. */
function adviceBeside(...others: readonly Partial<PlacedExpression>[]): Advice {
  const table = new SeriesTable();
  for (let pod = 0; pod < 24; pod++)
    table.add(parseMetric(`g{job="${pod < 12 ? "mail" : "shop"}",pod="p${pod}"}`), "gauge");
  const readers = new Readers(
    [{ file: "all" }, ...others].map((each) => ({
      file: "other",
      line: 0,
      place: "",
      text: "sum(g)",
      ...each,
    })),
  );
  return suggestRules({ table, types: new FamilyTypes(), readers, covered: new Map() }, usual);
}

test("suggestRules lets a reader prevent a rule only for the series that it can select", () => {
  const rule = { kind: "alert", name: "A" } as const;
  const cases: readonly [Partial<PlacedExpression>, filter: string, changes?: string][] = [
    [{ text: "g" }, ""],
    [{ text: 'g{job="mail"}' }, 'g{job!="mail"}'],
    [{ text: 'g{job=~"new.+"}' }, 'g{job!~"new.+"}'],
    [{ text: 'g{pod="p1"}' }, ""],
    // The receiver may add this label to all series.
    [{ text: 'g{cluster="a"}' }, ""],
    [{ text: '{__name__=~"${prefix}_doors"}' }, "g"],
    [{ text: '{__name__=~"${prefix}g"}' }, ""],
    [{ text: '{job="other"}' }, "g"],
    [{ text: '{job="mail"}' }, "g", "other: it names no metric"],
    [{ text: '{job="mail"} > 1', rule }, 'g{job!="mail"}'],
    [
      { text: 'rate({job="mail"}[15s])', rule: { kind: "record", name: "r" } },
      "g",
      "other: it names no metric",
    ],
    [{ text: "g", isLoggedOnce: true }, "g", "other: it was logged only once"],
    [{ text: "g > 1", rule, setAside: true }, "g", "other: it is set aside"],
    [{ text: "sum(g" }, ""],
    [{ text: "sum(g_other" }, "g"],
    [{ text: "sum by (job $more) (other) / scalar(sum(g))" }, "g"],
    [{ text: "title g", isFragment: true }, ""],
  ];
  for (const [other, filter, changes] of cases) {
    const { suggestions } = adviceBeside(other);
    assert.deepEqual(
      [suggestions.map((each) => each.rule.filter).join(), suggestions[0]?.changes?.join()],
      [filter, changes],
      other.text,
    );
  }
});

test("suggestRules names the readers that cost the most, also if two need the same series", () => {
  const { costlyReaders = [] } = adviceBeside(
    { text: "sum by (pod) (g)" },
    { text: "g > 1", rule: { kind: "alert", name: "High" } },
  );
  assert.deepEqual(
    costlyReaders.map(({ name, series }) => `${name} ${series}`),
    ["other 22", "High 22"],
  );
});

test("suggestRules does not fold the paths of a gauge, such as numbered disks", () => {
  const table = new SeriesTable();
  for (let disk = 1; disk <= 200; disk++)
    table.add(parseMetric(`free{job="j",mountpoint="/data/${disk}"}`));
  const text = "sum by (mountpoint) (free)";
  const readers = new Readers([{ file: "f", line: 1, place: "A", text, timing: {} }]);
  const types = new FamilyTypes();
  types.declare("free", "gauge");
  const { suggestions } = suggestRules(
    { table, types, readers, covered: new Map(), ruleNames: new Set(), cadences: new Map() },
    usual,
  );
  assert.deepEqual(suggestions, []);
});

test("suggestRules folds every route of a metric that has many", () => {
  const table = new SeriesTable();
  for (let route = 1; route <= 60; route++)
    for (let id = 1000; id < 1100; id++)
      table.add(parseMetric(`c_total{job="j",path="/${"x".repeat(route)}/${id}"}`));
  const text = "sum by (path) (rate(c_total[5m]))";
  const readers = new Readers([{ file: "f", line: 1, place: "A", text, timing: {} }]);
  const types = new FamilyTypes();
  const { suggestions } = suggestRules(
    { table, types, readers, covered: new Map(), ruleNames: new Set(), cadences: new Map() },
    usual,
  );
  assert.equal(suggestions.length, 60);
});
