import assert from "node:assert/strict";
import { test } from "node:test";

import {
  applyChanges,
  CompiledRules,
  decodeRuleSet,
  definitionsOf,
  diffRules,
  dropOldHistory,
  encodeRuleOptions,
  encodeRuleSet,
  formatDifferences,
  formatRules,
  mergeRules,
  parseMetric,
  parseRules,
  planChanges,
  validateRules,
  withRuleOptions,
  type ChangeOptions,
  type RuleDocument,
  type RuleSet,
} from "@quorate/rules";

import { emptyRuleSet } from "./support/rule-sets.ts";

const plain = `mappingRules:
  - name: keys
    filter: __name__:keys_total
    storagePolicies: [1m:40d]
rollupRules:
  - name: all keys
    filter: __name__:keys_total
    targets:
      - pipeline:
          - rollup:
              newName: keys
              groupBy: []
              aggregation: [Sum]
        storagePolicies: [1m:40d]
`;

/** Both rules with further lines. */
function saying(...lines: readonly string[]): string {
  return plain.replaceAll("keys_total\n", ["keys_total", ...lines].join("\n    ") + "\n");
}

function read(text: string): RuleDocument {
  return parseRules(text)[0] ?? {};
}

/** Applies a document at a second, to hold from then on. */
function apply(ruleSet: RuleSet, text: string, second: bigint, more: Partial<ChangeOptions> = {}) {
  const nowNanos = second * 1_000_000_000n;
  const options = { nowNanos, cutoverNanos: nowNanos, author: "ann", newId: () => "same", ...more };
  return applyChanges(ruleSet, planChanges(ruleSet, read(text)), options);
}

function typesOf({ rollupRules }: RuleSet): readonly (string | undefined)[] {
  return rollupRules.flatMap(({ snapshots }) => snapshots.map(({ options }) => options?.inputType));
}

test("options are read, written, compared and merged like the other keys of a rule", () => {
  const text = saying("type: gauge", "lateness: 6m");
  const rules = read(text);
  assert.deepEqual(rules.rollupRules?.[0]?.options, {
    inputType: "gauge",
    latenessMillis: 360_000,
  });
  assert.equal(formatRules(rules), text);
  assert.deepEqual(diffRules(rules, read(saying("lateness: 360s", "type: gauge"))), []);
  const fields = '    type: "gauge" -> "counter"\n    lateness: "6m" -> none\n';
  assert.equal(
    formatDifferences(diffRules(rules, read(saying("type: counter")))),
    `~ mapping rule "keys"\n${fields}~ rollup rule "all keys"\n${fields}`,
  );
  assert.equal(mergeRules(`# Kept.\n${text}`, read(plain)), `# Kept.\n${plain}`);
});

test("wrong options are named with what would be right", () => {
  for (const [line, message] of [
    ["type: histogram", /are counters, so write "type: counter"/],
    ["type: Gauge", /mappingRules\[0\]\.type: Cannot read type "Gauge": expected counter or gauge/],
    ["lateness: 6", /Cannot read duration "6": it has no unit/],
    ["lateness: 1500us", /expected whole milliseconds/],
    ["latenes: 6m", /did you mean "lateness"/],
  ] as const) {
    assert.throws(() => read(saying(line)), message);
  }
  const problems = (text: string): string[] =>
    validateRules(read(text)).map(({ severity, path }) => `${severity} ${path}`);
  assert.deepEqual(problems(saying("type: gauge", "lateness: 24h")), []);
  for (const line of ["lateness: 0s", "lateness: 25h"]) {
    const expected = ["error mappingRules[0].lateness", "error rollupRules[0].lateness"];
    assert.deepEqual(problems(saying(line)), expected);
  }
  assert.deepEqual(
    problems('mappingRules: [{ name: a, filter: "a:b", dropPolicy: drop_must, type: gauge }]'),
    ["warning mappingRules[0].type"],
  );
  const growth = saying("type: gauge").replace(
    "- rollup",
    "- transformation: Increase\n          - rollup",
  );
  assert.deepEqual(problems(growth), ["warning rollupRules[0].targets[0].pipeline[0]"]);
});

test("all pipelines of a rule have its options from their cut-over on", () => {
  const before = apply(emptyRuleSet, plain, 1n);
  const rules = new CompiledRules(apply(before, saying("type: gauge", "lateness: 6m"), 2n));
  const optionsAt = (millis: number) => {
    const { existing, newMetrics } = rules.match(parseMetric('keys_total{a="b"}'), millis);
    return [...existing, ...newMetrics.flatMap(({ stages }) => stages)]
      .flatMap(({ pipelines }) => pipelines)
      .map(({ inputType, latenessMillis }) => `${inputType} ${latenessMillis}`);
  };
  assert.deepEqual(optionsAt(1_999), ["undefined undefined", "undefined undefined"]);
  assert.deepEqual(optionsAt(2_000), ["gauge 360000", "gauge 360000"]);
});

