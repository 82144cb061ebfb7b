/**
 * Rewrites the text of a PromQL expression, and leaves its Grafana variables and its layout as they
 * are.
 */
import { childrenOf, Syntax, type SyntaxNode } from "../expressions/syntax.ts";
import { analyzeExpression } from "../expressions/uses.ts";
import {
  numberName,
  replaceVariables,
  variableName,
  withModernVariables,
} from "../expressions/variables.ts";

/** A text to put in place of the range `[from, to)` of a parsed expression. */
type Edit = readonly [from: number, to: number, text: string];

/** Appends a suffix to each of these metric names where it begins a selector. */
export function withSuffix(expression: string, names: readonly string[], suffix: string): string {
  return edited(expression, names, (selector) => {
    const end = selector.getChild("Identifier")?.to ?? 0;
    return [[end, end, suffix]];
  });
}

/**
 * Merges the series of these metrics over some labels, where the expression reads them one by one:
 * `rate(x[5m]) > 1` becomes `sum without (pod) (rate(x[5m])) > 1`. An aggregation that is there
 * already loses the labels instead: `sum by (job, pod)` becomes `sum by (job)`.
 */
export function mergedOver(
  expression: string,
  names: readonly string[],
  labels: readonly string[],
  operator: "sum" | "max" | "min",
): string {
  return edited(expression, names, (selector, syntax) => {
    const call = selector.parent?.name === "MatrixSelector" ? selector.parent.parent?.parent : null;
    const read = call ?? selector;
    const aggregation = read.parent?.parent;
    if (aggregation?.name !== "AggregateExpr") {
      // An offset follows the selector, and must stay next to it.
      if (syntax.modifiersOf(read) !== undefined) return [];
      return [
        [read.from, read.from, `${operator} without (${labels.join(", ")}) (`],
        [read.to, read.to, ")"],
      ];
    }
    const modifier = aggregation.getChild("AggregateModifier");
    const list = modifier?.getChild("GroupingLabels");
    const listed = childrenOf(list).map((each) => syntax.textOf(each));
    if (!list || listed.some((each) => each.includes("__variable"))) return [];
    const next = modifier?.getChild("Without")
      ? [...new Set([...listed, ...labels])]
      : listed.filter((each) => !labels.includes(each));
    return [[list.from, list.to, `(${next.join(", ")})`]];
  });
}

/** Sets the range of each selector of these metrics. */
export function withRange(expression: string, names: readonly string[], range: string): string {
  return edited(expression, names, ({ parent }) => {
    const old = parent?.name === "MatrixSelector" ? childrenOf(parent)[1] : undefined;
    return old === undefined ? [] : [[old.from, old.to, range]];
  });
}

/**
 * Adds a matcher of unknown value for each label to all selectors, as Grafana's ad hoc filters do.
 */
export function withFilters(expression: string, labels: readonly string[]): string {
  if (labels.length === 0 || "problem" in analyzeExpression(expression)) return expression;
  const matchers = labels
    .map((label) => `${/^[a-z_]\w*$/i.test(label) ? label : JSON.stringify(label)}="$filter"`)
    .join();
  return edited(expression, undefined, (selector, syntax) => {
    const braces = selector.getChild("LabelMatchers");
    if (braces) return [[braces.from + 1, braces.from + 1, `${matchers},`]];
    // A variable that stands alone may be a number.
    const isVariable = [variableName, numberName].includes(syntax.textOf(selector));
    return isVariable ? [] : [[selector.to, selector.to, `{${matchers}}`]];
  });
}

/**
 * Applies the edits that `editsOf` returns for each selector, or for those with one of the metric
 * names.
 */
function edited(
  expression: string,
  names: readonly string[] | undefined,
  editsOf: (selector: SyntaxNode, syntax: Syntax) => readonly Edit[],
): string {
  const syntax = new Syntax(expression);
  const edits: Edit[] = [];
  syntax.root.cursor().iterate(({ name, node }) => {
    if (
      name === "VectorSelector" &&
      (names?.includes(syntax.textOf(node.getChild("Identifier"))) ?? true)
    )
      edits.push(...editsOf(node, syntax));
  });
  // The syntax tree has placeholders for variables, which shift all later positions.
  const shifts: (readonly [from: number, by: number])[] = [];
  replaceVariables(expression, (at, length, newLength) => {
    const before = shifts.at(-1)?.[1] ?? 0;
    shifts.push([at + before + newLength, before + newLength - length]);
  });
  const original = (at: number): number => at - (shifts.findLast(([from]) => from <= at)?.[1] ?? 0);
  return edits
    .sort(([one], [other]) => other - one)
    .reduce(
      (text, [from, to, put]) => text.slice(0, original(from)) + put + text.slice(original(to)),
      withModernVariables(expression),
    );
}
