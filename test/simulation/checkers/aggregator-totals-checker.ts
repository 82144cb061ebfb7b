/**
 * Judges the values of one total, window by window. It falls only where it restarts for a cause
 * (R7), and over any range of windows it and its companions together grow by what its inputs have
 * (R8).
 */
import type { Coverage } from "../coverage.ts";
import type { AggregatorTiming, Refusal } from "../history/aggregator-history.ts";
import type { Terms } from "../history/aggregator-terms.ts";
import type { Growth } from "./aggregator-companions.ts";
import { type Increase, increasesOf } from "./aggregator-increases.ts";
import { endOf, type Series } from "./aggregator-inputs.ts";
import { check } from "./check-failure.ts";

/** A sample of a total. */
export type Reading = readonly [atMillis: number, value: number];

interface WindowArrival {
  readonly arrivedMillis: number;
  /** Whether it arrived after a first placement had given the total to another shard set. */
  readonly isDivided: boolean;
}

/** What a receiver has of a total's companions. */
export interface Companions {
  readonly areTaken: boolean;
  readonly growths: readonly Growth[];
  readonly refusals: readonly Refusal[];
}

/**
 * An increase, and the first windows in which it can show: in the total itself, and in any series.
 */
interface Due extends Increase {
  inTotalMillis: number;
  firstMillis: number;
  lastMillis: number;
}

/** The growth of a total in a window, and that of its companions. */
interface Grown {
  readonly endMillis: number;
  readonly total: number;
  readonly companions: number;
}

export class TotalChecker {
  readonly #name: string;
  readonly #inputs: readonly Series[];
  readonly #companions: Companions;
  readonly #timing: AggregatorTiming;
  readonly #coverage: Coverage;
  #last: Reading | undefined;
  /** Whether there has been a cause to restart since the last result. */
  #hasCause = false;
  /** Whether a first placement may still make it restart, once. */
  #mayDivide = true;
  /** The increases that can count since the last cut-over, and the windows since then. */
  #due: readonly Due[] | undefined;
  #windows: Grown[] = [];
  /** The end of the last window that had a rule. */
  #ruledMillis = 0;

  constructor(
    name: string,
    inputs: readonly Series[],
    companions: Companions,
    timing: AggregatorTiming,
    coverage: Coverage,
  ) {
    this.#name = name;
    this.#inputs = inputs;
    this.#companions = companions;
    this.#timing = timing;
    this.#coverage = coverage;
  }

