/**
 * The rule files of the manual are valid, and the aggregator makes of their `in` lines their `out`
 * lines.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  operators,
  parseRules,
  rangeFunctions,
  streamOutputs,
  validateRules,
} from "@quorate/rules";
import { type Given, Harness } from "../../../packages/aggregator/test/aggregate/harness.ts";

const read = (path: string): string =>
  readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");
const reference = read("deploy/manual/rules.md");
/** The examples are of rules that have been in force for long. */
const startSeconds = 3_600;

function samplesOf(lines: string, direction: "in" | "out"): readonly Given[] {
  return lines.split("\n").flatMap((line) => {
    const [word, series = ""] = line.split(/ +/);
    return [...(word === direction ? line.matchAll(/([\d.]+)s: (\S+)/g) : [])].map(
      ([, seconds, value]): Given => [series, startSeconds + Number(seconds), Number(value)],
    );
  });
}

for (const name of ["rules.md", "migrating.md"]) {
  const page = read(`deploy/manual/${name}`);
  const examples = page.matchAll(/^```yaml\n([^`]*)```\n(?:\n```text samples\n([^`]*)```)?/gm);
  for (const { 1: rules = "", 2: lines, index } of examples)
    test(`the example in ${name}, line ${page.slice(0, index).split("\n").length}, holds`, () => {
      assert.deepEqual(
        parseRules(rules).flatMap((document) => validateRules(document)),
        [],
      );
      if (lines === undefined) return;
      const expected = samplesOf(lines, "out");
      const it = new Harness(rules, { passesOriginals: true });
      assert.deepEqual(it.add(samplesOf(lines, "in")), {});
      const results = it.close(Math.max(...expected.map(([, seconds]) => seconds)));
      assert.deepEqual(
        { ...it.passed, ...results },
        Object.fromEntries(
          expected.map(([series, at, value]) => [`${series.replaceAll('"', "")} @${at}`, value]),
        ),
      );
    });
}

test("the reference names every key, output and function of aggregation rules", () => {
  const { definitions } = JSON.parse(read("packages/rules/schema/rules.schema.json")) as {
    definitions: { aggregationRule: { properties: object } };
  };
  const keys = Object.keys(definitions.aggregationRule.properties);
  const names = [...keys, ...operators, ...streamOutputs, ...rangeFunctions];
  assert.deepEqual(
    names.filter((name) => !reference.includes(`\`${name}\``)),
    [],
  );
});
