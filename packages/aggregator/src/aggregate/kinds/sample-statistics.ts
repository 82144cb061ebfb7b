import type { Statistic } from "@quorate/planner";
import { statisticsCodec } from "../value-codecs.ts";
import { addValue, createStatistics, statisticOf, type Statistics } from "../statistics.ts";
import type { Accumulator } from "./accumulator.ts";

/**
 * Statistics over all samples in a window, such as `max(max_over_time())` or the quantiles of a
 * timer.
 */
export class SampleStatistics implements Accumulator {
  static readonly consumes = "samples";
  readonly #statistics: Statistics;

  constructor(types: readonly Statistic[], saved?: unknown) {
    this.#statistics = saved === undefined ? createStatistics(types) : statisticsCodec.read(saved);
  }

  add(value: number, weight: number, _row: number, timestampMillis: number): void {
    addValue(this.#statistics, value, weight, timestampMillis);
  }

  result(type: Statistic): number | undefined {
    return statisticOf(this.#statistics, type);
  }

  save(): unknown {
    return statisticsCodec.write(this.#statistics);
  }
}

/** Statistics over the samples in a window that are not NaN, as vmagent computes them. */
export class NumberStatistics extends SampleStatistics {
  override add(value: number, weight: number, row: number, timestampMillis: number): void {
    if (!Number.isNaN(value)) super.add(value, weight, row, timestampMillis);
  }
}
