import assert from "node:assert/strict";
import { test } from "node:test";

import {
  applyChanges,
  CompiledRules,
  decodeRuleSet,
  definitionsOf,
  encodeRuleOptions,
  encodeRuleSet,
  historyOf,
  mergeRules,
  parseRules,
  planChanges,
  ruleSetAt,
  validateRules,
  withRuleOptions,
  type RuleDocument,
  type RuleSet,
} from "@quorate/rules";

import { emptyRuleSet } from "./support/rule-sets.ts";

const read = (text: string): RuleDocument => parseRules(text)[0] ?? {};

function apply(ruleSet: RuleSet, text: string, seconds: bigint): RuleSet {
  const nanos = seconds * 1_000_000_000n;
  const stamp = { nowNanos: nanos, cutoverNanos: nanos, author: "ann" };
  const newId = (): string => crypto.randomUUID();
  return applyChanges(ruleSet, planChanges(ruleSet, read(text)), { ...stamp, newId });
}

const file = `budgets:
  - total: 1_000 # the bill
  - name: shop
    match: '{team="shop"}'
    share: 200
`;

test("budgets are stored with their history, and leave M3's bytes without rules", () => {
  const ruleSet = apply(apply(emptyRuleSet, file, 60n), file.replace("200", "300"), 120n);
  const ofM3 = decodeRuleSet(encodeRuleSet(ruleSet));
  assert.deepEqual([ofM3.mappingRules, ofM3.rollupRules, ofM3.budgets], [[], [], undefined]);
  const stored = withRuleOptions(ofM3, encodeRuleOptions(ruleSet));
  assert.deepEqual(stored, ruleSet);
  assert.deepEqual(
    new CompiledRules(stored).budgets.map((each) => [each.snapshot.budget, each.untilMillis]),
    [
      [{ total: 1_000 }, Infinity],
      [{ share: 200 }, 120_000],
      [{ share: 300 }, Infinity],
    ],
  );
  const earlier = ruleSetAt(stored, historyOf(stored)[1]?.atNanos ?? 0n);
  assert.deepEqual(planChanges(earlier ?? emptyRuleSet, read(file)), []);
  assert.equal(mergeRules(file, definitionsOf(stored)), file.replace("200", "300"));
});

for (const [budgets, problem] of [
  ["{ name: a }", /error: expected "share"/],
  ["{ name: a, share: 5, limit: 4 }", /error: expected at least the share, 5/],
  ["{ total: 5, per: job }", /error: .* an entry of its own/],
  ["{ total: 5 }, { name: b, total: 6 }", /error: another entry has a total/],
  ["{ name: a, share: 5 }, { name: b, per: job, share: 5 }", /error: "a" is for the same series/],
  ["{ total: 5 }, { name: a, share: 6 }", /warning: the shares add up to 6/],
  ["{ name: a, share: 5 }]\nnamespace: web\nx-: [", /error: .*move it to "default"/],
] as const) {
  test(`validateRules reports ${problem.source}`, () => {
    const problems = validateRules(read(`budgets: [${budgets}]`));
    assert.match(problems.map((each) => `${each.severity}: ${each.message}`).join(), problem);
  });
}
