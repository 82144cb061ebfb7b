/**
 * Tests which rules an import produces. The comparisons in the root's `test/` check that they give
 * the same numbers.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  formatRules,
  parseRules,
  plainAggregationRule,
  type RuleDocument,
  validateRules,
} from "@quorate/rules";
import { convertRules } from "../src/import/convert.ts";

const convert = (text: string) => convertRules({ name: "rules.yml", text });

/**
 * Asserts that importing `text` gives the rules in `expected`, ignoring their names, and refuses
 * none.
 */
function assertGives(text: string, expected: string): void {
  const conversion = convert(text);
  const plain = ({ aggregationRules = [] }: RuleDocument) =>
    aggregationRules.map((rule) => plainAggregationRule({ ...rule, name: "" }));
  assert.deepEqual(refusalsOf(text), []);
  assert.deepEqual(plain(conversion), plain(parseRules(`rules:\n${expected}`)[0] ?? {}));
  const errors = validateRules(conversion).filter(({ severity }) => severity === "error");
  assert.deepEqual(errors, []);
}

function refusalsOf(text: string): readonly string[] {
  return convert(text).remarks.flatMap(({ problem, isRefusal }) => (isRefusal ? [problem] : []));
}

function assertRefuses(text: string, reason: RegExp): void {
  assert.match(refusalsOf(text).join("\n"), reason, text);
  assert.deepEqual(convert(text).aggregationRules, [], text);
}

const notesOf = (text: string): string =>
  convert(text)
    .remarks.map(({ problem }) => problem)
    .join("\n");

