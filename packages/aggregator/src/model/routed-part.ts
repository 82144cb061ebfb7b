import type { InputCounts } from "@quorate/samples";

/**
 * What an instance does with the samples that a router sends it:
 * - `results`: aggregates them, and passes none through.
 * - `originals`: passes them through, and aggregates none.
 * - `all`: treats them like a sender's own request, as there is no placement.
 */
export type Use = "results" | "originals" | "all";

/** How a router has split a request, for one of its parts. */
export interface Share {
  readonly use: Use;
  /** Only samples from this time on, and before that one, pass through here. Absent if there is no bound. */
  readonly fromMillis?: number | undefined;
  readonly untilMillis?: number | undefined;
}

/** The share of one request that belongs to one shard set. */
export interface RoutedSamples extends Share {
  readonly tenant: string;
  /** The address of the request's sender. */
  readonly source: string;
  /** Whether the samples may be ingested twice. False for StatsD. */
  readonly canRepeat: boolean;
  /** Whether the bytes are plain remote write 1.0, which a receiver may get as they are. */
  readonly isPlain: boolean;
}

/** One message from a router to an instance. One without samples is a heartbeat. */
export interface RoutedPart {
  /** The shard set that the router takes the instance to be in; 0 without a placement. */
  readonly shardSet: number;
  readonly samples?: RoutedSamples | undefined;
  /** The series in the normal form of `@quorate/samples`, compressed with Snappy. Empty without `samples`. */
  readonly compressed: Uint8Array;
  /** The window lengths of all outputs. Shard sets wait for each other to close these, even without outputs. */
  readonly windowsMillis?: readonly number[] | undefined;
  /** The newest timestamp in the requests since the last heartbeat, for whichever shard set. */
  readonly newestMillis?: number | undefined;
  /** A sender that was asked to retry, and the oldest timestamp that it still holds. */
  readonly held?: { readonly source: string; readonly oldestMillis: number } | undefined;
  /** Whether a sender that reorders its requests, such as vmagent, has been seen lately. */
  readonly expectsDisorder?: boolean | undefined;
  /** The router's process, as its backlog marks name it. */
  readonly router?: string | undefined;
  /** The time at which the router got the samples, by its own clock. */
  readonly routedMillis?: number | undefined;
  /** Whether the router takes the instance to be down, so that no sender waits for this part. */
  readonly isBacklog?: boolean | undefined;
}

/** An instance's confirmation that a part would survive a crash of its process. */
export interface Receipt {
  readonly isLeading: boolean;
  /** Whether the instance runs without pass-through, and has no use for such samples. */
  readonly dropsOriginals?: boolean;
  /** What the instance has made of the samples; absent if it has rejected none. */
  readonly counts?: InputCounts | undefined;
}
