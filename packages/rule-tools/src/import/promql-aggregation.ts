import { parser } from "@prometheus-io/lezer-promql";
import { type LabelMatcher, operators, parseSelector, rangeFunctions } from "@quorate/rules";
import { Refusal } from "./conversion.ts";

/**
 * A parsed expression of the form `sum by (job) (rate(requests{code="500"}[5m]))`, plus labels to
 * add.
 */
export interface Aggregation {
  /** The aggregation operator, such as `sum`; undefined if series are not merged. */
  readonly operator: string | undefined;
  readonly grouping: "by" | "without";
  readonly labels: readonly string[];
  /** The range function, such as `rate(5m)`; undefined if the current values are aggregated. */
  readonly over: string | undefined;
  readonly matchers: readonly LabelMatcher[];
  /** The labels to set on the result. An empty value removes the label. */
  readonly added: ReadonlyMap<string, string>;
}

type SyntaxNode = ReturnType<typeof parser.parse>["topNode"];

/**
 * A parser that stops at the first error, because error recovery can take more than linear time.
 */
const strictParser = parser.configure({ strict: true });
const maxExpressionLength = 100_000;
const maxDepth = 100;

/**
 * Parses a recording rule's expression. @throws {@link Refusal} unless it has the form of an {@link
 * Aggregation}.
 */
export function parseAggregation(expression: string): Aggregation {
  if (expression.length > maxExpressionLength)
    throw new Refusal(`its expression is longer than ${maxExpressionLength} characters`);
  try {
    return read(expression, argumentsOf(strictParser.parse(expression).topNode)[0], 0);
  } catch (error) {
    if (error instanceof SyntaxError) throw new Refusal("its expression is not PromQL");
    // The parser builds its tree by recursion, and can run out of stack.
    if (error instanceof RangeError) throw new Refusal("its expression is nested too deeply");
    throw error;
  }
}

/** Maps an outer and an inner operator to the single operator that gives the same result. */
const combinedOperators = new Map([
  ["sum sum", "sum"],
  ["min min", "min"],
  ["max max", "max"],
  ["sum count", "count"],
]);

/**
 * Combines two nested aggregations into one that gives the same result.
 *
 * @param outer - Must satisfy {@link canSelect}. Its matchers on the metric name are ignored.
 * @returns Undefined if no single aggregation is equivalent, as for an average of sums.
 */
export function compose(outer: Aggregation, inner: Aggregation): Aggregation | undefined {
  const isPlain = outer.operator === undefined || inner.operator === undefined;
  const combined = combinedOperators.get(`${outer.operator} ${inner.operator}`);
  if (outer.over !== undefined || (!isPlain && combined === undefined)) return undefined;
  const isListed = outer.grouping === "by" || inner.grouping === "by";
  const mentioned = [...new Set([...outer.labels, ...inner.labels, ...inner.added.keys()])];
  const passed = [...inner.added].filter(([label]) => keeps(outer, label));
  return {
    operator: combined ?? outer.operator ?? inner.operator,
    grouping: isListed ? "by" : "without",
    labels: mentioned.filter((label) => (keeps(outer, label) && passes(inner, label)) === isListed),
    over: inner.over,
    matchers: [...inner.matchers, ...outer.matchers.filter(({ label }) => passes(inner, label))],
    added: new Map([...passed, ...outer.added]),
  };
}

/**
 * Whether the label matchers of `outer`, apart from the metric name, can match an output series of
 * `inner`.
 */
export function canSelect(outer: Aggregation, inner: Aggregation): boolean {
  return outer.matchers.every(
    (each) =>
      each.label === "__name__" ||
      passes(inner, each.label) ||
      each.matches(inner.added.get(each.label) ?? ""),
  );
}

function keeps({ grouping, labels }: Aggregation, label: string): boolean {
  return label !== "__name__" && labels.includes(label) === (grouping === "by");
}

/**
 * Whether an aggregation's output series keep this label with the value from their input series.
 */
function passes(aggregation: Aggregation, label: string): boolean {
  return keeps(aggregation, label) && !aggregation.added.has(label);
}

const bySeries = {
  operator: undefined,
  grouping: "without",
  labels: [],
  over: undefined,
  matchers: [],
  added: new Map<string, string>(),
} as const;

function read(text: string, node: SyntaxNode | undefined, depth: number): Aggregation {
  if (node === undefined || depth > maxDepth) throw new Refusal("its expression is too deep");
  const textOf = (part: SyntaxNode | null | undefined): string => text.slice(part?.from, part?.to);
  const [first, second] = argumentsOf(node.getChild("FunctionCallBody") ?? node);
  switch (node.name) {
    case "ParenExpr":
      return read(text, first, depth + 1);
    case "VectorSelector":
      return { ...bySeries, matchers: parseSelector(textOf(node)).alternatives[0] ?? [] };
    case "FunctionCall": {
      const name = textOf(node.getChild("FunctionIdentifier"));
      if (!rangeFunctions.some((each) => each === name))
        throw new Refusal(`rules have no function ${name}`);
      const [selector, range] = first?.name === "MatrixSelector" ? argumentsOf(first) : [];
      if (selector?.name !== "VectorSelector" || second !== undefined)
        throw new Refusal(`rules have ${name} only of a selector with a range, without an offset`);
      const duration = textOf(range).trim();
      const over = `${name}(${/^[\d.]+$/.test(duration) ? `${duration}s` : duration})`;
      return { ...read(text, selector, depth + 1), over };
    }
    case "AggregateExpr": {
      const operator = textOf(node.getChild("AggregateOp")).toLowerCase();
      if (!operators.some((each) => each === operator) || second !== undefined)
        throw new Refusal(`rules have no operator ${operator}`);
      const modifier = node.getChild("AggregateModifier");
      const labels = argumentsOf(modifier?.getChild("GroupingLabels")).map(textOf).map(labelOf);
      const grouping = modifier?.getChild("Without") ? "without" : "by";
      const inner = read(text, first, depth + 1);
      const whole = compose({ ...bySeries, operator, grouping, labels }, inner);
      if (whole !== undefined) return whole;
      throw new Refusal(`rules aggregate once, and this is ${operator} of ${inner.operator}`);
    }
    case "BinaryExpr":
      throw new Refusal("rules have no arithmetic, comparisons or joins");
    default:
      throw new Refusal("its expression is not of the form sum by (label) (rate(metric[5m]))");
  }
}

function argumentsOf(node: SyntaxNode | null | undefined): readonly SyntaxNode[] {
  const children: SyntaxNode[] = [];
  for (let child = node?.firstChild; child; child = child.nextSibling)
    if (child.name !== "LineComment") children.push(child);
  return children;
}

/** Unquotes a label name, by parsing it as the quoted metric name of a selector. */
function labelOf(text: string): string {
  if (!/^["'`]/.test(text)) return text;
  return parseSelector(`{${text}}`).alternatives[0]?.[0]?.value ?? text;
}
