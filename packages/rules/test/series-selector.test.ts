import assert from "node:assert/strict";
import { test } from "node:test";

import { formatSelector, parseMetric, parseSelector } from "@quorate/rules";

test("a selector matches as in PromQL", () => {
  for (const [selector, matched, others] of [
    ["a", ["a", 'a{b="c"}'], ["ab"]],
    ["{}", ["a"], []],
    ['a{b=""}', ["a"], ['a{b="c"}']],
    ['a{b!="c"}', ["a", 'a{b="d"}'], ['a{b="c"}']],
    ['a{b=~"c|"}', ["a", 'a{b="c"}'], ['a{b="cc"}']],
    ['a{b=~"5..|x"}', ['a{b="500"}', 'a{b="5ü\\n"}'], ["a", 'a{b="5000"}', 'a{b="ax"}']],
    ['a{b!~"(?i)c.*", b!="",}', ['a{b="d"}'], ["a", 'a{b="Cd"}']],
    ['{__name__=~".+_total"}', ["a_total"], ["a_totals"]],
    ['{"a.b", "c.d"="e"}', ['{"a.b","c.d"="e"}'], ['{"a.b"}']],
    [String.raw`a{b='\x41\u00fc\t\'', c=~${"`\\d`"}}`, [`a{b="Aü\t'",c="1"}`], ['a{c="1"}']],
    ['a # or c\n OR b{c="#"}', ["a", 'b{c="#"}'], ["b", "c"]],
    ["orders or order", ["orders", "order"], ["der"]],
  ] as const) {
    const parsed = parseSelector(selector);
    const found = [...matched, ...others].filter((each) => parsed.matches(parseMetric(each)));
    assert.deepEqual(found, matched, selector);
    const printed = parsed.alternatives.map(formatSelector).join(" or ");
    assert.deepEqual(parseSelector(printed), parsed, printed);
  }
});

test("a regular expression that would backtrack for ever is matched", () => {
  const series = parseMetric(`a{b="${"a".repeat(10_000)}!"}`);
  assert.equal(parseSelector('{b=~"(a+)+"}').matches(series), false);
});

test("SeriesSelector.names lists the metrics that can match, if each alternative names its own", () => {
  const namesOf = (text: string) => parseSelector(text).names();
  assert.deepEqual(namesOf('a or {__name__=~"b|c", __name__!="c"}'), ["a", "b"]);
  for (const text of ['a or {job="a"}', '{__name__=~"a.b"}', '{__name__!="a"}'])
    assert.equal(namesOf(text), undefined, text);
});

test("parseSelector says where a text is no selector, and what would be one", () => {
  for (const [text, message] of [
    ["", /character 1, expected a name/],
    ["a or", /character 5, expected a name/],
    ["http_*", /character 6, there are no wildcards/],
    ["app_.*", /a pattern for names is written as \{__name__=~"app_\.\*"\}/],
    ["http.requests", /must be quoted/],
    ["rate(a[5m])", /character 5, expected only a selector/],
    ["a{b=c}", /expected a quoted value, as in b="value"/],
    ['a{b:"c"}', /expected =, !=, =~ or !~ after b/],
    ['a{b="c"', /expected "," or "}"/],
    ['a{b=~"(?=c)"}', /character 6, .*regexp/],
    [String.raw`a{b=~"\d"}`, /\\d is no escape; write \\\\d/],
    ["a".repeat(65_537), /longer than 65536 characters/],
  ] as const)
    assert.throws(() => parseSelector(text), { name: "RuleTextError", message }, text.slice(0, 20));
});
