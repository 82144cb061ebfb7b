import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";

import {
  decodeRuleSet,
  definitionsOf,
  formatRules,
  operators,
  parseRules,
  rangeFunctions,
  streamOutputs,
  toR2RuleSet,
  type RuleSet,
} from "@quorate/rules";

interface Schema {
  readonly [keyword: string]: unknown;
}

const file = new URL("../schema/rules.schema.json", import.meta.url);
const schema = JSON.parse(readFileSync(file, "utf8")) as Schema;

/** Keywords that say something to people only. */
const notes = ["$schema", "title", "description", "definitions", "examples"];

/** Checks the part of JSON Schema that the file uses, and throws if it uses more. */
function accepts(value: unknown, wanted: Schema): boolean {
  const entries = Object.entries((value ?? {}) as Record<string, unknown>);
  const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
  const type = value === null ? "null" : Array.isArray(value) ? "array" : typeof value;
  return Object.entries(wanted).every(([keyword, argument]) => {
    const list = argument as readonly unknown[];
    const map = argument as Record<string, Schema>;
    switch (keyword) {
      case "$ref": {
        const definitions = schema["definitions"] as Record<string, Schema>;
        return accepts(value, definitions[String(argument).replace("#/definitions/", "")] ?? {});
      }
      case "type":
        return [argument].flat().includes(type);
      case "enum":
        return list.includes(value);
      case "anyOf":
        return list.some((each) => accepts(value, each as Schema));
      case "pattern":
        return typeof value !== "string" || new RegExp(String(argument), "u").test(value);
      case "minimum":
        return typeof value !== "number" || value >= Number(argument);
      case "maxItems":
        return !Array.isArray(value) || value.length <= Number(argument);
      case "items":
        return !Array.isArray(value) || value.every((item) => accepts(item, argument as Schema));
      case "required":
        return !isObject || list.every((key) => String(key) in value);
      case "properties":
        return !isObject || entries.every(([key, item]) => accepts(item, map[key] ?? {}));
      case "patternProperties":
        return true;
      case "additionalProperties": {
        const properties = wanted["properties"] as Record<string, Schema>;
        return !isObject || entries.every(([key]) => key in properties || key.startsWith("x-"));
      }
      default:
        assert.ok(notes.includes(keyword), keyword);
        return true;
    }
  });
}

const written = `$schema: rules.schema.json
x-short: &short 10s:2d, 1m@1s:40d
namespace: 12
rules:
  - { match: [a, b], without: pod, keepName: no, interval: 1m, outputs: [max, quantiles(0.5, 0.9, 0.99)] }
  - { match: a, by: [job], interval: 30s, over: rate(5m), record: b, dropInputs: true, name: 1, id: 2 }
  - { match: a, interval: 1m, labels: { a: 1 }, replicaLabel: r, dedupInterval: 15s, maxSeries: 10, lateness: 1m }
mappingRules:
  - { name: 404, filter: yes, storagePolicies: *short, aggregation: p99, id: 1, type: gauge }
  - { name: a, filter: "a:b", dropPolicy: drop_must, storagePolicies: }
  - name: b
    filter: a:b
    storagePolicies: [1h30m:1.5d]
    tags: [{ name: a }, { name: b, value: 1 }]
rollupRules:
  - name: c
    filter: a:b
    keepOriginal: yes
    type: counter
    lateness: 6m
    targets:
      - storagePolicies: 1m:2d
        resendEnabled: true
        pipeline:
          - aggregation: sum
          - transformation: increase
          - rollup: { newName: x, groupBy: "a, b", aggregation: [sum, Max] }
          - rollup: { newName: x, tags: [a], type: 1 }
`;

test("the schema accepts what parseRules accepts", () => {
  const stored = ["default.v3", "variety.v1", "old.v1", "prom.v1"].map((name): RuleSet => {
    const path = new URL(`testdata/stored/ruleset-${name}.b64`, import.meta.url);
    return decodeRuleSet(Buffer.from(readFileSync(path, "utf8"), "base64"));
  });
  for (const text of [
    written,
    "rollupRules: []",
    `rules: [{ match: a, interval: 1m, type: gauge, outputs: [${[...operators, ...streamOutputs].join()}] }]`,
    ...rangeFunctions.map((name) => `rules: [{ match: a, interval: 1m, over: ${name}(1h) }]`),
    "mappingRules:\n",
    ...stored.map((ruleSet) => formatRules(definitionsOf(ruleSet), { ids: true })),
    ...stored.map((ruleSet) => JSON.stringify(toR2RuleSet(ruleSet, 1))),
  ]) {
    parseRules(text);
    assert.ok(accepts(parse(text), schema), text);
  }
});

test("the schema asks for an interval where a file must have one", () => {
  for (const [rule, isComplete] of [
    ["match: a_total", false],
    ["match: a_total, interval: null", false],
    ["match: a_total, outputs: [max]", false],
    ["match: a_total, interval: 1m", true],
    ["match: a_total, outputs: []", true],
  ] as const) {
    const text = `rules: [{ ${rule} }]`;
    assert.equal(accepts(parse(text), schema), isComplete, text);
    assert.equal(parseRules(text)[0]?.omissions === undefined, isComplete, text);
  }
});

test("the schema refuses what parseRules refuses", () => {
  for (const [right, wrong] of [
    ["match: [a, b], ", ""],
    ["match: [a, b]", 'match: {job="a"}'],
    ["outputs: [max", "outputs: [maximum"],
    ["over: rate(5m)", "over: rate"],
    ["interval: 30s", "interval: 30"],
    ["maxSeries: 10", "maxSeries: 0"],
    ["dropInputs", "dropInput"],
    ["aggregation: p99", "aggregations: p99"],
    ["[1h30m:1.5d]", "[1h30m]"],
    ["filter: yes, ", ""],
    ["name: c", "label: c"],
    ["type: 1", "type: 2"],
    ["type: gauge", "type: timer"],
    ["lateness: 6m", "lateness: 6"],
    ["transformation: increase", "transform: increase"],
    ["dropPolicy: drop_must", "dropPolicy: always"],
  ] as const) {
    const text = written.replace(right, wrong);
    assert.notEqual(text, written);
    assert.throws(() => parseRules(text), { name: "RuleDocumentError" }, wrong);
    assert.ok(!accepts(parse(text), schema), wrong);
  }
  assert.ok(!accepts({ namespace: "a" }, schema));
});
