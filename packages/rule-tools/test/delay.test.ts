import assert from "node:assert/strict";
import { test } from "node:test";
import { DelayCheck, describeDelay } from "../src/delay/delay-check.ts";
import { rawStream } from "../src/delay/result-age.ts";
import { findExpressions } from "../src/expressions/find-expressions.ts";
import { namesOf } from "../src/expressions/uses.ts";

/**
 * Judges a file's last expression. A metric such as `a15` has a result every 15 s; others are raw.
 */
function verdictOf(file: object, queryOffsetMillis = 0): string {
  const expressions = findExpressions("f", JSON.stringify(file));
  const found = new DelayCheck(expressions).judge(expressions.at(-1) ?? assert.fail(), {
    queryOffsetMillis,
    scrapeIntervalMillis: 15_000,
    streamsOf: (use) => {
      const [metric = ""] = namesOf(use) ?? [];
      const intervalMillis = 1000 * Number(metric.slice(1));
      return [intervalMillis > 0 ? { metric, intervalMillis, latenessMillis: 15_000 } : rawStream];
    },
  });
  if (found === undefined) return "raw";
  const { verdict, delaySeconds, queryOffsetSeconds, rangeSeconds, errorPercent } = found.delay;
  return [
    verdict,
    verdict === "holds" && `${delaySeconds}s`,
    queryOffsetSeconds && `${queryOffsetSeconds}s`,
    rangeSeconds && `[${rangeSeconds}s]`,
    errorPercent && `${errorPercent}%`,
  ]
    .filter(Boolean)
    .join(" ");
}

test("DelayCheck says what an alert needs", () => {
  for (const [expr, expected, rest] of [
    ["rate(raw[1m]) > 9", "raw"],
    ["a60 > 9", "holds 76s"],
    ["absent(a60)", "holds 76s"],
    ["absent(a300)", "needs-offset 35s"],
    ["absent_over_time(a60[1m])", "needs-offset 35s [80s]"],
    ["sum(rate(a15[1m])) < 9", "needs-offset 35s [540s]"],
    ["sum(rate(a15[10m])) < 9", "holds 31s"],
    ["sum(rate(a15[1m])) > 0", "holds 31s"],
    ["sum(rate(a15[1m] offset 20s)) < 9", "holds 31s"],
    ["sum(rate(a15[1m] @ 1700000000)) < 9", "holds 31s"],
    ["increase(a60[5m]) > 9", "needs-range [1020s]"],
    ["max_over_time(sum(rate(a15[1m]))[1h:1m]) < 9", "needs-offset 35s [540s]"],
    ["histogram_quantile(0.9, sum by (le) (rate(a60[5m]))) > 1", "holds 76s"],
    ["1 - rate(a60[5m]) / rate(b60[5m]) > 0.1", "holds 76s"],
    ["rate(a15[5m]) / rate(raw[5m]) > 0.05", "needs-offset 35s [540s]"],
    ["rate(a15[5m]) / rate(a15[5m] offset 1d) < 0.5", "needs-offset 35s [540s]"],
    ["1 - rate(a15[5m]) / rate(raw[5m]) > 0.1", "breaks"],
    ["1 - rate(a15[5m]) / rate(raw[5m]) > 0.1", "needs-offset 35s", { for: "10m" }],
    ["a15 != b60", "breaks"],
    ["a15 != b60", "holds 76s", { for: "5m" }],
    ["raw unless a60", "breaks"],
    ["time() - a15 > 60", "breaks"],
    ["time() - timestamp(a15) > 200", "needs-offset 35s"],
    ["(time() - max(a60)) / 3600 > 1", "holds 76s"],
    ["a60 < time() - 90", "breaks"],
  ] as const)
    assert.equal(verdictOf({ alert: "A", expr, ...rest }), expected, expr);
});

test("DelayCheck follows recording rules, and lets a group's offset override Prometheus'", () => {
  const record = { record: "r", expr: "sum(rate(a15[1m]))" };
  const alert = { alert: "A", expr: "avg_over_time(r[1h]) < 9" };
  assert.equal(verdictOf({ rules: [record] }), "needs-offset 35s [540s] 40%");
  assert.equal(verdictOf({ rules: [record, alert] }), "needs-offset 35s [540s]");
  assert.equal(verdictOf({ rules: [record, alert] }, 35_000), "holds 50s");
  assert.equal(verdictOf([{ query_offset: "20s", rules: [record] }, alert]), "holds 35s");
  assert.match(verdictOf({ query_offset: "0s", rules: [record] }, 35_000), /^needs-offset/);
  assert.equal(verdictOf({ record: "r", expr: "a15 or r" }), "holds 31s");
});

test("DelayCheck says how far a panel's newest point can be off, whatever the offset of rules", () => {
  const panel = { targets: [{ expr: "sum(rate(a15[$__rate_interval]))" }] };
  assert.equal(verdictOf(panel, 35_000), "needs-range [540s] 40%");
});

test("DelayCheck says where to set the offset of a rule that ignores rule_query_offset", () => {
  const query = "sum(rate(a[1m]))";
  const expr = `${query} < 9`;
  const grafana = (to: number, expr: string) => ({
    title: "A",
    condition: "B",
    data: [{ relativeTimeRange: { to }, model: { expr } }],
  });
  const keda = (query: string) => ({ type: "prometheus", metadata: { query } });
  for (const [file, expected] of [
    [grafana(0, expr), /end the query's time range in Grafana at now-35s$/],
    [grafana(0, query), /at now-35s$/],
    [grafana(35, query), /^holds/],
    [{ query_offset: "1s", rules: [{ alert: "A", expr }] }, /group's own offset to 35s$/],
    [keda(query), /"offset 35s" after each selector$/],
    [keda("sum(rate(a[1m] offset 35s))"), /^holds/],
  ] as const) {
    const expressions = findExpressions("f", JSON.stringify(file));
    const found = new DelayCheck(expressions).judge(expressions[0] ?? assert.fail(), {
      queryOffsetMillis: 35_000,
      scrapeIntervalMillis: 15_000,
      streamsOf: () => [{ metric: "a", intervalMillis: 15_000, latenessMillis: 15_000 }],
    });
    assert.match(describeDelay(found?.delay ?? assert.fail()), expected, JSON.stringify(file));
  }
});
