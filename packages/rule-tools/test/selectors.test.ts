import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { selectorsOf } from "../src/expressions/selectors.ts";

/** `http_requests{code=~"5.."} needs pod` for each selector. */
function summary(expression: string): readonly string[] | undefined {
  return selectorsOf(expression)?.map(({ matchers, neededLabels }) => {
    const conditions = matchers.map(
      ({ label, operator, value }) => `${label}${operator}${value ?? "?"}`,
    );
    return `${conditions.join(" ")} / ${neededLabels.join(" ")}`;
  });
}

describe("selectorsOf", () => {
  const cases: ReadonlyArray<readonly [expression: string, selectors: readonly string[]]> = [
    ["up", ["__name__=up / "]],
    [
      "sum by (pod) (rate(requests{code=~\"5..\", env!='dev'}[5m]))",
      ["__name__=requests code=~5.. env!=dev / pod"],
    ],
    [
      "sum without (pod) (a) + on (job) group_left (team) b",
      ["__name__=a / job", "__name__=b / job"],
    ],
    ["sum(a) by (job) / ignoring (code) b", ["__name__=a / job", "__name__=b / "]],
    [
      "histogram_quantile(0.99, sum by (le, route) (rate(latency_bucket[5m])))",
      ["__name__=latency_bucket / le route"],
    ],
    [
      'sum by (host) (label_replace(up, "host", "$1", "instance", "(.*):.*"))',
      ["__name__=up / instance"],
    ],
    ['{__name__=~"http_.+", job="a"}', ["__name__=~http_.+ job=a / "]],
    ['{"http.requests", "k8s.pod"="a"}', ["__name__=http.requests k8s.pod=a / "]],
    ["max_over_time(sum(a)[1h:5m]) > bool 3", ["__name__=a / "]],
    // As dashboards have them.
    ['rate(a{pod=~"$pod"}[$__rate_interval])', ["__name__=a pod=~? / "]],
    ['sum by ($label, pod) (a{job="[[job]]"})', ["__name__=a job=? / pod"]],
    ["increase(a[${minutes}m]) > $limit", ["__name__=a / "]],
    ["rate($metric[5m]) + rate(a[[[window]]] offset $shift)", ["__name__=a / "]],
  ];
  for (const [expression, selectors] of cases) {
    test(expression, () => assert.deepEqual(summary(expression), selectors));
  }

  test("returns undefined for what is not PromQL", () => {
    for (const text of ["sum(", "a b", '{job="a"} |= "error"', "", "rate(a[5m]"]) {
      assert.equal(selectorsOf(text), undefined, text);
    }
  });
});
