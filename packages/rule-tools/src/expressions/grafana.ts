/** Reads the data sources and variables of Grafana dashboards, in the classic schema and in v2. */
import { isMap, isSeq, type YAMLMap } from "yaml";
import { parseExpression } from "./uses.ts";
import { hasVariable, substituteVariables, withNamePatterns } from "./variables.ts";
import { withoutStrings } from "./words.ts";

/** The variables that a dashboard defines, keyed by name. */
export interface Definitions {
  /** The data source type of each data source variable. */
  readonly sources: ReadonlyMap<string, string>;
  /** The possible values of each variable whose values are all listed in the dashboard. */
  readonly values: ReadonlyMap<string, readonly string[]>;
  /** For each variable that lists metrics, regular expressions that all its values match. */
  readonly patterns: ReadonlyMap<string, readonly string[]>;
  /** The labels of the ad hoc filters that are saved with the dashboard. */
  readonly filtered: readonly string[];
}

/** The data sources that are known not to use PromQL. All others are assumed to use it. */
const otherSources = new RegExp(
  "^(?:grafana-)?(?:loki|tempo|jaeger|zipkin|pyroscope|phlare|parca|elasticsearch|opensearch|graphite|" +
    "influxdb|opentsdb|mysql|mssql|postgres(?:ql)?|clickhouse|bigquery|athena|testdata|" +
    "victoriametrics-logs|victorialogs|vlogs)(?:-datasource)?$",
  "i",
);
/** Matches a variable's regex that captures only a label's value, such as `/.*pod="([^"]*).+/`. */
const labelPicker =
  /^\/?(?:\.[*+]\??)?\w+=\\?"\((?:\[\^\\?"\][*+]\)(?:\\?")?|\.[*+]\?\)\\?")(?:\.[*+])?\/?$/;
const maxValueLength = 200;
/**
 * The most variants generated for one expression. A variable that would exceed this is not
 * substituted.
 */
const maxVariants = 256;
const unitSeconds = new Map(Object.entries({ s: 1, m: 60, h: 3600, d: 86400, w: 604800 }));

/** Returns the string at a path of keys in a YAML node; undefined if it is missing or empty. */
export function textAt(node: unknown, ...path: readonly string[]): string | undefined {
  const value = isMap(node) ? node.getIn(path) : undefined;
  return typeof value === "string" && value !== "" ? value : undefined;
}

/** Reads the variables of a dashboard. Returns undefined if the node is not a dashboard. */
export function definitionsOf(node: YAMLMap): Definitions | undefined {
  if (!["panels", "rows", "elements", "templating"].some((key) => node.has(key))) return undefined;
  const itemsAt = (...path: string[]): readonly unknown[] => {
    const list = node.getIn(path);
    return isSeq(list) ? list.items : [];
  };
  const sources = new Map<string, string>();
  const values = new Map<string, readonly string[]>();
  const patterns = new Map<string, readonly string[]>();
  const filtered: string[] = [];
  // An exported constant refers to one of the `__inputs`.
  const resolved = (text: string): readonly string[] => expand(text, values);
  for (const item of [
    ...itemsAt("__inputs"),
    ...itemsAt("templating", "list"),
    ...itemsAt("variables"),
  ]) {
    const fields = isMap(item) && item.has("spec") ? item.get("spec") : item;
    const type = textAt(item, "type") ?? textAt(item, "kind")?.replace("Variable", "");
    const [name = "", query = ""] = [textAt(fields, "name"), textAt(fields, "query")];
    const hasFurtherValue =
      isMap(fields) &&
      (fields.get("auto") === true ||
        (fields.get("includeAll") === true && textAt(fields, "allValue") !== undefined));
    const filters = isMap(fields) && /^adhoc$/i.test(type ?? "") && fields.get("filters");
    if (isSeq(filters))
      filtered.push(...filters.items.flatMap((each) => textAt(each, "key") ?? []));
    else if (/^datasource$/i.test(type ?? ""))
      sources.set(name, textAt(fields, "pluginId") ?? query);
    else if (/^constant$/i.test(type ?? ""))
      values.set(name, usable(resolved(textAt(fields, "value") ?? query)));
    else if (/^(?:custom|interval)$/i.test(type ?? "") && !hasFurtherValue) {
      const options = resolved(query).flatMap((list) => list.split(","));
      values.set(name, usable(options.map((each) => each.split(" : ").at(-1) ?? "")));
    } else if (/^text(?:box)?$/i.test(type ?? "")) {
      // A box for a number gets numbers. A box for a name may get any name.
      const texts = [query, textAt(fields, "current", "value") ?? ""].filter(Boolean);
      const typed = texts.flatMap(resolved);
      if (typed.every((each) => /^-?[\d.]+(?:e\d+|[smhdw])?$/.test(each.trim())))
        values.set(name, usable(typed));
    } else if (/^query$/i.test(type ?? "") && !hasFurtherValue) {
      const own = namePatternsOf(variableQueryOf(fields), textAt(fields, "regex"));
      if (own.length > 0) patterns.set(name, own);
    }
  }
  return { sources, values, patterns, filtered };
}

