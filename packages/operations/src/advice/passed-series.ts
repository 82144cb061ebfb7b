import type { PassCause, Prediction } from "@quorate/planner";
import type { Metric } from "@quorate/rules";
import { firstOf } from "../text/listed.ts";
import type { DryRunWarning } from "./warning.ts";

interface Tally {
  readonly rule: string;
  readonly cause: PassCause;
  series: number;
  readonly metrics: Set<string>;
}

const shownMetrics = 3;

/** Why a rule leaves series alone, and what to write in it. */
const explanations: Readonly<Record<PassCause, string>> = {
  unknown_type:
    'nothing says whether they are counters or gauges. Add "type: counter" or "type: gauge".',
  quantile:
    'a sum of quantiles is no quantile. That is harmless; quantile="" in its selector leaves them out.',
  unfit_histogram: 'its output is not defined for native histograms. Write "outputs: [sum]".',
  series_limit: "the aggregator has no room for them. Raise --max-series.",
  late: 'their samples come after their result. Add a "lateness" that covers their delay.',
};

/** Counts the series that pass through although a rule matches them, by rule and cause. */
export class PassedSeries {
  readonly #tallies = new Map<string, Tally>();

  add({ name }: Metric, { passedDespite }: Prediction): void {
    for (const { rule, cause } of passedDespite) {
      const key = `${cause} ${rule}`;
      const tally = this.#tallies.get(key) ?? { rule, cause, series: 0, metrics: new Set() };
      this.#tallies.set(key, tally);
      tally.series += 1;
      tally.metrics.add(name);
    }
  }

  /** Whether a rule would sum more series if their types were known. */
  get lacksTypes(): boolean {
    return this.#tallies.values().some(({ cause }) => cause === "unknown_type");
  }

  get warnings(): readonly DryRunWarning[] {
    return [...this.#tallies.values()].map(({ rule, cause, series, metrics }) => {
      const names = firstOf([...metrics], shownMetrics).join(", ");
      const message = `Rule "${rule}" leaves ${series} series of ${names} alone: ${explanations[cause]}`;
      return { kind: "passes-through", rule, cause, series, message };
    });
  }
}
