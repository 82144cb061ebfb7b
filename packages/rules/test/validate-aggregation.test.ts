import assert from "node:assert/strict";
import { test } from "node:test";

import { ignoredByM3, parseRules, validateBesideDefault, validateRules } from "@quorate/rules";

function documentOf(text: string) {
  return parseRules(text)[0] ?? assert.fail(text);
}

/** Each problem as `severity path message`. */
function validate(text: string): string {
  return validateRules(documentOf(text))
    .map(({ severity, path, message }) => `${severity} ${path} ${message}`)
    .join("\n");
}

/** Cases are a text, and how its only problem begins; empty if it has none. */
function expect(
  toDocument: (text: string) => string,
  cases: readonly (readonly [string, string])[],
): void {
  for (const [text, expected] of cases) {
    const found = validate(toDocument(text));
    assert.ok(
      expected === "" ? found === "" : found.startsWith(expected) && !found.includes("\n"),
      `${text}\n${found}`,
    );
  }
}

const quantiles = Array.from({ length: 31 }, (_, index) => index / 100).join();

test("validateRules checks an aggregation rule by itself", () => {
  expect(
    (keys) => `rules: [{ ${keys.includes("match") ? "" : "match: x, "}${keys} }]`,
    [
      ["without: [pod]", ""],
      ["by: [job], over: samples, outputs: [max, total, quantiles(0.5)], dedupInterval: 30s", ""],
      ["by: [__name__, job]", ""],
      ["outputs: []", ""],
      ["name: ' '", "error rules[0].name the rule has no name"],
      ["interval: 500ms", "error rules[0].interval expected 1s to 1d"],
      ["interval: 25h", "error rules[0].interval expected 1s to 1d"],
      ["lateness: 25h", "error rules[0].lateness"],
      ["record: r, over: rate(7h)", "error rules[0].over expected a range of 1s to 6h"],
      ["record: r, over: rate(5m), outputs: [last]", "error rules[0].over last takes the samples"],
      [`outputs: 'quantiles(${quantiles})'`, "error rules[0].outputs it has 31 quantiles"],
      ["outputs: [max, max]", "error rules[0].outputs max is there twice"],
      ["dedupInterval: 25s", "error rules[0].dedupInterval expected a duration that divides"],
      ["outputs: [avg], maxSeries: 5", "error rules[0].maxSeries results of avg cannot be merged"],
      ["dropInputs: false", "error rules[0].dropInputs the results have the name of inputs"],
      ["record: x", "error rules[0].dropInputs the results have the name of inputs"],
      ["outputs: [min, max], keepName: true", "error rules[0].keepName several outputs"],
      ["outputs: [min, max], record: r", "error rules[0].record several outputs"],
      ["record: '${metric}'", "error rules[0].record expected a name with ${name} at most once"],
      ["record: '{{ .MetricName }}:sum'", "error rules[0].record expected a name with ${name}"],
      ["record: a b", 'error rules[0].record the name must not hold " "'],
      ["name: a, record: ''", "error rules[0].record the results have no name"],
      ["by: [replica], replicaLabel: replica", "error rules[0].by results never have the replica"],
      ["by: '(job)'", 'error rules[0].by label "(job)" must not hold'],
      ["labels: { __name__: y }", "error rules[0].labels __name__ cannot be here"],
      ["without: [__name__]", "error rules[0].without __name__ cannot be here"],
      ["by: [__name__], record: r", "error rules[0].by __name__ cannot be here"],
      ["outputs: [], dropInputs: false", "error rules[0].outputs the rule neither makes nor drops"],
      ["outputs: [], by: [job]", "warning rules[0].by a rule without outputs only drops"],
      ["match: '{}', outputs: []", "warning rules[0].match the selector matches all"],
      [`match: '{__name__=~".+"}', outputs: []`, "warning rules[0].match the selector matches all"],
      [`match: '{job=~".+"}', outputs: []`, ""],
      [`match: 'x{a="1", a="2"}'`, "warning rules[0].match no series meets all"],
      [`match: '{__name__="http_.*"}'`, 'warning rules[0].match __name__="http_.*" compares with'],
      [`match: 'x{env!="dev|test"}'`, 'warning rules[0].match env!="dev|test" compares with'],
      [`match: 'x{host="a.b"}'`, ""],
      ["match: x_bucket, by: [job]", ""],
      ["without: [le]", "warning rules[0].without results under the metric's name always keep"],
      ["match: x_bucket, by: [job], record: r", 'warning rules[0].by without "le"'],
      [
        `match: '{__name__=~".*_bucket"}', by: [job], record: r`,
        'warning rules[0].by without "le"',
      ],
      [`match: 'x_bucket{le="1"}', by: [job], record: r`, ""],
      ["without: [quantile], record: r", 'warning rules[0].without without "quantile"'],
      ["type: gauge, outputs: [total]", "warning rules[0].type total takes each fall"],
      ["over: rate(5m)", "warning rules[0].outputs queries of the metric will get its rate(5m)"],
    ],
  );
});

