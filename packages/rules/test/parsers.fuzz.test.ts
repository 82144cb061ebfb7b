/**
 * No document, stored value, filter or series crashes its parser or takes more than linear time
 * (S11).
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  applyChanges,
  CompiledRules,
  createNamespace,
  decodeNamespaces,
  decodeRuleSet,
  definitionsOf,
  encodeRuleSet,
  FilterError,
  formatProblem,
  formatRules,
  historyOf,
  MetricError,
  parseMetric,
  parseR2Update,
  parseRules,
  parseSelector,
  planChanges,
  RuleDocumentError,
  RuleTextError,
  StoredFormError,
  suggestCutover,
  validateRules,
  type RuleDocument,
  type RuleSet,
} from "@quorate/rules";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { fc } from "../../../test/support/property.ts";
import { readTrees } from "../src/document/read-trees.ts";

const isRefusal = (error: unknown): boolean =>
  [RuleDocumentError, StoredFormError, FilterError, MetricError].some(
    (kind) => error instanceof kind,
  );

function readOrRefuse(read: () => unknown): void {
  try {
    read();
  } catch (error) {
    if (!isRefusal(error)) throw error;
  }
}

function validate(text: string | Uint8Array): void {
  for (const rules of parseRules(text))
    for (const problem of rules.locate(validateRules(rules)).slice(0, 100)) formatProblem(problem);
}

const options = { nowNanos: 1n, cutoverNanos: 0n, author: "", newId: () => crypto.randomUUID() };
const empty = createNamespace({ namespaces: [] }, "a", undefined, options).ruleSet;

function apply(ruleSet: RuleSet, rules: RuleDocument): RuleSet {
  const changes = planChanges(ruleSet, rules);
  suggestCutover(ruleSet, changes, { nowNanos: 0n, propagationDelayNanos: 0n });
  return applyChanges(ruleSet, changes, options);
}

function match(ruleSet: RuleSet): void {
  new CompiledRules(ruleSet).match(parseMetric('a{a="a"}'), 1);
}

function many<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

function mapping(name: string, filter = "a:a") {
  return {
    name,
    filter,
    tags: [],
    aggregations: [],
    storagePolicies: [],
    dropPolicy: "drop_must",
  } as const;
}

const withRule = (fields: object): string =>
  JSON.stringify({ mappingRules: [{ name: "a", filter: "a:a", ...fields }] });
const damages = fc.array(fuzzDamage, { minLength: 1, maxLength: 3 });
const storedUrl = new URL("testdata/stored/ruleset-default.v3.b64", import.meta.url);
const stored = Buffer.from(readFileSync(storedUrl, "utf8"), "base64");
const documents = (["yaml", "json"] as const).map((format) =>
  Buffer.from(formatRules(definitionsOf(decodeRuleSet(stored)), { format })),
);

test("a document past a limit is refused with that limit", () => {
  for (const [text, expected] of [
    [`${"[".repeat(65)}${"]".repeat(65)}`, /more than 64 levels/],
    ["- ".repeat(100), /more than 64 levels/],
    [`[${"0,".repeat(250_000)}0]`, /more than 250000 values/],
    [" ".repeat(2 ** 24 + 1), /longer than 16777216/],
    [withRule({ storagePolicies: ",".repeat(10_000) }), /more than 10000 items/],
    [withRule({ storagePolicies: [`${"1".repeat(100)}s:1d`] }), /longer than 100 characters/],
    [JSON.stringify({ mappingRules: many(500, () => ({})) }), /and 99 more$/],
    ['{"a":1,\n"a":2}', /line 2: Map keys must be unique/],
    ["a: 1\na: 2", /line 2: Map keys must be unique/],
  ] as const)
    assert.throws(() => parseRules(text), { name: "RuleDocumentError", message: expected });
});

fuzz(
  "a damaged document is read or refused",
  { inputs: fc.tuple(fc.constantFrom(...documents), damages), runs: 200 },
  ([text, all]) => {
    const bytes = all.reduce(damage, text);
    readOrRefuse(() => validate(bytes));
    readOrRefuse(() => parseR2Update(bytes));
  },
);

fuzz(
  "JSON gives the same tree and places as when it is read as YAML",
  { inputs: fc.jsonValue(), runs: 200 },
  (value) => {
    const text = JSON.stringify({ a: [1.5, { b: value, "c.d": null }] }, undefined, 1);
    fc.pre(!text.includes('"<<"'));
    const [json, yaml] = [text, `${text} # no JSON`].map((each) => readTrees(each, [])[0]);
    assert.deepEqual(json?.tree, yaml?.tree);
    for (const path of ["a", "a[1].b", "a[1].c.d", "a[1].b[0]", "a[7]"])
      assert.deepEqual(json?.placeOf(path), yaml?.placeOf(path));
  },
);

fuzz("a damaged stored value is read or refused", { inputs: damages, runs: 500 }, (all) => {
  const bytes = all.reduce(damage, stored);
  readOrRefuse(() => match(decodeRuleSet(bytes)));
  readOrRefuse(() => decodeNamespaces(bytes));
});

const seriesText = fc.string({
  unit: fc.constantFrom("m3+", "a", "ü", "1", ..."{}\"'`\\=,~!+# \n"),
});

fuzz("a text is read as a series or refused", { inputs: seriesText, runs: 2_000 }, (text) => {
  readOrRefuse(() => parseMetric(text).id);
});

growsLinearly<string>("reading and validating JSON takes linear time", {
  shapes: {
    "many rules": (size) =>
      formatRules(
        { mappingRules: many(size / 64, (index) => mapping(`r${index}`)) },
        { format: "json" },
      ),
    "many empty rules": (size) => JSON.stringify({ mappingRules: many(size / 4, () => ({})) }),
    "many unknown keys": (size) =>
      withRule(Object.fromEntries(many(size / 16, (index) => [`k${index}`, 1]))),
    "a long key above many values": (size) =>
      withRule({ ["k".repeat(size / 2)]: many(size / 4, () => 1) }),
    "many policies of a rule with a long name": (size) =>
      withRule({
        name: "n".repeat(size / 2),
        storagePolicies: many(size / 32, (index) => `${(index >> 1) + 1}s:1y`),
      }),
    "many tags": (size) => {
      const rollup = { newName: "a", groupBy: many(size / 16, String) };
      return JSON.stringify({
        rollupRules: [{ name: "a", filter: "", targets: [{ pipeline: [{ rollup }, { rollup }] }] }],
      });
    },
    "a long duration": (size) => withRule({ storagePolicies: [`${"1".repeat(size)}s:1d`] }),
    "long padding": (size) => withRule({ tags: [{ Name: `${"=".repeat(size)}a` }] }),
    "deep lists": (size) => "[".repeat(size / 2) + "]".repeat(size / 2),
  },
  read: validate,
  isRefusal,
  size: 2 ** 19,
});

growsLinearly<string>("reading YAML takes linear time", {
  shapes: {
    "a long line of dashes": (size) => "-".repeat(size),
    "many keys": (size) => many(size / 8, (index) => `x-${index}:\n`).join(""),
    "many documents": (size) => "---\na\n".repeat(size / 8),
    "many aliases of a long text": (size) =>
      `a: &a ${"a".repeat(size / 2)}\nb: [${"*a,".repeat(size / 8)}]`,
    "many errors": (size) => "]".repeat(size),
    "deep lists": (size) => "[".repeat(size),
    "deep blocks": (size) => "- ".repeat(size / 2),
  },
  read: validate,
  isRefusal,
  size: 2 ** 16,
});

growsLinearly<RuleDocument>("changing, storing and compiling rules takes linear time", {
  shapes: {
    "many rules": (size) => ({ mappingRules: many(size / 64, (index) => mapping(`r${index}`)) }),
    "many alternatives": (size) => ({
      mappingRules: [mapping("a", `a:{${many(size / 8, String).join()}}`)],
    }),
    "multiplying alternatives": (size) => ({
      mappingRules: many(size / 512, (index) => mapping(`r${index}`, `a:${"{a,b}".repeat(12)}`)),
    }),
    "a long prefix": (size) => ({
      mappingRules: [mapping("$'".repeat(size / 4), `a:${"ü".repeat(size / 4)}*`)],
    }),
    "many clauses": (size) => ({
      mappingRules: [mapping("a", many(size / 16, (index) => `${index}:?`).join(" "))],
    }),
  },
  read: (rules) => {
    const ruleSet = decodeRuleSet(encodeRuleSet(apply(empty, rules)));
    match(ruleSet);
    historyOf(apply(apply(ruleSet, { mappingRules: [] }), rules));
  },
  isRefusal: () => false,
  size: 2 ** 18,
});

growsLinearly<Uint8Array>("reading a stored value takes linear time", {
  shapes: {
    "a long text that is not UTF-8": (size) => {
      const head = Buffer.of(10, size | 0x80, (size >> 7) | 0x80, size >> 14);
      return Buffer.concat([head, Buffer.alloc(size, 0xff)]);
    },
    "many empty rules": (size) => Buffer.alloc(size / 4, Buffer.of(58, 0)),
  },
  read: decodeRuleSet,
  isRefusal,
  size: 2 ** 18,
});

growsLinearly<string>("reading a selector takes linear time", {
  shapes: {
    "many alternatives": (size) => many(size / 16, (index) => `m${index}`).join(" or "),
    "many conditions": (size) => `{${many(size / 16, (index) => `l${index}="a"`).join()}}`,
    "many comments": (size) => `a${" #\n".repeat(size / 4)}!`,
    "an open quote": (size) => `{a="${"\\n".repeat(size / 4)}`,
  },
  read: (text) => parseSelector(text).names(),
  isRefusal: (error) => error instanceof RuleTextError,
  size: 2 ** 16,
});

growsLinearly<string>("reading a series takes linear time", {
  shapes: {
    "many labels": (size) => `a{${many(size / 16, (index) => `l${index}="a"`).join()}}`,
    "many escapes": (size) => `a{a="${"\\n".repeat(size / 2)}"}`,
    "many blanks": (size) => `a 1${" ".repeat(size)}x`,
    "many tags of M3": (size) => `m3+a+${many(size / 16, (index) => `${index}=a`).join()}`,
  },
  read: (text) => parseMetric(text).id,
  isRefusal,
  size: 2 ** 18,
});
