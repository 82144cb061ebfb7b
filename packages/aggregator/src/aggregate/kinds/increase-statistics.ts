import type { Statistic } from "@quorate/planner";
import { map, number } from "../../model/record-codec.ts";
import { addValue, createStatistics, statisticOf, type Statistics } from "../statistics.ts";
import type { Accumulator } from "./accumulator.ts";

const codec = map(number, number);

/** Statistics in which each counter counts once, with what it has grown by: `max(increase())`. */
export class GrowthStatistics implements Accumulator {
  static readonly takes = "growth";
  readonly #types: readonly Statistic[];
  readonly #growthByRow: Map<number, number>;
  #statistics: Statistics | undefined;

  constructor(types: readonly Statistic[], saved?: unknown) {
    this.#types = types;
    this.#growthByRow = saved === undefined ? new Map() : codec.read(saved);
  }

  add(growth: number, weight: number, row: number): void {
    this.#growthByRow.set(row, (this.#growthByRow.get(row) ?? 0) + growth * weight);
  }

  result(type: Statistic): number | undefined {
    if (this.#statistics === undefined) {
      this.#statistics = createStatistics(this.#types);
      for (const growth of this.#growthByRow.values()) addValue(this.#statistics, growth, 1, 0);
    }
    return statisticOf(this.#statistics, type);
  }

  save(): unknown {
    return codec.write(this.#growthByRow);
  }
}
