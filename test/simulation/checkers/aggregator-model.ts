/**
 * What the aggregator must make of samples, by the meaning of PromQL (R6). The model is plain: it
 * has all samples in one place, in the order of time, and shares no code with the aggregator.
 */
import type { Sample } from "../../support/traffic/write-request.ts";
import { type AggregatorTiming, seriesOf } from "../history/aggregator-history.ts";

/** A version of a rule, which merges the series of a metric by `service`. */
export interface ModelRule {
  readonly metric: string;
  /** What the result is; `Total` is the `Sum` of counters. */
  readonly is: "Sum" | "Max" | "Total";
  readonly cutoverMillis: number;
}

/**
 * What a result has at the end of a window: a value, which for a total is its growth; nothing,
 * although it goes on; or nothing since its series have ended.
 */
export type Expected = number | "silent" | "ended";

/** The samples of one series, oldest first. */
type Series = readonly Sample[];

const lookbackMillis = 300_000;

export class AggregatorModel {
  readonly #timing: AggregatorTiming;
  /** The samples, grouped by metric and service. */
  readonly #groups = new Map<string, Map<string, Sample[]>>();

  constructor(samples: readonly Sample[], timing: AggregatorTiming) {
    this.#timing = timing;
    for (const sample of samples) {
      const key = `${sample.labels["__name__"]} ${sample.labels["service"]}`;
      const group = this.#groups.get(key) ?? new Map<string, Sample[]>();
      const series = group.get(seriesOf(sample)) ?? [];
      series.push(sample);
      this.#groups.set(key, group.set(seriesOf(sample), series));
    }
  }

  /** The expected result of the window [end - length, end), under the version of the rule in force in it. */
  expected({ metric, is }: ModelRule, service: string, endMillis: number): Expected {
    const startMillis = endMillis - this.#timing.windowMillis;
    const all = [...(this.#groups.get(`${metric} ${service}`)?.values() ?? [])].map((series) =>
      series.filter(({ atMillis }) => atMillis < endMillis),
    );
    const live = valuesOf(
      all.flatMap((series) => series.slice(-1)),
      endMillis - lookbackMillis,
    );
    if (is === "Sum") return live.length > 0 ? sum(live) : "ended";
    const inWindow = valuesOf(all.flat(), startMillis).filter(
      (value) => is !== "Total" || Number.isFinite(value),
    );
    if (inWindow.length === 0 && live.length === 0) return "ended";
    if (is === "Total") return sum(all.map((series) => this.#growth(series, startMillis)));
    if (inWindow.length === 0) return "silent";
    const numbers = inWindow.filter((value) => !Number.isNaN(value));
    return numbers.length > 0 ? Math.max(...numbers) : Number.NaN;
  }

  /** What a counter has grown by since a time. A fall is a reset, also across markers. */
  #growth(series: Series, sinceMillis: number): number {
    const { beganMillis, settlingMillis } = this.#timing;
    const points = series.flatMap(({ atMillis, value }) =>
      value !== "stale" && Number.isFinite(value) ? [{ atMillis, value }] : [],
    );
    const steps = points.map(({ atMillis, value }, index) => {
      const before = points[index - 1];
      if (before === undefined || atMillis < sinceMillis) return 0;
      if (value < before.value) return value;
      const growth = value - before.value;
      const isNew = index === 1 && before.atMillis - beganMillis >= settlingMillis;
      return isNew && before.value <= 3 * growth ? value : growth;
    });
    return sum(steps);
  }
}

function valuesOf(samples: readonly Sample[], sinceMillis: number): readonly number[] {
  return samples.flatMap(({ atMillis, value }) =>
    value === "stale" || atMillis < sinceMillis ? [] : [value],
  );
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
