import type { InputCounts, SeriesBatch } from "@quorate/samples";
import type { Backoff } from "./backoff.ts";
import { compress } from "./compress.ts";

/**
 * What a shard set does with some samples:
 * - `results`: aggregates them, and passes none through.
 * - `originals`: passes them through, and aggregates none.
 * - `all`: both, as no router has split the request.
 */
export type Use = "results" | "originals" | "all";

/** How a router has split a request, for one of its parts. */
export interface Share {
  readonly use: Use;
  /**
   * Only samples from this time on, and before that one, pass through here. Absent if there is no
   * bound.
   */
  readonly fromMillis?: number | undefined;
  readonly untilMillis?: number | undefined;
}

/** The share of one request that belongs to one shard set. */
export interface RoutedSamples extends Share {
  readonly tenant: string;
  /** The address of the request's sender. */
  readonly source: string;
  /** The sender, as in a queued request's `Envelope`. Entrances up to 0.6.0 leave it out. */
  readonly prometheusUrl?: string | undefined;
  /** Whether the samples may be ingested twice. False for StatsD. */
  readonly canRepeat: boolean;
  /** Whether the bytes are plain remote write 1.0, which a receiver may get as they are. */
  readonly isPlain: boolean;
}

/** Identifies a batch of StatsD lines, which have no timestamps by which to detect duplicates. */
export interface LinesId {
  /** The id of the replica at which the batch arrived. */
  readonly entrance: string;
  /**
   * A random number. A replica submits one batch at a time, so only its last batch can be retried.
   */
  readonly serial: number;
}

/**
 * An entrance's statement, in each message, that it has forwarded all requests older than
 * `heldMillis`.
 */
export interface Watermark {
  /** The entrance's name, a slash, and a part that differs for each process. */
  readonly entrance: string;
  /** When the watermark was sent, on the entrance's own monotonic clock. */
  readonly sentMillis: number;
  readonly heldMillis: number;
  /** Whether senders offer more than the entrance can ingest. */
  readonly isOverloaded?: boolean | undefined;
  /** Whether the process is stopping cleanly, so that its silence will hide no request. */
  readonly isStopping?: boolean | undefined;
  /** The longest backoff of its recent senders, if one of them is slower than Prometheus. */
  readonly backoff?: Backoff | undefined;
}

/**
 * The store's revisions at the last changes of the rules and of the placement that a process knows.
 */
export type Revisions = readonly [rules: number, placement: number];

/** One message to a shard set's leader, from an entrance. One without samples is a heartbeat. */
export interface RoutedPart {
  /** The shard set that the part is meant for; 0 without a placement. */
  readonly shardSet: number | undefined;
  readonly samples?: RoutedSamples | undefined;
  /**
   * The series in the normal form of `@quorate/samples`, compressed with Snappy. Empty without
   * `samples`.
   */
  readonly compressed: Uint8Array;
  /**
   * The window lengths of all outputs. Shard sets wait for each other to close these, even without
   * outputs.
   */
  readonly windowsMillis?: readonly number[] | undefined;
  /** The newest timestamp in the requests since the last heartbeat, for whichever shard set. */
  readonly newestMillis?: number | undefined;
  /**
   * The entrance's watermark; absent if the entrance is not ready and only asks whether the shard
   * set is.
   */
  readonly watermark?: Watermark | undefined;
  readonly revisions?: Revisions | undefined;
  /** Whether a sender that reorders its requests, such as vmagent, has been seen lately. */
  readonly expectsDisorder?: boolean | undefined;
  /** The replica that forwarded the part, if any. A forwarded part is not forwarded again. */
  readonly via?: string | undefined;
  /**
   * Whether the shard set gets this part only once. If not, its other replicas may get the same
   * samples.
   */
  readonly isSingle?: boolean | undefined;
  /** The identity of a batch of StatsD, and how long ago it arrived. */
  readonly lines?: (LinesId & { readonly ageMillis: number }) | undefined;
}

/** The acknowledgement that all in-sync replicas have a part. */
export interface Receipt {
  /** Whether the instance that confirms is the leader itself. */
  readonly isLeading: boolean;
  /** All replicas that are in sync have the part. Routers trust no receipt without this. */
  readonly isReplicated?: true;
  /** Whether the shard set runs without pass-through, and has no use for such samples. */
  readonly dropsOriginals?: boolean;
  readonly revisions?: Revisions;
  /** The shard set's counts for the samples; absent if it rejected none. */
  readonly counts?: InputCounts | undefined;
}

/** An instance's response to a part that it could not confirm. */
export interface Refusal {
  readonly error: string;
  /** The value of `NotReadyError.isFinal`. */
  readonly isFinal?: boolean | undefined;
}

/** The bytes of a part without samples. */
export const noSamples: Uint8Array = new Uint8Array();

/**
 * Whether a part's series are divided among the shard sets, or will be once there is a placement.
 */
export function isDivided({ samples, isSingle }: RoutedPart): boolean {
  return samples !== undefined && (samples.use !== "all" || isSingle === true);
}

/** A whole batch, compressed. */
export function compressedOf({ bytes, compressed }: SeriesBatch): Uint8Array {
  return compressed ?? compress(bytes);
}

/** The counts for a sender's response, if none of the batch is rejected. */
export function countsOf(batch: SeriesBatch): InputCounts {
  const { sampleCount, histograms, exemplarCount, skipped } = batch;
  const samples = sampleCount - histograms.size;
  return { samples, histograms: histograms.size, exemplars: exemplarCount, skipped };
}

/**
 * Subtracts what shard sets have rejected. A sample that two of them have rejected counts twice.
 */
export function withoutRejected(
  counts: InputCounts,
  outcomes: readonly (InputCounts | undefined)[],
): InputCounts {
  const rejected = outcomes.flatMap((each) => each?.skipped ?? []);
  if (rejected.length === 0) return counts;
  const count = rejected.reduce((sum, each) => sum + each.count, 0);
  return {
    ...counts,
    samples: Math.max(0, counts.samples - count),
    histograms: Math.max(0, counts.histograms - Math.max(0, count - counts.samples)),
    skipped: [...counts.skipped, ...rejected],
  };
}
