import { parser } from "@prometheus-io/lezer-promql";
import { groupingLabels, selectorsOf, type Matcher, type SyntaxNode } from "./selectors.ts";

/** An expression of the form `sum by (job) (rate(requests{code="500"}[5m]))`. */
export interface Aggregation {
  /** Such as `sum`. Absent: series are not added up. */
  readonly operator?: string;
  readonly labels: readonly string[];
  /** Whether the labels are those that stay, or those that go. */
  readonly by: "group" | "exclude";
  /** Such as `rate`. Absent: the values themselves. */
  readonly rangeFunction?: string;
  readonly matchers: readonly Matcher[];
}

/** @returns Undefined if the expression has another form. */
export function parseAggregation(expression: string): Aggregation | undefined {
  const selectors = selectorsOf(expression);
  const [selector] = selectors ?? [];
  if (selectors?.length !== 1 || selector === undefined) return undefined;
  const textOf = (node: SyntaxNode | null): string =>
    node === null ? "" : expression.slice(node.from, node.to);
  let node = withoutParentheses(parser.parse(expression).topNode.firstChild);
  let grouping: Pick<Aggregation, "operator" | "labels" | "by"> = { labels: [], by: "exclude" };
  if (node?.name === "AggregateExpr") {
    const modifier = node.getChild("AggregateModifier");
    grouping = {
      operator: textOf(node.getChild("AggregateOp")).toLowerCase(),
      labels: modifier === null ? [] : groupingLabels(expression, modifier),
      by: modifier?.getChild("Without") ? "exclude" : "group",
    };
    node = onlyArgument(node);
  }
  const { matchers } = selector;
  if (node?.name === "VectorSelector") return { ...grouping, matchers };
  if (node?.name !== "FunctionCall") return undefined;
  const argument = onlyArgument(node);
  const isRange = argument?.name === "MatrixSelector";
  if (!isRange || argument.firstChild?.name !== "VectorSelector") return undefined;
  return { ...grouping, rangeFunction: textOf(node.getChild("FunctionIdentifier")), matchers };
}

function onlyArgument(node: SyntaxNode): SyntaxNode | null {
  const body = node.getChild("FunctionCallBody");
  const first = body?.firstChild ?? null;
  return first?.from === body?.lastChild?.from ? withoutParentheses(first) : null;
}

function withoutParentheses(node: SyntaxNode | null): SyntaxNode | null {
  let inner = node;
  while (inner?.name === "ParenExpr") inner = inner.firstChild;
  return inner;
}
