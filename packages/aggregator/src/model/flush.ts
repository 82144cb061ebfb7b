import type { SeriesKey, NativeHistogram } from "@quorate/samples";
import type { Destination } from "./destination.ts";

/** The results of one window, encoded for remote write and on their way to the receivers. */
export interface Flush {
  readonly windowMillis: number;
  /** The end of the window, which is also the timestamp of its results. */
  readonly endMillis: number;
  /**
   * The bodies of remote-write 1.0 requests, each small enough for any receiver. No series is in
   * two of them. Pass-through samples, and results with a destination other than the default, are
   * wrapped in an envelope; see `queued-request.ts`.
   */
  readonly requests: readonly Uint8Array[];
  /** The number of samples in all requests, native histograms included. */
  readonly samples: number;
}

/** The length and the end of a window, which identify its flush. */
export type FlushWindow = Pick<Flush, "windowMillis" | "endMillis">;

/** Collects the results of a window. */
export interface FlushBuilder {
  /**
   * Adds one result to the flush.
   *
   * @param timestampMillis - Usually the end of the window.
   * @param value - May be a staleness marker.
   * @param destination - The tenant and the receivers that get the result. By default it has no
   *   tenant, and goes to the receivers that name no storage policy.
   * @param startMillis - The time from which a total counts; 0 for other results, or if it is
   *   unknown.
   */
  add(
    key: SeriesKey,
    timestampMillis: number,
    value: number | NativeHistogram,
    destination?: Destination,
    startMillis?: number,
  ): void;
  finish(): Flush;
}

/**
 * The `windowMillis` that marks a flush of pass-through samples. The `endMillis` of such a flush is
 * the time at which its samples arrived.
 */
export const passThroughWindow = 0;

/** How far this instance has got with queueing pass-through samples. */
export interface PassThroughProgress {
  /**
   * All pass-through samples up to this time have arrived, and are in the queue or have left it.
   */
  readonly untilMillis: number;
  /** The `endMillis` of the last flush of pass-through samples. */
  readonly lastEndMillis: number;
}

/**
 * Names one receiver's progress for one window length: `60000/http://10.0.0.7:9090/api/v1/write`.
 */
export function progressId(windowMillis: number, receiver: string): string {
  return `${windowMillis}/${receiver}`;
}

/** Names one tenant at a receiver. No URL contains a tab. */
export function laneName(receiver: string, tenant: string): string {
  return `${receiver}\t${tenant}`;
}
