import assert from "node:assert/strict";
import { test } from "node:test";
import { noopLogger } from "@quorate/platform";
import { readBatch } from "@quorate/samples";
import { MixedResources } from "../../src/input/mixed-resources.ts";
import { exportOf } from "./otlp-export.ts";

/**
 * The warnings after the pods send in this order, a minute apart. `x:a` is pod `a` of tenant `x`,
 * and `a2` is pod `a` through collector 2.
 */
function warningsOf(
  pods: string,
  { id = "", promoted = "", passes = true } = {},
): readonly string[] {
  const warnings: string[] = [];
  let seconds = 1_000;
  const mixed = new MixedResources(
    { monotonicMillis: () => 1_000 * seconds },
    {
      ...noopLogger,
      warn: (text, fields) =>
        void warnings.push(`${fields?.["metric"]}${fields?.["labels"]}:${text.split(":")[1]}`),
    },
  );
  for (const [pod = "", tenant] of pods.split(" ").map((each) => each.split(":").reverse())) {
    const startSeconds = pod.charCodeAt(0);
    const point = { seconds, startSeconds, value: 1e6 / startSeconds + seconds / 60 };
    const otlp = { promotedAttributes: [promoted] };
    const input = { ...exportOf({ "service.instance.id": id, pod }, point), tenant, otlp };
    mixed.check(input, readBatch(input), passes);
    seconds += 60;
  }
  return warnings;
}

test("MixedResources warns of resources that send concurrently with the same labels", () => {
  const warning = 'connections{job="shop"}: receivers mix their pass-through samples';
  assert.deepEqual(warningsOf("a b c a b c a"), [warning]);
  assert.deepEqual(warningsOf("gone a b a b a b a b"), [warning]);
  assert.deepEqual(warningsOf("a b ".repeat(8).trim()), [warning, warning]);
});

test("MixedResources is silent after a restart, and where labels or tenants differ", () => {
  assert.deepEqual(warningsOf("a a b b b b b b b c c"), []);
  assert.deepEqual(warningsOf("a b a b", { promoted: "pod" }), []);
  assert.deepEqual(warningsOf("x:a y:b x:a y:b"), []);
  assert.deepEqual(warningsOf("a b a b", { passes: false }), []);
});

test("MixedResources tells one process behind two collectors from two processes", () => {
  assert.deepEqual(warningsOf("a1 a2 a1 a2 b1 b2 b1", { id: "7" }), []);
  assert.deepEqual(warningsOf("a b a", { id: "7", passes: false }), [
    'requests_total{instance="7",job="shop"}: its rate is wrong',
  ]);
  assert.deepEqual(warningsOf("a1 a2 a1", { passes: false }), [
    'requests_total{job="shop"}: rules count it once for each',
  ]);
});
