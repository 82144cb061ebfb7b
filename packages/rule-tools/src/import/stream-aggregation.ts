import { RuleTextError, type RollupTarget, type StoragePolicy } from "@quorate/rules";
import { selectorsOf } from "../expressions/selectors.ts";
import { toTarget, type AggregationSteps, type Conversion } from "./conversion.ts";
import { fieldsOf, listOf, otherFields, textOf, textsOf, type Fields } from "./fields.ts";
import { filterOfSelector, mergeFilters, type FilterResult } from "./filter-of-selector.ts";
import type { PolicyOf } from "./recording-rules.ts";

/** Outputs of vmagent that M3 has as well. */
const outputs: Readonly<Record<string, AggregationSteps>> = {
  avg: { aggregation: "Mean" },
  count_samples: { aggregation: "Count" },
  increase: { before: "Increase", aggregation: "Sum" },
  increase_prometheus: { before: "Increase", aggregation: "Sum" },
  last: { aggregation: "Last" },
  max: { aggregation: "Max" },
  min: { aggregation: "Min" },
  rate_avg: { before: "PerSecond", aggregation: "Mean" },
  rate_sum: { before: "PerSecond", aggregation: "Sum" },
  stddev: { aggregation: "Stdev" },
  sum_samples: { aggregation: "Sum" },
  total: { before: "Increase", aggregation: "Sum", after: "Add" },
  total_prometheus: { before: "Increase", aggregation: "Sum", after: "Add" },
};

const converted = [
  "name",
  "match",
  "interval",
  "by",
  "without",
  "outputs",
  "keep_metric_names",
  "drop_input_labels",
];

/** Settings of vmagent whose purpose M3's aggregator fulfils by itself, or that change nothing. */
const needless = ["flush_on_shutdown", "no_align_flush_to_interval", "enable_windows"];

/**
 * Converts the stream aggregation of vmagent.
 *
 * @param entries - The list that the file is.
 */
export function convertStreamAggregation(
  entries: unknown,
  policyOf: PolicyOf,
  conversion: Conversion,
): void {
  for (const [index, value] of listOf(entries).entries()) {
    const entry = fieldsOf(value);
    const name = textOf(entry["name"]) || `aggregation ${index + 1}`;
    const place = `"${name}"`;
    for (const field of otherFields(entry, [...converted, ...needless])) {
      conversion.remark(place, `${field} has no counterpart`);
    }
    const selection = filterOf(entry["match"]);
    if ("problem" in selection) {
      conversion.remark(place, selection.problem);
      continue;
    }
    try {
      const policy = policyOf(textOf(entry["interval"]));
      convertEntry({ name, entry, filter: selection.filter, policy }, conversion);
    } catch (error) {
      if (!(error instanceof RuleTextError)) throw error;
      conversion.remark(place, error.message);
    }
  }
}

interface Entry {
  readonly name: string;
  readonly entry: Fields;
  readonly filter: string;
  readonly policy: StoragePolicy;
}

function convertEntry({ name, entry, filter, policy }: Entry, conversion: Conversion): void {
  const place = `"${name}"`;
  const targets: RollupTarget[] = [];
  for (const output of new Set(textsOf(entry["outputs"]))) {
    const steps = Object.hasOwn(outputs, output) ? outputs[output] : undefined;
    if (steps === undefined) {
      conversion.remark(place, `output ${output} has no counterpart`);
      continue;
    }
    const [by, without] = [textsOf(entry["by"]), textsOf(entry["without"])];
    const rollup =
      by.length > 0
        ? ({ by: "group", tags: by } as const)
        : ({ by: "exclude", tags: [...without, ...textsOf(entry["drop_input_labels"])] } as const);
    const newName = entry["keep_metric_names"] === true ? "" : nameSuffix(entry, output);
    targets.push(toTarget(steps, { newName: `{{ .MetricName }}${newName}`, ...rollup }, [policy]));
  }
  if (targets.length === 0) return;
  conversion.rollupRules.push({ name, filter, targets, keepOriginal: false, tags: [] });
  if (targets.some(({ pipeline }) => pipeline[0]?.type !== "rollup")) {
    // M3 applies such steps to the series itself, and drops them with it.
    conversion.remark(place, "the series that it adds up are stored as well");
    return;
  }
  conversion.mappingRules.push({
    name: `${name}: input`,
    filter,
    aggregations: [],
    storagePolicies: [],
    dropPolicy: "drop_if_only_match",
    tags: [],
  });
}

/** As vmagent names its results: `requests:1m_by_job_total`. */
function nameSuffix(entry: Fields, output: string): string {
  const parts = ["by", "without"].map((field) => {
    const labels = [...textsOf(entry[field])].sort();
    return labels.length === 0 ? "" : `_${field}_${labels.join("_")}`;
  });
  return `:${textOf(entry["interval"])}${parts.join("")}_${output}`;
}

function filterOf(match: unknown): FilterResult {
  const filters: string[] = [];
  for (const text of textsOf(match)) {
    const [selector, second] = selectorsOf(text) ?? [];
    if (selector === undefined || second !== undefined) {
      return { problem: `match is "${text}", expected a selector of Prometheus` };
    }
    const result = filterOfSelector(selector.matchers);
    if ("problem" in result) return result;
    filters.push(result.filter);
  }
  const merged = filters.length === 0 ? "" : mergeFilters(filters);
  if (merged !== undefined) return { filter: merged };
  return {
    problem: "no filter can say that one of these selectors matches; write a rule for each",
  };
}
