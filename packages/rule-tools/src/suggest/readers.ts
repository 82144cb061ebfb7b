import { DelayCheck } from "../delay/delay-check.ts";
import type { PlacedExpression } from "../expressions/find-expressions.ts";
import { admitsName, analyzeExpression, namesOf, type Use } from "../expressions/uses.ts";

/** One selector in a dashboard, alert or query, which reads some metrics. */
export interface Reader {
  readonly use: Use;
  /** The title, file and line of the expression, for messages. */
  readonly place: string;
  readonly expression: PlacedExpression;
}

/** An expression that could not be parsed as PromQL. */
export interface UnreadableExpression {
  readonly place: string;
  readonly text: string;
  readonly problem: string;
}

/** An index from metric names to the expressions that read them. */
export class Readers {
  readonly unreadable: readonly UnreadableExpression[];
  /** The number of distinct expressions that could be parsed. */
  readonly count: number;
  /** Judges the alerts and recording rules among the expressions. */
  readonly delayCheck: DelayCheck;
  /** The selectors of all distinct expressions. */
  readonly all: Reader[] = [];
  readonly #byName = new Map<string, Reader[]>();
  readonly #others: Reader[] = [];

  constructor(expressions: readonly PlacedExpression[]) {
    const texts = new Set<string>();
    const unreadable: UnreadableExpression[] = [];
    for (const expression of expressions) {
      const { text, timing } = expression;
      const key = JSON.stringify([text, timing]);
      if (texts.has(key)) continue;
      texts.add(key);
      const place = placeOf(expression);
      const analysis = analyzeExpression(text, timing);
      if ("problem" in analysis) unreadable.push({ place, text, problem: analysis.problem });
      else for (const use of analysis.uses) this.#add({ use, place, expression });
    }
    this.unreadable = unreadable;
    this.delayCheck = new DelayCheck(expressions);
    this.count = texts.size - unreadable.length;
  }

  /**
   * Returns the selectors that accept a metric name. Other matchers are ignored, as a matching series
   * may appear.
   */
  of(name: string): readonly Reader[] {
    const others = this.#others.filter(({ use }) => admitsName(use, name));
    return [...(this.#byName.get(name) ?? []), ...others];
  }

  #add(reader: Reader): void {
    this.all.push(reader);
    const names = namesOf(reader.use);
    if (names === undefined) this.#others.push(reader);
    for (const name of names ?? []) {
      const known = this.#byName.get(name);
      if (known === undefined) this.#byName.set(name, [reader]);
      else known.push(reader);
    }
  }
}

/** The title, file and line of an expression, for messages. */
export function placeOf({ file, line, place: title }: PlacedExpression): string {
  const source = line > 0 ? `${file}:${line}` : file;
  return title === "" ? source : `${title} (${source})`;
}
