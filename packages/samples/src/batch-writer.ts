/**
 * Writes the normal form, into which every input format is translated. The normal form is a remote
 * write 1.0 request, so pass-through samples can be forwarded by copying bytes. Extra fields,
 * called notes, carry what remote write 1.0 cannot express:
 *
 * ```text
 * WriteRequest  1 timeseries  1 labels      first, encoded as in a SeriesKey
 *                             2 samples     3 exemplars     4 histograms
 *                             11 to 17      notes: last, and never sent to receivers
 *               3 metadata    1 type, 2 name of the family, 4 help, 5 unit
 * ```
 *
 * The aggregator's journal stores this form, so the numbers of fields and kinds must not change.
 */
import { varintSize, writeVarint, writeVarint64 } from "@quorate/encoding";
import { encodeHistogram } from "./encode-histogram.ts";
import type { Skipped, SkipReason } from "./input-counts.ts";
import type { InputBudget } from "./input-limits.ts";
import type { SeriesKey } from "./labels.ts";
import { maxLabelOverhead, writeLabel } from "./message-buffer.ts";
import type { NativeHistogram } from "./native-histogram.ts";
import type { SeriesKind } from "./sample-sink.ts";
import { isStaleMarker } from "./stale-marker.ts";
import { Text } from "./text.ts";

/**
 * Properties of a series that remote write 1.0 cannot express. They apply to all samples of one
 * `timeseries` entry.
 */
export interface SeriesNotes {
  /**
   * The type of the series. In a StatsD `set`, each value is the hash of a member, and distinct
   * ones are counted.
   */
  readonly kind?: SeriesKind | "set" | undefined;
  /**
   * Whether each value is a relative change to the gauge's previous value, like StatsD's `+2|g`.
   */
  readonly isChange?: boolean;
  /** The time at which the counter started from 0; 0 if the sender does not state it. */
  readonly startMillis?: number;
  /** The number of measurements that each timer value stands for: 1 / sample rate. @default 1 */
  readonly weight?: number;
  /**
   * An id that distinguishes series with equal labels, such as those from two OTLP resources. Its
   * bytes must not change.
   */
  readonly stream?: Uint8Array | undefined;
  /**
   * Whether the stream's resource has a `service.instance.id`. The labels then identify the series,
   * as in Prometheus, and only release 0.4.0 and earlier go by the stream.
   * @default false
   */
  readonly hasInstance?: boolean;
  /**
   * Tells apart and orders the OTLP deltas of a series that lie within one millisecond: 2^52, plus
   * the nanoseconds within the millisecond times 2^32, plus the low 32 bits of the start time. It
   * is 1 for a delta without a timestamp, which cannot be recognised when it comes again.
   * @default 0
   */
  readonly deltaId?: number;
}

/** The protobuf tags of the extra fields in which {@link SeriesNotes} are encoded. */
export const noteTags = {
  isChange: 0x58,
  weight: 0x61,
  stream: 0x6a,
  kind: 0x70,
  startMillis: 0x78,
  deltaId: 0x81,
  hasInstance: 0x88,
} as const;

/**
 * The types of series. A type is encoded in protobuf as its index in this list, so do not reorder
 * it.
 */
export const noteKinds = [undefined, "counter", "gauge", "delta", "timer", "set"] as const;

interface LastNotes {
  kind: SeriesNotes["kind"];
  startMillis: number;
  stream: Uint8Array | undefined;
  end: number;
  length: number;
}

/**
 * Encodes series, samples and metadata in the normal form: remote write 1.0 with extra fields
 * (notes).
 */
