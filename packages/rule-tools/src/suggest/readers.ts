import type { DelayCheck } from "../delay/delay-check.ts";
import type { PlacedExpression } from "../expressions/find-expressions.ts";
import { NameIndex } from "../expressions/name-index.ts";
import { isExempt, Policy, type Waiver, waiverOfWhole } from "../expressions/policy.ts";
import { type Analysis, analyzeExpression, type Use } from "../expressions/uses.ts";
import { mentions, wordsOf } from "../expressions/words.ts";
import type { FamilyTypes } from "../family-types.ts";
import { storedNamesOf } from "../stored-names.ts";
import { familiesOf } from "./families.ts";
import type { SeriesTable } from "./series-table.ts";

/** One selector in a dashboard, alert or query, which reads some metrics. */
export interface Reader {
  readonly use: Use;
  /** The title, file and line of the expression, for messages. */
  readonly place: string;
  readonly expression: PlacedExpression;
  /** Why the selector may not prevent a rule; absent if it may. */
  readonly waiver?: Waiver | undefined;
}

/** An expression that could not be parsed as PromQL. */
export interface UnreadableExpression {
  readonly place: string;
  readonly text: string;
  readonly problem: string;
  readonly isLoggedOnce?: boolean;
}

/** An index from metric names to the expressions that read them. */
export class Readers {
  /** The expressions that were given. */
  readonly expressions: readonly PlacedExpression[];
  readonly unreadable: readonly UnreadableExpression[];
  /** The number of distinct expressions that could be parsed. */
  readonly count: number;
  /** Judges the alerts and recording rules among the expressions. */
  readonly delayCheck: DelayCheck;
  /** The selectors of all distinct expressions, with and without a waiver. */
  readonly all: Reader[] = [];
  /** All texts that cannot be parsed, with and without a waiver. */
  readonly unparsed: PlacedExpression[] = [];
  readonly #copies = new Map<PlacedExpression, readonly PlacedExpression[]>();
  readonly #byName = new NameIndex<Reader>();
  /** What cannot be parsed, and may prevent a rule for the metrics among its words. */
  readonly #unparsed: { readonly place: string; readonly words: ReadonlySet<string> }[] = [];

  constructor(expressions: readonly PlacedExpression[]) {
    this.expressions = expressions;
    const policy = new Policy(expressions);
    const analyses = new Map<string, Analysis>();
    const seen = new Map<string, PlacedExpression[]>();
    const unreadable = new Map<string, UnreadableExpression>();
    for (const expression of expressions) {
      const { text, timing, rule, isFragment } = expression;
      const waiver = waiverOfWhole(expression);
      const key = JSON.stringify([text, timing]);
      const seenKey = `${waiver} ${rule?.kind} ${key}`;
      const place = placeOf(expression);
      if (waiver === "scraper" && rule?.kind === "record")
        this.#keepRecorded(rule.name, expression);
      const copies = seen.getOrInsert(seenKey, []);
      if (copies.push(expression) > 1) continue;
      this.#copies.set(expression, copies);
      const known = analyses.get(key);
      const analysis = isFragment ? undefined : (known ?? analyzeExpression(text, timing));
      if (analysis !== undefined) analyses.set(key, analysis);
      if (analysis === undefined || "problem" in analysis) {
        this.unparsed.push(expression);
        if (waiver === undefined) this.#unparsed.push({ place, words: wordsOf(text) });
        if (analysis && !isExempt(expression) && !unreadable.has(key))
          unreadable.set(key, { place, text, ...analysis, ...(waiver && { isLoggedOnce: true }) });
        continue;
      }
      for (const use of analysis.uses)
        this.#add({ use, place, expression, waiver: policy.waiverOf(expression, use) });
    }
    this.unreadable = [...unreadable.values()];
    this.delayCheck = policy.delayCheck;
    this.count = [...analyses.values()].filter((each) => "uses" in each).length;
  }

  /**
   * Returns the selectors that accept a metric name and may prevent a rule. Their other matchers
   * are not applied.
   */
  of(name: string): readonly Reader[] {
    return this.#byName.admitting(name).filter(({ waiver }) => waiver === undefined);
  }

  /** Returns the selectors that accept a metric name, but may not prevent a rule. */
  waivedOf(name: string): readonly Reader[] {
    return this.#byName.admitting(name).filter(({ waiver }) => waiver !== undefined);
  }

  /**
   * Returns the places of what cannot be read and mentions a metric. They protect it from every
   * rule.
   */
  mentioning(name: string): readonly string[] {
    return this.#unparsed.flatMap(({ place, words }) => (mentions(words, name) ? place : []));
  }

  /** Returns an expression and all equal ones in other places, for which it stands here. */
  copiesOf(expression: PlacedExpression): readonly PlacedExpression[] {
    return this.#copies.get(expression) ?? [expression];
  }

  /** Lets whoever reads a native histogram under a store's name for it keep that as it is. */
  addStoredNames(table: SeriesTable, types: FamilyTypes): void {
    for (const { name, role } of familiesOf(table, types)) {
      if (role !== "native-histogram" && role !== "gauge-histogram") continue;
      const own = new Set(this.#byName.admitting(name).map(({ expression }) => expression));
      const others = storedNamesOf(name).filter((each) => !table.metrics.has(each));
      const renamed = new Set([
        ...others
          .flatMap((each) => this.#byName.admitting(each))
          .map(({ expression }) => expression),
        ...this.unparsed.filter(({ text }) => others.some((each) => mentions(wordsOf(text), each))),
      ]);
      const analysis = analyzeExpression(`{__name__=${JSON.stringify(name)}}`);
      for (const expression of renamed.difference(own)) {
        const reader = {
          place: placeOf(expression),
          expression,
          waiver: waiverOfWhole(expression),
        };
        for (const use of "uses" in analysis ? analysis.uses : []) this.#add({ ...reader, use });
      }
    }
  }

  /** What the scraper records is sent as it is, because the receiver may lose its inputs. */
  #keepRecorded(name: string, rule: PlacedExpression): void {
    const expression = { ...rule, text: `{__name__=${JSON.stringify(name)}}` };
    const analysis = analyzeExpression(expression.text);
    for (const use of "uses" in analysis ? analysis.uses : [])
      this.#add({ use, place: placeOf(rule), expression });
  }

  #add(reader: Reader): void {
    this.all.push(reader);
    this.#byName.add(reader.use, reader);
  }
}

/** The title, file and line of an expression, for messages. */
export function placeOf({ file, line, place: title }: PlacedExpression): string {
  const source = line > 0 ? `${file}:${line}` : file;
  return title === "" ? source : `${title} (${source})`;
}
