/** Takes a query apart by its syntax tree. The query must have no variables left. */
import { routeOf, type Tag } from "@quorate/rules";
import { afterFolding } from "../expressions/folding.ts";
import { hasLabel } from "../expressions/label-set.ts";
import { childrenOf, type Syntax, type SyntaxNode } from "../expressions/syntax.ts";
import { parseExpression } from "../expressions/uses.ts";
import { comparisonOf, hasComparison } from "./query-text.ts";

/** What an alert compares. */
export interface Operands {
  /** The operands that read series. Unlike the alert, they have values while it is quiet. */
  readonly queries: readonly string[];
  /** Whether they are all that decides it, so that it is judged if they are. */
  readonly isComplete: boolean;
  /** The threshold, if the alert is one comparison of its only operand with a constant. */
  readonly threshold?: { readonly operator: string; readonly constant: string };
}

const mirrored = new Map(Object.entries({ ">": "<", ">=": "<=", "<": ">", "<=": ">=" }));
const comparisons = new Set(["==", "!=", ...mirrored.keys()]);
const setOperators = new Set(["and", "or", "unless"]);

/**
 * Finds the operands of an alert's comparisons, through parentheses, `and`, `or` and `unless`.
 *
 * A comparison inside an aggregation, as in `max(x > 5)`, is left alone: its operand has labels
 * that the alert may not need. So is the rest of `a > 1 and b`, where only the presence of `b`
 * counts.
 */
export function operandsOf(query: string): Operands {
  const parsed = parseExpression(query);
  if ("problem" in parsed) return operandsOfText(query);
  const { syntax, uses } = parsed;
  const readsSeries = ({ from, to }: SyntaxNode): boolean =>
    [...uses.keys()].some((at) => from <= at && at < to);
  const queries = new Set<string>();
  let isComplete = true;
  const visit = (outer: SyntaxNode, isCompared: boolean): void => {
    const node = withoutParentheses(outer);
    const { left, operator, right } = binaryOf(syntax, node) ?? {};
    if (left && right && operator && (setOperators.has(operator) || isFilter(syntax, node))) {
      // In `(a and b) > 1`, only `a` has values that count.
      visit(left, isCompared || comparisons.has(operator));
      visit(right, comparisons.has(operator) || (isCompared && operator === "or"));
    } else if (readsSeries(node)) {
      if (isCompared && !hasFilter(syntax, node)) queries.add(textOf(syntax, node));
      else isComplete = false;
    }
  };
  const top = withoutParentheses(syntax.root);
  visit(top, false);
  const { left, operator = "", right } = binaryOf(syntax, top) ?? {};
  const found = { queries: [...queries], isComplete };
  if (!left || !right || !isFilter(syntax, top) || queries.size !== 1) return found;
  const [operand, constant] = readsSeries(left) ? [left, right] : [right, left];
  if (readsSeries(constant) || !queries.has(textOf(syntax, withoutParentheses(operand))))
    return found;
  const turned = operand === left ? operator : (mirrored.get(operator) ?? operator);
  return { ...found, threshold: { operator: turned, constant: textOf(syntax, constant) } };
}

/** The selectors of a query; none if it cannot be parsed. */
export function selectorsOf(query: string): readonly string[] {
  const parsed = parseExpression(query);
  if ("problem" in parsed) return [];
  return [...new Set(selectorNodesOf(parsed.syntax).map((node) => parsed.syntax.textOf(node)))];
}

/**
 * Narrows a query to some values of a label. Only selectors that need the label are narrowed, so
 * the query needs no more than before. Series without the label stay, which shows its loss.
 *
 * @returns Undefined if the query cannot be parsed, or no selector needs the label.
 */
export function narrowed(
  query: string,
  label: string,
  values: readonly string[],
): string | undefined {
  return withMatcher(query, label, "=~", [...values.map(literalPattern), ""].join("|"));
}

/**
 * Whether a panel's query only groups by a label, so that a rule may fold its paths into routes.
 */
export function allowsFolding(query: string, label: string): boolean {
  const parsed = parseExpression(query);
  if ("problem" in parsed) return false;
  const isOld = (path: string): boolean => routeOf(path) !== undefined;
  return [...parsed.uses.values()].every(
    (use) => !hasLabel(afterFolding(use, {}, label, isOld).labels, label),
  );
}

/**
 * Adds a matcher to the selectors that need its label.
 *
 * @returns Undefined if the query cannot be parsed, or no selector needs the label.
 */
export function withMatcher(
  query: string,
  label: string,
  operator: "=~" | "!~",
  pattern: string,
): string | undefined {
  const parsed = parseExpression(query);
  if ("problem" in parsed) return undefined;
  const { syntax, uses } = parsed;
  const needing = selectorNodesOf(syntax).filter(({ from }) => {
    const use = uses.get(from);
    return use !== undefined && hasLabel(use.labels, label);
  });
  if (needing.length === 0) return undefined;
  return withAdded(query, needing, matcherText(label, operator, pattern));
}

