import type { SeriesKind, SeriesKey, NativeHistogram } from "@quorate/samples";
import type { Contribution } from "./output.ts";

/** A series that comes in, with what is needed to understand its next sample. */
export class InputSeries {
  readonly key: SeriesKey;
  /** Histograms say it anew each time. */
  kind: SeriesKind;
  /** -Infinity before the first sample. */
  lastMillis: number = -Infinity;
  /** NaN before the first sample. */
  lastValue: number = Number.NaN;
  lastHistogram: NativeHistogram | undefined;
  /** What the rules make of it. */
  contributions: readonly Contribution[] = [];
  /** Whether its samples go on as they came. */
  isPassedOn = false;
  /** From this instant on, the rules may say something else. */
  rulesUntilMillis: number = -Infinity;
  /** The rules and shards that {@link contributions} follow from. */
  generation = -1;

  constructor(key: SeriesKey, kind: SeriesKind) {
    this.key = key;
    this.kind = kind;
  }
}
