import type { Prediction } from "@quorate/planner";
import { type Cadence, whyTooLate } from "@quorate/rule-tools";
import type { Metric } from "@quorate/rules";
import type { SeriesSummary } from "./collect-series.ts";

/** Finds when the samples come of the metrics and jobs that rules aggregate. */
export class AggregatedInputs {
  readonly #latenessMillis: number;
  /** By name and job: the shortest lateness of their rules. */
  readonly #lateness = new Map<string, Map<string, number>>();

  /** @param latenessMillis - The aggregator's. */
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

  /** The warnings are of samples that would miss their windows. */
  async finish(summary: SeriesSummary): Promise<{
    readonly cadences: ReadonlyMap<string, readonly Cadence[]>;
    readonly warnings: readonly string[];
  }> {
    const cadences = new Map<string, readonly Cadence[]>();
    const warnings: string[] = [];
    for (const [name, all] of await summary.cadencesOf(this.#lateness.keys())) {
      const jobs = this.#lateness.get(name);
      const own = all.filter(({ job }) => jobs?.has(job));
      const [why] = own.flatMap(
        (each) => whyTooLate({ cadences: [each], latenessMillis: jobs?.get(each.job) ?? 0 }) ?? [],
      );
      cadences.set(name, own);
      if (why !== undefined) warnings.push(`${name} ${why}.`);
    }
    return { cadences, warnings };
  }
}