test("pipelines that differ only in their options are no repeats", () => {
  const rules = ["", "type: gauge", "lateness: 6m", "lateness: 360s"].map(
    (option, index) => `{ name: r${index}, filter: "a:b", storagePolicies: [1m:2d], ${option} }`,
  );
  let ids = 0;
  const ruleSet = apply(emptyRuleSet, `mappingRules: [${rules.join()}]`, 1n, {
    newId: () => `${ids++}`,
  });
  const { existing } = new CompiledRules(ruleSet).match(parseMetric('up{a="b"}'), 1_000);
  assert.equal(existing[0]?.pipelines.length, 3);
});

test("options are stored beside M3's bytes, which they do not change", () => {
  const [without, gauge] = [plain, saying("type: gauge")].map((text) =>
    apply(emptyRuleSet, text, 1n),
  );
  assert.ok(without !== undefined && gauge !== undefined);
  assert.deepEqual(encodeRuleSet(gauge), encodeRuleSet(without));
  assert.equal(encodeRuleOptions(without), undefined);
  assert.equal(
    Buffer.from(encodeRuleOptions(gauge) ?? []).toString(),
    '{"format":1,"versions":{"mapping same 1000000000 1000000000":{"type":"gauge"},' +
      '"rollup same 1000000000 1000000000":{"type":"gauge"}}}',
  );
  const scheduled = apply(gauge, saying("type: counter"), 2n, { cutoverNanos: 10n ** 12n });
  const kept = apply(scheduled, saying("lateness: 1s"), 3n, { scheduled: "keep" });
  const deleted = apply(kept, "rollupRules: []", 4n, { scheduled: "replace" });
  assert.deepEqual(typesOf(deleted), ["gauge", "counter", undefined, "counter", undefined]);
  assert.deepEqual(
    withRuleOptions(decodeRuleSet(encodeRuleSet(deleted)), encodeRuleOptions(deleted)),
    deleted,
  );
});

test("options stay with their versions when a writer that ignores them adds and drops others", () => {
  const ours = apply(apply(emptyRuleSet, saying("type: counter"), 1n), saying("type: gauge"), 2n);
  const stored = encodeRuleOptions(ours);
  const theirs = apply(decodeRuleSet(encodeRuleSet(ours)), plain.replaceAll("40d", "2d"), 3n);
  assert.deepEqual(typesOf(withRuleOptions(theirs, stored)), ["counter", "gauge", undefined]);
  const shorter = dropOldHistory(theirs, { changesMax: 2, inForceSinceNanos: 10n ** 10n });
  assert.deepEqual(typesOf(withRuleOptions(shorter, stored)), ["gauge", undefined]);
  const anew = apply(emptyRuleSet, plain, 4n);
  assert.deepEqual(withRuleOptions(anew, stored), anew);
});

test("options of a newer version are not overwritten, and damaged ones are not used", () => {
  const ruleSet = apply(emptyRuleSet, plain, 1n);
  const decode = (text: string): RuleSet => withRuleOptions(ruleSet, Buffer.from(text));
  const entry = '"rollup same 1000000000 1000000000":{"type":"gauge","cap":{"series":5}}';
  const newer = decode(`{"format":1,"versions":{${entry}}}`);
  assert.deepEqual(definitionsOf(newer).rollupRules[0]?.options, { inputType: "gauge" });
  assert.throws(
    () => encodeRuleSet(newer),
    /would lose options of rollup rule "all keys": .*"cap"/,
  );
  for (const text of ["", "{", "[]", "null", '{"format":1}', '{"format":2,"versions":{}}']) {
    assert.throws(() => decode(text), { name: "StoredFormError", place: "options" }, text);
  }
});

test("gaps is stored beside an aggregation rule, so that releases without it still apply the rule", () => {
  const rule = (gaps: string): string => `rules: [{ name: a, match: a_total, gaps: ${gaps} }]`;
  assert.throws(() => read(rule("keep")), /expected keep-rate or keep-total/);
  assert.equal(read(rule("keep-rate")).aggregationRules?.[0]?.options, undefined);
  const ruleSet = apply(apply(emptyRuleSet, rule("keep-total"), 60n), rule("keep-rate"), 120n);
  const bytes = encodeRuleOptions(ruleSet);
  assert.doesNotMatch(new TextDecoder().decode(bytes), /gaps/);
  const stored = withRuleOptions(decodeRuleSet(encodeRuleSet(ruleSet)), bytes);
  assert.deepEqual(stored.aggregationRules, ruleSet.aggregationRules);
});
