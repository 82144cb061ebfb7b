import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRules } from "@quorate/rules";
import { layoutWarnings } from "../src/rules/layout-warnings.ts";

test("a receiver that has the inputs is objected to only if it gets results of the same name", () => {
  const cases = [
    ["without: [pod]", undefined, 1],
    ["without: [pod]", [10_000], 1],
    ["without: [pod]", [300_000], 0],
    ["without: [pod], record: 'service:${name}:sum'", undefined, 0],
  ] as const;
  for (const [rule, windowsMillis, count] of cases) {
    const [document] = parseRules(`rules: [{ match: x, interval: 10s, ${rule} }]`);
    const loops = [{ url: "http://p", windowsMillis }];
    const rules = document?.aggregationRules ?? [];
    assert.equal(layoutWarnings({ loops }, rules).length, count, rule);
  }
});
