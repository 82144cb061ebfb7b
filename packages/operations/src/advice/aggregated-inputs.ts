import type { Prediction } from "@quorate/planner";
import { type Cadence, whyTooLate } from "@quorate/rule-tools";
import type { Metric } from "@quorate/rules";
import type { SeriesSummary } from "../series/stream-series.ts";
import type { DryRunWarning } from "./warning.ts";

/** Tracks the metrics and jobs that rules aggregate, to check that their samples arrive in time. */
export class AggregatedInputs {
  readonly #latenessMillis: number;
  /** The shortest lateness among the rules of an input, in milliseconds, by metric name and job. */
  readonly #lateness = new Map<string, Map<string, number>>();

  /** @param latenessMillis - The aggregator's own lateness, which a rule may extend. */
  constructor(latenessMillis: number) {
    this.#latenessMillis = latenessMillis;
  }

  add({ name, labels }: Metric, { results }: Prediction): void {
    if (results.length === 0) return;
    const job = labels.find((label) => label.name === "job")?.value ?? "";
    const jobs = this.#lateness.get(name) ?? new Map<string, number>();
    const own = results.map(({ meaning }) => this.#latenessMillis + meaning.delayMillis);
    this.#lateness.set(name, jobs.set(job, Math.min(jobs.get(job) ?? Infinity, ...own)));
  }

  /**
   * Measures the scrapes of the inputs, and warns of samples that would arrive after their window
   * closes.
   */
  async finish(summary: SeriesSummary): Promise<{
    readonly cadences: ReadonlyMap<string, readonly Cadence[]>;
    readonly warnings: readonly DryRunWarning[];
  }> {
    const cadences = new Map<string, readonly Cadence[]>();
    const warnings: DryRunWarning[] = [];
    for (const [name, all] of await summary.cadencesOf(this.#lateness.keys())) {
      const jobs = this.#lateness.get(name);
      const own = all.filter(({ job }) => jobs?.has(job));
      const [why] = own.flatMap(
        (each) => whyTooLate({ cadences: [each], latenessMillis: jobs?.get(each.job) ?? 0 }) ?? [],
      );
      cadences.set(name, own);
      if (why !== undefined)
        warnings.push({ kind: "late-samples", metric: name, message: `${name} ${why}.` });
    }
    return { cadences, warnings };
  }
}
