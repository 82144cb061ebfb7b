import {
  type AggregationType,
  parseAggregationType,
  parseStoragePolicy,
  parseTransformation,
  type PipelineOp,
  type StoragePolicy,
  type Tag,
} from "@quorate/rules";
import { type Conversion, Refusal } from "./conversion.ts";
import {
  checkFields,
  describeUnknownKey,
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
/** The keys beside `rules`, which set up the coordinator itself. */
const coordinatorKeys = [
  ...["matcher", "remoteAggregator", "aggregationTypes", "bufferPastLimits", "entryTTL"],
  ...["untimedRollups", "counterElemPool", "timerElemPool", "gaugeElemPool"],
  ...["augmentM3Tags", "includeRollupsOnDefaultRuleFiltering"],
];
const stepKinds = ["rollup", "transform", "aggregate"];

/**
 * Converts the `downsample` sections of an M3 coordinator's configuration into mapping and rollup
 * rules.
 */
export function convertDownsampleRules(sections: readonly Section[], conversion: Conversion): void {
  let isWhole = true;
  for (const downsample of sections.map(({ value }) => fieldsOf(value))) {
    for (const field of otherFields(downsample, ["rules"])) {
      const problem = coordinatorKeys.includes(field)
        ? "belongs to the coordinator and stays in its file"
        : describeUnknownKey(field, ["rules", ...coordinatorKeys]);
      conversion.remark(`downsample.${field}`, problem);
    }
    const lists = fieldsOf(downsample["rules"]);
    const hasOnlyRules = conversion.attempt("downsample.rules", () =>
      checkFields(lists, ["mappingRules", "rollupRules"]),
    );
    isWhole &&= hasOnlyRules;
    for (const kind of ["mapping", "rollup"] as const) {
      const rules = listOf(lists[`${kind}Rules`]).map(fieldsOf);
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
  const pipeline = listOf(rule["transforms"]).map((step, index) =>
    stepOf(fieldsOf(step), `step ${index + 1}`),
  );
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
    .map((tag) => {
      checkFields(tag, ["name", "value"], "tags");
      return { name: textOf(tag["name"]), value: textOf(tag["value"]) };
    });
  return { name, filter: textOf(rule["filter"]), tags };
}

function policiesOf(rule: Fields): readonly StoragePolicy[] {
  return listOf(rule["storagePolicies"])
    .map(fieldsOf)
    .map((policy) => {
      checkFields(policy, ["resolution", "retention"], "storagePolicies");
      return parseStoragePolicy(`${textOf(policy["resolution"])}:${textOf(policy["retention"])}`);
    });
}

/** @param part - Names the step in a refusal. */
function stepOf(step: Fields, part: string): PipelineOp {
  checkFields(step, stepKinds, part);
  const [kind, second] = otherFields(step, []);
  if (kind === undefined) throw new Refusal(`${part} has no rollup, transform or aggregate`);
  if (second !== undefined)
    throw new Refusal(`${part} has both ${kind} and ${second}; make a step of each`);
  const fields = fieldsOf(step[kind]);
  if (kind === "rollup") return rollupOf(fields, part);
  checkFields(fields, ["type"], part);
  const type = textOf(fields["type"]);
  return kind === "transform"
    ? { type: "transformation", transformation: parseTransformation(type) }
    : { type: "aggregation", aggregation: parseAggregationType(type) };
}

function rollupOf(fields: Fields, part: string): PipelineOp {
  checkFields(fields, ["metricName", "groupBy", "excludeBy", "aggregations"], part);
  const isExcluding = listOf(fields["excludeBy"]).length > 0;
  if (isExcluding && listOf(fields["groupBy"]).length > 0)
    throw new Refusal(`${part} has both groupBy and excludeBy; keep one of them`);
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
