/**
 * What the aggregator must make of samples, by the meaning of PromQL (R6). The model is plain: it
 * has all samples in one place, in the order of time, and shares no code with the aggregator.
 */
import type { Sample } from "../../support/traffic/write-request.ts";
import { type AggregatorTiming, seriesOf } from "../history/aggregator-history.ts";

/** A version of a rule, which merges the series of a metric by `service`. */
export interface ModelRule {
  readonly metric: string;
  /** The name of the result. */
  readonly name: string;
  /** What the result is; `Total` is the `Sum` of counters. */
  readonly is: "Sum" | "Max" | "Total";
  readonly cutoverMillis: number;
}

/**
 * What a result has in a window: a value, which for a total is its growth; nothing, although it goes
 * on; or nothing since its series have ended.
 */
export type Expected = Result | "silent" | "ended";

export interface Result {
  readonly atMillis: number;
  /** @param sinceMillis - The time of the result before it, which decides how much of a gap counts. */
  valueSince(sinceMillis: number): number;
}

/** A sample, with what follows from the earlier ones of its series. */
export interface Point extends Pick<Sample, "atMillis" | "value"> {
  /** The last time between two values without a marker in between; 0 if there is none. */
  readonly intervalMillis: number;
  /** Whether the last two intervals agree. */
  readonly isRegular: boolean;
  /** What a counter has grown by. A fall is a reset, also across markers. */
  readonly growth: number;
  readonly sample: Sample;
}

/** The samples of one series, oldest first. */
type Series = readonly Point[];

const lookbackMillis = 300_000;

export class AggregatorModel {
  readonly #timing: AggregatorTiming;
  /** The series, by metric and service. */
  readonly #groups = new Map<string, Series[]>();

  constructor(samples: readonly Sample[], timing: AggregatorTiming) {
    this.#timing = timing;
    const all = new Map<string, { readonly key: string; readonly series: Sample[] }>();
    for (const sample of samples) {
      const key = `${sample.labels["__name__"]} ${sample.labels["service"]}`;
      const entry = all.get(seriesOf(sample)) ?? { key, series: [] };
      entry.series.push(sample);
      all.set(seriesOf(sample), entry);
    }
    for (const { key, series } of all.values())
      this.#groups.set(key, [...(this.#groups.get(key) ?? []), this.#pointsOf(series)]);
  }

  /**
   * The expected result of the window [end - length, end), under the version of the rule in force in it.
   *
   * @param isCutover - Whether it is the first window of that version.
   */
  expected(
    { metric, is }: ModelRule,
    service: string,
    endMillis: number,
    isCutover: boolean,
  ): Expected {
    const startMillis = endMillis - this.#timing.windowMillis;
    const all = (this.#groups.get(`${metric} ${service}`) ?? []).map((series) =>
      series.filter(({ atMillis }) => atMillis < endMillis),
    );
    const live = liveAt(all, endMillis);
    const inWindow = all.flat().filter(({ atMillis, value }) => {
      return (
        atMillis >= startMillis && value !== "stale" && (is !== "Total" || Number.isFinite(value))
      );
    });
    const gauge = (value: number): Result => ({ atMillis: endMillis, valueSince: () => value });
    if (live.length === 0 && (is === "Sum" || inWindow.length === 0)) return "ended";
    if (is === "Max") {
      if (inWindow.length === 0) return "silent";
      const numbers = valuesOf(inWindow).filter((value) => !Number.isNaN(value));
      return gauge(numbers.length > 0 ? Math.max(...numbers) : Number.NaN);
    }
    const isSilent =
      !isCutover &&
      live.length === liveAt(all, startMillis).length &&
      live.every((last) => last.atMillis < startMillis && isOverdue(last, endMillis));
    if (is === "Sum") return isSilent ? "silent" : gauge(sum(valuesOf(live)));
    if (isSilent && inWindow.length === 0) return "silent";
    const newestMillis = Math.max(...inWindow.map((point) => point.atMillis));
    const breaksOff =
      inWindow.length > 0 &&
      live.some((last) => isOverdue(last, endMillis) && !isOverdue(last, newestMillis + 1));
    const atMillis = breaksOff ? Math.max(startMillis + 2, newestMillis + 1) : endMillis;
    return {
      atMillis,
      valueSince: (sinceMillis) => {
        const parts = all.map((series) => growthOf(series, startMillis, atMillis, sinceMillis));
        // Counts stay whole. The small amount keeps an error of rounding from becoming a count.
        return Math.ceil(sum(parts) - 1e-9) + 0;
      },
    };
  }

