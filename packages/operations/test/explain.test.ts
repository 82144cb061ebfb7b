import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMetric } from "@quorate/rules";
import { compileFiles, explainSeries, parseNamespaceRules } from "@quorate/operations";

const source = compileFiles([
  parseNamespaceRules(
    "default",
    `rules:
  - { name: job, match: '{job="api"}', without: [pod], interval: 1m }
  - { name: team, match: '{team="shop"}', without: [pod], interval: 1m }
  - { name: requests, match: requests_total, without: [path], interval: 1m }
`,
  ),
]);

function verdictsOf(series: string): string {
  const settings = { passesOriginals: true, latenessMillis: 15_000 };
  const request = { metric: parseMetric(series), atMillis: Date.UTC(2100, 0), settings };
  return explainSeries(source, request)
    .rules.map(({ name, outcome, reasons }) => `${name} ${outcome}: ${reasons.join()}`)
    .join("\n");
}

test("explainSeries says which of the rules that keep the name counts a series", () => {
  const named = verdictsOf('requests_total{job="api"}');
  assert.match(named, /^job almost: only one rule .* "requests" names the metric$/m);
  assert.match(named, /^requests matches: $/m);
  assert.match(verdictsOf('a_total{job="api",team="shop"}'), /^team almost: .*"job" is earlier$/m);
});

test("explainSeries says why a rule that matches leaves a series alone", () => {
  assert.match(verdictsOf('sessions{job="api"}'), /^job matches: .*"type: gauge"/m);
  assert.match(verdictsOf('gc{job="api",quantile="1"}'), /^job matches: quantiles are not/m);
});
