/**
 * Converts the rules of Grafana's Adaptive Metrics. There, one rule applies to each metric: the one
 * with its exact name, or else the first whose prefix or suffix matches.
 *
 * Grafana stores all aggregations under the metric's name and picks one at query time. Here the sum
 * keeps the name, and the other aggregations get names such as `requests:max`.
 */
import { nearestName } from "@quorate/encoding";
import { formatSelector, type MatchOperator, sameName } from "@quorate/rules";
import { type Conversion, type PlainRule, Refusal } from "./conversion.ts";
import {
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

interface Pattern {
  readonly metric: string;
  /** The rule's `match_type`: `exact`, `prefix` or `suffix`. */
  readonly type: string;
}

/** Maps each sum aggregation of Adaptive Metrics to the type of series that it is meant for. */
const sums = new Map([
  ["sum", "gauge"],
  ["sum:counter", "counter"],
  ["sum:histogram", "counter"],
]);

/** The keys that decide what a rule does. */
const ruleKeys = [
  ...["metric", "match_type", "drop", "drop_labels", "keep_labels", "aggregations", "ingest"],
  ...["aggregation_interval", "aggregation_delay", "recommended_action"],
];

/** The keys with which Grafana describes a rule or a recommendation. */
const descriptiveKeys = [
  ...["managed_by", "kept_labels", "usages_in_rules", "usages_in_queries", "usages_in_dashboards"],
  ...["total_series_before_aggregation", "total_series_after_aggregation"],
  ...["raw_series_count", "current_series_count", "recommended_series_count"],
];

/** Converts lists of Adaptive Metrics rules or recommendations into aggregation rules. */
export function convertAdaptiveMetrics(sections: readonly Section[], conversion: Conversion): void {
  const hasSegments = sections.some(({ owners }) => fieldsOf(owners[0]?.["segment"])["selector"]);
  const all = sections.flatMap(({ value }) => listOf(value).map(fieldsOf));
  const isRemoved = (rule: Fields): boolean => rule["recommended_action"] === "remove";
  for (const { metric } of all.filter(isRemoved))
    conversion.remark(
      `rule for "${textOf(metric)}"`,
      "none is made, since its removal is recommended",
    );
  const rules = all
    .filter((rule) => !isRemoved(rule))
    .map((rule) => {
      return { rule, metric: textOf(rule["metric"]), type: textOf(rule["match_type"]) || "exact" };
    });
  const exact = rules.filter(({ type }) => type === "exact");
  const earlier: Pattern[] = [];
  const seen = new Set<string>();
  for (const each of rules) {
    const { rule, metric, type } = each;
    const name = type === "exact" ? metric : type === "prefix" ? `${metric}*` : `*${metric}`;
    const place = `rule for "${name}"`;
    conversion.attempt(place, () => {
      checkKeys(rule, conversion);
      if (hasSegments) throw new Refusal("the file has segments, which rules cannot tell apart");
      if (seen.has(name)) throw new Refusal("an earlier rule applies to the same metrics");
      const others = type === "exact" ? [] : [...exact, ...earlier];
      const made = rulesOf(rule, name, selectorOf(each, others));
      conversion.add(...made);
      if (made.some(({ record }) => record !== undefined && record !== sameName)) {
        conversion.remark(
          "Adaptive Metrics",
          "only sums keep the metric's name: write max(x:max) for max(x), and sum(x:count) for count(x)",
        );
      }
    });
    seen.add(name);
    if (type !== "exact") earlier.push(each);
  }
}

/**
 * Refuses a rule with a misspelt key. Any other unknown key only gets a remark, because Grafana
 * adds descriptive keys to what it exports, and one of them must not cost all rules.
 */
function checkKeys(rule: Fields, conversion: Conversion): void {
  for (const key of otherFields(rule, [...ruleKeys, ...descriptiveKeys])) {
    if (nearestName(key, ruleKeys) !== undefined)
      throw new Refusal(describeUnknownKey(key, ruleKeys));
    conversion.remark("Adaptive Metrics", `the key "${key}" is not known, and is ignored`);
  }
}

/**
 * Builds a rule's selector. @param others - The patterns that take precedence, whose metrics are
 * excluded.
 */
function selectorOf(own: Pattern, others: readonly Pattern[]): string {
  if (own.metric === "") throw new Refusal("it has no metric");
  if (!["exact", "prefix", "suffix"].includes(own.type))
    throw new Refusal(`match_type is "${own.type}", expected exact, prefix or suffix`);
  const matcher = (operator: MatchOperator, value: string) => ({
    label: "__name__",
    operator,
    value,
  });
  if (own.type === "exact") return formatSelector([matcher("=", own.metric)]);
  const taken = others.filter((other) => overlap(own, other)).map(regExpOf);
  const rest = taken.length === 0 ? [] : [matcher("!~", taken.join("|"))];
  return formatSelector([matcher("=~", regExpOf(own)), ...rest]);
}

function overlap(own: Pattern, other: Pattern): boolean {
  const fits = (part: Pattern, { metric }: Pattern): boolean =>
    own.type === "prefix" ? metric.startsWith(part.metric) : metric.endsWith(part.metric);
  if (other.type === "exact") return fits(own, other);
  return other.type !== own.type || fits(own, other) || fits(other, own);
}

function regExpOf({ metric, type }: Pattern): string {
  const text = metric.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  return type === "prefix" ? `${text}.*` : type === "suffix" ? `.*${text}` : text;
}

function rulesOf(rule: Fields, name: string, match: string): readonly PlainRule[] {
  if (flagOf(rule, "drop")) return [{ name, match, outputs: [] }];
  const by = textsOf(rule, "keep_labels");
  const without = textsOf(rule, "drop_labels");
  if (by.length > 0 === without.length > 0)
    throw new Refusal("expected one of keep_labels and drop_labels");
  const aggregations = [...new Set(textsOf(rule, "aggregations"))];
  if (aggregations.length === 0) throw new Refusal("it has no aggregations");
  const outputs = aggregations.filter((each) => !sums.has(each));
  const other = outputs.find((each) => !["count", "min", "max"].includes(each));
  if (other !== undefined) throw new Refusal(`the aggregation "${other}" is not known`);
  const [type, secondType] = new Set(aggregations.flatMap((each) => sums.get(each) ?? []));
  const dropInputs = !flagOf(rule, "ingest");
  const common = {
    match,
    dropInputs,
    ...(by.length > 0 ? { by: by.filter((label) => label !== "__name__") } : { without }),
    // The fallback values are Grafana's defaults.
    interval: textOf(rule["aggregation_interval"]) || "1m",
    lateness: textOf(rule["aggregation_delay"]) || "90s",
  };
  const renamed = "${name}:${output}";
  const sum = {
    ...common,
    name,
    record: dropInputs ? sameName : renamed,
    // If the rule has both `sum` and `sum:counter`, set no type, so that each series is summed as
    // its own type.
    type: secondType === undefined ? type : undefined,
  };
  const others = { ...common, name: `${name}: ${outputs.join(", ")}`, outputs, record: renamed };
  return [...(type === undefined ? [] : [sum]), ...(outputs.length === 0 ? [] : [others])];
}
