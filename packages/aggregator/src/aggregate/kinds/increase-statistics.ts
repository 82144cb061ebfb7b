import type { Statistic } from "@quorate/planner";
import { map, number } from "../../model/record-codec.ts";
import { addValue, createStatistics, statisticOf, type Statistics } from "../statistics.ts";
import type { Accumulator } from "./accumulator.ts";

const codec = map(number, number);

/** Statistics over the increase of each counter in the window, such as `max(increase())`. */
export class IncreaseStatistics implements Accumulator {
  static readonly consumes = "increase";
  readonly #types: readonly Statistic[];
  readonly #increaseByRow: Map<number, number>;
  #statistics: Statistics | undefined;

  constructor(types: readonly Statistic[], saved?: unknown) {
    this.#types = types;
    this.#increaseByRow = saved === undefined ? new Map() : codec.read(saved);
  }

  add(increase: number, weight: number, row: number): void {
    this.#increaseByRow.set(row, (this.#increaseByRow.get(row) ?? 0) + increase * weight);
  }

  result(type: Statistic): number | undefined {
    if (this.#statistics === undefined) {
      this.#statistics = createStatistics(this.#types);
      for (const increase of this.#increaseByRow.values())
        addValue(this.#statistics, increase, 1, 0);
    }
    return statisticOf(this.#statistics, type);
  }

  save(): unknown {
    return codec.write(this.#increaseByRow);
  }
}
