import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { parseMetric, parseRules, planChanges, type RuleSet } from "@quorate/rules";
import { effectOf, type Effect } from "../src/effect.ts";
import { changedRuleSet, emptyRuleSet } from "../../ctl/src/rules/planned-change.ts";

function ruleSet(text: string): RuleSet {
  const [document = {}] = parseRules(text);
  const none = emptyRuleSet("default");
  return changedRuleSet(none, planChanges(none, document), 0n);
}

function effect(after: string, series: readonly string[]): Effect {
  const rules = { before: emptyRuleSet("default"), after: ruleSet(after) };
  return effectOf(rules, series.map(parseMetric), 1_000);
}

const rollup = (pipeline: string): string =>
  `rollupRules: [{ name: r, filter: "__name__:a", targets: [{ storagePolicies: [1m:40d], pipeline: [${pipeline}] }] }]\n`;
const drop = (policy: string): string =>
  `mappingRules: [{ name: m, filter: "__name__:a", dropPolicy: ${policy} }]\n`;
const sum = "{ rollup: { newName: b, groupBy: [job], aggregation: [Sum] } }";

describe("effectOf", () => {
  const pods = ['a{job="x",pod="1"}', 'a{job="x",pod="2"}', "up"];

  test("keeps what is rolled up unless a rule drops it", () => {
    const kept = effect(rollup(sum), pods);
    assert.deepEqual([kept.vanishing, kept.appearing], [[], ['b{__rollup__="true",job="x"}']]);
    const { vanishing, after, rules } = effect(rollup(sum) + drop("drop_must"), pods);
    assert.deepEqual(vanishing, pods.slice(0, 2));
    assert.deepEqual([...after], ['b{__rollup__="true",job="x"}', "up"]);
    assert.deepEqual(rules, [
      { kind: "mapping", name: "m", matches: 2, makes: 0 },
      { kind: "rollup", name: "r", matches: 2, makes: 1 },
    ]);
  });

  test("finds what comes of a pipeline that begins with a transformation, which a drop ends", () => {
    const counter = rollup(`{ transformation: Increase }, ${sum}, { transformation: Add }`);
    assert.equal(effect(counter + drop("drop_if_only_match"), pods).after.size, 4);
    assert.deepEqual([...effect(counter + drop("drop_must"), pods).after], ["up"]);
  });

  test("counts the result of the last of several rollups", () => {
    const twice = rollup(`${sum}, { rollup: { newName: c, groupBy: [], aggregation: [Max] } }`);
    assert.deepEqual(effect(twice, pods).appearing, ['c{__rollup__="true"}']);
  });
});
