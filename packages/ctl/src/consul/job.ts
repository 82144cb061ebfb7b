import type { Client } from "@quorate/client";
import type { Source } from "./source.ts";

/**
 * Counts of the copied items of one kind. `extra` items exist only in the store, and stay without
 * `--prune`.
 */
export type Counts = Record<"added" | "changed" | "same" | "extra", number>;

/** One run of `consul import`. */
export interface Job {
  readonly source: Source;
  readonly client: Client;
  readonly signal: AbortSignal;
  readonly prefix: string;
  /** The datacenter of the Consul that is copied. */
  readonly datacenter: string;
  readonly isDryRun: boolean;
  readonly isPruning: boolean;
  /**
   * Starts the counts of a kind, which the caller increments. The progress line shows the kind started
   * last.
   */
  countsOf(kind: string, total: number): Counts;
  /** Records something that was not copied, with the reason. */
  leaveOut(what: string): void;
}
