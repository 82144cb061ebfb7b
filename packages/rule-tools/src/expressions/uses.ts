/**
 * Says what an expression needs of the series that each of its selectors reads.
 *
 * The walk goes from the outside in and carries a demand: "all that matters of this part is its
 * `merge` by these `labels`". At the top, each series and each label matters, which covers legends
 * and the templates of alerts. An operation passes the demand on if merging before it gives the
 * same as merging after it. Otherwise each series matters again, until an aggregation further in
 * merges them:
 *
 * ```text
 * sum by (job) (                     sum by job
 *   8 * rate(bytes{dir="in"}[5m])    sum by job, pod, dir: a product with the others' value is linear
 *   * on (pod) group_left ()
 *   max by (pod) (ready)             max by pod
 * ) > 0
 * ```
 */
import { LabelMatcher, parseSelector, RuleTextError } from "@quorate/rules";
import { nameLabel } from "../labels.ts";
import {
  difference,
  except,
  hasLabel,
  intersection,
  only,
  union,
  type LabelSet,
} from "./label-set.ts";
import { childrenOf, Syntax, type SyntaxNode } from "./syntax.ts";
import {
  hasVariable,
  numberName,
  patternOfName,
  variableDurations,
  variableName,
  withWildcards,
} from "./variables.ts";

/**
 * Describes how an expression uses the series of one selector: which labels and values it depends
 * on.
 */
export interface Use {
  /** The selector's text, for messages. */
  readonly text: string;
  /**
   * The selector's matchers, including the metric name. A matcher that contains a dashboard
   * variable is left out, and a name that contains one becomes a regular expression.
   */
  readonly matchers: readonly LabelMatcher[];
  /**
   * The labels that the expression's value depends on, through matchers, grouping, joins or its
   * result.
   */
  readonly labels: LabelSet;
  readonly reading: Reading;
  /**
   * The operation by which the expression merges series that differ only in labels outside
   * `labels`.
   */
  readonly merge: Merge;
  /**
   * An operation that is applied to each series before they are aggregated, such as `>` or `abs()`.
   */
  readonly obstacle: string | undefined;
  /**
   * Labels that the expression sets or removes before merging. Series that differ only in them
   * collide.
   */
  readonly overwrittenLabels: readonly string[];
  /** Labels that `label_replace`, `label_join` or a join writes, and does not read. */
  readonly madeLabels?: readonly string[];
  readonly timing?: Timing;
  /**
   * Two kinds of `labels`: the `shown` ones only name the lines of the result, and the values of
   * the `bound` ones decide more, apart from what `matchers` say.
   * @default all are bound
   */
  readonly folding?: { readonly shown: LabelSet; readonly bound: LabelSet };
}

/**
 * The settings of the alert or panel around an expression that determine the time resolution it
 * needs.
 */
export interface Timing {
  /** The duration in an alert's `for`. */
  readonly pendingMillis?: number;
  /** The "Min step" of a Grafana query, which overrides the data source's scrape interval. */
  readonly minIntervalMillis?: number;
  /**
   * The "Min interval" of a Grafana panel, which bounds `$__interval` but not `$__rate_interval`.
   */
  readonly panelIntervalMillis?: number;
  /** The "Relative time" of a Grafana panel, which overrides the dashboard's time range. */
  readonly rangeMillis?: number;
}

/**
 * The way an expression merges series: a PromQL aggregation operator, or one of these:
 *
 * - `none`: series are not merged.
 * - `presence`: only their existence matters, as in `group`, `absent` or the right side of
 *   `unless`.
 */
export type Merge = (typeof operators)[number] | "none" | "presence";

/** Describes how an expression reads the samples of each series. */
export interface Reading {
  /** The function applied to the samples, such as `rate`; undefined if the latest value is read. */
  readonly function?: string | undefined;
  /** The range in brackets, such as `[5m]`; absent for an instant selector. */
  readonly range?: Duration;
  /** The selector's modifiers, such as `offset 1h` or `@ end()`. */
  readonly modifiers?: string;
  /** The step of the subquery that contains the selector. */
  readonly subqueryStep?: Duration;
  /**
   * The offsets and steps that shift the times at which the series is read, including those of
   * outer subqueries.
   */
  readonly shifts?: readonly Duration[];
}

