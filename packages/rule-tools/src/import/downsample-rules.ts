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
import {
  checkFields,
  type Fields,
  fieldsOf,
  flagOf,
  listOf,
  otherFields,
  textOf,
  textsOf,
} from "./fields.ts";
import type { Section } from "./find-sections.ts";

const commonKeys = ["name", "filter", "tags", "storagePolicies"];

/** Converts the `downsample` sections of an M3 coordinator's configuration into mapping and rollup rules. */
export function convertDownsampleRules(sections: readonly Section[], conversion: Conversion): void {
  let isWhole = true;
  for (const downsample of sections.map(({ value }) => fieldsOf(value))) {
    for (const field of otherFields(downsample, ["rules"]))
      conversion.remark(`downsample.${field}`, "belongs to the coordinator and stays in its file");
    for (const kind of ["mapping", "rollup"] as const) {
      const rules = listOf(fieldsOf(downsample["rules"])[`${kind}Rules`]).map(fieldsOf);
      for (const [index, rule] of rules.entries()) {
        const name = conversion.freeName(kind, textOf(rule["name"]) || `${kind} rule ${index + 1}`);
        const isMade = conversion.attempt(`${kind} rule "${name}"`, () => {
          if (kind === "mapping") conversion.mappingRules.push(toMappingRule(name, rule));
          else conversion.rollupRules.push(toRollupRule(name, rule));
        });
        isWhole &&= isMade;
      }
    }
  }
  for (const { name, dropPolicy } of isWhole ? [] : conversion.mappingRules) {
    if (dropPolicy !== "none")
      conversion.remark(`mapping rule "${name}"`, "may drop the inputs of a rule that is left out");
  }
}

function toMappingRule(name: string, rule: Fields): Conversion["mappingRules"][number] {
  checkFields(rule, [...commonKeys, "aggregations", "drop"]);
  const isDropped = flagOf(rule, "drop");
  return {
    ...commonOf(name, rule),
    aggregations: isDropped ? [] : aggregationsOf(rule),
    storagePolicies: isDropped ? [] : policiesOf(rule),
    dropPolicy: isDropped ? "drop_if_only_match" : "none",
  };
}

function toRollupRule(name: string, rule: Fields): Conversion["rollupRules"][number] {
  checkFields(rule, [...commonKeys, "transforms"]);
  const pipeline = listOf(rule["transforms"]).map((step) => stepOf(fieldsOf(step)));
  return {
    ...commonOf(name, rule),
    targets: [{ pipeline, storagePolicies: policiesOf(rule), resendEnabled: false }],
    // `keepOriginal: true` would stop mapping rules from dropping the input series.
    keepOriginal: false,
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
  const fields = fieldsOf(rollup);
  const isExcluding = listOf(fields["excludeBy"]).length > 0;
  return {
    type: "rollup",
    newName: textOf(fields["metricName"]),
    tags: [...textsOf(fields, isExcluding ? "excludeBy" : "groupBy")].sort(),
    by: isExcluding ? "exclude" : "group",
    aggregations: aggregationsOf(fields),
  };
}

function aggregationsOf(fields: Fields): readonly AggregationType[] {
  return textsOf(fields, "aggregations").map(parseAggregationType);
}
