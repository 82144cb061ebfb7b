/**
 * Judges the values of one total, window by window. It falls only where it restarts for a cause (R7), and over
 * any range of windows it grows by what its inputs have (R8).
 */
import type { Coverage } from "../coverage.ts";
import type { AggregatorTiming } from "../history/aggregator-history.ts";
import type { Terms } from "../history/aggregator-terms.ts";
import { type Bounds, type Increase, increasesOf } from "./aggregator-increases.ts";
import type { Series } from "./aggregator-inputs.ts";
import { check } from "./check-failure.ts";

/** A sample of a total. */
export type Reading = readonly [atMillis: number, value: number];

/** An increase whose first window has come, with its bounds. */
interface Due extends Omit<Increase, "bounds"> {
  readonly bounds: Bounds;
}

export class TotalChecker {
  readonly #name: string;
  readonly #inputs: readonly Series[];
  readonly #timing: AggregatorTiming;
  readonly #coverage: Coverage;
  #last: Reading | undefined;
  /** Whether there has been a cause to restart since the last result. */
  #hasCause = false;
  /** Whether a first placement may still make it restart, once. */
  #mayDivide = true;
  /** The increases that are not due yet, those that are, and the windows since the last cut-over, newest first. */
  #coming: readonly Increase[] | undefined;
  #due: Due[] = [];
  #windows: { readonly endMillis: number; readonly increase: number }[] = [];

  constructor(
    name: string,
    inputs: readonly Series[],
    timing: AggregatorTiming,
    coverage: Coverage,
  ) {
    this.#name = name;
    this.#inputs = inputs;
    this.#timing = timing;
    this.#coverage = coverage;
  }

  /**
   * Judges the next window.
   *
   * @param readings - Its samples, with the one that tells where a total starts from, 1 ms after its start.
   * @param isDivided - Whether they arrived after a first placement had given the total to another shard set.
   */
  judge(terms: Terms, readings: readonly Reading[], isDivided: boolean): void {
    const { endMillis, isCutover } = terms;
    const startMillis = endMillis - this.#timing.windowMillis;
    if (isCutover || this.#coming === undefined) {
      this.#coming = this.#inputs.flatMap((series) => increasesOf(series, terms, this.#timing));
      [this.#hasCause, this.#due, this.#windows] = [true, [], []];
    }
    const mayRestart = this.#hasCause || (isDivided && this.#mayDivide);
    const lastMillis = this.#last?.[0] ?? startMillis;
    const since: Bounds = [lastMillis, mayRestart ? startMillis : lastMillis];
    for (const each of this.#coming) {
      if (each.firstMillis <= endMillis && each.lastMillis >= endMillis)
        this.#due.push({ ...each, bounds: each.bounds(since) });
    }
    this.#coming = this.#coming.filter(({ firstMillis }) => firstMillis > endMillis);
    this.#windows.unshift({ endMillis, increase: this.#read(readings, startMillis, mayRestart) });
    this.#checkRanges(endMillis, readings.length > 0);
  }

  /** @returns The increase that PromQL sees, which takes each fall for a restart from 0. */
  #read(readings: readonly Reading[], startMillis: number, mayRestart: boolean): number {
    let increase = 0;
    for (const [index, reading] of readings.entries()) {
      const [[atMillis, value], before] = [reading, this.#last?.[1]];
      const isStart = atMillis === startMillis + 1;
      const expect = (isRight: boolean, wanted: string): void =>
        check(isRight, "R7", () => {
          return `"${this.#name}" goes from ${before ?? "nothing"} to ${value} at ${atMillis}, expected ${wanted}`;
        });
      expect(before !== undefined || (isStart && value === 0), "a 0 first");
      const falls = value < (before ?? 0);
      expect(
        !falls || (mayRestart && index === 0),
        "no fall without a move or a change of its rule",
      );
      expect(!isStart || value === 0 || value === before, "a start from 0 or from its last value");
      this.#coverage.sometimes("aggregator: a total moved without a 0", falls && !isStart);
      if (falls && !this.#hasCause) this.#mayDivide = false;
      increase += falls ? value : value - (before ?? 0);
      [this.#last, this.#hasCause] = [reading, false];
      this.#coverage.checked("R7");
    }
    return increase;
  }

  /** Checks each range that ends now, so that a late sample may count in one of several windows, but only once. */
  #checkRanges(endMillis: number, hasResult: boolean): void {
    let increase = 0;
    for (const window of this.#windows) {
      const fromMillis = window.endMillis;
      let [lower, upper] = [0, 0];
      for (const { firstMillis, lastMillis, bounds } of this.#due) {
        if (firstMillis >= fromMillis && lastMillis <= endMillis) lower += bounds[0];
        if (lastMillis >= fromMillis) upper += bounds[1];
      }
      increase += window.increase;
      check(lower <= increase && increase <= upper, "R8", () => {
        const wanted = lower === upper ? lower : `${lower} to ${upper}`;
        return `"${this.#name}" grows by ${increase} from ${fromMillis - this.#timing.windowMillis} to ${endMillis}, expected ${wanted}`;
      });
      if (hasResult && fromMillis === endMillis)
        this.#coverage.checked(lower === upper ? "R8 equal" : "R8 bounded");
    }
  }
}
