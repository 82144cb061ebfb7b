import {
  RuleTextError,
  type AggregationType,
  type StoragePolicy,
  type Transformation,
} from "@quorate/rules";
import { parseAggregation } from "../expressions/aggregation.ts";
import { toTarget, type AggregationSteps, type Conversion } from "./conversion.ts";
import { fieldsOf, listOf, textOf, type Fields } from "./fields.ts";
import { filterOfSelector } from "./filter-of-selector.ts";

/**
 * The storage policy for results of an interval: the file does not say for how long to keep them.
 *
 * @throws RuleTextError if the interval is not a duration.
 */
export type PolicyOf = (interval: string) => StoragePolicy;

const aggregations: Readonly<Record<string, AggregationType>> = {
  sum: "Sum",
  min: "Min",
  max: "Max",
  avg: "Mean",
  count: "Count",
  stddev: "Stdev",
};

const transformationOf: Readonly<Record<string, Transformation>> = {
  rate: "PerSecond",
  irate: "PerSecond",
  increase: "Increase",
};

/**
 * Converts recording rules of Prometheus, as far as they add up series.
 *
 * @param groups - The list `groups` of a rule file.
 */
export function convertRecordingRules(
  groups: unknown,
  policyOf: PolicyOf,
  conversion: Conversion,
): void {
  for (const group of listOf(groups).map(fieldsOf)) {
    const interval = textOf(group["interval"]) || "1m";
    for (const rule of listOf(group["rules"]).map(fieldsOf)) {
      const alert = textOf(rule["alert"]);
      if (alert !== "") {
        conversion.remark(`alert "${alert}"`, "alerts stay in Prometheus");
        continue;
      }
      const name = textOf(rule["record"]);
      const place = `recording rule "${name}"`;
      try {
        const problem = convertRule(name, rule, policyOf(interval), conversion);
        if (problem !== undefined) conversion.remark(place, problem);
      } catch (error) {
        if (!(error instanceof RuleTextError)) throw error;
        conversion.remark(place, error.message);
      }
    }
  }
}

/** @returns Why the rule cannot be converted. */
function convertRule(
  name: string,
  rule: Fields,
  policy: StoragePolicy,
  conversion: Conversion,
): string | undefined {
  const parsed = parseAggregation(textOf(rule["expr"]));
  if (parsed === undefined) {
    return "its expression is not of the form sum by (label) (rate(metric[5m])), which rules can do";
  }
  const { operator, rangeFunction = "", labels, by, matchers } = parsed;
  const before = transformationOf[rangeFunction];
  if (rangeFunction !== "" && before === undefined) return `rules have no ${rangeFunction}`;
  const aggregation = operator === undefined ? "Last" : aggregations[operator];
  if (aggregation === undefined) return `rules have no ${operator}`;
  const selection = filterOfSelector(matchers);
  if ("problem" in selection) return selection.problem;
  const steps: AggregationSteps = { aggregation, ...(before && { before }) };
  conversion.rollupRules.push({
    name,
    filter: selection.filter,
    targets: [toTarget(steps, { newName: name, tags: labels, by }, [policy])],
    keepOriginal: true,
    tags: Object.entries(fieldsOf(rule["labels"])).map(([label, value]) => {
      return { name: label, value: textOf(value) };
    }),
  });
  const place = `recording rule "${name}"`;
  if (operator === "count") {
    conversion.remark(place, "counts samples of each interval now, and not series");
  }
  if (rangeFunction === "rate" || rangeFunction === "increase") {
    conversion.remark(
      place,
      `its ${rangeFunction} is that of each interval now, and not of the range`,
    );
  }
  return undefined;
}
