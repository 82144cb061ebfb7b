import { Reader } from "@quorate/api";
import { noteKinds, noteTags, type SeriesNotes } from "./batch-writer.ts";
import type { Skipped } from "./input-counts.ts";
import type { NativeHistogram } from "./native-histogram.ts";

/** The metadata of one metric family in a request. */
export interface FamilyMetadata {
  readonly name: string;
  /** The metric type, as a number of Prometheus' `MetricType`. */
  readonly type: number;
  /** The offsets of the encoded metadata field in the batch's bytes, including its protobuf tag. */
  readonly begin: number;
  readonly end: number;
}

/** A native histogram that can pass through but cannot be aggregated; `problem` says why. */
export interface OpaqueHistogram {
  readonly problem: string;
  /** Whether Prometheus would reject it. `readBatch` leaves such a histogram out. */
  readonly isInvalid?: true;
}

/**
 * The column numbers of a batch's index of series ({@link SeriesBatch.layout}), which has one row
 * of `stride` integers for each series. Most columns hold offsets into the batch's bytes.
 */
export const seriesLayout = {
  /** The offset of the series' protobuf tag. */
  begin: 0,
  labelsBegin: 1,
  labelsEnd: 2,
  notesBegin: 3,
  end: 4,
  /** The index just past the series' last sample, counting all samples of the batch. */
  samplesEnd: 5,
  exemplars: 6,
  /**
   * The first of two columns for the 64-bit hash of the series' labels. Call `hashedLayoutOf`
   * before reading them, since they may not be filled in yet.
   */
  hash: 7,
  stride: 9,
} as const;

/**
 * A validated request in normal form (see `batch-writer.ts`), with an index of where each series
 * lies in the bytes. No object or string is allocated per series or sample.
 */
export interface SeriesBatch {
  readonly bytes: Uint8Array;
  /** The sender's Snappy-compressed body, if the request arrived in normal form. */
  readonly compressed: Uint8Array | undefined;
  readonly seriesCount: number;
  /**
   * The index of where each series lies in `bytes`: one row of integers for each series, with the
   * columns of {@link seriesLayout}.
   */
  readonly layout: Int32Array;
  /**
   * Whether each series' label hash was written into the index (`layout`) when the batch was read.
   * If false, `hashedLayoutOf` computes the hashes, but leaves this flag false.
   */
  readonly isHashed: boolean;
  /** The number of samples, including native histograms. */
  readonly sampleCount: number;
  /**
   * The samples as a flat list: timestamp, value, and so on. A typed array preserves staleness
   * markers.
   */
  readonly numbers: Float64Array;
  /** The native histograms, keyed by the index of their sample. */
  readonly histograms: ReadonlyMap<number, NativeHistogram | OpaqueHistogram>;
  readonly exemplarCount: number;
  readonly metadata: readonly FamilyMetadata[];
  /** The parts of the request that were skipped, and so are not in this batch. */
  readonly skipped: readonly Skipped[];
  /**
   * Whether a `BatchSelection` has put start times into the samples, as remote write 2.0 has them.
   */
  readonly hasStartTimes?: boolean;
}

/**
 * Decodes the extra fields (notes) that Quorate adds to a remote write series, such as its type,
 * start time and StatsD sample rate. Each `read` overwrites this object's properties with those of
 * one series.
 */
export class NotesReader implements SeriesNotes {
  kind: SeriesNotes["kind"];
  isChange = false;
  hasInstance = false;
  startMillis = 0;
  weight = 1;
  deltaId = 0;
  /**
   * The offsets, in the batch's bytes, of the id that tells apart series with equal labels
   * (`stream`). Both are 0 if the series has no such id.
   */
  streamBegin = 0;
  streamEnd = 0;
  readonly #reader: Reader;
  readonly #view: DataView;
  /** The offsets of the notes that were read last. */
  #begin = 0;
  #end = 0;

  constructor({ bytes }: SeriesBatch) {
    this.#reader = new Reader(bytes);
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /**
   * Decodes one series' extra fields, such as its type and start time, into this object's
   * properties. `begin` and `end` are the offsets of those fields in the batch's bytes.
   */
  read(begin: number, end: number): void {
    const isSame = this.#isLikeLast(begin, end);
    const shift = this.streamEnd === 0 ? 0 : begin - this.#begin;
    this.#begin = begin;
    this.#end = end;
    if (!isSame) return this.#decode(begin, end);
    this.streamBegin += shift;
    this.streamEnd += shift;
  }

  /**
   * Whether some notes have the bytes of the last ones, as the series of an OTLP metric mostly do.
   */
  #isLikeLast(begin: number, end: number): boolean {
    const length = end - begin;
    if (length !== this.#end - this.#begin) return false;
    if (length < 4) return length === 0;
    const view = this.#view;
    const last = this.#begin;
    for (let at = length - 4; at > 0; at -= 4)
      if (view.getInt32(begin + at, true) !== view.getInt32(last + at, true)) return false;
    return view.getInt32(begin, true) === view.getInt32(last, true);
  }

  #decode(begin: number, end: number): void {
    const reader = this.#reader;
    this.kind = undefined;
    this.isChange = this.hasInstance = false;
    this.startMillis = this.deltaId = this.streamBegin = this.streamEnd = 0;
    this.weight = 1;
    for (reader.offset = begin; reader.offset < end;) {
      const tag = reader.tag();
      if (tag === noteTags.kind) this.kind = noteKinds[reader.uint32()];
      else if (tag === noteTags.isChange) this.isChange = reader.bool();
      else if (tag === noteTags.hasInstance) this.hasInstance = reader.bool();
      else if (tag === noteTags.startMillis) this.startMillis = reader.int64();
      else if (tag === noteTags.stream) {
        this.streamBegin = reader.offset - 1;
        reader.skip(tag);
        this.streamEnd = reader.offset;
      } else {
        reader.skip(tag);
        if (tag === noteTags.weight) this.weight = this.#view.getFloat64(reader.offset - 8, true);
        if (tag === noteTags.deltaId) this.deltaId = this.#view.getFloat64(reader.offset - 8, true);
      }
    }
  }
}
