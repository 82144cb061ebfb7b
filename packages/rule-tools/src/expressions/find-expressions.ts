/**
 * Finds the PromQL in rule files of Prometheus, and in dashboards and alerts of Grafana.
 *
 * All are trees in which expressions stand under the key `expr`, below something with a name:
 *
 * ```text
 * groups: [{ name: web, rules: [{ alert: Errors, expr: ... }] }]        web, Errors
 * { title: Web, panels: [{ title: Latency, targets: [{ expr: ... }] }]  Web, Latency
 * ```
 *
 * So one walk serves them, whatever they are wrapped in: Kubernetes resources, values of Helm, or a
 * response of Grafana's API. A text that holds such a file, as in a ConfigMap, is parsed in turn.
 * Autoscalers and other controllers have their expressions under `query`.
 */
import { parseNodes } from "@quorate/rules";
import { Document, isAlias, isMap, isNode, isScalar, isSeq, type Scalar, type YAMLMap } from "yaml";
import { withFilters } from "../suggest/rewrites.ts";
import {
  definitionsOf,
  isLogQuery,
  mayBePromql,
  runsAllQueries,
  seemsToCountLogs,
  textAt,
  variableExpression,
  variantsOf,
  type Definitions,
} from "./grafana.ts";
import { durationOf, type Timing } from "./uses.ts";
import { wordsOf } from "./words.ts";

/** A PromQL expression with its location in a file. */
export interface PlacedExpression {
  readonly file: string;
  readonly line: number;
  /**
   * The titles of the enclosing objects, outermost first, such as `Web, Latency` for a dashboard
   * and panel.
   */
  readonly place: string;
  readonly text: string;
  readonly timing?: Timing;
  /** The alert or recording rule that has the expression; absent for a panel or a logged query. */
  readonly rule?: EvaluatedRule;
  /** Whether this is a logged query that does not recur. */
  readonly isLoggedOnce?: boolean;
  /** Whether an operator has set it aside, so that it prevents no rule. */
  readonly setAside?: boolean;
  /**
   * Whether only the scraper evaluates it, on its own series, and the receiver's rules are known.
   * What the receiver gets then does not matter to it.
   */
  readonly isScraperOnly?: boolean;
  /** Whether `text` is not an expression, but the words of a file that cannot be read. */
  readonly isFragment?: boolean;
}

/** An alert or a recording rule. */
export interface EvaluatedRule {
  readonly kind: "alert" | "record";
  /** The name of the alert, or of the recorded metric. */
  readonly name: string;
  /** The query offset of the rule's group, which overrides Prometheus' `rule_query_offset`. */
  readonly queryOffsetMillis?: number;
  /**
   * Who evaluates it, if not Prometheus. The query of a controller, such as an autoscaler, counts
   * as an alert.
   */
  readonly evaluator?: "grafana" | "controller";
}

/** Collects the PromQL expressions of several files, which may refer to each other. */
export class ExpressionFinder {
  readonly expressions: PlacedExpression[] = [];
  /** The words of each text that could not be parsed. They protect the metrics that they name. */
  readonly fragments: PlacedExpression[] = [];
  /** The number of queries that were left out, because their data source has another language. */
  skipped = 0;
  readonly #problems: string[] = [];
  /**
   * The library panels and ConfigMaps that the files define (`#defined`) and refer to (`#wanted`,
   * with the location).
   */
  readonly #defined = new Set<string>();
  readonly #wanted = new Map<string, string>();
  readonly #unpack: ((base64: string) => string) | undefined;
  readonly #sourceTypes: ReadonlyMap<string, string>;

  /**
   * @param unpack - Decodes Base64 and gzip into text, or throws. Without it, compressed dashboards
   *   are reported in `problems`.
   * @param sourceTypes - The types of Grafana's data sources, by uid and by name.
   */
  constructor(
    unpack?: (base64: string) => string,
    sourceTypes: ReadonlyMap<string, string> = new Map(),
  ) {
    this.#sourceTypes = sourceTypes;
    this.#unpack = unpack;
  }

