import {
  type AggregationType,
  parseAggregationType,
  parseStoragePolicy,
  parseTransformation,
  type PipelineOp,
  RuleTextError,
  type StoragePolicy,
  type Tag,
} from "@quorate/rules";
import type { Conversion } from "./conversion.ts";
import { fieldsOf, listOf, otherFields, textOf, textsOf, type Fields } from "./fields.ts";

/**
 * Converts the rules in the configuration of M3's coordinator.
 *
 * @param downsample - Its section `downsample`.
 */
export function convertDownsampleRules(downsample: Fields, conversion: Conversion): void {
  for (const field of otherFields(downsample, ["rules"])) {
    conversion.remark(`downsample.${field}`, "belongs to the coordinator and stays in its file");
  }
  const rules = fieldsOf(downsample["rules"]);
  for (const [kind, field] of [
    ["mapping", "mappingRules"],
    ["rollup", "rollupRules"],
  ] as const) {
    for (const [index, value] of listOf(rules[field]).entries()) {
      const rule = fieldsOf(value);
      const name = textOf(rule["name"]) || `${kind} rule ${index + 1}`;
      try {
        if (kind === "mapping") conversion.mappingRules.push(toMappingRule(name, rule));
        else conversion.rollupRules.push(toRollupRule(name, rule));
      } catch (error) {
        if (!(error instanceof RuleTextError)) throw error;
        conversion.remark(`${kind} rule "${name}"`, error.message);
      }
    }
  }
}

function toMappingRule(name: string, rule: Fields): Conversion["mappingRules"][number] {
  const isDropped = rule["drop"] === true;
  return {
    ...commonOf(name, rule),
    aggregations: aggregationsOf(rule["aggregations"]),
    storagePolicies: isDropped ? [] : policiesOf(rule),
    dropPolicy: isDropped ? "drop_if_only_match" : "none",
  };
}

function toRollupRule(name: string, rule: Fields): Conversion["rollupRules"][number] {
  const pipeline = listOf(rule["transforms"]).map((step) => stepOf(fieldsOf(step)));
  return {
    ...commonOf(name, rule),
    targets: [{ pipeline, storagePolicies: policiesOf(rule), resendEnabled: false }],
    // The coordinator stores them unless a mapping rule drops them.
    keepOriginal: true,
  };
}

function commonOf(
  name: string,
  rule: Fields,
): { readonly name: string; readonly filter: string; readonly tags: readonly Tag[] } {
  const tags = listOf(rule["tags"])
    .map(fieldsOf)
    .map((tag) => ({ name: textOf(tag["name"]), value: textOf(tag["value"]) }));
  return { name, filter: textOf(rule["filter"]), tags };
}

function policiesOf(rule: Fields): readonly StoragePolicy[] {
  return listOf(rule["storagePolicies"])
    .map(fieldsOf)
    .map(({ resolution, retention }) =>
      parseStoragePolicy(`${textOf(resolution)}:${textOf(retention)}`),
    );
}

function stepOf(step: Fields): PipelineOp {
  const { rollup, transform, aggregate } = step;
  if (transform !== undefined) {
    const type = textOf(fieldsOf(transform)["type"]);
    return { type: "transformation", transformation: parseTransformation(type) };
  }
  if (aggregate !== undefined) {
    const type = textOf(fieldsOf(aggregate)["type"]);
    return { type: "aggregation", aggregation: parseAggregationType(type) };
  }
  if (rollup === undefined) {
    const typed = Object.keys(step).join(", ");
    throw new RuleTextError("step", typed, "expected rollup, transform or aggregate");
  }
  const { metricName, groupBy, excludeBy, aggregations } = fieldsOf(rollup);
  return {
    type: "rollup",
    newName: textOf(metricName),
    tags: [...textsOf(groupBy ?? excludeBy)].sort(),
    by: excludeBy === undefined ? "group" : "exclude",
    aggregations: aggregationsOf(aggregations),
  };
}

function aggregationsOf(value: unknown): readonly AggregationType[] {
  return textsOf(value).map(parseAggregationType);
}
