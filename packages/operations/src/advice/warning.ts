import type { PassCause } from "@quorate/planner";

/** A result of a dry run that is probably not what the author of the rules meant. */
export interface DryRunWarning {
  /**
   * - `passes-through`: a rule matches series, but makes no result of them.
   * - `sums-replicas`: a rule adds up series that differ in the label `replica`.
   * - `sums-quantiles`: a rule adds up the quantiles of a summary under a new name.
   * - `late-samples`: samples would arrive after their window has closed.
   * - `no-expressions`: some of the given files have no PromQL in a known form, or a server's
   *   rules were not read.
   */
  readonly kind:
    | "passes-through"
    | "sums-replicas"
    | "sums-quantiles"
    | "late-samples"
    | "no-expressions";
  readonly message: string;
  /** The name of the rule concerned. */
  readonly rule?: string;
  /** The name of the input metric concerned. */
  readonly metric?: string;
  /** Why series pass through, and how many. */
  readonly cause?: PassCause;
  readonly series?: number;
}
