import type { Client } from "@quorate/client";
import type { Source } from "./source.ts";

/** What has become of the things of one kind. `extra` ones are not in Consul, and stay without `--prune`. */
export type Counts = Record<"added" | "changed" | "same" | "extra", number>;

/** One run of `consul import`. */
export interface Job {
  readonly source: Source;
  readonly client: Client;
  readonly signal: AbortSignal;
  readonly prefix: string;
  /** Of the Consul. */
  readonly datacenter: string;
  readonly isDryRun: boolean;
  readonly isPruning: boolean;
  /** The counts of a kind, to add to. Progress shows those that were asked for last. */
  countsOf(kind: string, total: number): Counts;
  /** Notes what was not copied, and why. */
  leaveOut(what: string): void;
}
