import type { SeriesKind, SeriesKey, NativeHistogram } from "@quorate/samples";
import type { Flush } from "../output/flush.ts";
import type { Output } from "./output.ts";

/** What an aggregation consists of, in parts of plain data. Outputs come before the series. */
export type SavedState = SavedHead | SavedOutputs | SavedSeries;

/** What another instance needs to take the place of this one. */
export type PassedState = SavedState | PassedResults | PassedWaiting;

/** Nothing yet. Whoever waits for the state knows by it that the connection is sound. */
export interface PassedWaiting {
  readonly part: "waiting";
}

/** Results of a closed window that no receiver has accepted yet, with one of their requests. */
export interface PassedResults {
  readonly part: "results";
  readonly results: Flush;
  /** Whether there are more requests of this window. */
  readonly hasMore: boolean;
}

/** Comes first. */
export interface SavedHead {
  readonly part: "head";
  readonly beganMillis: number;
  /** Length of windows, and up to where those are closed. */
  readonly closed: readonly (readonly [windowMillis: number, closedMillis: number])[];
  /** Whose results it goes on with; undefined for those of none. */
  readonly shardSet?: number | undefined;
}

/** Some of the outputs of one level. */
export interface SavedOutputs {
  readonly part: "outputs";
  readonly level: number;
  readonly outputs: readonly Output[];
}

/** Lists of equal length, one element for each series. */
export interface SavedSeries {
  readonly part: "series";
  readonly keys: readonly SeriesKey[];
  readonly kinds: readonly SeriesKind[];
  readonly lastMillis: readonly number[];
  readonly lastValues: readonly number[];
  /** Of those that have one. States of earlier versions have none. */
  readonly lastHistograms?: ReadonlyMap<SeriesKey, NativeHistogram> | undefined;
  readonly contributions: readonly (readonly SavedContribution[])[];
}

/** The number of the output, in the order in which they were saved; the end of its window; the slot. */
export type SavedContribution = readonly [output: number, endMillis: number, slot: number];
