import { parser } from "@prometheus-io/lezer-promql";
import { parseSelector } from "@quorate/rules";
import { replaceVariables } from "./variables.ts";

/** A node in the syntax tree of a PromQL expression. */
export type SyntaxNode = ReturnType<typeof parser.parse>["topNode"];

const strictParser = parser.configure({ strict: true });
const maxExpressionLength = 100_000;
/** The maximum depth of the syntax tree. Each operand of `a or b or c` adds one level. */
const maxExpressionDepth = 500;
const tooDeep = `nested more than ${maxExpressionDepth} levels deep`;
const modifierNodes = new Set(["OffsetExpr", "StepInvariantExpr", "AnchoredExpr", "SmoothedExpr"]);

/**
 * A parsed PromQL expression. The modifiers `offset`, `@`, `anchored` and `smoothed` are removed
 * and kept separately, because the grammar misreads `a and b offset 1h > 0` as
 * `(a and b) offset 1h > 0`.
 */
export class Syntax {
  readonly root: SyntaxNode;
  readonly #text: string;
  /**
   * The text of the removed modifiers, keyed by the end position of the expression that they
   * modify.
   */
  readonly #modifiers = new Map<number, string>();

  /**
   * @param expression - PromQL, which may contain Grafana variables.
   * @throws SyntaxError if the expression is not PromQL, or is too long or too deeply nested.
   */
  constructor(expression: string) {
    if (expression.length > maxExpressionLength)
      throw new SyntaxError(`longer than ${maxExpressionLength} characters`);
    this.#text = replaceVariables(expression);
    const top = parse(this.#text);
    const spans = modifierSpans(top);
    let plain = "";
    let start = 0;
    for (const [from, to] of spans) {
      if (from < plain.length) continue;
      if (from > plain.length) start = from;
      plain += this.#text.slice(plain.length, from) + " ".repeat(to - from);
      this.#modifiers.set(start, this.#text.slice(start, to).trim());
    }
    this.root = spans.length === 0 ? top : parse(plain + this.#text.slice(plain.length));
  }

  textOf(node: SyntaxNode | null | undefined): string {
    return node ? this.#text.slice(node.from, node.to) : "";
  }

  /** Returns the modifiers that follow a node, such as `offset 1h`; undefined if there are none. */
  modifiersOf(node: SyntaxNode): string | undefined {
    return this.#modifiers.get(node.to);
  }

  /** Returns an identifier's text, or a string literal's value without quotes and escapes. */
  valueOf(node: SyntaxNode | null | undefined): string {
    const text = this.textOf(node);
    if (!/^["'`]/.test(text)) return text;
    return parseSelector(`{a=${text}}`).alternatives[0]?.[0]?.value ?? "";
  }

  /**
   * Returns the label names in the parentheses after `by`, `without`, `on`, `group_left` and so on.
   */
  labelsOf(list: SyntaxNode | null | undefined): readonly string[] {
    return childrenOf(list).map((label) => this.valueOf(label));
  }
}

/** Returns the children of a syntax node, without PromQL comments. */
export function childrenOf(node: SyntaxNode | null | undefined): readonly SyntaxNode[] {
  const children = [];
  for (let child = node?.firstChild; child; child = child.nextSibling)
    if (child.name !== "LineComment") children.push(child);
  return children;
}

/**
 * Parses PromQL and stops at the first error, because error recovery can take more than linear
 * time.
 */
function parse(text: string): SyntaxNode {
  try {
    return strictParser.parse(text).topNode;
  } catch (error) {
    // The parser builds its tree by recursion, and can run out of stack.
    if (error instanceof RangeError) throw new SyntaxError(tooDeep, { cause: error });
    if (!(error instanceof SyntaxError)) throw error;
    const at = Number(/\d+/.exec(error.message)?.[0]);
    const rest = text.slice(at, at + 20).trim();
    throw new SyntaxError(
      rest === "" ? "it ends too early" : `unexpected ${JSON.stringify(rest)}`,
      {
        cause: error,
      },
    );
  }
}

function modifierSpans(top: SyntaxNode): ReadonlyArray<readonly [from: number, to: number]> {
  const spans: Array<[number, number]> = [];
  let depth = 0;
  top.cursor().iterate(
    ({ name, node, to, type }) => {
      depth += 1;
      if (type.isError || depth > maxExpressionDepth) throw new SyntaxError(tooDeep);
      if (modifierNodes.has(name)) spans.push([node.firstChild?.to ?? to, to]);
    },
    () => void (depth -= 1),
  );
  return spans.sort(([one], [other]) => one - other);
}