const pair = (text: string): string =>
  `rules: [${text
    .split(" & ")
    .map((keys, index) => `{ name: r${index}, ${keys} }`)
    .join()}]`;

test("validateRules lets rules that keep the name overlap, unless one gets no series", () => {
  const never = "error rules[1].match it never applies to these series, since the earlier";
  expect(pair, [
    ["match: x, by: [a] & match: x, by: [b]", `${never} aggregation rule "r0"`],
    [`match: x, by: [a] & match: 'x{a="1"}', by: [a, b]`, never],
    [`match: '{__name__=~"app_.*"}' & match: '{__name__=~"app_x.+"}'`, never],
    [`match: 'x{a="1"}', by: [a, b] & match: x, by: [a]`, ""],
    [`match: '{__name__=~"app_.*"}', by: [a] & match: app_x, by: [a], interval: 5m`, ""],
    [`match: '{job="api"}', without: [pod] & match: x, without: [path]`, ""],
    // Both make the one series x, from different inputs.
    [`match: 'x{a="1"}', by: [] & match: x, by: [], interval: 5m`, "error rules[1].record"],
  ]);
});

test("validateRules finds two rules whose selectors overlap, if their results have one name", () => {
  const certain = "error rules[1].record";
  const possible = "warning rules[1].record";
  const sets = (text: string): string =>
    pair(
      text
        .split(" & ")
        .map((match) => `match: '${match}', by: [a, b], record: '\${name}:r'`)
        .join(" & "),
    );
  expect(sets, [
    ["x & x", `${certain} aggregation rule "r0" makes the same series`],
    ['x{a="1"} & y or x', certain],
    ['{__name__=~"app_.*"} & app_x', certain],
    ['{__name__=~"app_.*"} & {__name__=~"app_x.+"}', certain],
    ['x{a="1"} & x{b="1"}', possible],
    ['{__name__=~"app_.*"} & {__name__=~".*_total"}', possible],
    ['{__name__=~"ab?c.+"} & {__name__=~"ac.+"}', possible],
    ['{__name__=~"a.+|b.+"} & {__name__=~"b.+1"}', possible],
    ['x{a=~"(?i).+b"} & x{a=~".+B"}', possible],
    ['{__name__=~"(?i)a.+|b.+"} & {__name__=~"B.+"}', possible],
    ['{__name__=~"(a|b)?c.+"} & {__name__=~"c.+1"}', possible],
    ['{__name__=~"rpc.*|neg_.*"} & {__name__=~"caph_seconds_.*"}', ""],
    ['{__name__=~"(rpc|neg)_.*"} & {__name__=~"c.*|d.*"}', ""],
    ["x & y", ""],
    ['x{a="1"} & x{a!="1"}', ""],
    ['x{a=~"2.."} & x{a=~"5.."}', ""],
    ['x{a=~".*b.*"} & x{a!~".*b.*"}', ""],
    ['x{a=~"b.*"} & x{a=~".*c", a!~"d|b.*"}', ""],
    ['{__name__=~".+_sum"} & {__name__=~".+_count"}', ""],
  ]);
});

test("validateRules finds two rules that make the same series", () => {
  const certain = "error rules[1].record";
  const possible = "warning rules[1].record";
  const x = "match: x, record: r, by: [a]";
  expect(pair, [
    [`${x} & ${x}, interval: 5m`, `${certain} aggregation rule "r0" makes the same series`],
    ["match: x, record: r, by: [] & match: y, record: r, by: []", certain],
    [`match: 'x{a="1"}', by: [] & match: 'x{a="2"}', by: []`, certain],
    ["match: x, outputs: [min, max] & match: x, outputs: [avg, max]", certain],
    [`${x} & match: y, record: r, by: [a]`, possible],
    [`${x} & match: x, record: r, by: [a, b]`, possible],
    ["match: x, record: y, by: [a] & match: y, by: [a]", possible],
    [`${x} & ${x}, labels: { b: 1 }`, ""],
    [`${x}, labels: { b: 2 } & ${x}, labels: { b: 1 }`, ""],
    [`${x} & ${x}, outputs: [quantiles(0.5)]`, ""],
    [`match: 'x{a=~"2.."}', record: r, by: [a] & match: 'x{a=~"3.."}', record: r, by: [a]`, ""],
    [`match: '{a="1"}', without: [b] & ${x}`, ""],
  ]);
});

