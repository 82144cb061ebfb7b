/**
 * Finds the PromQL in rule files of Prometheus and in dashboards of Grafana.
 *
 * Both are trees in which expressions stand under the key `expr`, below something with a name:
 *
 * ```text
 * groups: [{ name: web, rules: [{ alert: Errors, expr: ... }] }]        web, Errors
 * { title: Web, panels: [{ title: Latency, targets: [{ expr: ... }] }]  Web, Latency
 * ```
 *
 * So one walk serves them, whatever they are wrapped in: a Kubernetes object, or an answer of
 * Grafana's API.
 */
import { parseYaml } from "@quorate/rules";
import { isMap, isScalar, isSeq, type YAMLMap } from "yaml";

/** An expression and where it is. */
export interface PlacedExpression {
  readonly file: string;
  readonly line: number;
  /** Names of what it belongs to, from the outside in: `Web, Latency`. */
  readonly place: string;
  readonly text: string;
}

/** A name is repeated for each expression below it. */
const maxNameLength = 200;

interface Surroundings {
  readonly names: readonly string[];
  readonly isPrometheus: boolean;
}

/**
 * Lists the expressions of a file in YAML or JSON.
 *
 * @throws Error with line and reason if it is neither.
 */
export function findExpressions(file: string, text: string): readonly PlacedExpression[] {
  const { documents, problems, placeAt } = parseYaml(text, { uniqueKeys: false });
  const [problem] = problems;
  if (problem !== undefined) throw new Error(`${file}:${problem.line}: ${problem.message}`);
  const found: PlacedExpression[] = [];
  const add = (node: unknown, { names }: Surroundings, expression: string): void => {
    const offset = isScalar(node) ? (node.range?.[0] ?? 0) : 0;
    const { line } = placeAt(offset);
    found.push({ file, line, place: names.join(", "), text: expression });
  };
  for (const { contents } of documents) walk(contents, { names: [], isPrometheus: true }, add);
  return found;
}

function walk(
  node: unknown,
  around: Surroundings,
  add: (node: unknown, around: Surroundings, expression: string) => void,
): void {
  if (isSeq(node)) for (const item of node.items) walk(item, around, add);
  if (!isMap(node)) return;
  const inside = surroundingsOf(node, around);
  const expression = node.get("expr", true);
  if (inside.isPrometheus && isScalar(expression) && typeof expression.value === "string") {
    add(expression, inside, expression.value);
  }
  if (inside.isPrometheus && node.get("type") === "query") {
    const text = variableQuery(node);
    if (text !== undefined) add(node.get("query", true), inside, text);
  }
  for (const { value } of node.items) walk(value, inside, add);
}

function surroundingsOf(node: YAMLMap, { names, isPrometheus }: Surroundings): Surroundings {
  const own = ["title", "alert", "record", "name"]
    .map((key) => node.get(key))
    .find((name) => typeof name === "string" && name !== "");
  const source = node.get("datasource");
  const type = isMap(source) ? source.get("type") : undefined;
  // "datasource" is Grafana's type for panels whose queries have sources of their own.
  const isOther = typeof type === "string" && type !== "datasource" && !type.startsWith("$");
  return {
    names: typeof own === "string" ? [...names, own.slice(0, maxNameLength)] : names,
    isPrometheus: isOther ? type === "prometheus" : isPrometheus,
  };
}

/** The query that fills a variable of a dashboard, as an expression that reads the same. */
function variableQuery(node: YAMLMap): string | undefined {
  const query = node.get("query");
  const text = isMap(query) ? query.get("query") : query;
  if (typeof text !== "string") return undefined;
  const [, selector, label] = /^\s*label_values\((?:(.+),)?\s*([\w.]+)\s*\)\s*$/s.exec(text) ?? [];
  if (label !== undefined) return `count by (${label}) (${selector ?? '{__name__=~".+"}'})`;
  return /^\s*query_result\((.+)\)\s*$/s.exec(text)?.[1];
}