function variableQueryOf(fields: unknown): string {
  const paths = [[], ["query"], ["spec", "query"], ["spec", "__legacyStringValue"]];
  return paths.map((path) => textAt(fields, "query", ...path)).find(Boolean) ?? "";
}

/**
 * Regular expressions that all values of a variable match, if those are the names of metrics.
 *
 * @param regex - The variable's "Regex". A group in it makes the values parts of names.
 */
function namePatternsOf(query: string, regex = ""): readonly string[] {
  const text = query.trim();
  const listed = /^metrics *\((.*)\)$/s.exec(text)?.[1];
  const isOfNames = listed !== undefined || /^label_values *\((?:.*,)? *__name__ *\)$/s.test(text);
  if (!isOfNames || regex.includes("(")) return [];
  const selected = /\b__name__ *=~? *"([^"\\]*)"/.exec(text)?.[1];
  // Grafana anchors a regex unless it stands between slashes. Flags may follow those.
  const found = /^\/(.*)\/g?$/s.exec(regex)?.[1];
  const whole = regex.startsWith("/") ? undefined : regex;
  const parts = [listed, found, whole?.includes("|") ? whole : undefined];
  return [
    ...parts.map((part) => part && `.*(?:${part}).*`),
    whole?.includes("|") ? undefined : whole,
    selected,
  ].filter((each): each is string => Boolean(each) && !hasVariable(each ?? ""));
}

/**
 * Whether the queries below a node can be PromQL, judging by its data source; undefined if it names
 * none.
 */
export function mayBePromql(
  node: YAMLMap,
  { sources }: Definitions,
  types: ReadonlyMap<string, string>,
): boolean | undefined {
  const isQuery = node.has("spec") || node.has("rules");
  const kind = textAt(node, "group") ?? textAt(node, "kind") ?? textAt(node, "type");
  if (isQuery && otherSources.test(kind ?? "")) return false;
  if (kind !== undefined && textAt(node, "kind") === "DataQuery") return true;
  // A row runs no query, and its panels do not inherit its data source.
  if (kind === "row") return undefined;
  const stated = textAt(node, "datasource", "type");
  const source = sourceOf(node);
  if (source === undefined) return undefined;
  const typeOf = (name: string): string | undefined =>
    hasVariable(name) ? sources.get(/\w+/.exec(name)?.[0] ?? "") : types.get(name);
  // Grafana finds a data source by its uid, whatever type is written beside that.
  const type = typeOf(source) ?? (stated === undefined ? source : (typeOf(stated) ?? stated));
  return !otherSources.test(type);
}

/** Whether a node is a panel whose own data source runs all its queries, whichever those name. */
export function runsAllQueries(node: YAMLMap): boolean {
  const source = sourceOf(node);
  const isPanel = node.has("targets") && textAt(node, "type") !== "row";
  return isPanel && source !== undefined && !/^(?:-- Mixed --|mixed)$/.test(source);
}

function sourceOf(node: YAMLMap): string | undefined {
  return (
    textAt(node, "datasource", "uid") ??
    textAt(node, "datasource", "type") ??
    textAt(node, "datasource") ??
    textAt(node, "datasourceUid")
  );
}

/**
 * Whether a query has a pipeline of Loki's LogQL. A data source that has only a uid does not tell.
 */
export function isLogQuery(expression: string): boolean {
  return /\}\s*(?:\||![=~]\s*")/.test(withoutStrings(expression));
}

/**
 * Whether an alert's query has a data source of unknown type, and counts over ranges without any
 * metric name, as LogQL does.
 */
