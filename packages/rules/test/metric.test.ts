import assert from "node:assert/strict";
import { test } from "node:test";

import { MetricError, namespaceOf, parseFilter, parseMetric } from "@quorate/rules";

test("parseMetric reads series as people write them", () => {
  const written: Readonly<Record<string, string>> = {
    http_requests: "http_requests",
    " up ": "up",
    'up{job="api",code="200"}': 'up{code="200",job="api"}',
    'up { job = "api" , }': 'up{job="api"}',
    "up{}": "up",
    "up{job='api'}": 'up{job="api"}',
    '{__name__="up",job="api"}': 'up{job="api"}',
    '{"http.requests","service.name"="web"}': '{"http.requests","service.name"="web"}',
    "http.requests": '{"http.requests"}',
    'up{path="C:\\\\x",say="\\"hi\\"\\n"}': 'up{path="C:\\\\x",say="\\"hi\\"\\n"}',
    'up{job="api"} 27 1767225600000': 'up{job="api"}',
    'up{job="",code="200"}': 'up{code="200"}',
    "m3+up+job=api,code=200": "m3+up+code=200,job=api",
    "m3+up+": "m3+up+",
  };
  for (const [text, id] of Object.entries(written)) assert.equal(parseMetric(text).id, id);
});

test("parseMetric says what is wrong, where, and what would be right", () => {
  const problems: Readonly<Record<string, string>> = {
    "": '1: there is no name; write as in "http_requests{job=\\"api\\"}"',
    '{job=""}': '9: the series has no name; write as in {job="api"}',
    "up{job=api}": '8: the value is not quoted; write as in {job="api"}',
    'up{job=~"a.*"}': '4: "=~" belongs in a query; write job="value": a series has one value',
    'up{job="api"': '13: "," or "}" is missing; write as in {job="api",code="200"}',
    'up{job="api': '8: the quotation is not closed; write " behind it',
    'up{job="a",job="b"}': '12: label "job" is there twice; leave one of them out',
    "m3+up": '1: it is no id of M3; write as in "m3+http_requests+job=api"',
    "m3+up+job": '7: "job" has no "="; write tag=value',
  };
  for (const [text, problem] of Object.entries(problems))
    assert.throws(
      () => parseMetric(text),
      (error) => {
        assert.ok(error instanceof MetricError);
        assert.equal(error.message, `Cannot read metric "${text}" at character ${problem}`);
        return true;
      },
    );
});

test("both forms of a metric fall under the same rules", () => {
  const filter = parseFilter("name:http_* service:web");
  const series = parseMetric('http_requests{service="web",namespace="shop"}');
  assert.ok(filter.matches(series.tags));
  assert.ok(filter.matches(parseMetric("m3+http_requests+service=web").tags));
  assert.ok(!filter.matches(parseMetric('http_requests{service="web",name="other"}').tags));
  assert.equal(
    namespaceOf(series, () => true),
    "shop",
  );
  assert.equal(
    namespaceOf(series, () => false),
    "default",
  );
  assert.equal(
    namespaceOf(parseMetric("m3+a+namespace=shop"), () => false),
    "shop",
  );
});
