import { Reader } from "@quorate/api";
import { noteTags } from "./batch-writer.ts";
import { readHistogram } from "./histogram.ts";
import type { Skipped } from "./input-counts.ts";
import { InputError } from "./input-error.ts";
import type { InputBudget } from "./input-limits.ts";
import { LabelScanner } from "./label-scanner.ts";
import type { NativeHistogram } from "./native-histogram.ts";
import { readSample, type SampleConsumer } from "./read-sample.ts";
import type { Scratch } from "./scratch.ts";
import {
  type FamilyMetadata,
  type OpaqueHistogram,
  type SeriesBatch,
  seriesLayout,
} from "./series-batch.ts";

/**
 * Validates a remote write 1.0 request and builds an index of where each series lies in its bytes.
 * Most senders write sorted labels first in each series. Such a request is already in the normal
 * form (see `batch-writer.ts`), so no label needs decoding.
 */
// Hot: runs for every sample.
export class BatchScanner implements SampleConsumer {
  readonly budget: InputBudget;
  /**
   * Whether the scan found unsorted or invalid labels, or unknown fields. If so, the caller must
   * discard the scan's result and rewrite the request with `rewriteRemoteWrite`.
   */
  needsRewrite = false;
  readonly #bytes: Uint8Array;
  readonly #reader: Reader;
  readonly #view: DataView;
  readonly #labels: LabelScanner | undefined;
  #layout: Int32Array;
  #seriesCount = 0;
  #numbers: Float64Array;
  #sampleCount = 0;
  #exemplarCount = 0;
  readonly #histograms = new Map<number, NativeHistogram | OpaqueHistogram>();
  readonly #metadata: FamilyMetadata[] = [];

  /**
   * @param isNormal - Whether the bytes are known to be in normal form (see `batch-writer.ts`). If
   *   so, labels are not validated, and Quorate's own extra fields, such as a series' type, are
   *   allowed.
   */
  constructor(bytes: Uint8Array, budget: InputBudget, isNormal: boolean, scratch: Scratch) {
    this.budget = budget;
    this.#bytes = bytes;
    // Buffers have several shapes, and V8 would compile the reader again for each.
    this.#reader = new Reader(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#labels = isNormal ? undefined : new LabelScanner(bytes);
    // Estimate the number of series: few are shorter than 128 bytes.
    const expected = 1 + (bytes.length >>> 7);
    this.#layout = new Int32Array(scratch.take("layout", 4 * expected * seriesLayout.stride));
    this.#numbers = new Float64Array(scratch.take("numbers", 16 * expected));
  }

  /** Works like {@link BatchScanner.scan}, but gives up at the first part that needs a rewrite. */
  scanIfNormal(compressed: Uint8Array | undefined): SeriesBatch | undefined {
    const batch = this.scan(compressed, [], true);
    return this.needsRewrite ? undefined : batch;
  }

