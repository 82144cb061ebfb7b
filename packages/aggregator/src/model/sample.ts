import type { NativeHistogram } from "@quorate/samples";

/** A sample with what its request says of it. One object is used for one sample after the other. */
export class Sample {
  atMillis: number = -Infinity;
  /** Of a histogram, its count. */
  value: number = Number.NaN;
  histogram: NativeHistogram | undefined = undefined;
  /** Whether it ends its series. */
  isMarker = false;
  /** False if its time is that of its arrival. Then no two samples are the same. */
  canRepeat = true;
  /** Whether the next sample of its series has the same time. */
  isSuperseded = false;
  /** These three are as in the notes of a batch. */
  isChange = false;
  startMillis: number = Number.NaN;
  weight: number = Number.NaN;
}

/**
 * Why a sample was not aggregated. A repetition has been before; for all others the sender gets an error.
 */
export const rejections = {
  repeated: "it came before",
  late: "its window is closed, expected it within --lateness or the lateness of its rule",
  future: "it is more than 10 minutes ahead, expected the sender's clock to agree with ours",
  duplicate: "its series has another value for that time, expected labels that tell senders apart",
  outOfOrder: "it is older than the last sample of its series and does not fit between the others",
  otherType: "its series has had another type within the last five minutes",
  tooManySeries: "rules already aggregate as many series as --max-series allows",
  labelsTooLong: "its labels have more than 64 KiB",
  notSummed:
    "a rule matches it, but rules can only sum native histograms with exponential buckets; narrow the filter, or send a classic histogram",
} as const;

/** A key of {@link rejections}. */
export type Rejection = keyof typeof rejections;