export function seemsToCountLogs(query: YAMLMap, types: ReadonlyMap<string, string>): boolean {
  const uid = textAt(query, "datasourceUid");
  if (uid === undefined || types.has(uid) || textAt(query, "model", "datasource", "type"))
    return false;
  const streams =
    /\b(?:rate|(?:count|absent)_over_time)\s*\(\s*\{\s*(?:(?!__name__)\w+\s*[=!~]+\s*""[\s,]*)+\}\s*\[[^\]]*\]/g;
  const text = withoutStrings(textAt(query, "model", "expr") ?? "");
  const rest = parseExpression(text.replace(streams, "vector(1"));
  return text.search(streams) >= 0 && "uses" in rest && rest.uses.size === 0;
}

/**
 * Expands an expression for each combination of its variables' values. Variables inside strings are
 * kept, except in a metric's name.
 */
export function variantsOf(expression: string, definitions: Definitions): readonly string[] {
  const { values, patterns } = definitions;
  return expand(expression, values).map((variant) => withNamePatterns(variant, patterns));
}

function expand(expression: string, values: Definitions["values"]): readonly string[] {
  let choices = [new Map<string, string>()];
  substituteVariables(expression, (name) => {
    const own = values.get(name) ?? [];
    if (own.length === 0 || choices[0]?.has(name) || own.length * choices.length > maxVariants)
      return undefined;
    if (own.length === 1) for (const choice of choices) choice.set(name, own[0] ?? "");
    else choices = choices.flatMap((each) => own.map((value) => new Map(each).set(name, value)));
    return undefined;
  });
  return choices.map((choice) =>
    choice.size === 0 ? expression : substituteVariables(expression, (name) => choice.get(name)),
  );
}

/**
 * Translates a variable's query, such as `label_values(up, job)`, into PromQL that reads the same
 * series. Returns undefined if the query reads no series.
 *
 * @param regex - The variable's "Regex". If it picks a label from `query_result()`, values do not
 *   matter.
 */
export function variableExpression(query: string, regex = ""): string | undefined {
  const text = query.trim();
  const [, name, inner = ""] = /^(\w+) *\((.*)\)$/s.exec(text) ?? [];
  const any = '{__name__=~".+"}';
  switch (name) {
    case "label_values": {
      const comma = inner.lastIndexOf(",");
      const selector = inner.slice(0, Math.max(0, comma)).trim();
      const label = inner.slice(comma + 1).trim();
      const series = selector || (label === "__name__" && selectorOfNames(text, regex)) || any;
      return `group by (${/^\w+\.[\w.]+$/.test(label) ? `"${label}"` : label}) (${series})`;
    }
    case "metrics": {
      const all = `{__name__=~${JSON.stringify(`.*(?:${inner}).*`)}}`;
      return `group by (__name__) (${(!hasVariable(inner) && selectorOfNames(text, regex)) || all})`;
    }
    case "query_result":
      return labelPicker.test(regex) ? `group without () (${inner})` : inner;
    case "label_names":
      return inner.trim() === "" ? undefined : `group without () (${labelNamesSelector(inner)})`;
    case undefined:
    default:
      return /^[\w:]+$|^[\w:]*\{.*\}$/s.test(text) ? text : undefined;
  }
}

/** The selector of the metrics that a variable lists; empty if it may list any. */
function selectorOfNames(query: string, regex: string): string {
  const matchers = namePatternsOf(query, regex).map((each) => `__name__=~${JSON.stringify(each)}`);
  return matchers.length === 0 ? "" : `{${matchers.join()}}`;
}

/** Grafana takes the argument of `label_names()` as a part of a name. It may also be a selector. */
function labelNamesSelector(inner: string): string {
  const isSelector = /\{/.test(inner.replaceAll("${", ""));
  return isSelector ? inner : `{__name__=~${JSON.stringify(`.*(?:${inner.trim()}).*`)}}`;
}

/**
 * Picks the values of a variable that are worth checking: only the smallest among numbers or
 * durations, and none if any value is empty, too long or contains a variable.
 */
function usable(given: readonly string[]): readonly string[] {
  const values = [...new Set(given.map((value) => value.trim()))];
  if (values.length === 0) return [];
  if (values.some((each) => each === "" || each.length > maxValueLength || hasVariable(each)))
    return [];
  if (values.every((value) => Number(value) > 0))
    return [values.reduce((one, other) => (Number(other) < Number(one) ? other : one))];
  const seconds = (value: string): number =>
    Number(value.slice(0, -1)) * (unitSeconds.get(value.slice(-1)) ?? Number.NaN);
  if (!values.every((value) => seconds(value) > 0)) return values;
  return [values.reduce((one, other) => (seconds(other) < seconds(one) ? other : one))];
}