  /** The finite values of each counter of a total. */
  counters(metric: string, service: string): readonly Series[] {
    const all = this.#groups.get(`${metric} ${service}`) ?? [];
    return all.map((series) => series.filter(({ value }) => Number.isFinite(value)));
  }

  #pointsOf(samples: readonly Sample[]): Series {
    const { beganMillis, settlingMillis } = this.#timing;
    const finite = samples.filter(({ value }) => Number.isFinite(value));
    let [intervalMillis, isRegular] = [0, false];
    return samples.map((sample, index) => {
      const { atMillis, value } = sample;
      const last = samples[index - 1];
      if (last !== undefined && last.value !== "stale" && value !== "stale") {
        const millis = atMillis - last.atMillis;
        isRegular = Math.abs(millis - intervalMillis) < intervalMillis / 4;
        // An interval is kept with five binary digits, rounded up.
        const unit = 2 ** (Math.floor(Math.log2(millis)) - 4);
        intervalMillis = (Math.floor(millis / unit) + 1) * unit - 1;
      }
      const place = finite.indexOf(sample);
      const before = finite[place - 1];
      let growth = 0;
      if (before !== undefined) {
        const [from, to] = [Number(before.value), Number(value)];
        const mayBeNew = place === 1 && before.atMillis - beganMillis >= settlingMillis;
        growth = to < from || (mayBeNew && from <= 3 * (to - from)) ? to : to - from;
      }
      return { atMillis, value, intervalMillis, isRegular, growth, sample };
    });
  }
}

/** The last sample of each series that is not stale at a time. */
function liveAt(all: readonly Series[], millis: number): readonly Point[] {
  return all
    .flatMap((series) => series.findLast(({ atMillis }) => atMillis < millis) ?? [])
    .filter(({ atMillis, value }) => value !== "stale" && atMillis >= millis - lookbackMillis);
}

function isOverdue({ atMillis, intervalMillis, isRegular }: Point, millis: number): boolean {
  return isRegular && atMillis + intervalMillis < millis;
}

/**
 * What a counter adds to a window's result. After a gap that began before the window, it adds only the
 * growth of as much time as lies between that result and the one before.
 */
function growthOf(
  series: Series,
  startMillis: number,
  resultMillis: number,
  sinceMillis: number,
): number {
  let hasReturned = false;
  const steps = series.map(({ atMillis, growth }, index) => {
    const before = series[index - 1];
    if (before === undefined || atMillis < startMillis || growth === 0) return 0;
    const { intervalMillis, isRegular } = before;
    const wasStale = before.value === "stale";
    // A marker stands for the first scrape that failed.
    const fromMillis = before.atMillis - (wasStale ? intervalMillis : 0);
    const isKnown = isRegular || (wasStale && intervalMillis > 0);
    const isGap = isKnown && atMillis - fromMillis > 1.5 * intervalMillis;
    if (!isGap || fromMillis >= startMillis || hasReturned) return growth;
    hasReturned = true;
    const lastScrapeMillis = resultMillis - ((resultMillis - atMillis) % intervalMillis);
    const countedMillis = lastScrapeMillis - Math.max(resultMillis - sinceMillis, intervalMillis);
    if (countedMillis - fromMillis <= intervalMillis / 2) return growth;
    return (growth * Math.max(0, atMillis - countedMillis)) / (atMillis - fromMillis);
  });
  return sum(steps);
}

function valuesOf(points: readonly Point[]): readonly number[] {
  return points.map(({ value }) => Number(value));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
