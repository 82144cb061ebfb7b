import assert from "node:assert/strict";
import { test } from "node:test";
import { createNamespace, encodeRuleSet } from "@quorate/rules";
import { compileRules } from "../src/compile-rules.ts";

function compile(name: string, version: number) {
  const stamp = { nowNanos: 1n, cutoverNanos: 1n, author: "ann", newId: () => "id" };
  const { ruleSet } = createNamespace({ namespaces: [] }, name, undefined, stamp);
  return compileRules(
    encodeRuleSet({ ...ruleSet, cutoverNanos: BigInt(version) }),
    undefined,
    undefined,
  );
}

test("only the last two versions of each namespace stay compiled", () => {
  const other = compile("other", 1);
  const [first, second] = [1, 2, 3].map((version) => compile("busy", version));
  assert.equal(compile("other", 1), other);
  assert.equal(compile("busy", 2), second);
  assert.notEqual(compile("busy", 1), first);
});
