/**
 * What senders gave to the aggregator, and what receivers got from it. Times are those of the wall
 * clock.
 */
import type { Sample } from "../../support/traffic/write-request.ts";

/** A sample that a sender has put into a request, and what has become of it. */
export interface Input extends Sample {
  /** The interval of its target. A scrape may be late by a tenth of it. */
  readonly scrapeMillis: number;
  /** When it was first put into a request. */
  sentMillis: number;
  /** Infinity if it was never acknowledged. */
  ackedMillis: number;
  /** Whether a newer sample was sent without it while it was not acknowledged. */
  isOvertaken: boolean;
  /** Whether the sender has left it out for one of several replicas. */
  isLeftOut: boolean;
}

/** A time in which a sender sent nothing, or was the only one to fall behind. */
export interface Stall {
  readonly fromMillis: number;
  readonly untilMillis: number;
}

export interface SenderHistory {
  readonly inputs: readonly Input[];
  readonly stalls: readonly Stall[];
}

/** A request that has arrived at a receiver, whatever has become of its samples. */
export interface Arrival {
  readonly sender: string;
  readonly atMillis: number;
  readonly samples: readonly Sample[];
}

/** A window that a replica has begun to send. */
export interface SentWindow {
  readonly endMillis: number;
  /** The virtual time, like that of the revisions of the store. */
  readonly atMillis: number;
  /** The virtual time of the receiver's last response to it. */
  doneMillis: number;
  /** How far the clock of any replica was behind. */
  readonly lagMillis: number;
  /** Begins the keys of the sender's shard set. */
  readonly shardSet: string;
  readonly sender: string;
}

/** A companion that a receiver was offered, among others of which at least one found no room. */
export interface Refusal {
  /** The total, by {@link seriesOf}. */
  readonly total: string;
  /** The time of its 0, and the end of its flush. */
  readonly fromMillis: number;
  readonly endMillis: number;
  /** When the sender got the response. */
  readonly atMillis: number;
}

/** The values of one series at a receiver, by time. */
export type Stored = ReadonlyMap<number, Sample["value"]>;

export interface ReceiverHistory {
  readonly name: string;
  readonly takesCompanions: boolean;
  readonly arrivals: readonly Arrival[];
  readonly refusals: readonly Refusal[];
  /** The windows that were sent, in the order of time. */
  readonly windows: readonly SentWindow[];
  /** The series, by {@link seriesOf}. */
  readonly stored: ReadonlyMap<string, Stored>;
}

/** What results depend on beside samples and rules, in milliseconds. */
export interface AggregatorTiming {
  readonly windowMillis: number;
  readonly latenessMillis: number;
  /** The time of the very first sample. */
  readonly beganMillis: number;
  /** The end of the last window that is judged. */
  readonly lastEndMillis: number;
}

const companionPrefix = "quorate-late-";
const names = new WeakMap<Sample["labels"], string>();

/**
 * The values of its labels in the order of their names, such as `memory_bytes:all cart`. A
 * companion's ends with ` +pod=quorate-late-1`.
 */
export function seriesOf({ labels }: Pick<Sample, "labels">): string {
  let name = names.get(labels);
  if (name !== undefined) return name;
  const all = Object.keys(labels).sort();
  const marks = all.filter((each) => labels[each]?.startsWith(companionPrefix));
  name = [
    ...all.filter((each) => !marks.includes(each)).map((each) => labels[each]),
    ...marks.map((each) => `+${each}=${labels[each]}`),
  ].join(" ");
  names.set(labels, name);
  return name;
}

/** The total of a companion, both by {@link seriesOf}. Any other series is its own. */
export function totalOf(series: string): string {
  return series.split(" +")[0] ?? series;
}

export function isCompanion(sample: Pick<Sample, "labels">): boolean {
  return seriesOf(sample).includes(" +");
}

/** Whether it is a sample of a sender. Results have no label `job`. */
export function isOriginal({ labels }: Pick<Sample, "labels">): boolean {
  return "job" in labels && !isCompanion({ labels });
}
