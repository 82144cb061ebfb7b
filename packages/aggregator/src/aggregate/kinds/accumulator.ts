import type { Statistic } from "@quorate/planner";
import type { NativeHistogram, SeriesKey } from "@quorate/samples";
import type { GapTable } from "../gap-table.ts";

/**
 * Collects the values of one output in one window. Results never depend on the order of the values.
 */
export interface Accumulator {
  /**
   * @param weight - How many times the value counts; -1 takes back an increase or a latest value.
   * @param row - The input series' row in the series table.
   */
  add(value: number, weight: number, row: number, timestampMillis: number): void;
  /**
   * @param series - The input series' identity, which unlike its row is the same on all replicas.
   */
  addHistogram?(histogram: NativeHistogram, series: SeriesKey): void;
  /**
   * Whether the result leaves out histograms with custom buckets, because others have exponential
   * ones.
   */
  hasMixedBuckets?(): boolean;
  /** @param series - The input series' id from `seriesIdOf`. */
  addSample?(series: string, atMillis: number, value: number, isMarker: boolean): void;
  /**
   * @param isLive - Whether any input series is not stale at the end of the window.
   * @returns Undefined if the window has no result.
   */
  result(type: Statistic, isLive: boolean): number | NativeHistogram | undefined;
  /**
   * Returns a copy as plain data for a checkpoint. Its field names are part of the stored format.
   */
  save(): unknown;
}

/** An accumulator class, with what it needs from the tracker. */
export interface OutputKind {
  /**
   * What the accumulator receives from each input series:
   *
   * - `increase`: the increase since the previous sample, with each sample.
   * - `latest`: the value that the series has at the end of the window, once.
   * - `samples`: each sample's value.
   * - `series`: each sample and staleness marker, together with the id of its series.
   */
  readonly consumes: "increase" | "latest" | "samples" | "series";
  /**
   * Whether a new counter's first value counts as an increase. If absent, it does with a recent
   * start time.
   */
  readonly firstValue?: "always" | "never";
  /**
   * @param saved - The result of {@link Accumulator.save}.
   * @throws TypeError if that has the wrong shape.
   */
  new (types: readonly Statistic[], saved?: unknown): Accumulator;
}

/** A time range that includes its start and excludes its end. */
export interface Period {
  readonly startMillis: number;
  readonly endMillis: number;
}

/** An open window of one output. */
export interface Window {
  readonly period: Period;
  readonly accumulator: Accumulator;
  /** The number of input series that are not stale at the window's end. */
  liveSeries: number;
  /** The increases that began before the window, by row; see `gaps.ts`. */
  gaps: GapTable | undefined;
  /** The late ones among them again, by the windows that they belong to; see `companions.ts`. */
  late?: GapTable | undefined;
  /**
   * The labels of an input series with a gap, if a feeder has added the gaps. Its series have no
   * rows.
   */
  fedKey?: SeriesKey;
  /** Whether the window is known to end within a gap of its inputs. */
  isInGap?: boolean;
  /** Whether a cap has passed on an increase that began before the window. */
  endsGap?: boolean;
  /** How many of its live series are silent. Set only under a cap, while the window is closed. */
  silentSeries?: number;
}
