/**
 * Knows a native histogram `x` at a store that keeps it as `x_bucket`, `x_count` and `x_sum`, as
 * VictoriaMetrics does. Its readers there use those names, which the scraper does not have.
 */
import { type Allowance, type PlacedExpression, storedNamesOf } from "@quorate/rule-tools";
import type { Census, Servers } from "./census.ts";
import { readersOf } from "./readers.ts";
import { hasHistograms } from "./server-differences.ts";

/** The histograms that the store may keep under other names. */
export interface NativeNames {
  /** The census in which each of them is one metric again. */
  readonly census: Census;
  /** The histogram for each of the other names. */
  readonly histograms: ReadonlyMap<string, string>;
}

/** Looks among the metrics that the store lacks, if it has such a name or a reader uses one. */
export async function nativeNamesOf(
  servers: Servers,
  given: Census,
  expressions: readonly PlacedExpression[],
  range: Allowance,
): Promise<NativeNames> {
  const partsOf = (name: string): readonly string[] =>
    storedNamesOf(name).filter((part) => !given.get(part)?.raw);
  const missing = [...given.keys()].filter((name) => given.get(name)?.aggregated === 0);
  const readers = missing.length === 0 ? [] : readersOf(expressions, missing.flatMap(partsOf));
  const read = new Set(readers.flatMap(({ metrics }) => [...metrics]));
  const census = new Map(given);
  const histograms = new Map<string, string>();
  for (const name of missing) {
    const parts = partsOf(name);
    if (!parts.some((part) => given.has(part) || read.has(part))) continue;
    if (!(await hasHistograms(name, servers, range))) continue;
    for (const part of parts) {
      histograms.set(part, name);
      census.delete(part);
    }
    const storedAs = `${name}_count`;
    const aggregated = given.get(storedAs)?.aggregated ?? 0;
    if (aggregated > 0 && parts.includes(storedAs))
      census.set(name, { raw: given.get(name)?.raw ?? 0, aggregated, storedAs });
  }
  return { census, histograms };
}

/**
 * Writes each histogram's own name in place of the store's. The result is good for the analysis of
 * labels and ranges, and not for running.
 */
export function withNativeNames(
  expression: PlacedExpression,
  { histograms }: Pick<NativeNames, "histograms">,
): PlacedExpression {
  const text = expression.text.replace(/[\w:.]+/g, (word) => histograms.get(word) ?? word);
  return { ...expression, text };
}
