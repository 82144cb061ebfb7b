/**
 * Returns the type that a metric's name proves. Names that end in `_total` or `_bucket` are
 * counters. Many gauges end in `_sum` or `_count`, so those are counters only as parts of a
 * histogram or summary.
 *
 * @param isHistogramOrSummary - Asked about `x` for the names `x_sum` and `x_count`.
 * @returns Undefined if the name proves nothing.
 */
export function typeOfName(
  name: string,
  isHistogramOrSummary?: (family: string) => boolean,
): "counter" | undefined {
  if (name.endsWith("_total") || name.endsWith("_bucket")) return "counter";
  if (!name.endsWith("_sum") && !name.endsWith("_count")) return undefined;
  return isHistogramOrSummary?.(name.slice(0, name.lastIndexOf("_"))) ? "counter" : undefined;
}
