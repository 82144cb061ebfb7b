import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { ExpressionFinder, findExpressions } from "../src/expressions/find-expressions.ts";

describe("findExpressions", () => {
  test("finds the expressions of a rule file, with their lines and rule names", () => {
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
        rule: { kind: "record", name: "job:requests:rate5m" },
      },
      {
        file: "web.yml",
        line: 7,
        place: "web, Errors",
        text: "errors > 3\n",
        rule: { kind: "alert", name: "Errors" },
      },
    ]);
  });

  test("records an alert's for, and a panel's own interval and time range", () => {
    const text = `- { alert: A, for: 1m30s, expr: a }
- { timeFrom: 1m, interval: ">10s", targets: [{ expr: b }, { expr: c, interval: 2s }] }
- { interval: 5s, rules: [{ record: r, expr: d }] }`;
    assert.deepEqual(
      findExpressions("f", text).map(({ timing }) => timing),
      [
        { pendingMillis: 90_000 },
        { panelIntervalMillis: 10_000, rangeMillis: 60_000 },
        { panelIntervalMillis: 10_000, minIntervalMillis: 2_000, rangeMillis: 60_000 },
        undefined,
      ],
    );
  });

  test("knows that a variable whose regex picks a label does not read values", () => {
    for (const [regex, expected] of [
      ['/.*pod="([^"]*).*/', "group without () (sum by (pod) (a))"],
      ['/pod="(.*?)"/', "group without () (sum by (pod) (a))"],
      ['/pod="(.*)/', "sum by (pod) (a)"],
      ["/ ([0-9]+) /", "sum by (pod) (a)"],
    ]) {
      const list = [{ type: "query", regex, query: { query: "query_result(sum by (pod) (a))" } }];
      assert.equal(
        findExpressions("f", JSON.stringify({ templating: { list } }))[0]?.text,
        expected,
      );
    }
  });

  test("adds a dashboard's saved ad hoc filters to its selectors", () => {
    const list = [{ type: "adhoc", filters: [{ key: "pod" }, { key: "k8s.node" }] }];
    const targets = ['rate(a[$x] offset 1h) / b{c="d"} > $limit', "a +"].map((expr) => ({ expr }));
    const added = 'pod="$filter","k8s.node"="$filter"';
    assert.deepEqual(
      findExpressions("f", JSON.stringify({ templating: { list }, panels: [{ targets }] })).map(
        ({ text }) => text,
      ),
      [`rate(a{${added}}[$x] offset 1h) / b{${added},c="d"} > $limit`, "a +"],
    );
  });

  test("finds a dashboard's expressions in rows and variables too, and skips other data sources", () => {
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
        "Web, pod: group by (pod) (requests)",
        'Web, job: group by (job) ({__name__=~".+"})',
        "Web, Row, Mixed: up",
      ],
    );
    assert.equal(found.at(-1)?.line, 52);
  });

  const dashboard = (rest: object): string => JSON.stringify({ panels: [], ...rest });
  const v2 = (group: string, spec: object): object => ({ kind: "DataQuery", group, spec });
  const prometheus = { type: "prometheus", uid: "p" };
  const loki = { type: "loki", uid: "l" };
  const forms: ReadonlyArray<readonly [form: string, text: string, ...found: string[]]> = [
    [
      "a ConfigMap in a List, and a VMRule in a second document",
      `items:
- kind: ConfigMap
  metadata: { annotations: { copy: '{"expr": "copy"}' } }
  data:
    rules.yml: |
      groups:
      - rules:
        - expr: &same a
        - expr: *same
---
kind: VMRule
spec: { groups: [{ rules: [expr: b] }, { type: vlogs, rules: [expr: "* | count()"] }] }`,
      "8 a",
      "8 a",
      "12 b",
    ],
    [
      "the templates of an alert",
      `- alert: A\n  annotations:\n    a: '{{ with printf "b{c=%q}" $labels.c | query }} "query" {{ end }}'`,
      '3 b{c="${value}"}',
    ],
    [
      "alerts of Grafana",
      "groups: [rules: [data: [model: { expr: a }, model: { expr: b, datasource: { type: loki } }]]]",
      "1 a",
    ],
    [
      "data sources that are unknown, or variables",
      dashboard({
        __inputs: [{ name: "DS", type: "datasource", pluginId: "loki" }],
        panels: ["${DS}", "$other", { type: "new-datasource" }].map((datasource, index) => {
          return { datasource, targets: [{ expr: `a${index}` }, { expr: "" }] };
        }),
      }),
      "1 a1",
      "1 a2",
    ],
    [
      "variables whose values are listed",
      dashboard({
        templating: {
          list: [
            { name: "range", type: "interval", query: "1h,2m,30m" },
            { name: "by", type: "custom", query: "Job : job, pod" },
          ],
        },
        panels: [{ targets: [{ expr: 'sum by ($by) (rate(a{b="$by"}[$range]))' }] }],
      }),
      '1 sum by (job) (rate(a{b="$by"}[2m]))',
      '1 sum by (pod) (rate(a{b="$by"}[2m]))',
    ],
    [
      "panels and rows with a leftover data source",
      dashboard({
        panels: [
          { datasource: prometheus, targets: [{ datasource: loki, expr: "a" }] },
          { type: "row", datasource: loki, panels: [{ targets: [{ expr: "b" }] }] },
          { datasource: "-- Mixed --", targets: [{ datasource: loki, expr: "c" }] },
          { datasource: { ...loki, uid: "$ds" }, targets: [{ expr: "d" }] },
        ],
        templating: { list: [{ name: "ds", type: "datasource", query: "prometheus" }] },
      }),
      "1 a",
      "1 b",
      "1 d",
    ],
    [
      "an exported dashboard with constants and text boxes",
      dashboard({
        __inputs: [{ name: "VAR_M", type: "constant", value: "a" }],
        templating: {
          list: [
            { name: "m", type: "constant", query: "${VAR_M}" },
            { name: "n", type: "textbox", query: "80" },
            { name: "any", type: "textbox", query: "b" },
            { name: "all", type: "custom", query: "c", includeAll: true, allValue: ".+" },
          ],
        },
        targets: [{ expr: '$m * $n + {__name__="${m}_sum"} + $any + {__name__=~"$all"}' }],
      }),
      '1 a * 80 + {__name__="a_sum"} + $any + {__name__=~"$all"}',
    ],
    [
      "a variable that lists metrics",
      dashboard({
        targets: [{ expr: 'sum by ($m) (${m}_sum{b="$m"}) / $part' }],
        templating: {
          list: [
            { name: "m", type: "query", query: "label_values(__name__)", regex: "a.*" },
            { name: "part", type: "query", query: "metrics(c)", regex: "/(.*)_c/" },
          ],
        },
      }),
      '1 sum by ($m) ({__name__="${m}_sum",__name__=~"(?:a.*)_sum",b="$m"}) / $part',
      '1 group by (__name__) ({__name__=~"a.*"})',
      '1 group by (__name__) ({__name__=~".*(?:c).*"})',
    ],
    [
      "schema v2",
      JSON.stringify({
        elements: { a: [v2("prometheus", { expr: "a" }), v2("loki", { expr: "b" })] },
        variables: [
          {
            kind: "QueryVariable",
            spec: { query: v2("prometheus", { query: "query_result(c)" }) },
          },
        ],
      }),
      "1 a",
      "1 c",
    ],
  ];
  for (const [form, text, ...found] of forms) {
    test(`finds the expressions of ${form}`, () => {
      const all = findExpressions("file", text).map((each) => `${each.line} ${each.text}`);
      assert.deepEqual(all, found);
    });
  }

  test("takes the queries of controllers as alerts, and keeps the words of other tools' queries", () => {
    const finder = new ExpressionFinder();
    for (const [name, spec] of Object.entries({
      keda: {
        triggers: ["prometheus", "mysql"].map((type) => ({ type, metadata: { query: "a" } })),
      },
      flagger: { provider: { type: "prometheus" }, query: 'b{pod="{{ target }}"}' },
      argo: { metrics: [{ provider: { prometheus: { query: "c" } } }] },
      adapter: { rules: [{ seriesQuery: 'd{pod!=""}' }] },
    }))
      finder.read("f", JSON.stringify({ kind: "Some", metadata: { name }, spec }));
    assert.deepEqual(
      [...finder.expressions, ...finder.fragments].map(({ rule, text }) => [rule?.name, text]),
      [
        ["keda", "a"],
        ["flagger", 'b{pod="${value}"}'],
        ["argo", "c"],
        [undefined, "d pod"],
      ],
    );
  });

  test("tells an alert on logs from one on metrics if its data source has only a uid", () => {
    const logs = 'sum by (pod) (count_over_time({job="a", level=~"b"} [5m]))';
    for (const [datasourceUid, expr, expected] of [
      ["l1", logs, []],
      ["loki", logs, []],
      ["p1", logs, ["alert"]],
      ["unknown", logs, [undefined]],
      ["unknown", `${logs} / up`, ["alert"]],
      ["unknown", 'rate({__name__="a"}[5m])', ["alert"]],
      ["unknown", 'rate({"a.b"}[5m])', ["alert"]],
      ["unknown", '{job="a"} > 1', ["alert"]],
    ] as const) {
      const finder = new ExpressionFinder(
        undefined,
        new Map(Object.entries({ l1: "loki", p1: "prometheus" })),
      );
      finder.readValue("f", {
        title: "A",
        condition: "A",
        data: [{ datasourceUid, model: { expr } }],
      });
      assert.deepEqual(
        finder.expressions.map(({ rule }) => rule?.kind),
        expected,
        `${datasourceUid} ${expr}`,
      );
    }
  });

  test("reports a reference to something that none of the files contains", () => {
    const finder = new ExpressionFinder();
    const panels = ["here", "gone"].map((uid) => ({ libraryPanel: { uid } }));
    finder.read("a", dashboard({ panels }));
    finder.read("b", "result: { uid: here, model: { targets: [expr: up] } }");
    finder.read("c", "{ kind: GrafanaDashboard, spec: { grafanaCom: { id: 1 } } }");
    finder.read("d", 'data:\n  cut.json: |\n    {"panels": [');
    assert.deepEqual(
      finder.problems.map((problem) => problem.slice(0, 30)),
      [
        "c:1: cannot read a dashboard f",
        "d:4: Flow sequence in block co",
        'a:1: library panel "gone" is i',
      ],
    );
  });

  test("reports the line of a syntax error", () => {
    assert.throws(() => findExpressions("a.json", '{\n"expr": "up\n'), /^Error: a\.json:\d: /);
  });
});
