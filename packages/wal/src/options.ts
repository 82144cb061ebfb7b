import {
  noopCounter,
  noopHistogram,
  type Clock,
  type Counter,
  type FileSystem,
  type Histogram,
  type Random,
} from "@quorate/platform";
import type { WalEvent } from "./events.ts";

/** Settings of a log. They may differ between members. */
export interface WalOptions {
  /**
   * Size of a segment: a record that would not fit goes to the next one. Larger segments mean fewer
   * files and fewer syncs of the directory, but disk space is freed later. The first segments of a
   * log are shorter: 1 MiB, 2 MiB and so on.
   *
   * @default 64 MiB; 4 KiB at least
   */
  readonly segmentBytes: number;
}

const defaultWalOptions: WalOptions = { segmentBytes: 64 * 1024 * 1024 };

/** What a log needs from outside. */
export interface WalDependencies {
  readonly files: FileSystem;
  /** Measures syncs. */
  readonly clock: Clock;
  /** Draws the salts of segments. */
  readonly random: Random;
  /**
   * Called once, when a write or sync has failed. No append succeeds after that. The process must
   * stop serving and exit, and must not try the write or sync again: it could succeed without
   * having written the data.
   */
  readonly onFailure: (error: unknown) => void;
  /** Called with rare events; see `logWalEvents`. @default none */
  readonly onEvent?: (event: WalEvent) => void;
  /** @default instruments that keep nothing */
  readonly instruments?: WalInstruments;
}

/** Where a log reports what it measures. */
export interface WalInstruments {
  /** Seconds of each sync. */
  readonly syncSeconds: Histogram;
  /** Seconds of each write into the page cache. */
  readonly writeSeconds: Histogram;
  /** Bytes written, framing included. */
  readonly writtenBytes: Counter;
  /** Bytes that one sync made durable. @default not measured */
  readonly syncedBytes?: Histogram;
}

/** Instruments that keep nothing. */
export const noopWalInstruments: WalInstruments = {
  syncSeconds: noopHistogram,
  writeSeconds: noopHistogram,
  writtenBytes: noopCounter,
};

/** Fills in defaults and checks bounds. @throws RangeError */
export function validateWalOptions(options: Partial<WalOptions>): WalOptions {
  const merged = { ...defaultWalOptions, ...options };
  const { segmentBytes } = merged;
  if (!Number.isInteger(segmentBytes) || segmentBytes < 4096 || segmentBytes > 2 ** 30) {
    throw new RangeError(`Invalid segmentBytes: ${segmentBytes} is not in [4096, 2^30]`);
  }
  return merged;
}
