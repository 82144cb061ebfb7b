import type { NativeHistogram, SeriesKey } from "@quorate/samples";
import type { CompanionContext } from "./companions.ts";
import type { FeedContext } from "./feeds/feeder.ts";
import type { HistogramAdjustment } from "./histogram-total.ts";

/** What an output needs from the aggregation while it closes a window, and where its results go. */
export interface ResultsOf<Output> {
  /** A total restarts from 0 if its output had no samples for this long. */
  readonly ttlMillis: number;
  /**
   * Whether this instance sends the results of the window that starts at `startMillis`. If not,
   * totals restart from 0.
   */
  wants(output: Output, startMillis: number): boolean;
  emit(output: Output, key: SeriesKey, atMillis: number, value: number | NativeHistogram): void;
  /** Called before an output emits its first result, or its first one after going stale. */
  begin(output: Output, endMillis: number): void;
  /** Called when an output series has gone stale. */
  end(output: Output, key: SeriesKey, endMillis: number): void;
  /** Emits a staleness marker at once, for a series that no other output continues. */
  mark(output: Output, key: SeriesKey, atMillis: number): void;
  /** The output of the next rollup in an M3 pipeline, which receives this output's results. */
  nextOf(output: Output): Output;
  /**
   * The context for the feeder of `output`, while it closes the window that ends at `endMillis`.
   */
  contextOf(output: Output, endMillis: number): FeedContext;
  /** What an output needs to write companions; undefined if a receiver cannot use them. */
  companionsOf(
    output: Output,
  ): Pick<CompanionContext, "earliestMillis" | "keyOf" | "emit"> | undefined;
  /** Reports that a native histogram is not the plain sum of its inputs. */
  adjustHistogram(cause: HistogramAdjustment): void;
}
