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

interface WindowArrival {
  readonly arrivedMillis: number;
  /** Whether it arrived after a first placement had given the total to another shard set. */
  readonly isDivided: boolean;
  /** Whether it has a staleness marker, by which all that is owed must have counted. */
  readonly hasEnded: boolean;
  /** Whether the next window has another owner, or no rule. This one then counts all that is being spread. Undefined if that is not judged. */
  readonly isLast: boolean | undefined;
}

/** An increase whose first window has come. */
interface Due extends Omit<Increase, "course"> {
  readonly course: ReturnType<Increase["course"]>;
  /** The number of its first window, and how much of it has counted by the end of each since, until it is over. */
  readonly first: number;
  readonly counted: Bounds[];
  isOver: boolean;
}

/** The shares of an increase are rounded to a thousandth, in each of a few windows. */
const rounding = 0.02;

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
  /** The increases that are not due yet, those that are, and the windows since the last cut-over. */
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

  /** Whether the next window may count some of an earlier gap. */
  get mayOwe(): boolean {
    return this.#due.some(({ maySpread, isOver }) => maySpread && !isOver);
  }

  /**
   * Judges the next window.
   *
   * @param readings - Its samples, with the one that tells where a total starts from, 1 ms after its start.
   */
  judge(terms: Terms, readings: readonly Reading[], arrival: WindowArrival): void {
    const { isDivided, hasEnded, isLast, arrivedMillis } = arrival;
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
      const isEarlier = each.firstMillis < endMillis;
      const overMillis = each.maySpread ? lastMillis : startMillis;
      if (each.firstMillis > endMillis || (isEarlier && each.lastMillis <= overMillis)) continue;
      const bounds: Bounds = isEarlier ? [0, each.bounds[1]] : each.bounds;
      const first = this.#windows.length;
      this.#due.push({
        ...each,
        bounds,
        course: each.course(since),
        first,
        counted: [],
        isOver: false,
      });
    }
    this.#coming = this.#coming.filter(({ firstMillis }) => firstMillis > endMillis);
    this.#windows.push({ endMillis, increase: this.#read(readings, startMillis, mayRestart) });
    const readMillis = hasEnded ? endMillis : (this.#last?.[0] ?? startMillis);
    for (const due of this.#due.filter(({ isOver }) => !isOver)) {
      if (due.sentMillis > arrivedMillis) {
        due.counted.fill([0, 0]).push([0, 0]);
        continue;
      }
      const isAll = hasEnded || (isLast === true && readings.length > 0);
      const [lower] = due.course(isAll ? Infinity : readMillis);
      const [, upper] = due.course(isAll || isLast === undefined ? Infinity : readMillis);
      due.isOver = (due.maySpread ? readMillis : endMillis) >= due.lastMillis || lower === 1;
      const [least, most] = due.bounds;
      due.counted.push(due.isOver ? due.bounds : [lower * least, upper * most]);
    }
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
    for (const [from, window] of [...this.#windows.entries()].reverse()) {
      let [lower, upper, slack] = [0, 0, 0];
      for (const { first, counted, isOver, maySpread } of this.#due) {
        if (isOver && first + counted.length <= from) continue;
        const [before = [0, 0], after = [0, 0]] = [counted[from - first - 1], counted.at(-1)];
        lower += Math.max(0, after[0] - before[1]);
        upper += after[1] - before[0];
        if (maySpread) slack += rounding;
      }
      increase += window.increase;
      check(lower - slack <= increase && increase <= upper + slack, "R8", () => {
        const wanted = lower === upper ? lower : `${lower} to ${upper}`;
        return `"${this.#name}" grows by ${increase} from ${window.endMillis - this.#timing.windowMillis} to ${endMillis}, expected ${wanted}`;
      });
      if (hasResult && window.endMillis === endMillis)
        this.#coverage.checked(upper - lower <= slack ? "R8 equal" : "R8 bounded");
    }
  }
}