  /** The parts that could not be read so far, each as `file:line: reason`. */
  get problems(): readonly string[] {
    const missing = [...this.#wanted].filter(([what]) => !this.#defined.has(what));
    return [
      ...this.#problems,
      ...missing.map(
        ([what, where]) => `${where}: ${what} is in none of the files; export it, too`,
      ),
    ];
  }

  /** Parses a YAML or JSON file and collects its expressions. */
  read(file: string, text: string): void {
    this.#readText(text, (line) => line, { ...outside, file });
  }

  /**
   * Collects the expressions of parsed JSON. They have no lines.
   */
  readValue(file: string, value: unknown): void {
    const { contents } = new Document(value, { aliasDuplicateObjects: false });
    this.#walk("", contents, { ...outside, file, lineOf: () => 0, anchors: new Map() });
  }

  /** Keeps the words of a text that cannot be parsed. */
  addFragment(file: string, text: string): void {
    const words = [...wordsOf(text)].filter((word) => word.length <= maxWordLength).join(" ");
    if (words !== "")
      this.fragments.push({ file, line: 0, place: "", text: words, isFragment: true });
  }

  #readText(text: string, lineInFile: (line: number) => number, around: Surroundings): void {
    const { roots, problems, placeAt } = parseNodes(text);
    const [problem] = problems;
    if (problem !== undefined) {
      this.#problems.push(`${around.file}:${lineInFile(problem.line)}: ${problem.message}`);
      return this.addFragment(around.file, text);
    }
    const lineOf = (node: unknown): number =>
      lineInFile(placeAt(isNode(node) ? (node.range?.[0] ?? 0) : 0).line);
    for (const root of roots) this.#walk("", root, { ...around, lineOf, anchors: new Map() });
  }

  #walk(key: string, node: unknown, around: Surroundings): void {
    if (isScalar(node) && node.anchor !== undefined) around.anchors.set(node.anchor, node);
    const scalar =
      isAlias(node) && /^(?:expr|query)$/.test(key) ? around.anchors.get(node.source) : node;
    if (isScalar(scalar)) this.#readScalar(key, scalar, around);
    if (isSeq(node)) for (const item of node.items) this.#walk("", item, around);
    if (!isMap(node)) return;
    const inside = surroundingsOf(key, node, around, this.#sourceTypes);
    this.#noteReferences(node, inside);
    for (const pair of node.items) {
      const name = isScalar(pair.key) ? String(pair.key.value) : "";
      // Skip the metadata of a Kubernetes resource, because its annotations can hold a copy of the
      // resource.
      if (name !== "metadata" || !node.has("kind")) this.#walk(name, pair.value, inside);
    }
  }

  #readScalar(key: string, node: Scalar, around: Surroundings): void {
    const { value } = node;
    if (typeof value !== "string") return;
    if (key === "expr" && value.trim() !== "" && (!around.isPromql || isLogQuery(value)))
      this.skipped += 1;
    if (!around.isPromql) return;
    const add = (expression = "", rule?: EvaluatedRule): void => {
      const { file, names, definitions, timing } = around;
      const where = { file, line: around.lineOf(node), place: names.join(", ") };
      if (expression.trim() === "" || isLogQuery(expression)) return;
      for (const variant of variantsOf(expression, definitions)) {
        const text = withFilters(variant, definitions.filtered);
        this.expressions.push({ ...where, text, ...(timing && { timing }), ...(rule && { rule }) });
      }
    };
    if (key === "expr" || (key === "query" && around.part === "rule")) add(value, ruleOf(around));
    else if (
      key === "query" &&
      around.part === "wrapping" &&
      around.rule?.evaluator === "controller"
    )
      add(value.replace(/\{\{[^{}]*\}\}/g, "$${value}"), around.rule);
    // Other tools, such as prometheus-adapter and Sloth, have templates of their own.
    else if (around.part === "wrapping" && /.query$/i.test(key))
      this.addFragment(around.file, value);
    else if (around.part === "rule") for (const query of templateQueries(value)) add(query);
    else if (around.part === "variable" && /^(?:query|__legacyStringValue)$/.test(key))
      add(variableExpression(value, around.variableRegex));
    else if (around.part === "wrapping") this.#readEmbedded(key, node, value, around);
  }

  #readEmbedded(key: string, node: Scalar, value: string, around: Surroundings): void {
    const isPacked = value.startsWith("H4sI");
    const isFile = /(?:^|\.)json$/.test(key) && value.trimStart().startsWith("{");
    if (!isPacked && !isFile && !/\bexpr"? *:/.test(value)) return;
    const line = around.lineOf(node);
    let text = value;
    try {
      if (around.depth >= maxEmbeddings) throw new Error("it is inside too many others");
      if (isPacked && this.#unpack === undefined) throw new Error("it is compressed");
      if (isPacked) text = this.#unpack?.(value) ?? "";
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      this.#problems.push(`${around.file}:${line}: cannot read ${shortened(key)}: ${reason}`);
      return;
    }
    const hasLines = node.type === "BLOCK_LITERAL" && !isPacked;
    const inside = { ...around, names: [], depth: around.depth + 1 };
    this.#readText(text, (inner) => (hasLines ? line + inner : line), inside);
  }

  #noteReferences(node: YAMLMap, { file, lineOf }: Surroundings): void {
    const kind = textAt(node, "kind");
    const note = (what: string, name: string | undefined, isHere: boolean): void => {
      if (name === undefined) return;
      const id = `${what} "${shortened(name)}"`;
      if (isHere) this.#defined.add(id);
      else this.#wanted.set(id, `${file}:${lineOf(node)}`);
    };
    note("library panel", textAt(node, "libraryPanel", "uid"), node.has("targets"));
    if (node.has("model") || node.has("targets")) note("library panel", textAt(node, "uid"), true);
    if (kind === "ConfigMap") note(kind, textAt(node, "metadata", "name"), true);
    const isResource = kind === "GrafanaDashboard" || kind === "GrafanaLibraryPanel";
    if (kind === "GrafanaLibraryPanel") note("library panel", textAt(node, "spec", "uid"), true);
    if (isResource) note("ConfigMap", textAt(node, "spec", "configMapRef", "name"), false);
    const elsewhere = isResource
      ? remoteContents.find((key) => node.hasIn(["spec", key]))
      : ["gnetId"].find((key) => node.get(key) && definitionsOf(node) === undefined);
    if (elsewhere !== undefined)
      this.#problems.push(
        `${file}:${lineOf(node)}: cannot read a dashboard from ${elsewhere}; export it as JSON`,
      );
  }
}

