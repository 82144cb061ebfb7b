/**
 * Why a rule makes no result of a series that it matches.
 *
 * - `unknown_type`: nothing says whether the series is a counter or a gauge, and their sums differ.
 * - `quantile`: it is a quantile of a summary, and a sum of quantiles means nothing.
 * - `unfit_histogram`: it is a native histogram, for which the output is not defined.
 * - `series_limit`: the aggregator has no room to track it.
 * - `late`: it is a gauge whose samples come after their result has been sent.
 *
 * Only the aggregator knows the last two.
 */
export const passCauses = [
  "unknown_type",
  "quantile",
  "unfit_histogram",
  "series_limit",
  "late",
] as const;

/** One of {@link passCauses}. */
export type PassCause = (typeof passCauses)[number];

/** A rule that matches a series, but leaves it alone. */
export interface PassedDespite {
  /** The name of the aggregation rule. */
  readonly rule: string;
  readonly cause: PassCause;
}
