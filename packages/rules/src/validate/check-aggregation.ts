/** Checks an aggregation rule by itself. */
import {
  type Aggregate,
  aggregateLimits,
  mergeableOutputs,
  operators,
  sameName,
} from "../aggregation/aggregate.ts";
import { keepsLabel, partLabels, resultName } from "../aggregation/result-labels.ts";
import { nameLabel, parseSelector } from "../aggregation/series-selector.ts";
import type { AggregationDefinition } from "../change/rule-definition.ts";
import {
  conventionalName,
  formatQuantity,
  plainAggregationRule,
} from "../document/aggregation-rule.ts";
import { shorten } from "../problem.ts";
import { formatMillis } from "../text/duration.ts";
import { RuleTextError } from "../text/rule-text-error.ts";
import type { RuleCheck } from "./rule-check.ts";
import { covers, mayOverlap, type SeriesSet, setOfMatchers } from "./series-set.ts";

/** Conditions of an alternative are compared with each other, and with those of other rules. */
const maxConditions = 100;

/** @returns The series of each alternative of its selector. */
export function checkAggregation(
  rule: AggregationDefinition,
  check: RuleCheck,
): readonly SeriesSet[] {
  const sets = checkSelector(rule.filter, check);
  const { aggregate } = rule;
  checkLimits(aggregate, check);
  if (aggregate.outputs.length === 0) {
    checkDropping(rule, sets, check);
    return sets;
  }
  checkOutputs(rule, check);
  checkRecord(aggregate, check);
  checkKeptName(aggregate, sets, check);
  checkLabels(rule, check);
  warnOfMixedParts(aggregate, sets, check);
  return sets;
}

function checkSelector(text: string, check: RuleCheck): readonly SeriesSet[] {
  try {
    const { alternatives } = parseSelector(text);
    const sets = alternatives.map(setOfMatchers);
    if (sets.some(({ length }) => length > maxConditions)) {
      check.error(
        "match",
        `it has more than ${maxConditions} conditions; join those of one label with =~ or !~`,
      );
      return [];
    }
    const literal = alternatives
      .flat()
      .find(({ operator, value }) => !operator.endsWith("~") && /\.[*+]|\w\|\w/.test(value));
    if (literal !== undefined) {
      const { label, operator, value } = literal;
      check.warn(
        "match",
        `${shorten(label)}${operator}${JSON.stringify(shorten(value))} compares with this very text; ` +
          `for a regular expression, write ${operator.charAt(0)}~`,
      );
    }
    const possible = sets.filter((set) => mayOverlap(set, set));
    if (possible.length < sets.length)
      check.warn(
        "match",
        'no series meets all of its conditions; for one of several values, write =~"a|b"',
      );
    return possible;
  } catch (error) {
    if (!(error instanceof RuleTextError)) throw error;
    check.error("match", error.message);
    return [];
  }
}

function checkLimits(
  { intervalMillis, over, dedupMillis, maxSeries }: Aggregate,
  check: RuleCheck,
): void {
  const isWithin = (millis: number, maxMillis: number): boolean =>
    Number.isInteger(millis) && millis >= 1_000 && millis <= maxMillis;
  if (!isWithin(intervalMillis, aggregateLimits.intervalMillis))
    check.error(
      "interval",
      `expected 1s to ${formatMillis(aggregateLimits.intervalMillis)}, such as 1m`,
    );
  if ("rangeMillis" in over && !isWithin(over.rangeMillis, aggregateLimits.rangeMillis)) {
    const longest = formatMillis(aggregateLimits.rangeMillis);
    check.error(
      "over",
      `expected a range of 1s to ${longest}, since each series keeps its samples for so long`,
    );
  }
  if (
    dedupMillis !== undefined &&
    !(Number.isInteger(dedupMillis) && dedupMillis > 0 && intervalMillis % dedupMillis === 0)
  )
    check.error(
      "dedupInterval",
      "expected a duration that divides the interval, such as 30s for 1m",
    );
  if (maxSeries !== undefined && !(Number.isSafeInteger(maxSeries) && maxSeries > 0))
    check.error("maxSeries", "expected a whole number above 0, such as 1000");
}

function checkDropping(
  rule: AggregationDefinition,
  sets: readonly SeriesSet[],
  check: RuleCheck,
): void {
  if (!rule.aggregate.dropsInputs) {
    check.error(
      "outputs",
      'the rule neither makes nor drops anything; add an output, or "dropInputs: true"',
    );
    return;
  }
  if (sets.some((set) => covers(set, [])))
    check.warn("match", "the selector matches all: this drops every metric");
  if (check.hasErrors) return;
  const meant = ["name", "match", "outputs", "dropInputs"];
  const [unused] = Object.keys(plainAggregationRule(rule)).filter((key) => !meant.includes(key));
  if (unused !== undefined)
    check.warn(unused, `a rule without outputs only drops; remove "${unused}", or add an output`);
}

function checkOutputs({ aggregate, options }: AggregationDefinition, check: RuleCheck): void {
  const { outputs, over, maxSeries } = aggregate;
  const seen = new Set<string>();
  for (const output of outputs) {
    const { type } = output;
    if (seen.has(type)) {
      check.error(
        "outputs",
        `${type} is there twice; ${type === "quantiles" ? "join them" : "remove one"}`,
      );
      continue;
    }
    seen.add(type);
    if (type === "quantiles" && output.shares.length > aggregateLimits.quantiles)
      check.error(
        "outputs",
        `it has ${output.shares.length} quantiles, at most ${aggregateLimits.quantiles} allowed`,
      );
    if (maxSeries !== undefined && !mergeableOutputs.includes(type))
      check.error(
        "maxSeries",
        `results of ${type} cannot be merged into an overflow series; expected ${mergeableOutputs.join(", ")}`,
      );
    if ("rangeMillis" in over && !operators.some((each) => each === type))
      check.error(
        "over",
        `${type} takes the samples, not their ${over.type}; expected ${operators.join(", ")}`,
      );
  }
  const growth = [over.type, ...seen].find((type) => /^(total|increase|i?rate)/.test(type));
  if (options?.inputType === "gauge" && growth !== undefined)
    check.warn("type", `${growth} takes each fall of a gauge for a restart; it is for counters`);
}

