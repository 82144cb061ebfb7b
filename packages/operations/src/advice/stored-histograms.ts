/**
 * Checks the readers of a native histogram `x` at a store that keeps it as `x_bucket`, `x_count`
 * and `x_sum`, as VictoriaMetrics does. The series that are read have none of these names.
 */
import type { Prediction, SeriesType } from "@quorate/planner";
import {
  ExpressionCheck,
  type ExpressionReport,
  type PlacedExpression,
  storedNamesOf,
} from "@quorate/rule-tools";
import type { Metric } from "@quorate/rules";
import { withNativeNames } from "./proof/native-names.ts";

type CheckOptions = ConstructorParameters<typeof ExpressionCheck>[1];
type Findings = Parameters<ExpressionCheck["report"]>[0];

/** Judges those readers as if they used the histogram's own name. */
export class StoredHistograms {
  readonly #names = new Set<string>();
  /** The series of native histograms on which a rule acts, before or after the change. */
  readonly #matched: (readonly [Metric, Prediction, Prediction])[] = [];

  add(metric: Metric, type: SeriesType | undefined, before: Prediction, after: Prediction): void {
    if (!this.#names.has(metric.name)) this.#names.add(Buffer.from(metric.name).toString());
    const isMatched = [before, after].some((each) => !each.isPassedOn || each.results.length > 0);
    if (type?.endsWith("-histogram") && isMatched) this.#matched.push([metric, before, after]);
  }

  /** The readers that the change breaks, with their own texts. */
  broken(
    expressions: readonly PlacedExpression[],
    options: CheckOptions,
    findings: Findings,
  ): ExpressionReport["broken"] {
    const histograms = new Map<string, string>();
    for (const name of new Set(this.#matched.map(([{ name }]) => name)))
      for (const part of storedNamesOf(name))
        if (!this.#names.has(part)) histograms.set(part, name);
    if (histograms.size === 0) return [];
    const renamed = expressions.flatMap((each) => {
      const next = withNativeNames(each, { histograms });
      return next.text === each.text ? [] : { next, given: each };
    });
    const check = new ExpressionCheck(
      renamed.map(({ next }) => next),
      options,
    );
    for (const each of this.#matched) check.add(...each);
    const own = new Set(histograms.values());
    // The other selectors of these readers have been judged by their real series.
    const predict: Findings["predict"] = (metric, readAs) =>
      own.has(metric.name) ? findings.predict(metric, readAs) : [unchanged, unchanged];
    const reasons = new Map(
      check.report({ ...findings, predict }).broken.map((each) => [keyOf(each), each.reasons]),
    );
    return renamed.flatMap(({ next, given }) => {
      const found = reasons.get(keyOf(next))?.map((reason) => `${reason} (${remark})`);
      return found === undefined ? [] : { ...given, reasons: found };
    });
  }
}

const remark = "a store may keep a native histogram as _bucket, _count and _sum";
const unchanged = { isPassedOn: true, results: [] };

function keyOf({ file, line, place, text }: PlacedExpression): string {
  return JSON.stringify([file, line, place, text]);
}
