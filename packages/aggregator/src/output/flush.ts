import type { SeriesKey, NativeHistogram } from "@quorate/samples";

/** The results of one window, as they are sent. */
export interface Flush {
  readonly windowMillis: number;
  /** End of the window, and the timestamp of its samples. */
  readonly endMillis: number;
  /**
   * Bodies of remote-write requests (version 1, not compressed), each small enough for any receiver.
   * No series is in two of them.
   */
  readonly requests: readonly Uint8Array[];
  /** Histograms, too. */
  readonly samples: number;
}

/** Which window it is. */
export type FlushWindow = Pick<Flush, "windowMillis" | "endMillis">;

/** Collects the results of a window. */
export interface FlushBuilder {
  /** @param timestampMillis - Usually the end of the window. */
  add(key: SeriesKey, timestampMillis: number, value: number | NativeHistogram): void;
  finish(): Flush;
}

/**
 * The length of windows that samples are in which go on as they came. Their end says when they came.
 */
export const originalsWindow = 0;
