import type { BatchWriter } from "../batch-writer.ts";
import { inputLimits } from "../input-limits.ts";
import type { SeriesKey } from "../labels.ts";
import { BucketCounts } from "./buckets.ts";
import type { EncodedLabels } from "./label-encoder.ts";
import type { Layout, StatsdKind } from "./mappings.ts";

/** One value parsed from a StatsD line. */
export interface StatsdSample {
  readonly timestampMillis: number;
  readonly value: number;
  /**
   * The number of measurements that a timer value stands for: 1 / sample rate. It is 1 for other
   * types.
   */
  readonly weight: number;
  /** Whether the value is a relative change to a gauge, like `+2|g`. */
  readonly isChange: boolean;
}

/**
 * A series within one StatsD request or datagram. Its next sample is appended to `entry`, its
 * latest run of samples, or counted in `counts` if it is a timer that becomes a histogram.
 */
export interface Series {
  readonly labels: Uint8Array;
  readonly kind: StatsdKind;
  entry: Entry | undefined;
  counts: BucketCounts | undefined;
}

interface Entry {
  readonly labels: Uint8Array;
  readonly kind: StatsdKind;
  readonly weight: number;
  readonly isChange: boolean;
  /** The samples as a flat list: timestamp, value, timestamp, value, and so on. */
  readonly numbers: number[];
}

/**
 * Groups the samples of one StatsD request or datagram by series, so that a label set is usually
 * written only once. A series' samples share one remote write `timeseries` message (an entry). A
 * new entry starts when a sample differs from the series' previous sample in its sample rate
 * (`weight`) or in being a relative gauge change (`isChange`).
 */
// Hot: runs for every StatsD value.
export class Entries {
  /** The total size, in bytes, of the labels of all series collected for writing so far. */
  labelBytes = 0;
  #entryCount = 0;
  #sampleCount = 0;
  readonly #entries: Entry[] = [];
  readonly #histograms: BucketCounts[] = [];
  /**
   * The series of each StatsD type, keyed by the hash of their labels. A series whose hash is
   * already taken by another series is keyed by its encoded labels instead.
   */
  readonly #series: Readonly<Record<StatsdKind, Map<number | SeriesKey, Series>>> = {
    delta: new Map(),
    gauge: new Map(),
    timer: new Map(),
    set: new Map(),
  };

  seriesOf({ bytes: labels, hash }: EncodedLabels, kind: StatsdKind): Series {
    const known = this.#series[kind];
    let key: number | SeriesKey = hash;
    let series = known.get(key);
    if (series !== undefined && Buffer.compare(series.labels, labels) !== 0) {
      key = Buffer.from(labels).toString("latin1");
      series = known.get(key);
    }
    if (series === undefined) {
      series = { labels, kind, entry: undefined, counts: undefined };
      known.set(key, series);
    }
    return series;
  }

  /** Adds a sample to a series. @returns False if that would exceed the input's limits. */
  add(series: Series, sample: StatsdSample): boolean {
    const { labels, kind, entry } = series;
    const { timestampMillis, weight } = sample;
    let { value, isChange } = sample;
    if (isChange && entry?.isChange === false && entry.numbers.at(-2) === timestampMillis) {
      value += entry.numbers.at(-1) ?? 0;
      isChange = false;
    }
    if (entry?.weight === weight && entry.isChange === isChange) {
      if (!this.#reserve(0, 0, 1)) return false;
      entry.numbers.push(timestampMillis, value);
      return true;
    }
    if (!this.#reserve(1, labels.length, 1)) return false;
    series.entry = { labels, kind, weight, isChange, numbers: [timestampMillis, value] };
    this.#entries.push(series.entry);
    return true;
  }

  /**
   * Counts a timer value in its histogram bucket.
   * @returns False if that would exceed the input's limits.
   */
  observe(series: Series, layout: Layout, sample: StatsdSample): boolean {
    const { timestampMillis, value, weight } = sample;
    let { counts } = series;
    if (counts?.layout !== layout || counts.timestampMillis !== timestampMillis) {
      // A histogram has one series for each bucket, plus `_sum` and `_count`.
      const size = layout.length + 2;
      if (!this.#reserve(size, size * series.labels.length, size)) return false;
      counts = series.counts = new BucketCounts(series.labels, layout, timestampMillis);
      this.#histograms.push(counts);
    }
    counts.observe(value, weight);
    return true;
  }

  writeTo(writer: BatchWriter): void {
    for (const entry of this.#entries) {
      const { labels, numbers } = entry;
      writer.beginSeries(labels);
      for (let at = 0; at < numbers.length; at += 2)
        writer.sample(numbers[at] ?? 0, numbers[at + 1] ?? 0);
      writer.endSeries(entry);
    }
    for (const counts of this.#histograms) counts.writeTo(writer);
  }

  /**
   * Counts series (`entries`), label bytes and samples towards the limits of one request. Returns
   * false if a limit would be exceeded. It does not throw, because a request holds lines from many
   * senders and must not be rejected as a whole.
   */
  #reserve(entries: number, labelBytes: number, samples: number): boolean {
    if (
      this.#entryCount + entries > inputLimits.series ||
      this.#sampleCount + samples > inputLimits.samples ||
      this.labelBytes + labelBytes > inputLimits["bytes of labels"]
    )
      return false;
    this.#entryCount += entries;
    this.#sampleCount += samples;
    this.labelBytes += labelBytes;
    return true;
  }
}