/**
 * Lists the expressions of one file in YAML or JSON.
 *
 * @throws Error with line and reason if a part of it cannot be read.
 */
export function findExpressions(file: string, text: string): readonly PlacedExpression[] {
  const finder = new ExpressionFinder();
  finder.read(file, text);
  const [problem] = finder.problems;
  if (problem !== undefined) throw new Error(problem);
  return finder.expressions;
}

/**
 * The deepest nesting of files within files, such as a dashboard in a ConfigMap in a Helm chart's
 * values.
 */
const maxEmbeddings = 3;
const maxWordLength = 200;
const remoteContents = ["url", "grafanaCom", "jsonnet", "jsonnetLib", "oci"];

interface Surroundings {
  readonly file: string;
  readonly lineOf: (node: unknown) => number;
  readonly anchors: Map<string, Scalar>;
  readonly depth: number;
  readonly names: readonly string[];
  readonly part: "wrapping" | "dashboard" | "variable" | "rule";
  readonly isPromql: boolean;
  /** Whether the enclosing panel may run PromQL, whatever data source is left on its queries. */
  readonly isInPromqlPanel?: boolean;
  readonly definitions: Definitions;
  readonly timing: Timing | undefined;
  readonly rule: EvaluatedRule | undefined;
  readonly queryOffsetMillis: number | undefined;
  /** The name of the enclosing Kubernetes resource. */
  readonly resource?: string | undefined;
  /** The regular expression with which the enclosing Grafana variable picks its values. */
  readonly variableRegex?: string | undefined;
}

const outside: Omit<Surroundings, "file"> = {
  lineOf: () => 1,
  anchors: new Map(),
  depth: 0,
  names: [],
  part: "wrapping",
  isPromql: true,
  definitions: { sources: new Map(), values: new Map(), patterns: new Map(), filtered: [] },
  timing: undefined,
  rule: undefined,
  queryOffsetMillis: undefined,
};

function surroundingsOf(
  key: string,
  node: YAMLMap,
  around: Surroundings,
  sourceTypes: ReadonlyMap<string, string>,
): Surroundings {
  const own = ["title", "alert", "record", "name"].map((each) => textAt(node, each)).find(Boolean);
  const defined = around.part === "wrapping" ? definitionsOf(node) : undefined;
  const definitions = defined ?? around.definitions;
  const type = textAt(node, "type") ?? textAt(node, "kind") ?? "";
  let { part } = around;
  if (defined !== undefined || key === "model" || node.has("targets")) part = "dashboard";
  else if (type === "query" || type === "QueryVariable") part = "variable";
  else if (node.has("alert") || /^(?:alerting|recording)$/.test(type)) part = "rule";
  const controller =
    part === "wrapping" ? controllerAt(key, node, around.resource ?? own) : undefined;
  const name = controller?.name ?? own;
  const isPromql =
    around.isInPromqlPanel === true ||
    (mayBePromql(node, definitions, sourceTypes) ?? around.isPromql);
  return {
    ...around,
    resource: textAt(node, "metadata", "name") ?? around.resource,
    names: name === undefined ? around.names : [...around.names, shortened(name)],
    part,
    isPromql,
    isInPromqlPanel: around.isInPromqlPanel === true || (isPromql && runsAllQueries(node)),
    definitions,
    timing: timingOf(node, part, around.timing),
    // Outside an alert, a selector without a name causes a warning, and prevents no rule.
    rule: seemsToCountLogs(node, sourceTypes)
      ? undefined
      : (controller ?? ruleAt(node) ?? around.rule),
    queryOffsetMillis: queryOffsetAt(node) ?? around.queryOffsetMillis,
    variableRegex: textAt(node, "regex") ?? around.variableRegex,
  };
}

