import assert from "node:assert/strict";
import { test } from "node:test";
import { noopLogger } from "@quorate/platform";
import type { Input } from "@quorate/samples";
import { MixedResources } from "../../src/input/mixed-resources.ts";

/** The warnings after the pods send in this order, a minute apart. `x:a` is pod `a` of tenant `x`. */
function warningsOf(pods: string, otlp?: Input["otlp"]): readonly unknown[] {
  const warnings: unknown[] = [];
  let nowMillis = 0;
  const mixed = new MixedResources(
    { monotonicMillis: () => nowMillis },
    { ...noopLogger, warn: (_, fields) => void warnings.push(fields?.["labels"]) },
  );
  for (const [pod, tenant] of pods.split(" ").map((each) => each.split(":").reverse())) {
    const attributes = Object.entries({ "service.name": "shop", pod }).map(([key, text]) => ({
      key,
      value: { stringValue: text },
    }));
    const bytes = Buffer.from(JSON.stringify({ resourceMetrics: [{ resource: { attributes } }] }));
    mixed.check({ format: "otlp-json", bytes, source: "", receivedMillis: 0, tenant, otlp });
    nowMillis += 60_000;
  }
  return warnings;
}

test("MixedResources warns of resources that send concurrently with the same labels", () => {
  const warning = '{job="shop"}';
  assert.deepEqual(warningsOf("a b c a b c a"), [warning]);
  assert.deepEqual(warningsOf("gone a b a b a b a b"), [warning]);
  assert.deepEqual(warningsOf("a b ".repeat(8).trim()), [warning, warning]);
});

test("MixedResources is silent after a restart, and where labels or tenants differ", () => {
  assert.deepEqual(warningsOf("a a b b b b b b b c c"), []);
  assert.deepEqual(warningsOf("a b a b", { promotedAttributes: ["pod"] }), []);
  assert.deepEqual(warningsOf("x:a y:b x:a y:b"), []);
});
