/**
 * Random rules and metrics: the package gives what {@link slowMatch} finds by trying every rule.
 *
 *     QUORATE_RULES_CASES=1000000 npm test -- match.model     a million cases, some minutes
 *     QUORATE_RULES_SEED=7 npm test -- match.model            other ones, or those of a failure
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";

import { SeededRandom } from "../../../test/support/sim/index.ts";
import {
  CompiledRules,
  parseM3Metric,
  parseStoragePolicy,
  type AppliedPipeline,
  type MappingSnapshot,
  type MatchResult,
  type PipelineOp,
  type RollupSnapshot,
  type Rule,
  type RuleSet,
  type RuleSnapshot,
} from "@quorate/rules";

import { emptyRuleSet } from "./support/rule-sets.ts";
import { slowMatch, type SlowMatch, type SlowMetric } from "./support/slow-match.ts";

const cases = Number(process.env["QUORATE_RULES_CASES"] ?? 1_000);
const seed = BigInt(process.env["QUORATE_RULES_SEED"] ?? 1);
const metricsPerRuleSet = 50;
const hourMillis = 3_600_000;

test(`random metrics get what the rules say, ${cases} cases from seed ${seed}`, () => {
  let matched = 0;
  for (let number = 0; number * metricsPerRuleSet < cases; number++) {
    const random = new SeededRandom(seed).split(String(number));
    const ruleSet = drawRuleSet(random);
    const rules = new CompiledRules(ruleSet);
    const instants = [0, 1, 2].map(
      (hour) => 2 * hour * hourMillis + random.nextInt(2 * hourMillis),
    );
    for (let index = 0; index < metricsPerRuleSet; index++) {
      const metric = drawMetric(random);
      const atMillis = random.pick([hourMillis, ...instants]);
      const expected = slowMatch(ruleSet, metric, atMillis);
      const found = atOnce(rules.match(parseM3Metric(idOf(metric)), atMillis));
      // Much faster than an assertion, which follows only for its message.
      if (!isDeepStrictEqual(found, expected))
        assert.deepEqual(found, expected, `rule set ${number}, ${idOf(metric)} at ${atMillis}`);
      if (expected.fromMillis > 0) matched++;
      // In a match of all times, the stage that has begun last is the one of this instant.
      const stage = rules
        .match(parseM3Metric(idOf(metric)), 0, 10 * hourMillis)
        .existing.findLast(({ fromMillis }) => fromMillis <= atMillis);
      if (!isDeepStrictEqual(stage?.pipelines.map(plainPipeline), expected.pipelines))
        assert.deepEqual(stage?.pipelines.map(plainPipeline), expected.pipelines, idOf(metric));
    }
  }
  assert.ok(matched > cases / 10, `only ${matched} matched`);
});

/** A result without stages, as the model has it. */
function atOnce({ existing, newMetrics, keepOriginal }: MatchResult): SlowMatch {
  assert.equal(existing.length, 1);
  return {
    fromMillis: existing[0]?.fromMillis ?? 0,
    pipelines: existing[0]?.pipelines.map(plainPipeline) ?? [],
    newIds: newMetrics.flatMap(({ id, stages }) =>
      stages.flatMap((stage) =>
        stage.pipelines.map((each) => [id, stage.fromMillis, plainPipeline(each)] as const),
      ),
    ),
    keepOriginal,
  };
}

function plainPipeline(pipeline: AppliedPipeline): SlowMatch["pipelines"][number] {
  return {
    policies: pipeline.storagePolicies,
    aggregations: pipeline.aggregations,
    drop: pipeline.dropPolicy,
    ops: pipeline.ops.map((op) =>
      op.type === "rollup" ? `${op.id} ${op.aggregations.join()}` : op.transformation,
    ),
    tags: pipeline.tags,
    resend: pipeline.resendEnabled,
  };
}

