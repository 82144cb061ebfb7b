import assert from "node:assert/strict";
import { test } from "node:test";
import { findCollisions } from "../../src/aggregate/collisions.ts";
import { Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

function warningsOf({ aggregation }: Harness, seconds: number): string {
  const steps = findCollisions(aggregation, seconds * 1_000);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value.join("\n");
  }
}

test("findCollisions reports outputs with the same labels while both have samples", () => {
  const a = "{ name: a, match: x, record: r, by: [job] }";
  const b = (keys: string) => `${a}, { name: b, match: y, record: r, by: [job], ${keys} }`;
  const both = /^Results named "r" of rule "a" and rule "b" .* merged or one is lost[^\n]*$/;
  for (const [rules, expected] of [
    [b(""), both],
    [b("outputs: [max]"), both],
    [b("interval: 10s"), both],
    [b("over: rate(1m)"), both],
    ["{ name: a, match: x, by: [pod], labels: { pod: all } }", /"a" .* groups are merged/],
    ["{ name: a, match: x or z_total, record: r, by: [] }", /"a" .* different types/],
    ["{ name: a, match: x or y, record: r, by: [job], labels: { pod: all } }", /^$/],
    [b("labels: { team: b }"), /^$/],
    [b("outputs: [quantiles(0.5)]"), /^$/],
  ] as const) {
    const it = new Harness(`rules: [${rules}]`);
    const first = 'x{job="j",pod="1"}';
    const all = [first, 'x{job="j",pod="2"}', 'y{job="j",pod="3"}', "z_total"];
    it.add(all.map((series) => [series, 50, 1]));
    assert.match(warningsOf(it, 60), expected, rules);
    it.restart();
    assert.match(warningsOf(it, 60), expected, rules);
    it.add([[first, 170, 1]]);
    assert.equal(warningsOf(it, 180), "", rules);
  }
});

test("findCollisions does not report two versions of one rule as a collision", () => {
  const rule = (output: string) => `rules: [{ name: a, match: x, by: [], outputs: [${output}] }]`;
  const it = new Harness(rule("min"));
  it.add([['x{pod="1"}', 50, 1]]);
  it.rules = rulesOf(rule("max"), it.rules, 60);
  it.aggregation.binder.invalidate();
  it.add([['x{pod="2"}', 70, 1]]);
  assert.deepEqual([warningsOf(it, 55), warningsOf(it, 75)], ["", ""]);
});

test("findCollisions matches no rules for the pods that came after a restart", (t) => {
  const it = new Harness("rules: [{ match: x, without: [pod] }]");
  it.add([['x{pod="1"}', 50, 1]]);
  it.restart();
  it.add([1, 2].map((pod) => [`x{pod="${pod}"}`, 55, 1]));
  assert.equal(it.aggregation.bindings.all.length, 2);
  const matched = t.mock.method(it.aggregation.binder, "aggregationsOf");
  assert.equal(warningsOf(it, 60), "");
  assert.equal(matched.mock.callCount(), 0);
});
