import { list, number } from "../../model/record-codec.ts";
import type { Accumulator } from "./accumulator.ts";

/** Below what a `Set` can hold. */
const maxMembers = 8_000_000;

/** How many different members StatsD's sets have had in the window, whatever the aggregation. */
export class DistinctCount implements Accumulator {
  static readonly consumes = "samples";
  readonly #members: Set<number>;

  constructor(_types: unknown, saved?: unknown) {
    this.#members = new Set(saved === undefined ? [] : list(number).read(saved));
  }

  add(member: number): void {
    if (this.#members.size <= maxMembers) this.#members.add(member);
  }

  result(): number | undefined {
    const { size } = this.#members;
    return size > maxMembers ? Infinity : size || undefined;
  }

  save(): unknown {
    return [...this.#members];
  }
}