  /** @throws DecodeError if the request is not valid protobuf; InputError if it exceeds a limit. */
  scan(
    compressed: Uint8Array | undefined,
    skipped: readonly Skipped[],
    givesUp = false,
  ): SeriesBatch {
    const reader = this.#reader;
    const maxSeries = this.budget.max("series");
    while (reader.offset < reader.end && !(givesUp && this.needsRewrite)) {
      const begin = reader.offset;
      const tag = reader.tag();
      if (tag === 0x0a) {
        if (this.#seriesCount >= maxSeries) this.budget.check("series", maxSeries + 1);
        this.#scanSeries(begin);
      } else if (tag === 0x1a) this.#scanMetadata(begin);
      else this.#skipOther(tag);
    }
    this.budget.check("samples", this.#sampleCount);
    return {
      bytes: this.#bytes,
      compressed,
      seriesCount: this.#seriesCount,
      layout: this.#layout,
      isHashed: this.#labels !== undefined,
      sampleCount: this.#sampleCount,
      numbers: this.#numbers,
      histograms: this.#histograms,
      exemplarCount: this.#exemplarCount,
      metadata: this.#metadata,
      skipped,
    };
  }

  sample(timestampMillis: number, value: number): void {
    const at = 2 * this.#sampleCount++;
    if (at === this.#numbers.length) {
      this.budget.check("samples", this.#sampleCount);
      const larger = new Float64Array(2 * at);
      larger.set(this.#numbers);
      this.#numbers = larger;
    }
    this.#numbers[at] = timestampMillis;
    this.#numbers[at + 1] = value;
  }

  histogram(timestampMillis: number, histogram: NativeHistogram | OpaqueHistogram): void {
    this.#histograms.set(this.#sampleCount, histogram);
    this.sample(timestampMillis, 0);
  }

  #scanSeries(begin: number): void {
    const reader = this.#reader;
    const outerEnd = reader.end;
    const length = this.#readLength();
    const labelsBegin = reader.offset;
    const end = (reader.end = labelsBegin + length);
    const labelsEnd = this.#scanLabels();
    let notesBegin = end;
    let exemplars = 0;
    let otherLabels = 0;
    while (reader.offset < end) {
      const at = reader.offset;
      const tag = reader.tag();
      if (tag === 0x12) readSample(reader, this.#view, this);
      else if (tag === 0x22) readHistogram(reader, this.#view, this);
      else {
        if (tag === 0x0a) this.budget.check("labels in one series", ++otherLabels);
        if (tag === 0x1a) exemplars += 1;
        else if (this.#labels !== undefined) this.needsRewrite = true;
        else if (tag >= noteTags.isChange) {
          // The normal form has nothing after its notes.
          notesBegin = at;
          break;
        }
        reader.skipUnknown(tag, tag >>> 3 <= 4 && (tag & 7) !== 2);
      }
    }
    reader.offset = end;
    reader.end = outerEnd;
    this.#exemplarCount += exemplars;
    const at = seriesLayout.stride * this.#seriesCount++;
    if (at + seriesLayout.stride > this.#layout.length) {
      const larger = new Int32Array(2 * this.#layout.length);
      larger.set(this.#layout);
      this.#layout = larger;
    }
    const layout = this.#layout;
    layout[at + seriesLayout.begin] = begin;
    layout[at + seriesLayout.labelsBegin] = labelsBegin;
    layout[at + seriesLayout.labelsEnd] = labelsEnd;
    layout[at + seriesLayout.notesBegin] = notesBegin;
    layout[at + seriesLayout.end] = end;
    layout[at + seriesLayout.samplesEnd] = this.#sampleCount;
    layout[at + seriesLayout.exemplars] = exemplars;
    const hash = this.#labels?.hash;
    if (hash === undefined) return;
    layout[at + seriesLayout.hash] = hash[0] ?? 0;
    layout[at + seriesLayout.hash + 1] = hash[1] ?? 0;
  }

  /** Reads the length of a series, with a fast path for the usual two-byte varint. */
  #readLength(): number {
    const reader = this.#reader;
    const content = reader.offset + 2;
    const both = content <= reader.end ? this.#view.getUint16(reader.offset, true) : 0;
    const length = (both & 0x7f) | ((both >>> 8) << 7);
    if ((both & 0x8080) !== 0x80 || content + length > reader.end) return reader.length();
    reader.offset = content;
    return length;
  }

  /**
   * Moves the reader past the labels at the start of a series, and returns the offset where they
   * end.
   */
  #scanLabels(): number {
    const reader = this.#reader;
    if (this.#labels === undefined) {
      const { bytes, end } = reader;
      let at = reader.offset;
      while (at < end && bytes[at] === 0x0a) {
        const length = bytes[at + 1] ?? 0x80;
        if (length < 0x80 && at + 2 + length <= end) at += 2 + length;
        else {
          reader.offset = at + 1;
          at = reader.length() + reader.offset;
        }
      }
      reader.offset = at;
    } else {
      if (!this.#labels.scan(reader.offset, reader.end)) this.needsRewrite = true;
      reader.offset = this.#labels.end;
    }
    return reader.offset;
  }

  #scanMetadata(begin: number): void {
    this.budget.spend("entries of metadata");
    const reader = this.#reader;
    const outerEnd = reader.enter();
    let type = 0;
    let name = "";
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      if (tag === 0x08) type = reader.uint32();
      else if (tag === 0x12) name = Buffer.from(reader.view()).toString();
      else reader.skip(tag);
    }
    reader.leave(outerEnd);
    this.#metadata.push({ name, type, begin, end: reader.offset });
  }

  #skipOther(tag: number): void {
    const field = tag >>> 3;
    if (field === 4 || field === 5) {
      const right = 'content-type "application/x-protobuf;proto=io.prometheus.write.v2.Request"';
      throw new InputError("remote write 1.0", `it is a request of version 2.0, expected ${right}`);
    }
    // Unknown fields must not reach receivers, so the request is rewritten without them.
    this.needsRewrite = true;
    this.#reader.skipUnknown(tag, field === 1);
  }
}
