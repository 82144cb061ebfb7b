/** What a shard set knows of its senders and entrances, and its stored form. */
import type { Backoff } from "../model/backoff.ts";
import {
  boolean,
  type Codec,
  list,
  map,
  number,
  numbers,
  optional,
  record,
  text,
} from "../model/record-codec.ts";
import type { Watermark } from "../model/routed-part.ts";

/**
 * A time on the leader's wall clock, and on the log's clock, which each leader continues and which
 * has no steps.
 */
export interface Moment {
  readonly wallMillis: number;
  readonly logMillis: number;
}

/** The state of `deliveries.ts`. Its times are on the log's clock, unless they are timestamps. */
export interface SavedDeliveries {
  /** The time of the last request or heartbeat. */
  at: Moment;
  /** The newest timestamp, the time of its arrival, and the smallest recent lag of any sender. */
  newestMillis: number;
  arrivedMillis: number;
  bestLagMillis: number;
  /** The times of the last samples, and of the last ones that had used up half the lateness. */
  lastMillis: number;
  slowMillis: number;
  /** The newest timestamp of the samples that had used up half the lateness. */
  slowReachedMillis?: number | undefined;
  /**
   * When a sender that reorders its requests was last seen, and StatsD lines that other replicas
   * may have got too.
   */
  disorderMillis: number;
  linesMillis: number;
  /**
   * The longest pause between two requests, and the longest time that an aggregated sample took to
   * arrive.
   */
  pauses: RecentMax;
  delays: RecentMax;
  /** The late senders by their addresses, in the order of their last late requests. */
  readonly late: Map<string, Late>;
  /** The last copy of a leader's watermarks, and its time. */
  watermarks: SavedWatermarks | undefined;
  watermarksMillis: number;
}

/** A sender whose samples are older than the lateness. */
export interface Late {
  readonly sinceMillis: number;
  /** The time and the lag of the sender's last late request. */
  readonly seenMillis: number;
  readonly lagMillis: number;
  /** When the sender's lag last shrank by at least the lateness, and its worst lag since. */
  readonly gainedMillis: number;
  readonly gainedLagMillis: number;
  readonly newestMillis: number;
  /**
   * The oldest timestamps in the sender's recent requests, negated. They track its slowest queue.
   */
  readonly trail: RecentMax;
  /** Whether an on-time request has come from the same address since the last late one. */
  readonly isOvertaken: boolean;
}

/**
 * The maximum over the current period and the previous one, and the time of the very first value.
 */
export type RecentMax = readonly [
  max: number,
  firstMillis: number,
  current: number,
  sinceMillis: number,
];

/**
 * The state of `watermarks.ts`, which also travels as JSON. Its times are on the leader's monotonic
 * clock.
 */
export interface SavedWatermarks {
  readonly nowMillis: number;
  readonly entrances: readonly Heard[];
  readonly outage?: Outage | undefined;
  /** When senders were last held up here, and when an entrance was last overloaded. */
  readonly blockedMillis?: number | undefined;
  readonly overloadedMillis?: number | undefined;
}

/** The last watermark of an entrance, and the time at which it was sent. */
export interface Heard extends Watermark {
  readonly heardMillis: number;
}

/**
 * The watermark when an outage began, and the times by which known and unknown kinds of senders
 * will have retried.
 */
export interface Outage {
  readonly fromMillis: number;
  readonly soonMillis: number;
  readonly untilMillis: number;
  readonly backoff?: Backoff | undefined;
}

const backoff = optional(numbers<Backoff>(3));
const recentMax = numbers<RecentMax>(4);

export const momentCodec: Codec<Moment> = record<Moment>({
  wallMillis: ["wallMillis", number],
  logMillis: ["logMillis", number],
});

const heard = record<Heard>({
  entrance: ["entrance", text],
  sentMillis: ["sentMillis", number],
  heldMillis: ["heldMillis", number],
  heardMillis: ["heardMillis", number],
  isOverloaded: ["isOverloaded", optional(boolean)],
  isStopping: ["isStopping", optional(boolean)],
  backoff: ["backoff", backoff],
});

const outage = record<Outage>({
  fromMillis: ["fromMillis", number],
  soonMillis: ["soonMillis", number],
  untilMillis: ["untilMillis", number],
  backoff: ["backoff", backoff],
});

export const watermarksCodec: Codec<SavedWatermarks> = record<SavedWatermarks>({
  nowMillis: ["nowMillis", number],
  entrances: ["entrances", list(heard)],
  outage: ["outage", optional(outage)],
  blockedMillis: ["blockedMillis", optional(number)],
  overloadedMillis: ["overloadedMillis", optional(number)],
});

const late = record<Late>({
  sinceMillis: ["sinceMillis", number],
  seenMillis: ["seenMillis", number],
  lagMillis: ["lagMillis", number],
  gainedMillis: ["gainedMillis", number],
  gainedLagMillis: ["gainedLagMillis", number],
  newestMillis: ["newestMillis", number],
  trail: ["trail", recentMax],
  isOvertaken: ["isOvertaken", boolean],
});

export const deliveriesCodec: Codec<SavedDeliveries> = record<SavedDeliveries>({
  at: ["at", momentCodec],
  newestMillis: ["newestMillis", number],
  arrivedMillis: ["arrivedMillis", number],
  bestLagMillis: ["bestLagMillis", number],
  lastMillis: ["lastMillis", number],
  slowMillis: ["slowMillis", number],
  slowReachedMillis: ["slowReachedMillis", optional(number)],
  disorderMillis: ["disorderMillis", number],
  linesMillis: ["linesMillis", number],
  pauses: ["pauses", recentMax],
  delays: ["delays", recentMax],
  late: ["late", map<string, Late>(text, late)],
  watermarks: ["watermarks", optional(watermarksCodec)],
  watermarksMillis: ["watermarksMillis", number],
});
