import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { whyValueChanges, type Replacement } from "../src/expressions/replacement.ts";
import { analyzeExpression, type Use } from "../src/expressions/uses.ts";
import { maySelect } from "../src/expressions/words.ts";

function usesOf(expression: string): readonly Use[] {
  const analysis = analyzeExpression(expression);
  assert.ok("uses" in analysis, JSON.stringify(analysis));
  return analysis.uses;
}

function summary({ matchers, labels, merge, reading }: Use): string {
  const conditions = matchers.map(({ label, operator, value }) =>
    label === "__name__" ? value : `${label}${operator}${value}`,
  );
  const by = `${labels.kind === "only" ? "by" : "without"} (${[...labels.names].sort().join()})`;
  const { function: name, range, modifiers, subqueryStep } = reading;
  return [...conditions, merge, by, name, range, modifiers, subqueryStep].filter(Boolean).join(" ");
}

describe("analyzeExpression", () => {
  const cases: ReadonlyArray<readonly [expression: string, ...uses: string[]]> = [
    ["up", "up none without ()"],
    [
      "sum by (a) (rate(x{c=~'5..'}[1m30s] offset 1h))",
      "x c=~5.. sum by (a,c) rate 90000 offset 1h",
    ],
    ["sum without (a, c) (x{c='1'})", "x c=1 sum without (a)"],
    ["sum by (a) (sum by (a, b) (x))", "x sum by (a)"],
    ["max by (a) (sum by (a, b) (x))", "x sum by (a,b)"],
    ["count(count by (a) (x)) # sum(y)", "x presence by (a)"],
    ["sum(x * on (a) group_left (b) max by (a, b) (y))", "x sum by (a)", "y max by (a,b)"],
    ["sum(x) unless on (a) y offset 1h > 0", "x sum by ()", "y none without () offset 1h"],
    ["sum(x and on (a) y)", "x sum by (a)", "y presence by (a)"],
    ['sum by (a) (label_replace(x, "a", "$1", "b", "(.*)"))', "x sum by (a,b)"],
    ['sum(label_join(x, "a", "-", "b", "c"))', "x sum by ()"],
    ["histogram_quantile(0.9, sum by (le) (rate(x[5m])))", "x sum by (le) rate 300000"],
    ["max_over_time(sum(x)[1h:5m])", "x sum by () 300000"],
    ['absent({"a.b", "c.d"="\\u00e9"})', "a.b c.d=é presence by (c.d)"],
    ["sum by (a) (x) / ignoring (b) y", "x sum by (a)", "y none without ()"],
    // Expressions with Grafana variables.
    ["sum(rate(x[[[window]]] offset $shift))", "x sum by () rate unknown offset 99993y"],
    ['sum(rate(x{a=~"$a"}[$__rate_interval]))', "x sum by (a) rate rateInterval"],
    ["sum(increase(x[$__range]) / $__range_s)", "x sum by () increase dashboardRange"],
    ['sum by ($label) (x{a="[[a]]"}) > $limit', "x sum without ()"],
    ["sum(x{a=$a, $filter})", "x sum without ()"],
    ["topk($n, sum(rate(a:${b}_total[${n}m])))", "a:.*_total sum by (__name__) rate unknown"],
    ["$metric * 2", ".* none without ()"],
  ];
  for (const [expression, ...uses] of cases)
    test(expression, () => assert.deepEqual(usesOf(expression).map(summary), uses));

  test("says why an expression is not valid PromQL", () => {
    assert.deepEqual(analyzeExpression("sum("), { problem: "it ends too early" });
    assert.deepEqual(analyzeExpression(`a${" offset 1m".repeat(9_000)}`), {
      problem: "nested more than 500 levels deep",
    });
    for (const text of ["a b", '{job="a"} |= "error"', "", 'a{b=~"(?<x"}'])
      assert.ok("problem" in analyzeExpression(text), text);
  });
});

describe("whyValueChanges", () => {
  const counters: Replacement = {
    removedLabels: ["pod"],
    keptLabels: ["job"],
    output: "sum",
    type: "counter",
    intervalMillis: 60_000,
  };
  const gauges = { type: "gauge" } as const;
  const cases: ReadonlyArray<readonly [string, Partial<Replacement>, string | undefined]> = [
    ["sum by (job) (8 * rate(x[5m]))", {}, undefined],
    ["sum(rate(x[2m]))", {}, "has a range of 120s, but needs 240s with a sample every 60s"],
    ["sum(rate(x[$__rate_interval]))", { intervalMillis: 15_000 }, undefined],
    ["sum(rate(x[$__rate_interval]))", { scrapeIntervalMillis: 60_000 }, undefined],
    ["sum(rate(x[$__rate_interval]))", {}, "has a range of a variable that can be 60s"],
    ["sum(irate(x[5m]))", {}, "is read by irate()"],
    ["sum(irate(x[5m]))", { intervalMillis: 15_000 }, undefined],
    ["sum(x)", {}, "is read without rate()"],
    ["sum(x)", gauges, undefined],
    ["sum(x)", { ...gauges, intervalMillis: 300_000 }, "has gaps"],
    [
      "sum(rate(x[5m]))",
      gauges,
      "is read by rate(), which gives a different value for a sum of gauges",
    ],
    ["x", gauges, "is read series by series, with the label pod"],
    ["x", { ...gauges, removedLabels: ["any_other"] }, "keeps labels that the rule removes"],
    ["x > 1", { ...gauges, removedLabels: [] }, undefined],
    ['sum(x{pod!=""})', gauges, "needs the label pod"],
    ["max(x)", gauges, "is merged by max(), but becomes a sum"],
    ["max(x)", { ...gauges, output: "max" }, undefined],
    ["avg(x)", { ...gauges, output: "avg" }, "is merged by avg(), which cannot be computed in two"],
    ["sum(x > 0)", gauges, 'goes through ">" series by series'],
    ["group by (job) (x)", {}, undefined],
    ['sum(rate({__name__=~"x|y"}[5m]))', {}, "can have series that collide"],
  ];
  for (const [expression, differences, expected] of cases) {
    test(`${expression} with ${JSON.stringify(differences)}: ${expected ?? "stays"}`, () => {
      const [reason] = usesOf(expression).map((use) =>
        whyValueChanges(use, { ...counters, ...differences }),
      );
      assert.equal(reason?.slice(0, expected?.length), expected);
    });
  }
});

test("maySelect leaves out only the expressions that name other metrics", () => {
  const possible = [
    "b / a",
    '{job="x"}',
    'b or {job="x"}',
    "${name}_total",
    "rate([[m]][5m])",
    '{"a"}',
    "b # it's\n+ a",
  ];
  const others = ['sum by (job) (rate(b{x="a",y=~"$y"}[$__rate_interval]))', 'ab{a="1"}'];
  assert.deepEqual(
    [...possible, ...others].filter((text) => maySelect(text, (name) => name === "a")),
    possible,
  );
});