  /** Whether a window may count the increase of a companion that found no room. */
  mayOwe(endMillis: number): boolean {
    return this.#companions.refusals.some(
      (refusal) => refusal.fromMillis < endMillis && endMillis <= this.#returnOf(refusal),
    );
  }

  /**
   * Judges the next window.
   *
   * @param readings - Its samples, with the one that tells where a total starts from, 1 ms after
   *   its start.
   */
  judge(terms: Terms, readings: readonly Reading[], arrival: WindowArrival): void {
    const { endMillis, isCutover } = terms;
    const startMillis = endMillis - this.#timing.windowMillis;
    this.#ruledMillis = endMillis;
    this.#hasCause ||= isCutover || this.#due === undefined;
    if ((isCutover && terms.goesOn !== true) || this.#due === undefined) {
      this.#due = this.#dueFrom(terms);
      this.#windows = [];
    }
    for (const due of this.#due) {
      if (due.sentMillis <= arrival.arrivedMillis || due.inTotalMillis > endMillis) continue;
      if (!this.#mayBeCompanion(due, terms))
        due.firstMillis = endMillis + this.#timing.windowMillis;
      due.inTotalMillis = endMillis + this.#timing.windowMillis;
      if (this.#couldNotWait(endMillis, arrival))
        due.lastMillis = Math.max(due.lastMillis, due.inTotalMillis);
    }
    const mayRestart = this.#hasCause || (arrival.isDivided && this.#mayDivide);
    const companions = this.#companions.growths
      .filter(({ atMillis }) => startMillis < atMillis && atMillis <= endMillis)
      .reduce((sum, { increase }) => sum + increase, 0);
    check(companions === 0 || this.#takesCompanions(terms), "R8", () => {
      return `"${this.#name}" has a companion in the window until ${endMillis}, expected none`;
    });
    const total = this.#read(readings, startMillis, mayRestart);
    this.#windows.push({ endMillis, total, companions });
    this.#checkRanges(this.#due, endMillis, readings.length > 0);
  }

  /**
   * Judges a window after the end of its rule, in which only what it owes from before may count.
   */
  judgeReturn({ endMillis, ownerBeganMillis }: Terms, readings: readonly Reading[]): void {
    const hasMoved = ownerBeganMillis >= (this.#last?.[0] ?? Infinity);
    const total = this.#read(readings, endMillis - this.#timing.windowMillis, hasMoved);
    this.#windows.push({ endMillis, total, companions: 0 });
    const owed = (this.#due ?? []).filter(({ ownMillis }) => ownMillis <= this.#ruledMillis);
    this.#checkRanges(owed, endMillis, true);
  }

  /**
   * Whether a window has had its lateness, and lacks only series that have yet to show their
   * interval.
   */
  #couldNotWait(endMillis: number, { arrivedMillis }: WindowArrival): boolean {
    const isMissed = (series: Series): boolean => {
      const unsent = series.findIndex(({ sentMillis }) => sentMillis > arrivedMillis);
      return unsent >= 3 && (series[unsent]?.atMillis ?? Infinity) < endMillis;
    };
    const isOver = arrivedMillis >= endMillis + 0.8 * this.#timing.latenessMillis;
    return isOver && !this.#inputs.some(isMissed);
  }

  #takesCompanions({ rule }: Terms): boolean {
    return this.#companions.areTaken && rule?.keepsTotal === false && rule.name === rule.metric;
  }

  #mayBeCompanion({ beganMillis }: Increase, terms: Terms): boolean {
    return beganMillis !== undefined && this.#takesCompanions(terms);
  }

  /**
   * The last window in which the increase of a refused companion counts. A leader's clock may be
   * ahead.
   */
  #returnOf({ atMillis }: Refusal): number {
    return endOf(atMillis, this.#timing) + this.#timing.windowMillis;
  }

  /**
   * The increases that can count from a cut-over on. Those of earlier samples may have counted
   * before it.
   */
  #dueFrom(terms: Terms): readonly Due[] {
    const increases = this.#inputs.flatMap((series) => increasesOf(series, terms, this.#timing));
    return increases.flatMap((each) => {
      const { ownMillis, beganMillis = ownMillis } = each;
      const mayBeCompanion = this.#mayBeCompanion(each, terms);
      const returns = this.#companions.refusals
        .filter(({ fromMillis }) => mayBeCompanion && fromMillis < each.lastMillis)
        .filter(({ endMillis }) => ownMillis <= endMillis)
        .map((refusal) => this.#returnOf(refusal));
      const lastMillis = Math.max(each.lastMillis, ...returns);
      if (lastMillis < terms.endMillis) return [];
      const least = ownMillis < terms.endMillis ? 0 : each.least;
      const firstMillis = Math.max(terms.endMillis, mayBeCompanion ? beganMillis : ownMillis);
      return { ...each, least, firstMillis, inTotalMillis: ownMillis, lastMillis };
    });
  }

  /** @returns The increase that PromQL sees, which takes each fall for a restart from 0. */
  #read(readings: readonly Reading[], startMillis: number, mayRestart: boolean): number {
    let increase = 0;
    for (const [index, reading] of readings.entries()) {
      const [atMillis, value] = reading;
      const before = this.#last?.[1];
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
      this.#last = reading;
      this.#hasCause = false;
      this.#coverage.checked("R7");
    }
    return increase;
  }

  /**
   * Checks each range that ends now, so that a late sample may count in one of several windows, but
   * only once.
   */
  #checkRanges(all: readonly Due[], endMillis: number, hasResult: boolean): void {
    const begun = all.filter(({ firstMillis }) => firstMillis <= endMillis);
    const grown = { total: 0, together: 0 };
    for (const { endMillis: fromMillis, total, companions } of this.#windows.toReversed()) {
      const bounds = { least: 0, most: 0, mostInTotal: 0 };
      for (const { firstMillis, inTotalMillis, lastMillis, least, most } of begun) {
        if (lastMillis < fromMillis) continue;
        if (fromMillis <= firstMillis && lastMillis <= endMillis) bounds.least += least;
        if (inTotalMillis <= endMillis) bounds.mostInTotal += most;
        bounds.most += most;
      }
      grown.total += total;
      grown.together += total + companions;
      const { least, most, mostInTotal } = bounds;
      const range = `from ${fromMillis - this.#timing.windowMillis} to ${endMillis}`;
      check(least <= grown.together && grown.together <= most, "R8", () => {
        const wanted = least === most ? least : `${least} to ${most}`;
        return `"${this.#name}" and its companions grow by ${grown.together} ${range}, expected ${wanted}`;
      });
      check(grown.total <= mostInTotal, "R8", () => {
        return `"${this.#name}" grows by ${grown.total} ${range}, expected at most ${mostInTotal}`;
      });
      if (hasResult && fromMillis === endMillis)
        this.#coverage.checked(least === most ? "R8 equal" : "R8 bounded");
    }
  }
}
