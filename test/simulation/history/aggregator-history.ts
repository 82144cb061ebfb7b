/** What a receiver got from replicas of the aggregator. */
import type { Sample } from "../../support/traffic/write-request.ts";

/** A sample that a replica has sent. */
export interface SentSample extends Sample {
  readonly sender: string;
}

/** A window that a replica has begun to send. */
export interface SentWindow {
  readonly endMillis: number;
  readonly atMillis: number;
  /** Begins the keys of the sender's shard set. */
  readonly shardSet: string;
  readonly sender: string;
}

/** What has become of the results at one receiver. */
export interface ReceiverHistory {
  readonly name: string;
  /** Everything that has arrived, stored or not. */
  readonly sent: readonly SentSample[];
  /** The windows that were sent, in the order of time. */
  readonly windows: readonly SentWindow[];
  /** Values by time, by {@link seriesOf}. */
  readonly stored: ReadonlyMap<string, ReadonlyMap<number, Sample["value"]>>;
}

/** What results depend on beside samples and rules, in milliseconds. */
export interface AggregatorTiming {
  readonly windowMillis: number;
  readonly settlingMillis: number;
  /** The time of the very first sample. */
  readonly beganMillis: number;
}

/** The values of its labels in the order of their names, such as `memory_bytes:all cart`. */
export function seriesOf({ labels }: Pick<Sample, "labels">): string {
  return Object.keys(labels)
    .sort()
    .map((name) => labels[name])
    .join(" ");
}
