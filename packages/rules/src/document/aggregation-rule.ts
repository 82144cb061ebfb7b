/** Aggregation rules as text. Rule files and the store spell them this way. */
import { compareUtf8, nearestName } from "@quorate/encoding";
import {
  type Aggregate,
  type AggregateOutput,
  operators,
  type Quantity,
  rangeFunctions,
  sameName,
  streamOutputs,
} from "../aggregation/aggregate.ts";
import { parseSelector } from "../aggregation/series-selector.ts";
import type { AggregationDefinition } from "../change/rule-definition.ts";
import type { Tag } from "../model.ts";
import { formatMillis, parseMillis } from "../text/duration.ts";
import { RuleTextError } from "../text/rule-text-error.ts";
import { ObjectReader, type Report } from "./object-reader.ts";
import { type PlainObject, type PlainOptions, withoutEmpty } from "./plain.ts";
import { plainRuleOptions, readOptions } from "./rule-options.ts";
import type { Tree } from "./tree.ts";

const defaultIntervalMillis = 60_000;

/** Reads an aggregation rule, and fills in what it leaves out. */
export function readAggregationRule(
  tree: Tree,
  path: string,
  report: Report,
): AggregationDefinition {
  const rule = new ObjectReader(tree, path, "a rule", report);
  const id = rule.optionalText("id");
  const name = rule.optionalText("name");
  if (!rule.has("match") && tree instanceof Map)
    report(path, '"match" is missing: a selector such as http_requests_total{job="api"}');
  const filter = readMatch(rule);
  const aggregate = readAggregate(rule);
  const tags = readLabels(rule);
  const options = readOptions(rule);
  rule.finish();
  return {
    ...(id !== undefined && id !== "" && { id }),
    name: name ?? defaultRuleName(filter, aggregate),
    filter,
    tags,
    aggregate,
    ...(options && { options }),
  };
}

/** Reads the selectors under `match`, and joins them into one. */
export function readMatch(rule: ObjectReader): string {
  const selectors = readSelectors(rule, "match");
  // A comment would hide what follows it in its line.
  return selectors.join(selectors.some((text) => text.includes("#")) ? "\nor " : " or ");
}

/** Turns an aggregation rule into what a document holds, without what goes without saying. */
export function plainAggregationRule(
  { id, name, filter, tags, aggregate, options }: AggregationDefinition,
  { ids = false }: PlainOptions = {},
): PlainObject {
  const { grouping, labels, outputs, over, record, dropsInputs, dedupMillis } = aggregate;
  const isUsual = record === sameName || record === conventionalName(aggregate);
  const keepsName = record === sameName;
  const texts = outputs.map(formatOutput);
  return withoutEmpty({
    id: ids ? id : undefined,
    name: name === defaultRuleName(filter, aggregate) ? undefined : name,
    match: filter,
    [grouping]: grouping === "by" || labels.length > 0 ? labels : undefined,
    interval:
      outputs.length === 0 && aggregate.intervalMillis === defaultIntervalMillis
        ? undefined
        : formatMillis(aggregate.intervalMillis),
    outputs: texts.join() === "sum" ? undefined : texts,
    over: over.type === "values" ? undefined : formatQuantity(over),
    record: isUsual ? undefined : record,
    keepName: isUsual && keepsName !== outputs.length < 2 ? keepsName : undefined,
    dropInputs: dropsInputs === keepsName ? undefined : dropsInputs,
    labels:
      tags.length === 0 ? undefined : Object.fromEntries(tags.map((tag) => [tag.name, tag.value])),
    ...plainRuleOptions(options),
    replicaLabel: aggregate.replicaLabel,
    dedupInterval: dedupMillis === undefined ? undefined : formatMillis(dedupMillis),
    maxSeries: aggregate.maxSeries,
  });
}

/** What a rule is called if it has no name. It stays the same when the labels of a sum change. */
function defaultRuleName(filter: string, { record }: Pick<Aggregate, "record">): string {
  if (record === sameName) return filter;
  return record.includes("${") ? `${filter} as ${record}` : record;
}

/** Returns the name that vmagent would give the outputs, such as `${name}:1m_by_job_${output}`. */
export function conventionalName({
  intervalMillis,
  grouping,
  labels,
}: Pick<Aggregate, "intervalMillis" | "grouping" | "labels">): string {
  const middle = labels.length === 0 ? "" : `_${grouping}_${labels.join("_")}`;
  return `\${name}:${formatMillis(intervalMillis)}${middle}_\${output}`;
}

/** Reads `sum` or `quantiles(0.5, 0.99)`. @throws {@link RuleTextError} */
function parseOutput(text: string): AggregateOutput {
  const names = [...operators, ...streamOutputs];
  const type = names.find((name) => name === text.toLowerCase());
  if (type !== undefined) return { type };
  const [, listed] = /^quantiles\((.*)\)$/.exec(text) ?? [];
  if (listed === undefined) {
    const nearest = text.startsWith("quantile") ? "quantiles(0.5, 0.99)" : nearestName(text, names);
    const all = `expected one of ${names.join(", ")}, quantiles(0.5, 0.99)`;
    throw new RuleTextError(
      "output",
      text,
      nearest === undefined ? all : `did you mean "${nearest}"?`,
    );
  }
  const shares = listed
    .split(",")
    .map((share) => (share.trim() === "" ? Number.NaN : Number(share)));
  if (shares.every((share) => share >= 0 && share <= 1))
    return { type: "quantiles", shares: [...new Set(shares)] };
  throw new RuleTextError(
    "output",
    text,
    "expected numbers from 0 to 1, as in quantiles(0.5, 0.99)",
  );
}