/**
 * Narrows all selectors of a query to the series in which each label has one of its values.
 *
 * @returns Undefined if the query cannot be parsed.
 */
export function withinShare(
  query: string,
  share: ReadonlyMap<string, readonly string[]>,
): string | undefined {
  if (share.size === 0) return query;
  const parsed = parseExpression(query);
  if ("problem" in parsed) return undefined;
  const matchers = [...share].map(([label, values]) =>
    matcherText(label, "=~", values.map(literalPattern).join("|")),
  );
  return withAdded(query, selectorNodesOf(parsed.syntax), matchers.join(","));
}

function matcherText(label: string, operator: string, pattern: string): string {
  const name = /^[a-z_]\w*$/i.test(label) ? label : JSON.stringify(label);
  return `${name}${operator}${JSON.stringify(pattern)}`;
}

function withAdded(query: string, selectors: readonly SyntaxNode[], matchers: string): string {
  let text = query;
  // From the end, so that the positions of the others stay right.
  for (const node of selectors.toReversed()) {
    const braces = node.getChild("LabelMatchers");
    const [at, added] = braces ? [braces.to - 1, matchers] : [node.to, `{${matchers}}`];
    const comma = braces && !/[{,]\s*$/.test(text.slice(0, at)) ? "," : "";
    text = text.slice(0, at) + comma + added + text.slice(at);
  }
  return text;
}

/**
 * Takes labels with certain values off all series that a query reads, before it combines them.
 *
 * @returns Undefined if the query cannot be parsed.
 */
export function withoutLabels(query: string, labels: readonly Tag[]): string | undefined {
  const parsed = parseExpression(query);
  if ("problem" in parsed) return undefined;
  const { syntax } = parsed;
  const wrap = (inner: string, { name, value }: Tag): string => {
    const label = JSON.stringify(name);
    const pattern = JSON.stringify(literalPattern(value));
    return `label_replace(${inner}, ${label}, "", ${label}, ${pattern})`;
  };
  let text = query;
  // From the end, so that the positions of the others stay right.
  for (const selector of selectorNodesOf(syntax).toReversed()) {
    const node = instantNodeOf(syntax, selector);
    const modifiers = syntax.modifiersOf(node);
    const end = modifiers ? query.indexOf(modifiers, node.to) + modifiers.length : node.to;
    text =
      text.slice(0, node.from) + labels.reduce(wrap, query.slice(node.from, end)) + text.slice(end);
  }
  return text;
}

/**
 * A selector, or the call around it if that needs the selector itself, as `rate` and `absent` do.
 */
function instantNodeOf(syntax: Syntax, selector: SyntaxNode): SyntaxNode {
  const isRange = selector.parent?.name === "MatrixSelector";
  const call = (isRange ? selector.parent : selector)?.parent?.parent;
  if (call?.name !== "FunctionCall") return selector;
  const name = syntax.textOf(call.getChild("FunctionIdentifier"));
  return isRange || name === "absent" || name === "timestamp" ? call : selector;
}

/** A regular expression that matches only this text. */
export function literalPattern(text: string): string {
  return text.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&");
}

/** What the text of another dialect still shows: a comparison with a number at its end. */
function operandsOfText(query: string): Operands {
  const comparison = comparisonOf(query);
  if (comparison === undefined || hasComparison(comparison.left))
    return { queries: [], isComplete: false };
  const { left, operator, value } = comparison;
  return { queries: [left], isComplete: true, threshold: { operator, constant: String(value) } };
}

function withoutParentheses(node: SyntaxNode): SyntaxNode {
  const [inner] = childrenOf(node);
  return inner && /^(?:PromQL|ParenExpr)$/.test(node.name) ? withoutParentheses(inner) : node;
}

function binaryOf(
  syntax: Syntax,
  node: SyntaxNode,
): { left: SyntaxNode | undefined; operator: string; right: SyntaxNode | undefined } | undefined {
  if (node.name !== "BinaryExpr") return undefined;
  const children = childrenOf(node);
  const operator = syntax.textOf(children[1]).toLowerCase();
  return { left: children[0], operator, right: children.at(-1) };
}

function isFilter(syntax: Syntax, node: SyntaxNode): boolean {
  const operator = binaryOf(syntax, node)?.operator ?? "";
  return comparisons.has(operator) && node.getChild("BoolModifier") === null;
}

/** Whether noise near a threshold could change the values of a node. */
function hasFilter(syntax: Syntax, node: SyntaxNode): boolean {
  if (comparisons.has(binaryOf(syntax, node)?.operator ?? "")) return true;
  return childrenOf(node).some((child) => hasFilter(syntax, child));
}

function textOf(syntax: Syntax, node: SyntaxNode): string {
  return `${syntax.textOf(node)} ${syntax.modifiersOf(node) ?? ""}`.trim();
}

function selectorNodesOf(syntax: Syntax): readonly SyntaxNode[] {
  const nodes: SyntaxNode[] = [];
  syntax.root.cursor().iterate(({ name, node }) => {
    if (name === "VectorSelector") nodes.push(node);
  });
  return nodes;
}
