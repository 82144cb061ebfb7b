import type { SeriesKey, NativeHistogram } from "@quorate/samples";
import type { Destination } from "./destination.ts";

/** The results of one window, as they are sent. */
export interface Flush {
  readonly windowMillis: number;
  /** End of the window, and the timestamp of its samples. */
  readonly endMillis: number;
  /**
   * Bodies of remote-write requests (version 1, not compressed), each small enough for any receiver.
   * No series is in two of them. Originals, and results with a destination, are in an envelope; see
   * `queued-request.ts`.
   */
  readonly requests: readonly Uint8Array[];
  /** Histograms, too. */
  readonly samples: number;
}

/** Which window it is. */
export type FlushWindow = Pick<Flush, "windowMillis" | "endMillis">;

/** Collects the results of a window. */
export interface FlushBuilder {
  /**
   * @param timestampMillis - Usually the end of the window.
   * @param value - May be a staleness marker.
   * @param destination - By default no tenant, and the finest window.
   */
  add(
    key: SeriesKey,
    timestampMillis: number,
    value: number | NativeHistogram,
    destination?: Destination,
  ): void;
  finish(): Flush;
}

/**
 * The length of windows that samples are in which go on as they came. Their end says when they came.
 */
export const passThroughWindow = 0;

/** How far the samples are that are passed on. */
export interface PassThroughProgress {
  /** Everything until then has come in, and is in the queue or was dropped from it. */
  readonly untilMillis: number;
  /** The end of the last flush with such samples. */
  readonly lastEndMillis: number;
}