function ruleAt(node: YAMLMap): EvaluatedRule | undefined {
  const record = textAt(node, "record") ?? textAt(node, "record", "metric");
  const isOfGrafana = node.has("data") && (node.has("condition") || record !== undefined);
  const own = isOfGrafana && { evaluator: "grafana" as const, queryOffsetMillis: 0 };
  if (record !== undefined) return { kind: "record", name: record, ...own };
  const name = textAt(node, isOfGrafana ? "title" : "alert");
  return name === undefined ? undefined : { kind: "alert", name: shortened(name), ...own };
}

/** Recognizes a trigger of KEDA, a metric template of Flagger, and an analysis of Argo Rollouts. */
function controllerAt(key: string, node: YAMLMap, name = "autoscaler"): EvaluatedRule | undefined {
  const type = textAt(node, "type") ?? textAt(node, "provider", "type") ?? key;
  if (type !== "prometheus" || !(textAt(node, "query") || node.hasIn(["metadata", "query"])))
    return undefined;
  return { kind: "alert", name: shortened(name), evaluator: "controller", queryOffsetMillis: 0 };
}

/**
 * Reads a group's offset as Prometheus, Mimir or vmalert spell it, or the end of a Grafana alert's
 * range.
 */
function queryOffsetAt(node: YAMLMap): number | undefined {
  if (node.has("relativeTimeRange"))
    return 1000 * (Number(node.getIn(["relativeTimeRange", "to"])) || 0);
  const text: unknown = ["query_offset", "evaluation_delay", "eval_delay"]
    .map((key) => node.get(key))
    .find((each) => each !== undefined);
  const millis = text === 0 ? 0 : typeof text === "string" ? durationOf(text) : undefined;
  return typeof millis === "number" ? millis : undefined;
}

function ruleOf({ rule, queryOffsetMillis }: Surroundings): EvaluatedRule | undefined {
  return rule && { ...rule, ...(queryOffsetMillis !== undefined && { queryOffsetMillis }) };
}

function timingOf(
  node: YAMLMap,
  part: Surroundings["part"],
  outer: Timing | undefined,
): Timing | undefined {
  const isPanel = node.has("targets") || node.has("queryOptions");
  const interval = isPanel ? "panelIntervalMillis" : "minIntervalMillis";
  const keys = {
    pendingMillis: "for",
    ...(part === "dashboard" && { [interval]: "interval", rangeMillis: "timeFrom" }),
  };
  // Grafana's dashboard schema v2 keeps a panel's interval and time range under `queryOptions`.
  const own = Object.entries(keys).flatMap(([field, key]) => {
    const text = textAt(node, key) ?? textAt(node, "queryOptions", key) ?? "";
    const millis = durationOf(text.replace(/^(?:>|now-)/, ""));
    return typeof millis === "number" && millis > 0 ? [[field, millis] as const] : [];
  });
  return own.length === 0 ? outer : { ...outer, ...Object.fromEntries(own) };
}

/**
 * Extracts the queries in an alert's template: `{{ query "up" }}`,
 * `{{ printf "up{a='%s'}" $a | query }}`.
 */
function templateQueries(template: string): readonly string[] {
  return template
    .split("{{")
    .slice(1)
    .flatMap((rest) => {
      const [before = "", quoted, after = ""] = rest.split(/("(?:[^"\\]|\\.)*"?|`[^`]*`?)/, 3);
      const isQuery = /\bquery\b/.test((before + after).split("}}")[0] ?? "");
      if (quoted === undefined || !isQuery) return [];
      const text = quoted.slice(1, -1);
      const plain = quoted.startsWith("`") ? text : text.replace(/\\(.)/g, "$1");
      return [plain.replace(/%[sv]/g, "$${value}").replace(/%q/g, '"$${value}"')];
    });
}

/** Truncates a title, because it is repeated in the location of every expression below it. */
function shortened(name: string): string {
  return name.slice(0, 200);
}
