import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { findBrokenExpressions } from "../src/expressions/broken-expressions.ts";
import { findExpressions } from "../src/expressions/find-expressions.ts";
import type { Labels, StoredSeries } from "../src/labels.ts";

describe("findExpressions", () => {
  test("finds those of a rule file, with line and names", () => {
    const text = `groups:
  - name: web
    rules:
      - record: job:requests:rate5m
        expr: sum by (job) (rate(requests[5m]))
      - alert: Errors
        expr: |
          errors > 3
        annotations: { summary: "{{ $value }}" }
`;
    assert.deepEqual(findExpressions("web.yml", text), [
      {
        file: "web.yml",
        line: 5,
        place: "web, job:requests:rate5m",
        text: "sum by (job) (rate(requests[5m]))",
      },
      { file: "web.yml", line: 7, place: "web, Errors", text: "errors > 3\n" },
    ]);
  });

  test("finds those of a dashboard, also in rows and variables, and leaves other sources out", () => {
    const dashboard = {
      title: "Web",
      templating: {
        list: [
          {
            name: "pod",
            type: "query",
            query: { query: "label_values(requests, pod)", refId: "A" },
          },
          { name: "job", type: "query", query: "label_values(job)" },
          { name: "window", type: "interval", query: "1m,5m" },
        ],
      },
      panels: [
        {
          title: "Row",
          panels: [
            {
              title: "Logs",
              datasource: { type: "loki", uid: "l" },
              targets: [{ expr: '{job="a"} |= "x"' }],
            },
            {
              title: "Mixed",
              datasource: { type: "datasource", uid: "-- Mixed --" },
              targets: [
                { datasource: { type: "prometheus" }, expr: "up" },
                { datasource: { type: "loki" }, expr: "{}" },
              ],
            },
          ],
        },
      ],
    };
    const found = findExpressions("web.json", JSON.stringify(dashboard, null, 2));
    assert.deepEqual(
      found.map(({ place, text }) => `${place}: ${text}`),
      [
        "Web, pod: count by (pod) (requests)",
        'Web, job: count by (job) ({__name__=~".+"})',
        "Web, Row, Mixed: up",
      ],
    );
    assert.equal(found.at(-1)?.line, 52);
  });

  test("says at which line a file is broken", () => {
    assert.throws(() => findExpressions("a.json", '{\n"expr": "up\n'), /^Error: a\.json:\d: /);
  });
});

function stored(all: readonly Labels[]): readonly StoredSeries[] {
  return all.map((labels) => ({ id: JSON.stringify(labels), labels }));
}

describe("findBrokenExpressions", () => {
  const pods = ["a", "b"].map((pod): Labels => ({ __name__: "requests", job: "web", pod }));
  const before = [...pods, { __name__: "up", job: "web" }, { __name__: "debug", job: "web" }];
  const folded = { __name__: "requests_by_job", job: "web", __rollup__: "true" };
  const after = [folded, { __name__: "up", job: "web" }];

  const cases: ReadonlyArray<
    readonly [expression: string, after: readonly Labels[], reason: string | undefined]
  > = [
    [
      "sum(rate(requests[5m]))",
      after,
      "requests selects nothing: no such series is stored any more",
    ],
    ["requests_by_job", after, undefined],
    ["up == 0", after, undefined],
    ["absent(unknown)", after, undefined],
    [
      'requests{pod="a"}',
      [{ __name__: "requests", job: "web" }],
      'requests{pod="a"} selects nothing: label pod is gone',
    ],
    [
      'requests{pod=~"$pod"}',
      [pods[0] ?? {}],
      'requests{pod=~"$pod"} misses 1 of the 2 series that it selects',
    ],
    [
      'requests{job=~"(?i)WEB"}',
      [{ __name__: "requests", job: "api" }],
      'requests{job=~"(?i)WEB"} selects nothing: none of its values is left',
    ],
    ["sum by (job) (requests)", [{ __name__: "requests", job: "web" }], undefined],
    [
      "sum by (pod) (requests)",
      [{ __name__: "requests", job: "web" }],
      "requests has no label pod any more",
    ],
    [
      "sum(requests)",
      [...pods, { __name__: "requests", job: "web" }],
      "requests selects 1 new series as well, so that values count twice",
    ],
  ];
  for (const [text, series, reason] of cases) {
    test(`${text}: ${reason ?? "goes on"}`, () => {
      const expression = { file: "a.yml", line: 1, place: "", text };
      const { broken } = findBrokenExpressions([expression], {
        before: stored(before),
        after: stored(series),
      });
      assert.deepEqual(
        broken.flatMap(({ reasons }) => reasons),
        reason === undefined ? [] : [reason],
      );
    });
  }

  test("lists what it cannot read, and counts what reads the series", () => {
    const expressions = ["sum(", 'up{job=~"(?<x"}', "up", "unknown"].map((text) => {
      return { file: "a.yml", line: 1, place: "", text };
    });
    const report = findBrokenExpressions(expressions, {
      before: stored(before),
      after: stored(after),
    });
    assert.deepEqual(
      report.unreadable.map(({ text }) => text),
      ["sum(", 'up{job=~"(?<x"}'],
    );
    assert.equal(report.affected, 1);
  });
});
