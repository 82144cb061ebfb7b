import { Reader } from "@quorate/api";
import { noteKinds, noteTags, type SeriesNotes } from "./batch-writer.ts";
import type { Skipped } from "./input-counts.ts";
import type { NativeHistogram } from "./native-histogram.ts";

/** What a request says of a family of metrics. */
export interface FamilyMetadata {
  readonly name: string;
  /** A number of Prometheus' `MetricType`. */
  readonly type: number;
  /** Where it lies in the bytes, with its tag. */
  readonly begin: number;
  readonly end: number;
}

/** A native histogram that cannot be aggregated, only passed on. */
export interface OpaqueHistogram {
  readonly problem: string;
}

/** Numbers that {@link SeriesBatch.layout} has for each series, and their places. */
export const seriesLayout = {
  /** Of its tag. */
  begin: 0,
  labelsBegin: 1,
  labelsEnd: 2,
  notesBegin: 3,
  end: 4,
  /** The number of the first sample of the next series. */
  samplesEnd: 5,
  exemplars: 6,
  /** Two numbers; see `hashedLayoutOf`. */
  hash: 7,
  stride: 9,
} as const;

/**
 * Samples in their normal form (see `batch-writer.ts`), checked, with an index of where each series
 * lies. There is no object or string for a series or a sample.
 */
export interface SeriesBatch {
  readonly bytes: Uint8Array;
  /** The same in Snappy, if it came so. */
  readonly compressed: Uint8Array | undefined;
  readonly seriesCount: number;
  /** See {@link seriesLayout}. */
  readonly layout: Int32Array;
  /** Whether the layout has the hashes yet. */
  readonly isHashed: boolean;
  /** Histograms included. */
  readonly sampleCount: number;
  /** Timestamp and value in turn. A typed array: others lose what makes a NaN a staleness marker. */
  readonly numbers: Float64Array;
  /** By the numbers of their samples. */
  readonly histograms: ReadonlyMap<number, NativeHistogram | OpaqueHistogram>;
  readonly exemplarCount: number;
  readonly metadata: readonly FamilyMetadata[];
  /** What the input had beside it. */
  readonly skipped: readonly Skipped[];
}

/** Holds the notes of one series at a time. */
export class NotesReader implements SeriesNotes {
  kind: SeriesNotes["kind"];
  isChange = false;
  startMillis = 0;
  weight = 1;
  /** Where the field with the stream lies in the bytes; equal if there is none. */
  streamBegin = 0;
  streamEnd = 0;
  readonly #reader: Reader;
  readonly #view: DataView;

  constructor({ bytes }: SeriesBatch) {
    this.#reader = new Reader(bytes);
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Reads the notes between two places. */
  read(begin: number, end: number): void {
    const reader = this.#reader;
    this.kind = undefined;
    this.isChange = false;
    this.startMillis = this.streamBegin = this.streamEnd = 0;
    this.weight = 1;
    for (reader.offset = begin; reader.offset < end;) {
      const tag = reader.tag();
      if (tag === noteTags.kind) this.kind = noteKinds[reader.uint32()];
      else if (tag === noteTags.isChange) this.isChange = reader.bool();
      else if (tag === noteTags.startMillis) this.startMillis = reader.int64();
      else if (tag === noteTags.stream) {
        this.streamBegin = reader.offset - 1;
        reader.skip(tag);
        this.streamEnd = reader.offset;
      } else {
        reader.skip(tag);
        if (tag === noteTags.weight) this.weight = this.#view.getFloat64(reader.offset - 8, true);
      }
    }
  }
}
