import type { Statistic } from "@quorate/planner";
import { map, number } from "../../model/record-codec.ts";
import { addTo, totalOf } from "../exact-sum.ts";
import type { Accumulator, OutputKind } from "./accumulator.ts";

const codec = map(number, number);

/**
 * The most distinct values that are kept, safely below the capacity of a `Map`. Beyond it the
 * result is NaN.
 */
const maxValues = 8_000_000;

/**
 * Creates the kind for statistics that must keep every value: a minimum whose values can be taken
 * back, or a variance, which needs the mean first. NaN counts among latest values, as in PromQL,
 * and is ignored among samples, as in vmagent.
 */
export function values(consumes: "latest" | "samples"): OutputKind {
  return class Values implements Accumulator {
    static readonly consumes = consumes;
    /** How many times each value counts. */
    readonly #counts: Map<number, number>;

    constructor(_types: unknown, saved?: unknown) {
      this.#counts = saved === undefined ? new Map() : codec.read(saved);
    }

    add(value: number, weight: number): void {
      if ((consumes === "samples" && Number.isNaN(value)) || this.#counts.size > maxValues) return;
      const count = (this.#counts.get(value) ?? 0) + weight;
      if (count === 0) this.#counts.delete(value);
      else this.#counts.set(value, count);
    }

    result(type: Statistic): number | undefined {
      const { size } = this.#counts;
      if (size === 0) return undefined;
      return size > maxValues ? Number.NaN : statisticOf(this.#counts, type);
    }

    save(): unknown {
      return codec.write(this.#counts);
    }
  };
}

function statisticOf(counts: ReadonlyMap<number, number>, type: Statistic): number {
  const sumOf = (part: (value: number) => number): number => {
    const sum = { high: 0, low: 0 };
    for (const [value, count] of counts) addTo(sum, part(value) * count);
    return totalOf(sum);
  };
  if (type === "Unique") return counts.size;
  if (type === "Min" || type === "Max") {
    let found = Number.NaN;
    for (const value of counts.keys())
      if (Number.isNaN(found) || (type === "Min" ? value < found : value > found)) found = value;
    return found;
  }
  if (type === "Sum") return sumOf((value) => value);
  const count = sumOf(() => 1);
  if (type === "Count") return count;
  const mean = sumOf((value) => value) / count;
  if (type === "Mean") return mean;
  const variance = sumOf((value) => (value - mean) ** 2) / count;
  return type === "Stdvar" ? variance : Math.sqrt(variance);
}
