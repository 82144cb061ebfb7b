import type { Statistic } from "@quorate/planner";
import type { NativeHistogram, SeriesKey } from "@quorate/samples";

/** What one output collects in one window. No result depends on the order in which values come. */
export interface Accumulator {
  /**
   * @param weight - How often it counts. Growth and latest values are taken back with -1.
   * @param row - Of the series.
   */
  add(value: number, weight: number, row: number, timestampMillis: number): void;
  /** @param series - The same on all replicas, which a row is not. */
  addHistogram?(histogram: NativeHistogram, series: SeriesKey): void;
  /** @param series - From `seriesIdOf`. */
  addSample?(series: string, atMillis: number, value: number, isMarker: boolean): void;
  /**
   * @param isLive - Whether a series is live at the end of the window.
   * @returns Undefined if there is none.
   */
  result(type: Statistic, isLive: boolean): number | NativeHistogram | undefined;
  /** A copy as plain data, whose field names are a data format. */
  save(): unknown;
}

/** A kind of output. */
export interface OutputKind {
  /**
   * What it gets of each series:
   *
   * - `increase`: with each sample, what the series has grown by.
   * - `latest`: once, the value that the series has at the end of the window.
   * - `samples`: each sample.
   * - `series`: each sample and staleness marker, with the series that it is of.
   */
  readonly consumes: "increase" | "latest" | "samples" | "series";
  /** Whether the first value of a new counter is growth. Absent: if it is seen to have just begun. */
  readonly firstValue?: "always" | "never";
  /** @param saved - From {@link Accumulator.save}. @throws TypeError if it has another shape. */
  new (types: readonly Statistic[], saved?: unknown): Accumulator;
}

/** From a start until before an end. */
export interface Period {
  readonly startMillis: number;
  readonly endMillis: number;
}

/** Holds the samples of a period. */
export interface Window {
  readonly period: Period;
  readonly accumulator: Accumulator;
  /** Those that have not ended by its end. */
  liveSeries: number;
}