test("validateRules finds a rule that reads the results of another one", () => {
  const reads = 'warning rules[0].match it names a result of aggregation rule "r1"';
  expect(pair, [
    ["match: r, record: s & match: x, record: r", reads],
    ["match: 'x:sum', record: s & match: '{a=\"1\"}', record: '${name}:sum'", reads],
    ["match: y, record: s & match: '{a=\"1\"}', record: '${name}:sum'", ""],
    [`match: '{__name__=~".+"}', record: s & match: x, record: r`, ""],
    ["match: x, record: s & match: x, by: []", ""],
  ]);
});

test("validateRules lets no drop rule of M3 take what only an aggregation rule aggregates", () => {
  const drop = (filter: string, policy = "drop_must"): string =>
    `mappingRules: [{ name: d, filter: '${filter}', dropPolicy: ${policy} }`;
  const rollup = (filter: string): string =>
    `rollupRules: [{ name: u, filter: '${filter}', targets: [{ storagePolicies: 1m:2d, pipeline: [{ rollup: { newName: u, excludeBy: [pod] } }] }] }]`;
  const keep = "{ name: k, filter: 'name:app_x', storagePolicies: 1m:2d }";
  const certain = "error mappingRules[0].dropPolicy M3";
  const possible = "warning mappingRules[0].dropPolicy M3";
  expect(
    (text) => `rules: [{ match: 'app_x{env="dev"}', by: [job] }]\n${text}`,
    [
      [`${drop("__name__:app_x")}]`, certain],
      [`${drop("name:app_* env:!prod", "drop_if_only_match")}]`, certain],
      [`${drop("name:app_x")}, ${keep}]`, certain],
      [`${drop("pod:a*")}]`, possible],
      [`${drop("name:app_x")}]\n${rollup("name:app_x job:a")}`, possible],
      [`${drop("name:app_x")}]\n${rollup("name:app_*")}`, ""],
      [`${drop("name:app_x", "drop_if_only_match")}, ${keep}]`, ""],
      [`${drop("name:app_x env:prod")}]`, ""],
      [`${drop("name:app.*")}]`, ""],
    ],
  );
});

test("validateBesideDefault compares a namespace with the aggregation rules of default", () => {
  const own = documentOf(
    "rules: [{ match: x, by: [a] }]\nmappingRules: [{ name: d, filter: 'name:y', dropPolicy: drop_must }]",
  );
  const beside = (match: string) =>
    validateBesideDefault(
      { ...own, namespace: "shop" },
      documentOf(`rules: [{ name: c, match: '${match}', by: [b], labels: { c: 1 } }]`),
    )
      .map(({ severity, path, message }) => `${severity} ${path} ${message}`)
      .join("\n");
  assert.match(
    beside("x"),
    /^warning rules\[0\]\.match it never applies .* rule "c" of "default" keeps/,
  );
  assert.match(beside("y"), /^warning mappingRules\[0\]\.dropPolicy M3 .* would drop/);
  assert.equal(beside('{namespace!="shop"}'), "");
});

test("validateRules compares thousands of rules, or says that it has not", () => {
  const problemsOf = (match: (index: number) => string) => {
    const rules = Array.from({ length: 2_000 }, (_, index) => ({
      match: match(index),
      by: ["a", "b"],
    }));
    return validate(JSON.stringify({ rules: [...rules, { ...rules[7], name: "again" }] }));
  };
  for (const match of [
    (index: number) => `m${index}`,
    (index: number) => `m{a="${index}"}`,
    (index: number) => `{__name__=~"m${index}_.+"}`,
  ])
    assert.match(problemsOf(match), /^error rules\[2000\]\.match [^\n]*$/);
  assert.match(
    problemsOf((index) => `{__name__=~".+_${index}"}`),
    /not all were compared/,
  );
});

test("ignoredByM3 lists aggregation rules and options", () => {
  const rules = documentOf(`rules: [{ match: x }]
mappingRules: [{ name: a, filter: 'a:b', type: gauge, lateness: 1m }, { name: b, filter: 'a:b' }]`);
  assert.deepEqual(ignoredByM3(rules), [
    'aggregation rule "x"',
    'type and lateness of mapping rule "a"',
  ]);
});
