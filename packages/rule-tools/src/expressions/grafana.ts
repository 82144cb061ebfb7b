/** Reads the data sources and variables of Grafana dashboards, in the classic schema and in v2. */
import { isMap, isSeq, type YAMLMap } from "yaml";
import { parseExpression } from "./uses.ts";
import { hasVariable, substituteVariables } from "./variables.ts";
import { withoutStrings } from "./words.ts";

/** The variables that a dashboard defines, keyed by name. */
export interface Definitions {
  /** The data source type of each data source variable. */
  readonly sources: ReadonlyMap<string, string>;
  /** The possible values of each variable whose values are all listed in the dashboard. */
  readonly values: ReadonlyMap<string, readonly string[]>;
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
const maxVariants = 16;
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
  const filtered: string[] = [];
  for (const item of [
    ...itemsAt("__inputs"),
    ...itemsAt("templating", "list"),
    ...itemsAt("variables"),
  ]) {
    const fields = isMap(item) && item.has("spec") ? item.get("spec") : item;
    const type = textAt(item, "type") ?? textAt(item, "kind")?.replace("Variable", "");
    const [name = "", query = ""] = [textAt(fields, "name"), textAt(fields, "query")];
    const isAutomatic = isMap(fields) && fields.get("auto") === true;
    const filters = isMap(fields) && /^adhoc$/i.test(type ?? "") && fields.get("filters");
    if (isSeq(filters))
      filtered.push(...filters.items.flatMap((each) => textAt(each, "key") ?? []));
    else if (/^datasource$/i.test(type ?? ""))
      sources.set(name, textAt(fields, "pluginId") ?? query);
    else if (/^constant$/i.test(type ?? "")) values.set(name, usable([query]));
    else if (/^(?:custom|interval)$/i.test(type ?? "") && !isAutomatic)
      values.set(name, usable(query.split(",").map((each) => each.split(" : ").at(-1) ?? "")));
  }
  return { sources, values, filtered };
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
  const stated = textAt(node, "datasource", "type");
  const source =
    stated ??
    textAt(node, "datasource", "uid") ??
    textAt(node, "datasource") ??
    textAt(node, "datasourceUid");
  if (source === undefined) return undefined;
  const type = hasVariable(source)
    ? sources.get(/\w+/.exec(source)?.[0] ?? "")
    : (stated ?? types.get(source) ?? source);
  return !otherSources.test(type ?? "");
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
 * kept.
 */
export function variantsOf(expression: string, { values }: Definitions): readonly string[] {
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
      return `group by (${/^\w+\.[\w.]+$/.test(label) ? `"${label}"` : label}) (${selector || any})`;
    }
    case "metrics":
      return `group by (__name__) ({__name__=~${JSON.stringify(`.*(?:${inner}).*`)}})`;
    case "query_result":
      return labelPicker.test(regex) ? `group without () (${inner})` : inner;
    case "label_names":
      return undefined;
    case undefined:
    default:
      return /^[\w:]+$|^[\w:]*\{.*\}$/s.test(text) ? text : undefined;
  }
}

/**
 * Picks the values of a variable that are worth checking: only the smallest among numbers or
 * durations, and none if any value is empty, too long or contains a variable.
 */
function usable(given: readonly string[]): readonly string[] {
  const values = given.map((value) => value.trim());
  if (values.some((each) => each === "" || each.length > maxValueLength || hasVariable(each)))
    return [];
  if (values.every((value) => Number(value) > 0))
    return [values.reduce((one, other) => (Number(other) < Number(one) ? other : one))];
  const seconds = (value: string): number =>
    Number(value.slice(0, -1)) * (unitSeconds.get(value.slice(-1)) ?? Number.NaN);
  if (!values.every((value) => seconds(value) > 0)) return values;
  return [values.reduce((one, other) => (seconds(other) < seconds(one) ? other : one))];
}