/** Writes what {@link parseOutput} reads. */
export function formatOutput(output: AggregateOutput): string {
  return output.type === "quantiles" ? `quantiles(${output.shares.join(", ")})` : output.type;
}

/** Reads `values`, `samples` or `rate(5m)`. @throws {@link RuleTextError} */
function parseQuantity(text: string): Quantity {
  if (text === "values" || text === "samples") return { type: text };
  const [, name, range = ""] = /^(\w+)[([](.*)[)\]]$/.exec(text) ?? [];
  const type = rangeFunctions.find((each) => each === name);
  if (type !== undefined) return { type, rangeMillis: parseMillis(range.trim()) };
  const expected = `expected values, samples, or one of ${rangeFunctions.join(", ")} with a range`;
  throw new RuleTextError("over", text, `${expected}, such as rate(5m)`);
}

/** Writes what {@link parseQuantity} reads. */
export function formatQuantity(over: Quantity): string {
  return "rangeMillis" in over ? `${over.type}(${formatMillis(over.rangeMillis)})` : over.type;
}

function readAggregate(rule: ObjectReader): Aggregate {
  const by = rule.texts("by", String);
  const without = rule.texts("without", String);
  if (rule.isGiven("by") && rule.isGiven("without"))
    rule.report(rule.path, 'expected one of "by" and "without", found both');
  const windows = {
    grouping: rule.isGiven("by") ? ("by" as const) : ("without" as const),
    labels: [...new Set([...by, ...without])].sort(compareUtf8),
    intervalMillis: rule.parsed("interval", parseMillis) ?? defaultIntervalMillis,
  };
  const outputs = rule.has("outputs") ? readOutputs(rule) : [{ type: "sum" as const }];
  const given = rule.optionalText("record");
  const keepsName = rule.has("keepName")
    ? rule.flag("keepName")
    : given === undefined && outputs.length < 2;
  if (keepsName && given !== undefined)
    rule.report(rule.path, 'expected one of "record" and "keepName", found both');
  const record = given ?? (keepsName ? sameName : conventionalName(windows));
  const replicaLabel = rule.optionalText("replicaLabel");
  const dedupMillis = rule.parsed("dedupInterval", parseMillis);
  const maxSeries = rule.parsed("maxSeries", parseCount);
  return {
    ...windows,
    outputs,
    over: rule.parsed("over", parseQuantity) ?? { type: "values" },
    record,
    dropsInputs: rule.has("dropInputs") ? rule.flag("dropInputs") : record === sameName,
    ...(replicaLabel !== undefined && { replicaLabel }),
    ...(dedupMillis !== undefined && { dedupMillis }),
    ...(maxSeries !== undefined && { maxSeries }),
  };
}

/** YAML cuts `[max, quantiles(0.5, 0.9)]` at each comma, so the items are put together first. */
function readOutputs(rule: ObjectReader): readonly AggregateOutput[] {
  const texts =
    rule
      .texts("outputs", String)
      .join()
      .match(/(?:[^,(]|\([^)]*\)?)+/g) ?? [];
  return texts.flatMap((text) => rule.attempt("outputs", text.trim(), parseOutput) ?? []);
}

/** Reads a selector, which may have commas, or a list of them. */
export function readSelectors(rule: ObjectReader, key: string): readonly string[] {
  const value = rule.take(key);
  if (value instanceof Map || (Array.isArray(value) && value.length === 0)) {
    rule.report(
      `${rule.path}.${key}`,
      `expected a selector; put one that begins with "{" in 'quotes'`,
    );
    return [];
  }
  return typeof value === "string"
    ? [rule.parsed(key, checkedSelector) ?? ""]
    : rule.texts(key, checkedSelector);
}

function checkedSelector(text: string): string {
  parseSelector(text);
  return text.trim();
}

function readLabels(rule: ObjectReader): readonly Tag[] {
  if (!rule.has("labels")) return [];
  const tree = rule.take("labels");
  const labels = rule.object("labels", "labels");
  const names = tree instanceof Map ? [...tree.keys()].map(String).sort(compareUtf8) : [];
  return names.map((name) => ({ name, value: labels.optionalText(name) ?? "" }));
}

/** Reads a number of series. @throws {@link RuleTextError} that names `key`. */
export function parseCount(text: string, key = "maxSeries"): number {
  const count = /^\d[\d_]*$/.test(text) ? Number(text.replaceAll("_", "")) : 0;
  if (count > 0 && Number.isSafeInteger(count)) return count;
  throw new RuleTextError(key, text, "expected a whole number above 0, such as 1000");
}
