import { list, number } from "../../model/record-codec.ts";
import type { Accumulator } from "./accumulator.ts";

/**
 * The most members that are counted, safely below the capacity of a `Set`. Beyond it the result is
 * Inf.
 */
const maxMembers = 8_000_000;

/** Counts the distinct members of StatsD sets in a window, whichever aggregation the rule names. */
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
