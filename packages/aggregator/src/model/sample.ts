import type { NativeHistogram } from "@quorate/samples";

/** The sample that is being ingested, with its metadata. One object is reused for all samples. */
export class Sample {
  atMillis: number = -Infinity;
  /** The sample's value, or the count of its native histogram. */
  value: number = Number.NaN;
  histogram: NativeHistogram | undefined = undefined;
  /** Whether the sample is a staleness marker. */
  isMarker = false;
  /**
   * Whether the sample could arrive twice. False if its timestamp is its arrival time, as in
   * StatsD.
   */
  canRepeat = true;
  /**
   * Whether its sender has delivered current samples through another replica, and so probably this
   * one too.
   */
  mayBeCopy = false;
  /** Whether the next sample of the same series has the same timestamp. */
  isSuperseded = false;
  /**
   * Whether the value is added to the gauge's last value instead of replacing it, as with StatsD's
   * `+5`.
   */
  isChange = false;
  /** Whether it was ingested before, and is applied again after an older sample. */
  isRedone = false;
  startMillis: number = Number.NaN;
  weight: number = Number.NaN;
  /**
   * The identity of an OTLP delta within its millisecond, as in `SeriesNotes`; 0 for other samples.
   */
  deltaId = 0;
}

/**
 * The reasons for which a sample is not aggregated, as error messages word them. A repeated sample
 * is skipped silently; for all other reasons the sender gets an error.
 */
export const rejections = {
  repeated: "it was already ingested",
  late: "its window is closed, expected it within --lateness or the lateness of its rule",
  future: "it is more than 10 minutes ahead, expected the sender's clock to agree with ours",
  duplicate: "its series has another value for that time, expected labels that tell senders apart",
  outOfOrder: "it is older than the last sample of its series and does not fit between the others",
  otherType: "its series has had another type within the last five minutes",
  tooManySeries: "rules already aggregate as many series as --max-series allows",
  overBudget:
    "its series is new, and its budget's pool has as many inputs of rules as --max-series leaves to one pool",
  labelsTooLong: "its labels have more than 64 KiB",
  notSummed:
    "a rule matches it, but rules can only sum native histograms, and only valid ones; narrow the filter, or send a classic histogram",
} as const;

/** The reason why a sample was not aggregated: a key of {@link rejections}. */
export type Rejection = keyof typeof rejections;
