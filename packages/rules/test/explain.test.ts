import assert from "node:assert/strict";
import { test } from "node:test";

import {
  CompiledRules,
  parseMetric,
  type MappingRule,
  type RollupRule,
  type RuleSnapshot,
} from "@quorate/rules";

import { emptyRuleSet } from "./support/rule-sets.ts";

const hour = 3_600_000_000_000n;

function snapshot(name: string, filter: string, cutoverHour: bigint, tombstoned = false) {
  return {
    ...{ name, filter, tombstoned, cutoverNanos: cutoverHour * hour },
    ...{ lastUpdatedAtNanos: 0n, lastUpdatedBy: "ada", tags: [] },
  } satisfies RuleSnapshot;
}

function mapping(uuid: string, ...snapshots: readonly RuleSnapshot[]): MappingRule {
  const plain = { aggregations: [], storagePolicies: [], dropPolicy: "drop_must" } as const;
  return { uuid, snapshots: snapshots.map((each) => ({ ...each, ...plain })) };
}

function rollup(uuid: string, tags: readonly string[], of: RuleSnapshot): RollupRule {
  const target = {
    pipeline: [{ type: "rollup", newName: "sums", tags, by: "group", aggregations: ["Sum"] }],
    storagePolicies: [],
    resendEnabled: false,
  } as const;
  return { uuid, snapshots: [{ ...of, targets: [target], keepOriginal: false }] };
}

const rules = new CompiledRules({
  ...emptyRuleSet,
  mappingRules: [
    mapping("1", snapshot("America", "name:http_* region:us-*", 1n)),
    mapping("2", snapshot("zones", "name:http_* zone:*", 9n)),
    mapping("3", snapshot("old", "service:web", 1n), snapshot("old", "service:web", 2n, true)),
    mapping("4", snapshot("other", "name:cpu region:us-*", 1n)),
  ],
  rollupRules: [
    rollup("5", ["service"], snapshot("sums", "name:http_requests", 1n)),
    rollup("6", ["pod"], snapshot("per pod", "name:http_requests", 1n)),
  ],
});
const metric = parseMetric('http_requests{region="eu-west",service="web"}');

test("CompiledRules.explain says which rules match, which almost do, and why", () => {
  const { rules: explained } = rules.explain(metric, Number((3n * hour) / 1_000_000n));
  assert.deepEqual(
    explained.map(({ name, state, outcome, newIds, reasons }) =>
      [name, state, outcome, ...newIds, ...reasons].join("; "),
    ),
    [
      "America; live; almost; value eu-west does not fit us-*",
      "zones; future; almost; tag zone is absent",
      "old; tombstoned; matches",
      'sums; live; matches; sums{__rollup__="true",service="web"}',
      "per pod; live; matches; sums is not made: tag pod is absent",
    ],
  );
});

test("CompiledRules.explain says of a rule that is asked for all that fails", () => {
  const { rules: explained } = rules.explain(metric, 10_000_000, { rule: "other" });
  assert.deepEqual(explained.find(({ name }) => name === "other")?.reasons, [
    "value http_requests does not fit cpu",
    "value eu-west does not fit us-*",
  ]);
});

test("CompiledRules.explain gives each clause with its value", () => {
  assert.deepEqual(rules.explain(metric, 10_000_000).rules[0]?.clauses, [
    { tag: "name", pattern: "http_*", value: "http_requests", holds: true },
    { tag: "region", pattern: "us-*", value: "eu-west", holds: false },
  ]);
});
