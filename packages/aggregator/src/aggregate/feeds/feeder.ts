import type { SeriesKey } from "@quorate/samples";
import type { Window } from "../kinds/accumulator.ts";

/**
 * Hands the closed windows of one output to other outputs. Its state changes only when a window is
 * closed.
 */
export interface Feeder {
  /** Whether the feeder has values for the next window even if no sample arrives. */
  readonly isActive: boolean;
  /**
   * @param window - Undefined if the output had no samples in the window.
   * @param later - The output's next open windows, as far as this instance will send them.
   */
  close(
    window: Window | undefined,
    endMillis: number,
    context: FeedContext,
    later: readonly Window[],
  ): void;
  /**
   * Returns a copy as plain data for a checkpoint. Its field names are part of the stored format.
   */
  save(): unknown;
}

/** What a {@link Feeder} can ask of the aggregation while it closes a window. */
export interface FeedContext {
  /**
   * Returns the window that is being closed, in the output that receives the feeder's values.
   *
   * @param key - The receiving output's labels, if they differ from the feeding output's.
   */
  target(key?: SeriesKey): Window;
  /** When the version of `rule` with the cut-over `sinceMillis` ends. */
  endOf(rule: string, sinceMillis: number): number;
  /** The feeders that deduplicate for the same output series, and have closed up to a time. */
  others(closedMillis: number): readonly Feeder[];
  /** Whether this instance has ingested the output's samples since `millis`. */
  hasAllSince(millis: number): boolean;
  /**
   * Whether a series that first appears at `atMillis` is really new, and not only new to this
   * aggregator or rule.
   */
  isSettled(atMillis: number, sinceMillis: number): boolean;
}