// Hot: runs for every sample that does not arrive as remote write 1.0.
export class BatchWriter {
  readonly budget: InputBudget;
  #bytes: Buffer;
  #view: DataView;
  #at = 0;
  /**
   * The offset of the current series' content. The two bytes before it are reserved for its length.
   */
  #seriesBegin = 0;
  /** The notes that were written last, and where they lie. The next series mostly has the same. */
  readonly #last: LastNotes = {
    kind: undefined,
    startMillis: 0,
    stream: undefined,
    end: 0,
    length: 0,
  };
  readonly #skipped = new Map<SkipReason, Skipped>();

  /** @param room - The initial buffer. A larger one replaces it when it is full. */
  constructor(budget: InputBudget, room: ArrayBuffer = new ArrayBuffer(0)) {
    this.budget = budget;
    this.#bytes = Buffer.from(room);
    this.#view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, this.#bytes.length);
  }

  get skipped(): readonly Skipped[] {
    return [...this.#skipped.values()];
  }

  /**
   * Starts a series.
   *
   * @param labels - Encoded, valid and sorted labels. {@link raw} and {@link text} can append
   *   further labels.
   */
  beginSeries(labels?: SeriesKey | Uint8Array): void {
    this.#reserve(3);
    this.#bytes[this.#at] = 0x0a;
    this.#at += 3;
    this.#seriesBegin = this.#at;
    if (labels !== undefined) this.raw(labels);
  }

  /**
   * Appends protobuf fields that are already encoded. A string is read as Latin-1: one character
   * per byte.
   */
  raw(fields: string | Uint8Array): void {
    this.#reserve(fields.length);
    if (typeof fields === "string") this.#bytes.write(fields, this.#at, "latin1");
    else this.#bytes.set(fields, this.#at);
    this.#at += fields.length;
  }

  /** Appends encoded fields from a range of bytes. */
  text(fields: Text): void {
    this.#reserve(fields.length);
    this.#at = fields.copyTo(this.#view, this.#at);
  }

  label(name: Text, value: Text): void {
    this.#reserve(name.length + value.length + maxLabelOverhead);
    this.#at = writeLabel(this.#bytes, this.#view, this.#at, name, value);
  }

  sample(timestampMillis: number, value: number): void {
    this.#reserve(22);
    const bytes = this.#bytes;
    const begin = this.#at;
    bytes[begin] = 0x12;
    bytes[begin + 2] = 0x09;
    if (isStaleMarker(value)) this.#view.setBigUint64(begin + 3, 0x7ff0_0000_0000_0002n, true);
    else this.#view.setFloat64(begin + 3, value, true);
    this.#at = begin + 11;
    this.#integer(0x10, timestampMillis);
    bytes[begin + 1] = this.#at - begin - 2;
  }

  /**
   * Appends a native histogram sample. The encoding cannot mark a delta histogram, so for one of
   * those the caller must also pass `kind: "delta"` to `endSeries`.
   */
  histogram(timestampMillis: number, histogram: NativeHistogram): void {
    this.field(0x22, encodeHistogram(histogram, timestampMillis));
  }

  /**
   * Appends a length-delimited protobuf field. The tag 0x1a means an exemplar between `beginSeries`
   * and `endSeries`, and metric metadata anywhere else.
   */
  field(tag: number, content: Uint8Array): void {
    this.#reserve(6);
    this.#integer(tag, content.length);
    this.raw(content);
  }

  /**
   * Appends an encoded sample (tag 0x12) or histogram, with a start time added as in remote write
   * 2.0.
   */
  withStart(tag: number, content: Uint8Array, startMillis: number): void {
    const startTag = tag === 0x12 ? 0x18 : 0x88;
    this.#reserve(content.length + 18);
    this.#integer(tag, content.length + varintSize(startTag) + varintSize(startMillis));
    this.raw(content);
    this.#at = writeVarint(this.#bytes, writeVarint(this.#bytes, this.#at, startTag), startMillis);
  }

  endSeries(notes?: SeriesNotes): void {
    const notesBegin = this.#at;
    const mayRepeat = notes !== undefined && this.#notes(notes);
    this.#last.length = mayRepeat ? this.#at - notesBegin : 0;
    const begin = this.#seriesBegin;
    const length = this.#at - begin;
    const shift = varintSize(length) - 2;
    if (shift !== 0) {
      this.#reserve(shift);
      this.#bytes.copyWithin(begin + shift, begin, this.#at);
      this.#at += shift;
    }
    writeVarint(this.#bytes, begin - 2, length);
    this.#last.end = this.#at;
  }

  /**
   * Records that `count` samples were skipped for `reason`.
   *
   * @param example - An error message. Only the first message for each reason is kept.
   */
  skip(reason: SkipReason, example: string, count = 1): void {
    const before = this.#skipped.get(reason) ?? { reason, count: 0, example };
    this.#skipped.set(reason, { ...before, count: before.count + count });
  }

  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  /**
   * @returns Whether `#last` describes these notes in full, so that the next series may copy them.
   */
  #notes(notes: SeriesNotes): boolean {
    const { kind, isChange, startMillis = 0, weight = 1, stream, deltaId = 0 } = notes;
    const last = this.#last;
    const mayRepeat = stream !== undefined && isChange !== true && weight === 1 && deltaId === 0;
    if (mayRepeat) {
      const isSame =
        last.stream === stream && last.kind === kind && last.startMillis === startMillis;
      if (isSame && last.length > 0) {
        this.text(new Text(this.#view, last.end - last.length, last.length));
        return true;
      }
      last.kind = kind;
      last.startMillis = startMillis;
      last.stream = stream;
    }
    this.#reserve(39);
    if (kind !== undefined) this.#integer(noteTags.kind, noteKinds.indexOf(kind));
    if (isChange === true) this.#integer(noteTags.isChange, 1);
    if (startMillis > 0) this.#integer(noteTags.startMillis, startMillis);
    if (weight !== 1) {
      this.#bytes[this.#at] = noteTags.weight;
      this.#view.setFloat64(this.#at + 1, weight, true);
      this.#at += 9;
    }
    if (deltaId !== 0) {
      this.#at = writeVarint(this.#bytes, this.#at, noteTags.deltaId);
      this.#view.setFloat64(this.#at, deltaId, true);
      this.#at += 8;
    }
    if (notes.hasInstance === true)
      this.#at = writeVarint(
        this.#bytes,
        writeVarint(this.#bytes, this.#at, noteTags.hasInstance),
        1,
      );
    if (stream !== undefined) this.field(noteTags.stream, stream);
    return mayRepeat;
  }

  #integer(tag: number, value: number): void {
    this.#bytes[this.#at] = tag;
    this.#at =
      value >= 0
        ? writeVarint(this.#bytes, this.#at + 1, value)
        : writeVarint64(this.#bytes, this.#at + 1, BigInt.asUintN(64, BigInt(value)));
  }

  #reserve(size: number): void {
    if (this.#at + size <= this.#bytes.length) return;
    const larger = Buffer.allocUnsafe(Math.max(this.#at + size, 2 * this.#bytes.length));
    larger.set(this.finish());
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer, larger.byteOffset, larger.length);
  }
}