/**
 * A duration in milliseconds, or a placeholder for `$__rate_interval`, `$__range` or an unknown
 * value.
 */
export type Duration = number | keyof typeof variableDurations;

/** The uses of all selectors in an expression, or the reason it cannot be parsed. */
export type Analysis = { readonly uses: readonly Use[] } | { readonly problem: string };

/**
 * Finds how an expression uses each of its selectors, in the order they appear.
 *
 * @param expression - PromQL, which may contain Grafana variables. A variable that is a whole
 *   parameter, or an operand next to series, counts as a number. Elsewhere it can be any metric
 *   name.
 */
export function analyzeExpression(expression: string, timing?: Timing): Analysis {
  return analysisOf(parseExpression(expression), timing);
}

/** Does what {@link analyzeExpression} does, for a text that is parsed already. */
export function analysisOf(parsed: ReturnType<typeof parseExpression>, timing?: Timing): Analysis {
  if ("problem" in parsed) return parsed;
  const uses = [...parsed.uses.values()];
  return { uses: uses.map((use) => (timing === undefined ? use : { ...use, timing })) };
}

/** The syntax tree of an expression, with the use of each selector by its position in the text. */
export interface ParsedExpression {
  readonly syntax: Syntax;
  readonly uses: ReadonlyMap<number, Use>;
}

/** Does what {@link analyzeExpression} does, and keeps the syntax tree. */
export function parseExpression(
  expression: string,
): ParsedExpression | { readonly problem: string } {
  try {
    const syntax = new Syntax(expression);
    const walk = new Walk(syntax);
    walk.visit(syntax.root, whole({}));
    return { syntax, uses: walk.uses };
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof RuleTextError)
      return { problem: error.message };
    throw error;
  }
}

/** Whether a selector's matchers on `__name__` accept this metric name. */
export function admitsName({ matchers }: Pick<Use, "matchers">, name: string): boolean {
  return matchers.every((each) => each.label !== nameLabel || each.matches(name));
}

/**
 * Returns all metric names that a selector can match; undefined if they cannot be listed, as for
 * `.*`.
 */
export function namesOf(use: Pick<Use, "matchers">): readonly string[] | undefined {
  const listed = use.matchers.find((each) => each.label === nameLabel && each.literals());
  return listed?.literals()?.values.filter((name) => admitsName(use, name));
}

/** The matchers of a selector that require a label other than the name to have certain values. */
export function narrowingMatchers({ matchers }: Pick<Use, "matchers">): readonly LabelMatcher[] {
  return matchers.filter(
    (each) => each.label !== nameLabel && each.operator.startsWith("=") && !each.matches(""),
  );
}

/** The matcher that accepts exactly the values which another one rejects. */
export function negationOf({
  label,
  operator,
  value,
}: Pick<LabelMatcher, "label" | "operator" | "value">): LabelMatcher {
  const opposite = { "=": "!=", "!=": "=", "=~": "!~", "!~": "=~" } as const;
  return new LabelMatcher(label, opposite[operator], value);
}

type Demand = Omit<Use, "text" | "matchers">;

const operators = [
  "sum",
  "min",
  "max",
  "count",
  "avg",
  "stddev",
  "stdvar",
  "quantile",
  "count_values",
  "topk",
  "bottomk",
  "limitk",
  "limit_ratio",
] as const;
const comparisons = new Set(["==", "!=", ">", "<", ">=", "<=", "</", ">/"]);
const scalarFunctions = new Set(["scalar", "time", "pi", "start", "end", "step", "range"]);
/** The PromQL functions that map every input series to one output series, whatever its value. */
const valueFunctions =
  /^(?:abs|ceil|floor|round|exp|ln|log2|log10|sqrt|sgn|deg|rad|clamp_m..|a?(?:sin|cos|tan)h?|timestamp)$/;
const unitMillis = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5, w: 6048e5, y: 31536e6 };

class Walk {
  readonly uses = new Map<number, Use>();
  readonly #syntax: Syntax;

  constructor(syntax: Syntax) {
    this.#syntax = syntax;
  }

