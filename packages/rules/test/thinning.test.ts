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

const file = `thinning:
  - interval: 1m # the bill
    except:
      - up
      - '{job="fast",env="prod"}'
`;

test("the thinning rule is stored with its history, under a key that earlier releases skip", () => {
  const ruleSet = apply(apply(emptyRuleSet, file, 60n), file.replace("1m", "30s"), 120n);
  const options = encodeRuleOptions(ruleSet);
  const keys = Object.keys(JSON.parse(new TextDecoder().decode(options)) as object);
  assert.deepEqual(keys, ["format", "versions", "thinning"]);
  const stored = withRuleOptions(decodeRuleSet(encodeRuleSet(ruleSet)), options);
  assert.deepEqual(stored, ruleSet);
  const except = ["up", '{job="fast",env="prod"}'];
  assert.deepEqual(
    new CompiledRules(stored).thinning.map((each) => [each.snapshot.thinning, each.untilMillis]),
    [
      [{ intervalMillis: 60_000, except }, 120_000],
      [{ intervalMillis: 30_000, except }, Infinity],
    ],
  );
  const earlier = ruleSetAt(stored, historyOf(stored)[1]?.atNanos ?? 0n);
  assert.deepEqual(planChanges(earlier ?? emptyRuleSet, read(file)), []);
  assert.equal(mergeRules(file, definitionsOf(stored)), file.replace("1m", "30s"));
});

test("the thinning rule overlaps no other rule", () => {
  const rules = "rules: [{ match: a_total, without: [pod], interval: 1m }]";
  assert.deepEqual(validateRules(read(file + rules)), []);
});

test("a thinning rule needs an interval, and selectors as its exceptions", () => {
  assert.throws(() => read("thinning: [{ except: [a] }]"), /"interval" is missing/);
  assert.throws(() => read("thinning: [{ interval: 1m, except: [a*] }]"), /no wildcards/);
});

for (const [rules, problem] of [
  ["{ interval: 5m }", /expected 1s to 2m/],
  ["{ interval: 1m }, { name: b, interval: 30s }", /only one thinning rule/],
  ["{ interval: 1m }]\nnamespace: web\nx-: [", /move it to "default"/],
] as const) {
  test(`validateRules reports ${problem.source}`, () => {
    const problems = validateRules(read(`thinning: [${rules}]`));
    assert.match(problems.map(({ message }) => message).join(), problem);
  });
}
