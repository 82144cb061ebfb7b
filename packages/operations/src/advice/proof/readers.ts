/** The distinct expressions among the readers, and the metrics that each reads. */
import {
  analyzeExpression,
  mentions,
  NameIndex,
  namesOf,
  type PlacedExpression,
  Policy,
  type Use,
  waiverOfWhole,
  waiverTexts,
  wordsOf,
} from "@quorate/rule-tools";
import { expressionSource } from "../../text/expression-source.ts";

/** Why a reader of a native histogram's other names is not run. */
export const renamed = "the servers have different names for a native histogram that it reads";

/** An expression, with all dashboards and rules that have it. */
export interface Reader {
  readonly expression: PlacedExpression;
  readonly places: string[];
  /** The selectors that may prevent a rule; undefined if the expression cannot be parsed. */
  readonly uses: readonly Use[] | undefined;
  /** Why it is not run. Without a metric's name, a query may read a whole server. */
  readonly reason: string | undefined;
  /** The known metrics that it reads, unless it may prevent no rule. */
  readonly metrics: ReadonlySet<string>;
  /** The selectors that need values, and prevent no rule because they name no metric. */
  readonly nameless: readonly string[];
}

/**
 * @param names - All metrics that are known.
 * @param rewrite - Gives the form of an expression that is analyzed. If it differs, none is run.
 */
export function readersOf(
  expressions: readonly PlacedExpression[],
  names: readonly string[],
  rewrite = (expression: PlacedExpression): PlacedExpression => expression,
): readonly Reader[] {
  const policy = new Policy(expressions);
  const index = NameIndex.ofNames(names);
  const all = new Map<string, Reader>();
  for (const expression of expressions) {
    const { text, timing, rule, place } = expression;
    const key = JSON.stringify([text, timing, rule, waiverOfWhole(expression)]);
    let reader = all.get(key);
    if (reader === undefined) {
      reader = readerOf(rewrite(expression), policy, names, index);
      if (reader.expression.text !== text) reader = { ...reader, reason: reader.reason ?? renamed };
    }
    reader.places.push(`${place} (${expressionSource(expression)})`.trim());
    all.set(key, reader);
  }
  return [...all.values()];
}

function readerOf(
  expression: PlacedExpression,
  policy: Policy,
  names: readonly string[],
  index: NameIndex<string>,
): Reader {
  const waiver = waiverOfWhole(expression);
  const reader = { expression, places: [], nameless: [] };
  if (waiver !== undefined)
    return { ...reader, uses: [], reason: waiverTexts[waiver], metrics: new Set() };
  const analysis = expression.isFragment ? undefined : analyzeExpression(expression.text);
  if (analysis === undefined || "problem" in analysis) {
    const words = wordsOf(expression.text);
    const metrics = new Set(names.filter((name) => mentions(words, name)));
    const reason = expression.isFragment ? "its file cannot be read" : undefined;
    return { ...reader, uses: undefined, reason, metrics };
  }
  const uses = analysis.uses.filter((use) => policy.waiverOf(expression, use) === undefined);
  const metrics = uses.flatMap((use) => namesOf(use) ?? index.meeting(use));
  const reason = uses.length < analysis.uses.length ? waiverTexts.nameless : undefined;
  const nameless = analysis.uses
    .filter((use) => !uses.includes(use) && use.merge !== "presence")
    .map(({ text }) => text);
  return { ...reader, uses, reason, metrics: new Set(metrics), nameless };
}
