import {
  aggregationTypes,
  transformations,
  type AggregationType,
  type MappingRule,
  type MappingSnapshot,
  type PipelineOp,
  type RollupRule,
  type RollupSnapshot,
  type RollupTarget,
  type RuleSet,
  type RuleSnapshot,
  type StoragePolicy,
  type Tag,
} from "../model.ts";
import { shorten } from "../problem.ts";
import { dropPolicies, rollupKinds } from "./choices.ts";
import { MessageReader } from "./message-reader.ts";

/**
 * Decodes the value of `/ruleset/<namespace>`.
 *
 * Rules in both older layouts of M3 come out as if they had been stored in the present one.
 *
 * @throws {@link StoredFormError} naming the rule, if the bytes are damaged.
 */
export function decodeRuleSet(bytes: Uint8Array): RuleSet {
  const unsupported: string[] = [];
  const message = new MessageReader(bytes, "rule set", unsupported);
  const ruleSet: RuleSet = message.finish({
    uuid: message.text(1),
    namespace: message.text(2),
    createdAtNanos: message.integer(3),
    lastUpdatedAtNanos: message.integer(4),
    tombstoned: message.flag(5),
    cutoverNanos: message.integer(6),
    mappingRules: message.messages(7, "mapping rule", readMappingRule),
    rollupRules: message.messages(8, "rollup rule", readRollupRule),
    lastUpdatedBy: message.text(9),
  });
  return unsupported.length === 0 ? ruleSet : { ...ruleSet, unsupported };
}

function readMappingRule(message: MessageReader): MappingRule {
  return message.finish({
    uuid: message.text(1),
    snapshots: message.messages(2, "snapshot", readMappingSnapshot),
  });
}

function readMappingSnapshot(message: MessageReader): MappingSnapshot {
  const common = readCommon(message, 11);
  const legacy = readLegacyPolicies(message, 5);
  const aggregations = message.choices(8, aggregationTypes);
  const storagePolicies = readStoragePolicies(message, 9);
  return message.finish({
    ...common,
    ...(legacy && storagePolicies.length === 0 ? legacy : { aggregations, storagePolicies }),
    dropPolicy: message.choice(10, dropPolicies),
  });
}

function readRollupRule(message: MessageReader): RollupRule {
  return message.finish({
    uuid: message.text(1),
    snapshots: message.messages(2, "snapshot", readRollupSnapshot),
  });
}

function readRollupSnapshot(message: MessageReader): RollupSnapshot {
  const common = readCommon(message, 10);
  const legacy = message.messages(5, "target", readLegacyTarget);
  const targets = message.messages(8, "target", readTarget);
  return message.finish({
    ...common,
    targets: targets.length === 0 ? legacy : targets,
    keepOriginal: message.flag(9),
  });
}

function readCommon(message: MessageReader, tagsField: number): RuleSnapshot {
  const name = message.text(1);
  // "mapping rule 3, snapshot 1" says less to people than the name.
  message.place = message.place.replace(/rule \d+/, () => `rule ${JSON.stringify(shorten(name))}`);
  return {
    name,
    tombstoned: message.flag(2),
    cutoverNanos: message.integer(3),
    filter: message.text(4),
    lastUpdatedAtNanos: message.integer(6),
    lastUpdatedBy: message.text(7),
    tags: message.messages(tagsField, "tag", readTag),
  };
}

function readTag(message: MessageReader): Tag {
  return message.finish({ name: message.text(1), value: message.text(2) });
}

function readTarget(message: MessageReader): RollupTarget {
  const pipeline = message.message(1, "pipeline");
  return message.finish({
    pipeline: pipeline.finish(pipeline.messages(1, "step", readPipelineOp)),
    storagePolicies: readStoragePolicies(message, 2),
    resendEnabled: message.flag(3),
  });
}

function readPipelineOp(message: MessageReader): PipelineOp {
  const type = message.integer(1);
  if (type === 1n) {
    const op = message.message(2, "aggregation");
    const aggregation = op.finish(op.choice(1, aggregationTypes));
    return message.finish({ type: "aggregation", aggregation });
  }
  if (type === 2n) {
    const op = message.message(3, "transformation");
    const transformation = op.finish(op.choice(1, transformations));
    return message.finish({ type: "transformation", transformation });
  }
  if (type !== 3n) throw message.failure(`has the unknown type ${type}`);
  const op = message.message(4, "rollup");
  const rollup: PipelineOp = {
    type: "rollup",
    newName: op.text(1),
    tags: op.texts(2),
    aggregations: op.choices(3, aggregationTypes),
    by: op.choice(4, rollupKinds),
  };
  return message.finish(op.finish(rollup));
}

function readStoragePolicies(message: MessageReader, field: number): StoragePolicy[] {
  return message.messages(field, "storage policy", readStoragePolicy);
}

function readStoragePolicy(message: MessageReader): StoragePolicy {
  const resolution = message.message(1, "resolution");
  const retention = message.message(2, "retention");
  return message.finish({
    ...resolution.finish({
      windowNanos: resolution.integer(1),
      precisionNanos: resolution.integer(2),
    }),
    retentionNanos: retention.finish(retention.integer(1)),
  });
}

/** What a list of older policies means: each had aggregation types of its own. */
interface LegacyPolicies {
  readonly aggregations: readonly AggregationType[];
  readonly storagePolicies: readonly StoragePolicy[];
}

function readLegacyPolicies(message: MessageReader, field: number): LegacyPolicies | undefined {
  const policies = message.messages(field, "policy", (policy) =>
    policy.finish({
      storagePolicy: readStoragePolicy(policy.message(1, "storage policy")),
      aggregations: policy.choices(2, aggregationTypes),
    }),
  );
  const [first] = policies;
  if (first === undefined) return undefined;
  const { aggregations } = first;
  const names = aggregations.join();
  if (policies.some((policy) => policy.aggregations.join() !== names)) {
    throw message.failure("has policies with different aggregation types");
  }
  const storagePolicies = policies.map((policy) => policy.storagePolicy);
  return { aggregations, storagePolicies: storagePolicies.sort(compareStoragePolicies) };
}

/** Short windows first; of equal ones, the longest kept first. */
function compareStoragePolicies(a: StoragePolicy, b: StoragePolicy): number {
  return Number(a.windowNanos - b.windowNanos || b.retentionNanos - a.retentionNanos);
}

/** Older rollups had no pipeline: they could only add up by tags. */
function readLegacyTarget(message: MessageReader): RollupTarget {
  const newName = message.text(1);
  const tags = message.texts(2).sort();
  const legacy = readLegacyPolicies(message, 3);
  const aggregations = legacy?.aggregations ?? [];
  return message.finish({
    pipeline: [{ type: "rollup", newName, tags, by: "group", aggregations }],
    storagePolicies: legacy?.storagePolicies ?? [],
    resendEnabled: false,
  });
}
