/** Aggregation rules in documents and in the store. */
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  applyChanges,
  decodeRuleSet,
  definitionsOf,
  dropOldHistory,
  encodeRuleOptions,
  encodeRuleSet,
  formatRules,
  parseRules,
  parseSelector,
  planChanges,
  withRuleOptions,
  type RuleSet,
} from "@quorate/rules";

import { emptyRuleSet } from "./support/rule-sets.ts";

const full = `id: i, name: n, match: [a, 'b{c="d"}'], by: [job], interval: 30s, over: rate(5m),
  outputs: [max, quantiles(0.5, 0.9)], record: 'r:\${output}', dropInputs: true, labels: { b: 1, a: "" },
  type: counter, lateness: 6m, replicaLabel: replica, dedupInterval: 15s, maxSeries: 1_000`;

function read(...rules: readonly string[]) {
  return (
    parseRules(`rules: [${rules.map((rule) => `{ ${rule} }`).join()}]`)[0]?.aggregationRules ?? []
  );
}

/** Applies rules at a second, to hold from the next on. */
function apply(ruleSet: RuleSet, second: bigint, ...rules: readonly string[]): RuleSet {
  const nowNanos = second * 10n ** 9n;
  const cutoverNanos = (second + 1n) * 10n ** 9n;
  let count = 0;
  const options = { nowNanos, cutoverNanos, author: "ann", newId: () => `${second}.${count++}` };
  return applyChanges(ruleSet, planChanges(ruleSet, { aggregationRules: read(...rules) }), options);
}

function reread(ruleSet: RuleSet): RuleSet {
  return withRuleOptions(decodeRuleSet(encodeRuleSet(ruleSet)), encodeRuleOptions(ruleSet));
}

test("every key of an aggregation rule is read", () => {
  assert.deepEqual(read(full), [
    {
      id: "i",
      name: "n",
      filter: 'a or b{c="d"}',
      tags: [
        { name: "a", value: "" },
        { name: "b", value: "1" },
      ],
      aggregate: {
        grouping: "by",
        labels: ["job"],
        intervalMillis: 30_000,
        outputs: [{ type: "max" }, { type: "quantiles", shares: [0.5, 0.9] }],
        over: { type: "rate", rangeMillis: 300_000 },
        record: "r:${output}",
        dropsInputs: true,
        replicaLabel: "replica",
        dedupMillis: 15_000,
        maxSeries: 1_000,
      },
      options: { inputType: "counter", latenessMillis: 360_000 },
    },
  ]);
});

test("a rule drops its inputs if it keeps their name, and is written as it was read", () => {
  const conventional = "${name}:1m_by_a_b_${output}";
  for (const [keys, ...expected] of [
    ["without: [pod]", "x", "${name}", true],
    ["by: []", "x", "${name}", true],
    ["outputs: []", "x", "${name}", true],
    ["record: y", "y", "y", false],
    ["record: y, dropInputs: true", "y", "y", true],
    ["by: [b, a], keepName: false", `x as ${conventional}`, conventional, false],
    ["by: 'a, b', outputs: [min, max]", `x as ${conventional}`, conventional, false],
    [full.replace(/match: .*?\],/, ""), "n", "r:${output}", true],
  ] as const) {
    const aggregationRules = read(`match: x, ${keys}`);
    const { name, aggregate } = aggregationRules[0] ?? assert.fail();
    assert.deepEqual([name, aggregate.record, aggregate.dropsInputs], expected, keys);
    for (const format of ["yaml", "json"] as const) {
      const [again] = parseRules(formatRules({ aggregationRules }, { format, ids: true }));
      assert.deepEqual(again?.aggregationRules, aggregationRules, keys);
    }
  }
});

test("a comment in a selector hides none of those that are listed after it", () => {
  const [rule] = read("match: ['a # the \"first\"', b]");
  assert.deepEqual(parseSelector(rule?.filter ?? "").names(), ["a", "b"]);
});

test("mistakes in an aggregation rule are named with what would be right", () => {
  for (const [rule, message] of [
    ["by: [a]", /"match" is missing/],
    ['match: {job="a"}', /in 'quotes'/],
    ["match: x, by: [a], without: [b]", /one of "by" and "without"/],
    ["match: x, record: y, keepName: true", /one of "record" and "keepName"/],
    ["match: x, outputs: [totl]", /did you mean "total"/],
    ["match: x, outputs: [quantiles(99)]", /numbers from 0 to 1/],
    ["match: x, over: rate", /with a range, such as rate\(5m\)/],
    ["match: x, maxSeries: 0", /a whole number above 0/],
    ["match: x, dropInput: true", /"dropInputs"/],
  ] as const)
    assert.throws(() => read(rule), { name: "RuleDocumentError", message }, rule);
});

/** A rule as existing stores hold it. It must stay readable, and keep its meaning. */
const stored =
  '{"format":1,"versions":{},"rules":{"of":"",' +
  '"stamps":[["1000000000","2000000000","ann"],["5000000000","6000000000","ann"]],"history":[' +
  '["1.0",[0,{"match":"a","without":["pod"],"interval":"1m"}],[1,null]],' +
  '["1.1",[0,{"match":"b","by":[],"interval":"1m"}]]]}}';
const first = apply(emptyRuleSet, 1n, "match: a, without: [pod]", "match: b, by: []");
const second = apply(first, 5n, "match: b, by: []");

test("aggregation rules are stored beside M3's bytes, which say nothing of them", () => {
  assert.equal(Buffer.from(encodeRuleOptions(second) ?? []).toString(), stored);
  const { mappingRules, rollupRules, aggregationRules } = decodeRuleSet(encodeRuleSet(second));
  assert.deepEqual([mappingRules, rollupRules, aggregationRules], [[], [], undefined]);
});

test("stored aggregation rules keep their history, also what is left of it", () => {
  const third = apply(second, 9n, full.replace("id: i,", ""));
  assert.deepEqual(reread(third), third);
  for (const changesMax of [1, 2]) {
    const shorter = dropOldHistory(third, { changesMax, inForceSinceNanos: 10n ** 11n });
    assert.notDeepEqual(shorter, third);
    assert.deepEqual(reread(shorter), shorter);
  }
});

test("aggregation rules are not taken for those of another rule set of the same name", () => {
  const other = { ...emptyRuleSet, uuid: "other" };
  assert.deepEqual(withRuleOptions(other, Buffer.from(stored)), other);
});

test("a rule of a newer version neither aggregates nor drops, and is not overwritten", () => {
  const decode = (from: string, to: string): RuleSet =>
    withRuleOptions(emptyRuleSet, Buffer.from(stored.replace(from, to)));
  const newer = decode('"by":[]', '"by":[],"outputs":["median"]');
  assert.deepEqual(definitionsOf(newer).aggregationRules ?? [], []);
  assert.throws(() => encodeRuleSet(newer), /would lose aggregation rule "b": .*median/);
  assert.throws(() => encodeRuleSet(decode('"versions"', '"more":1,"versions"')), /lose "more"/);
});

test("damaged aggregation rules are not used", () => {
  for (const [from, to] of [
    ["[1,null]", "[2,null]"],
    ["[1,null]", "[1]"],
    ['["1.1",', '["1.1",[0,null],'],
    ['"history":[', '"history":[["c"],'],
    ['"6000000000"', '"soon"'],
    ['"stamps"', '"times"'],
  ] as const) {
    const bytes = Buffer.from(stored.replace(from, to));
    assert.throws(() => withRuleOptions(emptyRuleSet, bytes), { name: "StoredFormError" }, to);
  }
});