function checkRecord(aggregate: Aggregate, check: RuleCheck): void {
  const { record, outputs } = aggregate;
  if (outputs.length > 1 && !record.includes("${output}")) {
    const remedy = record === sameName ? 'remove "keepName"' : "add ${output} to the record";
    check.error(
      record === sameName ? "keepName" : "record",
      `several outputs cannot have one name; ${remedy}`,
    );
  }
  if (check.hasErrors || record === conventionalName(aggregate)) return;
  const literal = record.replace(sameName, "").replaceAll("${output}", "");
  const { metricNameInvalidChars = "" } = check.settings;
  const wrong =
    /[\s\p{Cc}]/u.exec(literal)?.[0] ??
    [...metricNameInvalidChars].find((each) => literal.includes(each));
  if (record === "") check.error("record", "the results have no name; give them one");
  else if (/[${}]/.test(literal))
    check.error(
      "record",
      "expected a name with ${name} at most once, ${output}, and no other placeholder",
    );
  else if (wrong !== undefined)
    check.error("record", `the name must not hold ${JSON.stringify(wrong)}`);
}

/** Results under the name of their inputs. */
function checkKeptName(aggregate: Aggregate, sets: readonly SeriesSet[], check: RuleCheck): void {
  const { record, outputs, over, dropsInputs } = aggregate;
  const names = new Set(outputs.map((output) => resultName(aggregate, sameName, output)));
  const isOwn = (set: SeriesSet): boolean =>
    set.some(({ label, values }) => label === nameLabel && values?.some((name) => names.has(name)));
  if (record !== sameName && !sets.some(isOwn)) return;
  if (!dropsInputs) {
    const problem = "the results have the name of inputs that stay, so sums count both";
    check.error("dropInputs", `${problem}; write "dropInputs: true", or another name in "record"`);
  }
  const changing = /^(count|increase|i?rate|delta|unique|histogram|std)/;
  const other = [formatQuantity(over), ...outputs.map(({ type }) => type)].find((each) =>
    changing.test(each),
  );
  if (other !== undefined && dropsInputs)
    check.warn(
      "outputs",
      `queries of the metric will get its ${other} in place of its value; name the results with "record"`,
    );
}

function checkLabels({ aggregate, tags }: AggregationDefinition, check: RuleCheck): void {
  const { grouping, labels, record, replicaLabel } = aggregate;
  const { tagNameInvalidChars = "", requiredRollupTags = [] } = check.settings;
  const lists = [
    [grouping, labels],
    ["labels", tags.map(({ name }) => name)],
    ["replicaLabel", replicaLabel === undefined ? [] : [replicaLabel]],
  ] as const;
  const isNameAsSaid = record.includes(sameName) === (grouping === "by");
  for (const [path, names] of lists) {
    for (const name of names) {
      const wrong = [...tagNameInvalidChars, ...'(),"'].find((character) =>
        name.includes(character),
      );
      if (name === "") check.error(path, "a label has no name; remove it");
      else if (wrong !== undefined) check.error(path, `label "${name}" must not hold "${wrong}"`);
      else if (name === nameLabel && !(path === grouping && isNameAsSaid))
        check.error(path, `${nameLabel} cannot be here; "record" says what the results are called`);
    }
  }
  if (grouping === "by" && replicaLabel !== undefined && labels.includes(replicaLabel))
    check.error("by", `results never have the replica label "${replicaLabel}"; remove it here`);
  const part = labels.find((label) => partLabels.includes(label));
  if (grouping === "without" && record === sameName && part !== undefined)
    check.warn(
      grouping,
      `results under the metric's name always keep "${part}"; remove it here, or give them a "record"`,
    );
  const lost = requiredRollupTags.filter((tag) => !keepsLabel(aggregate, tag));
  if (lost.length > 0) check.error(grouping, `every rule must keep ${lost.join(", ")}`);
}

/**
 * Buckets and quantiles are parts of one value, and mean nothing when they are added up. Only a
 * rule that renames its results can do that.
 */
function warnOfMixedParts(
  aggregate: Aggregate,
  sets: readonly SeriesSet[],
  check: RuleCheck,
): void {
  const { grouping, labels, outputs } = aggregate;
  if (outputs.every(({ type }) => type.startsWith("count"))) return;
  const isBucket = (set: SeriesSet): boolean =>
    set.some(
      ({ label, values, end }) =>
        label === nameLabel && (values ?? [end]).some((name) => name.endsWith("_bucket")),
    );
  for (const [label, parts] of [
    ["le", "the buckets of a histogram"],
    ["quantile", "the quantiles of a summary"],
  ] as const) {
    const isMixed = (set: SeriesSet): boolean =>
      (labels.includes(label) || (label === "le" && isBucket(set))) &&
      !set.some((each) => each.label === label && each.values?.length === 1);
    if (!keepsLabel(aggregate, label) && sets.some(isMixed))
      check.warn(
        grouping,
        `without "${label}", ${parts} are mixed into one number; keep the label`,
      );
  }
}