const tagNames = ["env", "host", "region", "zone"];
const values = ["a", "b", "ab", "ba", "abb", "bab", "ü", "aü", ""];
const patterns = [
  "*",
  "a",
  "b",
  "a*",
  "*b",
  "a*b",
  "*a*",
  "?",
  "a?",
  "?*",
  "[ab]",
  "[a-b]b",
  "[!a]*",
]
  .concat(["{a,ab}", "{a,ab}b", "{ba,b}*", "*{b,ab}", "*[!a]", "??", "ü", "*ü", "ab", "ba", "abb"])
  .flatMap((pattern) => [pattern, pattern, `!${pattern}`]);
const policies = ["10s:2d", "1m:40d", "1h:1y"].map(parseStoragePolicy);

function drawMetric(random: SeededRandom): SlowMetric {
  const tags = tagNames.filter(() => random.chance(0.6));
  const name = random.pick(values.filter((value) => value !== ""));
  return { name, tags: Object.fromEntries(tags.map((tag) => [tag, random.pick(values)])) };
}

function idOf({ name, tags }: SlowMetric): string {
  const pairs = Object.entries(tags).map(([tag, value]) => `${tag}=${value}`);
  return `m3+${name}+${pairs.join(",")}`;
}

function drawRuleSet(random: SeededRandom): RuleSet {
  const count = random.between(1, 8);
  return {
    ...emptyRuleSet,
    mappingRules: Array.from({ length: count }, () => drawRule(random, drawMapping)),
    rollupRules: Array.from({ length: count }, () => drawRule(random, drawRollup)),
  };
}

function drawRule<Snapshot extends RuleSnapshot>(
  random: SeededRandom,
  draw: (random: SeededRandom, common: RuleSnapshot) => Snapshot,
): Rule<Snapshot> {
  let hour = random.nextInt(3);
  const snapshots = Array.from({ length: random.between(1, 3) }, () => {
    const tags = random.chance(0.2) ? [{ name: "made_by", value: "rule" }] : [];
    const common = {
      ...{ name: "", lastUpdatedAtNanos: 0n, lastUpdatedBy: "", tags },
      filter: drawFilter(random),
      tombstoned: random.chance(0.2),
      cutoverNanos: BigInt(hour * hourMillis) * 1_000_000n,
    };
    hour += random.between(1, 2);
    return draw(random, common);
  });
  return { uuid: "", snapshots };
}

function drawFilter(random: SeededRandom): string {
  const tags = [...tagNames, "name"].filter(() => random.chance(0.3));
  return tags.map((tag) => `${tag}:${random.pick(patterns)}`).join(" ");
}

function drawMapping(random: SeededRandom, common: RuleSnapshot): MappingSnapshot {
  return {
    ...common,
    aggregations: random.pick([[], ["Sum"], ["Min", "Max"]] as const),
    storagePolicies: policies.filter(() => random.chance(0.4)),
    dropPolicy: random.pick(["none", "none", "drop_must", "drop_if_only_match"] as const),
  };
}

function drawRollup(random: SeededRandom, common: RuleSnapshot): RollupSnapshot {
  const targets = Array.from({ length: random.between(1, 2) }, () => ({
    pipeline: drawPipeline(random),
    storagePolicies: [random.pick(policies)],
    resendEnabled: random.chance(0.2),
  }));
  return { ...common, targets: common.tombstoned ? [] : targets, keepOriginal: random.chance(0.2) };
}

function drawPipeline(random: SeededRandom): readonly PipelineOp[] {
  const rollup: PipelineOp = {
    type: "rollup",
    newName: random.pick(["sum", "total"]),
    tags: tagNames.filter(() => random.chance(0.4)),
    by: random.pick(["group", "group", "exclude"] as const),
    aggregations: random.pick([[], ["Sum"], ["Min", "Max"]] as const),
  };
  return random.pick<readonly PipelineOp[]>([
    [rollup],
    [rollup],
    [{ type: "transformation", transformation: "Increase" }, rollup],
    [{ type: "aggregation", aggregation: "Max" }, rollup],
    [rollup, { type: "transformation", transformation: "Add" }, { ...rollup, tags: ["host"] }],
  ]);
}