  visit(node: SyntaxNode | undefined, outer: Demand): void {
    if (node === undefined) return;
    const [first, second, third] = childrenOf(node);
    const modifiers = this.#syntax.modifiersOf(node);
    const isModified = modifiers !== undefined && /Selector|Subquery/.test(node.name);
    const demand = isModified ? { ...outer, reading: modified(outer.reading, modifiers) } : outer;
    switch (node.name) {
      case "VectorSelector":
        return this.#addUse(node, demand);
      case "MatrixSelector":
        return this.visit(first, {
          ...demand,
          reading: { ...demand.reading, range: durationOf(this.#syntax.textOf(second)) },
        });
      case "SubqueryExpr": {
        // A subquery without a step uses the server's `evaluation_interval`, which is not known
        // here.
        const subqueryStep =
          third === undefined ? "unknown" : durationOf(this.#syntax.textOf(third));
        const { modifiers: all, shifts = [] } = demand.reading;
        const reading = {
          subqueryStep,
          shifts: [...shifts, subqueryStep],
          ...(all !== undefined && { modifiers: all }),
        };
        return this.visit(first, blocked({ ...demand, reading }, "a subquery"));
      }
      case "AggregateExpr":
        return this.#visitAggregation(node, demand);
      case "BinaryExpr":
        return this.#visitBinary(node, demand);
      case "FunctionCall":
        return this.#visitCall(node, demand);
      case "UnaryExpr":
        return this.visit(second, through(demand, ["sum"], "a sign"));
      case "PromQL":
      case "ParenExpr":
        return this.visit(first, demand);
    }
  }

  #visitAggregation(node: SyntaxNode, demand: Demand): void {
    const name = this.#syntax.textOf(node.getChild("AggregateOp")).toLowerCase();
    const modifier = node.getChild("AggregateModifier");
    const groups = this.#groupsOf(modifier, modifier?.getChild("Without") ? "except" : "only");
    const all = childrenOf(node.getChild("FunctionCallBody"));
    this.#visitParameters(all.slice(0, -1), demand);
    const own = operators.find((each) => each === name) ?? "presence";
    const fresh = whole(withoutFunction(demand.reading));
    if (/^(?:top|bottom|limit)/.test(name)) return this.visit(all.at(-1), { ...fresh, merge: own });
    const isValueUsed = own === "count_values" || !["presence", "count"].includes(demand.merge);
    const merge = isValueUsed ? own : "presence";
    const isMergedOn = merge === demand.merge && ["sum", "min", "max", "presence"].includes(merge);
    const labels = isMergedOn ? intersection(demand.labels, groups) : groups;
    const overwrittenLabels = isMergedOn ? demand.overwrittenLabels : [];
    this.visit(all.at(-1), {
      ...fresh,
      merge,
      labels,
      overwrittenLabels: overwrittenLabels.filter(
        (label) => label !== nameLabel && hasLabel(groups, label),
      ),
    });
  }

  #visitBinary(node: SyntaxNode, demand: Demand): void {
    const children = childrenOf(node);
    const left = children[0];
    const right = children.at(-1);
    const operator = this.#syntax.textOf(children[1]).toLowerCase();
    if (left === undefined || right === undefined) return;
    const isNumber = (one: SyntaxNode, other: SyntaxNode): boolean =>
      !/^(?:and|or|unless)$/.test(operator) &&
      (this.#isScalar(one) ||
        (this.#isVariable(one) && !this.#isVariable(other) && !this.#isScalar(other)));
    const isLeftNumber = isNumber(left, right);
    const isRightNumber = isNumber(right, left);
    if (!isLeftNumber && !isRightNumber) return this.#visitJoin(node, operator, demand);
    const number = isLeftNumber ? left : right;
    const isLinear = operator === "*" || (operator === "/" && isRightNumber);
    const isRising = isLinear
      ? Number(this.#syntax.textOf(number)) > 0
      : operator === "+" || (operator === "-" && isRightNumber);
    const merges: Merge[] = isRising ? ["min", "max"] : [];
    const inner =
      comparisons.has(operator) && node.getChild("BoolModifier") === null
        ? blocked(demand, `"${operator}"`)
        : through(demand, isLinear ? [...merges, "sum"] : merges, `"${operator}"`);
    if (isLeftNumber) this.#visitParameters([left], demand);
    else this.visit(left, inner);
    if (isRightNumber) this.#visitParameters([right], demand);
    else this.visit(right, inner);
  }

  #visitJoin(node: SyntaxNode, operator: string, demand: Demand): void {
    const children = childrenOf(node);
    const left = children[0];
    const right = children.at(-1);
    const clause = node.getChild("MatchingModifierClause");
    const matched = this.#groupsOf(clause, clause?.getChild("On") ? "only" : "except");
    const joined = { ...alsoReading(demand, matched), labels: union(demand.labels, matched) };
    const each = blocked(demand, `"${operator}"`);
    if (operator === "and" || operator === "unless") {
      this.visit(left, joined);
      return this.visit(right, { ...whole(demand.reading), merge: "presence", labels: matched });
    }
    if (operator === "or" && demand.merge === "presence") {
      this.visit(left, joined);
      return this.visit(right, joined);
    }
    const copied = this.#syntax.labelsOf(clause?.getChildren("GroupingLabels")[1]);
    const isLinear = (side: string, linear: readonly string[]): boolean =>
      Boolean(clause?.getChild(side)) &&
      linear.includes(operator) &&
      node.getChild("FillModifier") === null &&
      !copied.some((label) => label.includes(variableName));
    const madeLabels = [...(joined.madeLabels ?? []), ...copied];
    const copying = alsoReading({ ...joined, madeLabels }, matched);
    const many = through(overwriting(copying, copied), ["sum"], `"${operator}"`);
    this.visit(left, isLinear("GroupLeft", ["*", "/"]) ? many : each);
    this.visit(right, isLinear("GroupRight", ["*"]) ? many : each);
  }

  #visitCall(node: SyntaxNode, outer: Demand): void {
    const name = this.#syntax.textOf(node.getChild("FunctionIdentifier"));
    const all = childrenOf(node.getChild("FunctionCallBody"));
    const isSecond = /^(?:histogram_quantile|quantile_over_time)$/.test(name);
    const index = name === "vector" ? -1 : name === "histogram_fraction" ? 2 : Number(isSecond);
    const argument = all[index];
    const strings = all.slice(1).filter((each) => each.name === "StringLiteral");
    const isRead = name === "timestamp" || isRange(argument);
    const reading = isRead ? { ...outer.reading, function: name } : outer.reading;
    const labels = strings.map((each) => this.#syntax.valueOf(each));
    this.#visitParameters(all.slice(0, Math.max(0, index)), outer);
    const demand = demandOfCall(name, labels, isRange(argument), { ...outer, reading });
    this.visit(argument, demand);
    this.#visitParameters(all.slice(index + 1), outer);
    // With one argument, `info()` implicitly reads `target_info`, and chooses the labels to join on
    // itself.
    if (name === "info" && all.length === 1) {
      const matchers = [new LabelMatcher(nameLabel, "=", "target_info")];
      this.uses.set(node.from, { ...demand, text: "target_info", matchers });
    }
  }

  #visitParameters(nodes: readonly SyntaxNode[], { reading }: Demand): void {
    for (const node of nodes)
      if (!this.#isVariable(node)) this.visit(node, whole(withoutFunction(reading)));
  }

  #addUse(node: SyntaxNode, demand: Demand): void {
    const syntax = this.#syntax;
    const matchers: LabelMatcher[] = [];
    const named: string[] = [];
    const chosen: string[] = [];
    const identifier = node.getChild("Identifier");
    const addName = (name: string): void => {
      matchers.push(nameMatcher(name));
      if (isVariable(name)) named.push(nameLabel);
    };
    if (identifier !== null) addName(syntax.textOf(identifier));
    for (const each of childrenOf(node.getChild("LabelMatchers"))) {
      const [first, operator, last] = childrenOf(each);
      const label = syntax.valueOf(first);
      const value = syntax.textOf(last);
      if (each.name === "QuotedLabelName") addName(syntax.valueOf(each));
      else if (label === nameLabel && syntax.textOf(operator) === "=")
        addName(syntax.valueOf(last));
      else {
        const isAny = syntax.textOf(operator) === "=~" && value.slice(1, -1) === ".*";
        if (label === nameLabel ? hasVariable(value) : !isAny) named.push(label);
        if (hasVariable(value)) chosen.push(label);
        if (label === nameLabel && hasVariable(value) && syntax.textOf(operator) === "=~")
          matchers.push(...namePattern(syntax.valueOf(last)));
        else if (!isVariable(label) && !hasVariable(value))
          matchers.push(...(parseSelector(`{${syntax.textOf(each)}}`).alternatives[0] ?? []));
      }
    }
    const isOneName = identifier !== null || namesOf({ matchers })?.length === 1;
    const losesName = demand.reading.range !== undefined && !isOneName;
    const { overwrittenLabels } = losesName ? overwriting(demand, [nameLabel]) : demand;
    const shown = intersection(demand.labels, this.#shownOf(node));
    const bound = union(difference(demand.labels, shown), only(chosen));
    this.uses.set(node.from, {
      ...alsoReading(demand, only(named)),
      ...(!named.some(isVariable) && { folding: { shown, bound } }),
      text: syntax.textOf(node).replaceAll(variableName, "$…").replace(/\s+/g, " "),
      matchers,
      labels: named.some(isVariable) ? except([]) : union(demand.labels, only(named)),
      overwrittenLabels: overwrittenLabels.filter((label) => label !== nameLabel || !isOneName),
    });
  }

  /** The labels of a selector that reach the result, with each value's line computed by itself. */
  #shownOf(selector: SyntaxNode): LabelSet {
    let shown = except([]);
    for (let node = selector.parent; node !== null; node = node.parent) {
      if (node.name === "AggregateExpr") {
        const name = this.#syntax.textOf(node.getChild("AggregateOp"));
        const modifier = node.getChild("AggregateModifier");
        const groups = this.#groupsOf(modifier, modifier?.getChild("Without") ? "except" : "only");
        const isRanking = /^(?:top|bottom)k$/i.test(name) && node.parent?.name === "PromQL";
        if (!isRanking) shown = intersection(shown, groups);
      } else if (node.name === "FunctionCall") {
        const name = this.#syntax.textOf(node.getChild("FunctionIdentifier"));
        if (/^(?:label_|absent|scalar|info)/.test(name)) return only([]);
      } else if (node.name === "BinaryExpr" && !this.#isPlainArithmetic(node)) return only([]);
    }
    return shown;
  }

  /** Whether an operation computes with numbers and one metric, so its sides are folded alike. */
  #isPlainArithmetic(node: SyntaxNode): boolean {
    const operator = this.#syntax.textOf(childrenOf(node)[1]);
    if (!/^[-+*/]$/.test(operator) || node.getChild("MatchingModifierClause") !== null)
      return false;
    const stems = new Set<string>();
    const collect = (each: SyntaxNode): void => {
      if (each.name !== "VectorSelector") return childrenOf(each).forEach(collect);
      const name = this.#syntax.textOf(each.getChild("Identifier") ?? each);
      if (!this.#isScalar(each)) stems.add(name.replace(/_(?:bucket|sum|count)$/, ""));
    };
    collect(node);
    return stems.size === 1;
  }

  #groupsOf(modifier: SyntaxNode | null, kind: LabelSet["kind"]): LabelSet {
    const labels = this.#syntax.labelsOf(modifier?.getChild("GroupingLabels"));
    if (kind === "except") return except(labels);
    return labels.some(isVariable) ? except([]) : only(labels);
  }

  #isScalar(node: SyntaxNode | undefined): boolean {
    const children = childrenOf(node);
    switch (node?.name) {
      case "ParenExpr":
      case "UnaryExpr":
        return this.#isScalar(children.at(-1));
      case "BinaryExpr":
        return [children.at(-1), children[0]].every((each) => this.#isScalar(each));
      case "FunctionCall":
        return scalarFunctions.has(this.#syntax.textOf(children[0]));
      case "VectorSelector":
        return this.#syntax.textOf(node) === numberName;
      default:
        return node?.name === "NumberDurationLiteral";
    }
  }

  #isVariable(node: SyntaxNode | undefined): boolean {
    if (node?.name === "ParenExpr") return this.#isVariable(childrenOf(node)[0]);
    const text = node?.name === "VectorSelector" ? this.#syntax.textOf(node) : "";
    return text === variableName || text === numberName;
  }
}

/**
 * Returns what a function call needs from its series argument. @param labels - The call's string
 * arguments.
 */
function demandOfCall(
  name: string,
  labels: readonly string[],
  isOfRange: boolean,
  demand: Demand,
): Demand {
  if (name.startsWith("absent"))
    return { ...whole(demand.reading), merge: "presence", labels: only([]) };
  // Pass the demand on unchanged: `replacement.ts` decides later whether a range function survives
  // the merge.
  if (isOfRange || name === "sort" || name === "sort_desc") return demand;
  if (name === "label_replace" || name === "label_join") {
    const [made = ""] = labels;
    const sources = name === "label_join" ? labels.slice(2) : labels.slice(2, 3);
    if ([made, ...sources].some(isVariable)) return blocked(demand, `${name}()`);
    const needed = hasLabel(demand.labels, made) ? sources.filter(Boolean) : [];
    const madeLabels = [...(demand.madeLabels ?? []), made].filter(
      (each) => !sources.includes(each),
    );
    return overwriting({ ...demand, labels: union(demand.labels, only(needed)), madeLabels }, [
      made,
    ]);
  }
  if (name === "histogram_count" || name === "histogram_sum")
    return through(demand, ["sum"], `${name}()`);
  return valueFunctions.test(name)
    ? through(demand, [], `${name}()`)
    : blocked(demand, `${name}()`);
}

/** Returns the strictest demand: no series may be merged, and every label is needed. */
function whole(reading: Reading): Demand {
  return { merge: "none", labels: except([]), reading, obstacle: undefined, overwrittenLabels: [] };
}

function blocked({ reading, merge, obstacle }: Demand, name: string): Demand {
  return { ...whole(reading), obstacle: merge === "none" ? obstacle : name };
}

/**
 * Passes a demand through an operation that changes each value and removes the metric name.
 *
 * @param merges - The merges that give the same result before and after the operation.
 */
function through(demand: Demand, merges: readonly Merge[], name: string): Demand {
  const isKept = ["presence", "count", ...merges].includes(demand.merge);
  return isKept ? overwriting(demand, [nameLabel]) : blocked(demand, name);
}

/** A label that is read before it is written is one that the series have. */
function alsoReading(demand: Demand, labels: LabelSet): Demand {
  const madeLabels = demand.madeLabels?.filter((label) => !hasLabel(labels, label));
  return { ...demand, ...(madeLabels && { madeLabels }) };
}

function overwriting(demand: Demand, labels: readonly string[]): Demand {
  return { ...demand, overwrittenLabels: [...new Set([...demand.overwrittenLabels, ...labels])] };
}

function modified(reading: Reading, modifiers: string): Reading {
  const own = [...modifiers.matchAll(/(?:offset[\s+-]*|@\s*(?=\d))([^\s@]+)/gi)];
  if (own.length === 0) return { ...reading, modifiers };
  const shifts = [...(reading.shifts ?? []), ...own.map(([, text = ""]) => durationOf(text))];
  return { ...reading, modifiers, shifts };
}

/** Parses a PromQL duration, or the placeholder of a Grafana variable. */
export function durationOf(text: string): Duration {
  if (text === variableDurations.rateInterval) return "rateInterval";
  if (text === variableDurations.dashboardRange) return "dashboardRange";
  if (/^[\d.]+$/.test(text)) return Number(text) * 1000;
  if (text === variableDurations.unknown || !/^(?:\d+(?:ms|[smhdwy]))+$/.test(text))
    return "unknown";
  const units = new Map(Object.entries(unitMillis));
  return [...text.matchAll(/(\d+)(\D+)/g)].reduce(
    (sum, [, count, unit = ""]) => sum + Number(count) * (units.get(unit) ?? 0),
    0,
  );
}

function withoutFunction(reading: Reading): Reading {
  return { ...reading, function: undefined };
}

function isRange(node: SyntaxNode | undefined): boolean {
  if (node?.name === "ParenExpr") return isRange(childrenOf(node)[0]);
  return node?.name === "MatrixSelector" || node?.name === "SubqueryExpr";
}

function isVariable(text: string): boolean {
  return text.includes(variableName) || hasVariable(text);
}

function nameMatcher(name: string): LabelMatcher {
  return isVariable(name)
    ? new LabelMatcher(nameLabel, "=~", patternOfName(name))
    : new LabelMatcher(nameLabel, "=", name);
}

/**
 * The matcher for a regular expression on names in which variables stand for anything; none if it
 * is invalid.
 */
function namePattern(pattern: string): readonly LabelMatcher[] {
  try {
    return [new LabelMatcher(nameLabel, "=~", withWildcards(pattern))];
  } catch {
    return [];
  }
}
