import type { SeriesKey } from "@quorate/samples";
import type { Window } from "../kinds/accumulator.ts";

/**
 * Hands the closed windows of one output to other outputs. Its state changes only when a window is
 * closed.
 */
export interface Feeder {
  /** Whether it has values to hand on in the next window even if no sample arrives. */
  readonly isActive: boolean;
  /** @param window - Undefined if the output had no samples in the window. */
  close(window: Window | undefined, endMillis: number, context: FeedContext): void;
  /** Returns a copy as plain data for a checkpoint. Its field names are part of the stored format. */
  save(): unknown;
}

/** What a {@link Feeder} can ask of the aggregation while it closes a window. */
export interface FeedContext {
  /**
   * The same window of the output that is fed. @param key - That output's labels, if they differ from
   * the feeder's.
   */
  target(key?: SeriesKey): Window;
  /** Whether the version of `rule` with the cut-over `sinceMillis` is in force in this window. */
  isInForce(rule: string, sinceMillis: number): boolean;
  /** Whether this instance has ingested the output's samples since `millis`. */
  hasAllSince(millis: number): boolean;
  /**
   * Whether a series that first appears at `atMillis` is really new, and not only new to this aggregator
   * or rule.
   */
  isSettled(atMillis: number, sinceMillis: number): boolean;
}
