/** A result of a dry run that is probably not what the author of the rules meant. */
export interface DryRunWarning {
  /**
   * - `sums-replicas`: a rule adds up the series of both scrapers of an HA pair.
   * - `sums-quantiles`: a rule adds up the quantiles of a summary.
   * - `late-samples`: samples would arrive after their window has closed.
   * - `no-expressions`: some of the given files have no PromQL in a known form, or a server's
   *   rules were not read.
   */
  readonly kind: "sums-replicas" | "sums-quantiles" | "late-samples" | "no-expressions";
  readonly message: string;
  /** The name of the rule concerned. */
  readonly rule?: string;
  /** The name of the input metric concerned. */
  readonly metric?: string;
}
