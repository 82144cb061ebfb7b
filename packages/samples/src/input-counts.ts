/**
 * The reasons for which part of an accepted request can be skipped:
 *
 * - `invalid-labels`: the series has no name, a duplicate label, or text that is not UTF-8.
 * - `native-histogram`: a native histogram has an unknown schema, or is inconsistent.
 * - `invalid-line`: a line is not valid StatsD.
 * - `gauge-change`: a relative StatsD gauge such as `temperature:+2|g`. Only `readInput` skips
 *   these.
 * - `set`: a StatsD set such as `users:765|s`. Only `readInput` skips these.
 * - `event`: a DogStatsD event or service check.
 * - `rejected`: the sample is well-formed, but the program that read it rejects it.
 */
export type SkipReason =
  | "invalid-labels"
  | "native-histogram"
  | "invalid-line"
  | "gauge-change"
  | "set"
  | "event"
  | "rejected";

/** Summarises the samples of a request that were skipped for one reason. */
export interface Skipped {
  readonly reason: SkipReason;
  /** The number of skipped samples, histograms or StatsD lines. */
  readonly count: number;
  /** The error message for the first skipped item: what is wrong, and what was expected. */
  readonly example: string;
}

/** The numbers of samples, histograms and exemplars read from one request, and what was skipped. */
export interface InputCounts {
  readonly samples: number;
  readonly histograms: number;
  readonly exemplars: number;
  readonly skipped: readonly Skipped[];
}
