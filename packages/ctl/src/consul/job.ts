import type { Client } from "@quorate/client";
import type { Source } from "./source.ts";

/**
 * Counts of the copied items of one kind. `extra` items exist only in the store, and stay without
 * `--prune`.
 */
export type Counts = Record<"added" | "changed" | "same" | "extra", number>;

/**
 * One run of `consul import`. Its steps only read, and plan their writes. So a dry run finds what a
 * real one does, and a Consul that cannot be read to the end leaves the store as it was.
 */
export interface Job {
  readonly source: Source;
  readonly client: Client;
  readonly signal: AbortSignal;
  readonly prefix: string;
  /** The datacenter of the Consul that is copied. */
  readonly datacenter: string;
  readonly isPruning: boolean;
  /** Whether to copy nodes and instances whose status nothing will keep current. */
  readonly isCopyingUnchecked: boolean;
  /** Adds a write. The writes run in this order, after all steps, unless the run is dry. */
  plan(write: () => Promise<unknown>): void;
  /** Keeps something open until the writes are done. */
  keep(resource: Disposable): void;
  /**
   * Starts the counts of a kind, which the caller increments. The progress line shows the kind
   * started last.
   */
  countsOf(kind: string, total: number): Counts;
  /** Records something that is not copied, with the reason. */
  leaveOut(what: string): void;
}
