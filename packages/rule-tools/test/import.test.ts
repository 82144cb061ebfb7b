import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { formatStoragePolicy, type RollupTarget } from "@quorate/rules";
import { convertRules } from "../src/import/convert.ts";

/** Rules and remarks in short lines: `requests → PerSecond, Sum by job as x; 1m:40d`. */
function summary(text: string): readonly string[] {
  const { mappingRules, rollupRules, remarks } = convertRules({ name: "rules.yml", text }, "40d");
  return [
    ...mappingRules.map(({ name, filter, aggregations, storagePolicies, dropPolicy }) => {
      const policies = storagePolicies.map(formatStoragePolicy);
      return `map ${name}: ${filter} → ${[...aggregations, ...policies, dropPolicy].join(", ")}`;
    }),
    ...rollupRules.map(({ name, filter, targets, tags }) => {
      const added = tags.map((tag) => `, adds ${tag.name}=${tag.value}`).join("");
      return `roll up ${name}: ${filter} → ${targets.map(targetText).join(" and ")}${added}`;
    }),
    ...remarks.map(({ place, problem }) => `${place}: ${problem}`),
  ];
}

function targetText({ pipeline, storagePolicies }: RollupTarget): string {
  const steps = pipeline.map((op) => {
    if (op.type === "transformation") return op.transformation;
    if (op.type === "aggregation") return op.aggregation;
    const by = op.by === "group" ? "by" : "without";
    return `${op.aggregations.join("+")} ${by} ${op.tags.join("+")} as ${op.newName}`;
  });
  return [...steps, ...storagePolicies.map(formatStoragePolicy)].join(", ");
}

describe("convertRules", () => {
  test("reads the coordinator's section downsample", () => {
    const text = `
db: {}
downsample:
  rules:
    mappingRules:
      - name: nginx
        filter: "app:nginx*"
        aggregations: [last]
        storagePolicies: [{ resolution: 1m, retention: 48h }]
      - filter: "__name__:debug_*"
        drop: true
      - name: wrong
        filter: "a:b"
        aggregations: [Average]
    rollupRules:
      - name: latency
        filter: "__name__:http_request_bucket le:*"
        transforms:
          - transform: { type: Increase }
          - rollup: { metricName: http_rollup, groupBy: [route, le], aggregations: [Sum] }
          - transform: { type: Add }
        storagePolicies: [{ resolution: 30s, retention: 480h }]
  matcher: { namespaceTag: team }
`;
    assert.deepEqual(summary(text), [
      "map nginx: app:nginx* → Last, 1m:2d, none",
      "map mapping rule 2: __name__:debug_* → drop_if_only_match",
      "roll up latency: __name__:http_request_bucket le:* → Increase, Sum by le+route as http_rollup, Add, 30s:20d",
      "downsample.matcher: belongs to the coordinator and stays in its file",
      `mapping rule "wrong": Cannot read aggregation type "Average": expected one of Last, Min, Max, Mean, Median, Count, Sum, SumSq, Stdev, P10, P20, P30, P40, P50, P60, P70, P80, P90, P95, P99, P999, P9999, P25, P75`,
    ]);
  });

  test("reads vmagent's stream aggregation", () => {
    const text = `
- match: 'http_requests_total{env=~"prod|staging"}'
  interval: 30s
  without: [pod]
  outputs: [total]
- name: sessions
  match: [sessions_open, sessions_idle]
  interval: 1m
  by: [service]
  outputs: [sum_samples, unique_samples, max]
  staleness_interval: 2m
- match: 'up{job=~"a.*|b.*"}'
  interval: 1m
  outputs: [last]
- match: up
  interval: often
  outputs: [last]
`;
    assert.deepEqual(summary(text), [
      "map sessions: input: __name__:{sessions_open,sessions_idle} → drop_if_only_match",
      "roll up aggregation 1: __name__:http_requests_total env:{prod,staging} → Increase, Sum without pod as {{ .MetricName }}:30s_without_pod_total, Add, 30s:40d",
      "roll up sessions: __name__:{sessions_open,sessions_idle} → Sum by service as {{ .MetricName }}:1m_by_service_sum_samples, 1m:40d and Max by service as {{ .MetricName }}:1m_by_service_max, 1m:40d",
      '"aggregation 1": the series that it adds up are stored as well',
      '"sessions": staleness_interval has no counterpart',
      '"sessions": output unique_samples has no counterpart',
      '"aggregation 3": no filter can say job=~"a.*|b.*"',
      `"aggregation 4": Cannot read storage policy "often:40d": in "often", expected a number and a unit, such as 90s or 1h30m`,
    ]);
  });

  test("reads recording rules of Prometheus, also in an object of Kubernetes", () => {
    const text = `
kind: PrometheusRule
spec:
  groups:
    - name: web
      interval: 30s
      rules:
        - record: job:requests:rate5m
          expr: sum by (job) (rate(requests{code!="200"}[5m]))
          labels: { team: web }
        - record: memory:max
          expr: (max without (pod) (memory_bytes))
        - record: latency:p99
          expr: histogram_quantile(0.99, sum by (le) (rate(latency_bucket[5m])))
        - record: share
          expr: a / b
        - record: top
          expr: topk(3, memory_bytes)
        - alert: Down
          expr: up == 0
`;
    const form =
      "its expression is not of the form sum by (label) (rate(metric[5m])), which rules can do";
    assert.deepEqual(summary(text), [
      "roll up job:requests:rate5m: __name__:requests code:!200 → PerSecond, Sum by job as job:requests:rate5m, 30s:40d, adds team=web",
      "roll up memory:max: __name__:memory_bytes → Max without pod as memory:max, 30s:40d",
      'recording rule "job:requests:rate5m": its rate is that of each interval now, and not of the range',
      `recording rule "latency:p99": ${form}`,
      `recording rule "share": ${form}`,
      `recording rule "top": ${form}`,
      'alert "Down": alerts stay in Prometheus',
    ]);
  });

  test("says what it expects of a file that is none of these, or broken", () => {
    assert.throws(
      () => summary("a: 1"),
      /^ImportError: Cannot import "rules\.yml": expected the section/,
    );
    assert.throws(() => summary("a: 1\nb: ["), /^ImportError: rules\.yml:2: /);
  });
});