suite("vmagent", () => {
  const entry = (more: string) => `- { match: x, interval: 1m, ${more} }`;

  test("output series get vmagent's names and replace their input series", () => {
    assertGives(
      `
- { match: '{__name__=~".+_total"}', interval: 60s, without: [pod, instance, pod], outputs: [total] }
- { match: [a, 'b{c="1" or d="or"}', e.f], interval: 1m, by: [job], outputs: [max, quantiles(0.5, 0.9)] }
- { interval: 5m, by: [], outputs: [last], keep_metric_names: yes }
- { match: g, interval: 1m, by: [__name__], outputs: [count_series] }
- { match: h, interval: 1m, without: [__name__], outputs: [last] }`,
      `
- { match: '{__name__=~".+_total"}', without: [instance, pod], outputs: [total], dropInputs: true, gaps: keep-total,
    record: '\${name}:60s_without_instance_pod_\${output}' }
- { match: 'a or b{c="1"} or b{d="or"} or {__name__="e.f"}', by: [job], over: samples, dropInputs: true,
    outputs: [max, "quantiles(0.5, 0.9)"] }
- { match: "{}", interval: 5m, outputs: [last] }
- { match: g, by: [], outputs: [count_series], keepName: false, dropInputs: true }
- { match: h, outputs: [last], record: ':1m_\${output}', dropInputs: true }`,
    );
  });

  test("a dropped input label becomes the replicaLabel, or is aggregated away", () => {
    assertGives(
      [
        entry("outputs: [total], dedup_interval: 30s, drop_input_labels: [replica]"),
        entry("outputs: [last], dedup_interval: 0s, drop_input_labels: [a, b], by: [a, c]"),
      ].join("\n"),
      `
- { match: x, outputs: [total], keepName: false, dropInputs: true, replicaLabel: replica, dedupInterval: 30s,
    gaps: keep-total }
- { match: x, by: [c], outputs: [last], record: '\${name}:1m_by_a_c_\${output}', dropInputs: true }`,
    );
  });

  test("relabeling that a rule can express is converted", () => {
    assertGives(
      entry(`outputs: [last],
  input_relabel_configs: [{ action: drop, source_labels: [env], regex: dev.* }, { action: labeldrop, regex: a|b }],
  output_relabel_configs: [{ target_label: team, replacement: web },
    { source_labels: [__name__], target_label: __name__, regex: "(.+):.+", replacement: "web:$1" }]`),
      `
- { match: 'x{env!~"dev.*"}', without: [a, b], outputs: [last], record: 'web:\${name}', labels: { team: web }, dropInputs: true }
- { match: x, outputs: [] }`,
    );
  });

  test("constants in place of a label's values give a rule for each, and one for the rest", () => {
    const step = (regex: string, replacement: string): string =>
      `{ source_labels: [p], target_label: p, regex: "${regex}", replacement: "${replacement}" }`;
    const users = step("/u/[0-9]+", "/u/:id");
    const relabeled = (output: string, second: string): string =>
      entry(`outputs: [${output}], by: [p], input_relabel_configs: [${users}, ${second}]`);
    const same = "outputs: [sum_samples], record: '${name}:1m_by_p_${output}', dropInputs: true";
    const first = '"(?:/u/[0-9]+)|/u/:id"';
    assertGives(
      relabeled("sum_samples", step("/v/.+", "/v/:id")),
      `
- { match: 'x{p=~${first}}', by: [], labels: { p: "/u/:id" }, ${same} }
- { match: 'x{p!~${first}, p=~"/v/.+"}', by: [], labels: { p: "/v/:id" }, ${same} }
- { match: 'x{p!~${first}, p!~"/v/.+"}', by: [p], ${same} }`,
    );
    assertRefuses(relabeled("total", step("/v/.+", "/v/:id")), /for total, vmagent mixes/);
    assertRefuses(relabeled("max", step("/.+", "other")), /each other's values/);
    assertRefuses(relabeled("max", step("/v/(.+)", "$1")), /step 2 of input/);
  });

  test("an entry that would give different numbers is left out entirely, and drops no series", () => {
    for (const [more, reason] of [
      ["outputs: [max, sum]", /output "sum" is not known/],
      ["outputs: [max], withuot: [pod]", /key "withuot" is not known/],
      ["outputs: [max], by: [a], without: [b]", /both by and without/],
      ["outputs: [max, min], keep_metric_names: true", /same name/],
      ["outputs: [total], drop_input_labels: [pod]", /add dedup_interval/],
      ["outputs: [max], drop_input_labels: [a, b], dedup_interval: 1s", /several input labels/],
      ["outputs: [max], input_relabel_configs: [{ action: hashmod }]", /step 1 of input/],
      ["outputs: [max], output_relabel_configs: [{ action: labeldrop, regex: a }]", /of output/],
      ["outputs: [max], by: ['%{LABEL}']", /variable of the environment/],
    ] as const)
      assertRefuses(entry(more), reason);
    assertRefuses("- { match: { job: a }, interval: 1m, outputs: [max] }", /in quotes/);
    assertRefuses("- { match: x, interval: often, outputs: [max] }", /duration "often"/);
  });

  test("a setting that the aggregator handles differently gets a remark", () => {
    assert.match(notesOf(entry("outputs: [total], staleness_interval: 5m")), /--series-ttl/);
  });
});

suite("recording rules", () => {
  const group = (...rules: readonly string[]) =>
    `groups: [{ name: g, rules: [${rules.map((rule) => `{ ${rule} }`).join(", ")}] }]`;
  const record = (name: string, expr: string, more = "") =>
    `record: "${name}", expr: ${JSON.stringify(expr)}, ${more}`;

  test("an aggregation of one selector keeps its inputs, interval and labels", () => {
    assertGives(
      `
groups:
  - name: web
    interval: 30s
    query_offset: 2m
    labels: { team: all, tier: 1 }
    rules:
      - record: a
        expr: |
          SUM(rate( # of errors
            requests{code!="200"}[5m])) BY (job)
        labels: { team: web }
      - { alert: Down, expr: up == 0 }
  - name: nodes
    rules:
      - { record: b, expr: sum(connections_total) }
      - { record: c, expr: '(max without (pod, "k8s.node") (memory))' }
      - { record: d, expr: "irate(faults[90])" }
      - { record: e, expr: 'up{job="a"}' }
      - { record: f, expr: "sum by (a) (count by (a, b) (up))" }`,
      `
- { match: 'requests{code!="200"}', by: [job], interval: 30s, over: rate(5m), record: a, labels: { team: web, tier: 1 }, lateness: 2m }
- { match: connections_total, by: [], record: b, type: gauge }
- { match: memory, without: [k8s.node, pod], outputs: [max], record: c }
- { match: faults, over: irate(90s), record: d }
- { match: 'up{job="a"}', record: e, type: gauge }
- { match: up, by: [a], outputs: [count], record: f }`,
    );
  });

  test("any other expression is left out with its reason", () => {
    for (const [expr, reason] of [
      ["a / b", /no arithmetic/],
      ["count(up == 1)", /comparisons/],
      ["histogram_quantile(0.9, sum by (le) (rate(a[5m])))", /no function histogram_quantile/],
      ["topk(3, a)", /no operator topk/],
      ["avg(sum by (a) (b))", /avg of sum/],
      ["sum(a offset 5m)", /not of the form/],
      ["sum(a @ 100)", /not of the form/],
      ["rate(a[5m] offset 1h)", /without an offset/],
      ["max_over_time(a[1h:1m])", /only of a selector/],
      ["sum(a", /not PromQL/],
      ["sum(r)", /its own results/],
    ] as const)
      assertRefuses(group(record("r", expr)), reason);
    const ofVmalert = `kind: VMRule\nspec:\n  ${group(record("r", "increase(a[5m])"))}`;
    assertRefuses(ofVmalert, /MetricsQL/);
  });

  test("rules with the same record get different names, and a duplicate rule is imported once", () => {
    const [read, write] = ["GET", "PUT"].map((verb) =>
      record("r", `sum(rate(a{verb="${verb}"}[5m]))`, `labels: { kind: ${verb} }`),
    );
    const { aggregationRules } = convert(group(read ?? "", write ?? "", read ?? ""));
    assert.deepEqual(
      aggregationRules.map(({ name }) => name),
      ['r of a{verb="GET"}', 'r of a{verb="PUT"}'],
    );
  });

  suite("a rule that reads another's results", () => {
    const first = record("m", "sum by (job, le) (rate(a[5m]))", "labels: { team: web, k: v }");

    test("is merged with that rule if one aggregation equals both", () => {
      assertGives(
        group(record("n", 'sum without (le, k) (m{le="+Inf", team="web", pod=""})'), first),
        `
- { match: 'a{le="+Inf"}', by: [job], over: rate(5m), record: n, labels: { team: web } }
- { match: a, by: [job, le], over: rate(5m), record: m, labels: { k: v, team: web } }`,
      );
    });

    test("is left out if no single aggregation equals both", () => {
      const other = record("m", "a / b");
      for (const rules of [
        [first, record("n", "max(m)")],
        [first, record("n", "sum(avg_over_time(m[1h]))")],
        [first, record("n", 'sum({__name__=~"m|x"})')],
        [first, other, record("n", "sum(m)")],
      ])
        assert.match(refusalsOf(group(...rules)).at(-1) ?? "", /it reads m, which is imported/);
    });

    test("is imported unchanged if that rule stays in Prometheus", () => {
      const text = group(record("m", "a / b"), record("n", "max(m)"));
      assert.equal(convert(text).aggregationRules[0]?.filter, "m");
      assert.match(notesOf(text), /reads m, which Prometheus must go on recording/);
    });
  });
});

suite("Adaptive Metrics", () => {
  test("a rule for the exact name wins, then the first matching prefix or suffix", () => {
    assertGives(
      JSON.stringify([
        { metric: "go_gc", match_type: "prefix", drop: true },
        { metric: "_debug", match_type: "suffix", drop: true },
        { metric: "go_", match_type: "prefix", drop: true },
        { metric: "go_info", drop: true },
        { metric: "gone", drop: true, recommended_action: "remove" },
      ]),
      `
- { match: '{__name__=~"go_gc.*"}', outputs: [] }
- { match: '{__name__=~".*_debug", __name__!~"go_gc.*"}', outputs: [] }
- { match: '{__name__=~"go_.*", __name__!~"go_info|go_gc.*|.*_debug"}', outputs: [] }
- { match: go_info, outputs: [] }`,
    );
  });

  test("a sum of either type gets the type that its name proves, or a note", () => {
    const text = ["a_total", "b_count"]
      .map(
        (name) => `- { metric: ${name}, drop_labels: [pod], aggregations: [sum, "sum:counter"] }`,
      )
      .join("\n");
    const rest = "without: [pod], interval: 1m, lateness: 90s";
    assertGives(
      text,
      `- { match: a_total, ${rest}, type: counter }\n- { match: b_count, ${rest} }`,
    );
    const { remarks } = convertRules({ name: "f", text });
    assert.deepEqual(
      remarks.map(({ place }) => place),
      ['rule "b_count"'],
    );
    assert.match(notesOf(text), /add "type: counter" or "type: gauge"/);
  });

  test("the sum keeps the name, and other aggregations get their own", () => {
    const timing = { aggregation_interval: "30s", aggregation_delay: "2m" };
    assertGives(
      JSON.stringify([
        { metric: "a", drop_labels: ["pod"], aggregations: ["sum:counter"], ...timing },
        { metric: "b", keep_labels: ["job"], aggregations: ["count", "max", "sum"] },
      ]),
      `
- { match: a, without: [pod], interval: 30s, type: counter, lateness: 2m }
- { match: b, by: [job], type: gauge, lateness: 90s }
- { match: b, by: [job], outputs: [count, max], record: '\${name}:\${output}', dropInputs: true, lateness: 90s }`,
    );
  });

  test("unknown aggregations and segments are left out", () => {
    assertRefuses("- { metric: a, drop_labels: [b], aggregations: [sum, p99] }", /"p99"/);
    const segment = `{ segment: { selector: '{team="a"}' }, rules: [{ metric: a, drop: true }] }`;
    assertRefuses(`- ${segment}`, /segments/);
  });
});

test("the section downsample of M3's coordinator gives M3's rules", () => {
  const conversion = convert(`
db: {}
downsample:
  rules:
    mappingRules:
      - name: nginx
        filter: "app:nginx*"
        aggregations: [last]
        storagePolicies: [{ resolution: 1m, retention: 48h }]
      - filter: "__name__:http_request_bucket"
        drop: True
      - { name: wrong, filter: "a:b", aggregations: [Average] }
    rollupRules:
      - name: latency
        filter: "__name__:http_request_bucket le:*"
        transforms:
          - transform: { type: Increase }
          - rollup: { metricName: http_rollup, groupBy: [route, le], aggregations: [Sum] }
          - transform: { type: Add }
        storagePolicies: [{ resolution: 30s, retention: 480h }]
  matcher: { namespaceTag: team }`);
  const [expected = {}] = parseRules(`
rules: []
mappingRules:
  - { name: nginx, filter: "app:nginx*", aggregation: [Last], storagePolicies: ["1m:2d"] }
  - { name: mapping rule 2, filter: "__name__:http_request_bucket", dropPolicy: drop_if_only_match }
rollupRules:
  - name: latency
    filter: "__name__:http_request_bucket le:*"
    targets:
      - pipeline:
          - transformation: Increase
          - rollup: { newName: http_rollup, groupBy: [le, route], aggregation: [Sum] }
          - transformation: Add
        storagePolicies: ["30s:20d"]`);
  assert.equal(formatRules(conversion), formatRules(expected));
  assert.deepEqual(
    conversion.remarks.map(({ place, isRefusal }) => [place, isRefusal]),
    [
      ["downsample.matcher", false],
      ['mapping rule "wrong"', true],
      ['mapping rule "mapping rule 2"', false],
    ],
  );
});

suite("a key that is not known", () => {
  const rollup = (step: string, more = "storagePolicies: [{ resolution: 1m, retention: 2d }]") =>
    `downsample: { rules: { rollupRules: [{ filter: "a:b", transforms: [{ ${step} }], ${more} }] } }`;
  const sum = (more: string) => `rollup: { metricName: c, aggregations: [Sum], ${more} }`;
  const last = "{ match: a, interval: 1m, outputs: [last] }";

  test("leaves out a rule of M3, wherever it is in the rule", () => {
    for (const [text, reason] of [
      [rollup(sum("group_by: [d]")), /"group_by" in step 1 is not known; did you mean "groupBy"/],
      [rollup(sum("without: [d]")), /"without" in step 1 .* expected metricName, groupBy, excl/],
      [rollup(`${sum("")}, groupBy: [d]`), /"groupBy" in step 1 .* expected rollup, transform/],
      [rollup("transform: { type: Add, by: [d] }"), /"by" in step 1 .* expected type/],
      [rollup("aggregate: { type: Sum, by: [d] }"), /"by" in step 1 .* expected type/],
      [rollup(sum(""), "tags: [{ name: a, vaule: b }]"), /"vaule" in tags .* "value"/],
      [
        rollup(sum(""), "storagePolicies: [{ resolution: 1m, retention: 2d, precision: 1s }]"),
        /"precision" in storagePolicies/,
      ],
    ] as const) {
      assertRefuses(text, reason);
      assert.deepEqual(convert(text).rollupRules, [], text);
    }
  });

  test("is handled like two keys in a step of M3 that exclude each other", () => {
    assertRefuses(rollup(sum("groupBy: [d], excludeBy: [e]")), /both groupBy and excludeBy/);
    assertRefuses(rollup(`${sum("")}, transform: { type: Add }`), /both rollup and transform/);
  });

  test("is reported if it holds M3's rules", () => {
    const text = `downsample: { rules: { mappingRules: [{ filter: "a:b", drop: true }], rolupRules: [] } }`;
    assertRefuses(text, /"rolupRules" is not known; did you mean "rollupRules"/);
    assert.match(notesOf(text), /may drop the inputs of a rule that is left out/);
    assertRefuses("downsample: { rules: { rollup_rules: [] } }", /did you mean "rollupRules"/);
    const beside = "downsample: { rules: { mappingRules: [] }, rollupRules: [] }";
    assert.match(notesOf(beside), /"rollupRules" is not known; expected rules/);
  });

  test("leaves out a rule of Adaptive Metrics if it is misspelt, and else gets one remark", () => {
    assertRefuses("- { metric: a, drop: true, matchType: prefix }", /did you mean "match_type"/);
    const text = "- { metric: a, drop: true, cost: 1 }\n- { metric: b, drop: true, cost: 2 }";
    assertGives(text, "- { match: a, outputs: [] }\n- { match: b, outputs: [] }");
    assert.equal(notesOf(text).match(/the key "cost" is not known, and is ignored/g)?.length, 1);
  });

  test("is none of those in Grafana's verbose recommendations", () => {
    const text = `
- { metric: a, drop: true, managed_by: terraform, recommended_action: add, kept_labels: [job],
    usages_in_rules: 0, usages_in_queries: 0, usages_in_dashboards: 0,
    total_series_before_aggregation: 9, total_series_after_aggregation: 0,
    raw_series_count: 9, current_series_count: 9, recommended_series_count: 0 }`;
    assertGives(text, "- { match: a, outputs: [] }");
    assert.doesNotMatch(notesOf(text), /not known/);
  });

  test("leaves out the rules of vmagent to which the setting would apply", () => {
    const configMap = `
---
kind: ConfigMap
metadata: { name: m }
data: { rules.yml: "- outputs: [last]\\n  interval: 1m" }`;
    for (const text of [
      `spec: { streamAggrConfig: { keepInputs: true, rules: [${last}] } }`,
      `spec: { streamAggrConfig: { keepInputs: true, configmap: { name: m } } }${configMap}`,
      `remoteWrite: [{ streamAggr.config: [${last}], streamAggr.keepInputs: true }]`,
      `remoteWrite: [{ streamAggr: { config: [${last}], keepInputs: true } }]`,
      `spec: { extraArgs: { streamAggr.keepinput: true }, streamAggrConfig: { rules: [${last}] } }`,
    ])
      assertRefuses(text, /is not known; did you mean "keepInput"/);
  });

  test("is neither a valid setting of vmagent nor the name of a file", () => {
    const settings = `keepInput: false, dropInput: false, dedupInterval: 0s, dropInputLabels: [],
  ignoreFirstIntervals: 1, ignoreFirstSampleInterval: 1m, ignoreOldSamples: true, enableWindows: true`;
    for (const text of [
      `spec: { streamAggrConfig: { ${settings}, rules: [${last}] } }`,
      `remoteWrite: [{ url: "http://a", streamAggr.config: [${last}], streamAggr.enableWindows: true }]`,
      `files: { streamAggr.yaml: [${last}] }`,
    ])
      assertGives(text, "- { match: a, outputs: [last], keepName: false, dropInputs: true }");
  });

  test("is named in vmagent's relabeling, and in the only rule of a resource", () => {
    for (const side of ["input", "output"]) {
      const step = "{ action: drop, source_label: [b], regex: c }";
      assertRefuses(
        `- { interval: 1m, outputs: [last], ${side}_relabel_configs: [${step}] }`,
        /"source_label" in step 1 of \w+ is not known; did you mean "source_labels"/,
      );
    }
    const resource = "spec: { streamAggrConfig: { rules: [{ interval: 1m, output: [last] }] } }";
    assertRefuses(resource, /did you mean "outputs"/);
  });

  test("is reported if it holds the rules of a group of Prometheus", () => {
    const text = "groups: [{ name: a, rules: [] }, { name: b, rule: [{ record: r, expr: up }] }]";
    assertRefuses(text, /"rule" is not known; did you mean "rules"/);
  });
});

suite("files", () => {
  const last = (name: string) => `{ match: ${name}, interval: 1m, outputs: [last] }`;
  const made = (name: string, more = "dropInputs: true") =>
    `- { match: ${name}, outputs: [last], keepName: false, ${more} }\n`;

  test("may have a byte-order mark, Windows' line ends, merge keys and several documents", () => {
    const text = `\ufeff- &base ${last("a")}\r\n- <<: *base\r\n  match: b\r\n---\r\n---\r\n- ${last("c")}\r\n`;
    assertGives(text, made("a") + made("b") + made("c"));
  });

  test("may be resources of Kubernetes, lists of them, or values for Helm", () => {
    const groups = (name: string) => `groups: [{ rules: [{ record: ${name}, expr: max(up) }] }]`;
    const recorded = (name: string) => `- { match: up, by: [], outputs: [max], record: ${name} }\n`;
    assertGives(
      `
kind: List
items:
  - { kind: Deployment, spec: { replicas: 1 } }
  - { kind: PrometheusRule, spec: { ${groups("p")} } }
  - { kind: VMRule, spec: { ${groups("q")} } }
  - kind: VMAgent
    spec:
      remoteWrite:
        - streamAggrConfig: { keepInput: true, dedupInterval: 30s, dropInputLabels: [r], rules: [${last("a")}] }
        - streamAggrConfig: { keepInput: true, configmap: { name: more, key: rules.yml } }
  - kind: ConfigMap
    metadata: { name: more }
    data:
      rules.yml: |
        - match: b
          interval: 1m
          outputs: [last]
---
additionalPrometheusRulesMap: { mine: { ${groups("r")} } }
remoteWrite: [{ streamAggr.config: [${last("c")}], streamAggr.keepInput: true }]`,
      made("a", "replicaLabel: r, dedupInterval: 30s") +
        [made("b", ""), made("c", ""), ...["p", "q", "r"].map(recorded)].join(""),
    );
  });

  test("of a VMAgent are refused if a ConfigMap is missing, or other rules or flags affect them", () => {
    assertRefuses("spec: { streamAggrConfig: { configmap: { name: m } } }", /ConfigMap "m"/);
    const config = (name: string) => `streamAggrConfig: { rules: [${last(name)}] }`;
    const chained = `spec: { ${config("a")}, remoteWrite: [{ ${config("b")} }] }`;
    assert.match(refusalsOf(chained).join(), /^it reads what the VMAgent's own/);
    assertRefuses(
      `spec: { extraArgs: { streamAggr.keepInput: "true" }, ${config("a")} }`,
      /^extraArgs has/,
    );
  });

  test("without rules, or broken, are an error", () => {
    for (const text of ["kind: Deployment\nspec: {}", "[]", `rules: [${last("a")}]`])
      assert.throws(
        () => convert(text),
        /^ImportError: Cannot import "rules\.yml": it has no rules/,
      );
    assert.throws(() => convert("a: 1\nb: ["), /^ImportError: rules\.yml:2: /);
  });
});
