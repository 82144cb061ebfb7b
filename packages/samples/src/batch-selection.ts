import { Reader } from "@quorate/api";
import { BatchWriter } from "./batch-writer.ts";
import { InputBudget } from "./input-limits.ts";
import type { SeriesKey } from "./labels.ts";
import type { NativeHistogram } from "./native-histogram.ts";
import { rereadBatch } from "./read-batch.ts";
import { Scratch } from "./scratch.ts";
import {
  NotesReader,
  type OpaqueHistogram,
  type SeriesBatch,
  seriesLayout,
} from "./series-batch.ts";
import { staleMarker } from "./stale-marker.ts";

/** A sample that is not in the batch, and lies before those of the series at index `series`. */
interface EarlierSample {
  readonly series: number;
  readonly key: SeriesKey;
  readonly atMillis: number;
  readonly value: number;
}

/**
 * Selects series and samples of a batch, and copies their bytes into a new remote write request.
 */
export class BatchSelection {
  readonly #batch: SeriesBatch;
  readonly #keepsMetadata: boolean;
  /** Flags by series index (`#series`) and by sample index (`#samples`); 1 means selected. */
  #series: Uint8Array | undefined;
  #samples: Uint8Array | undefined;
  #sampleCount = 0;
  #hasStartTimes = false;
  #markers: (readonly [key: SeriesKey, timestampMillis: number])[] = [];
  readonly #earlier: EarlierSample[] = [];

  constructor(batch: SeriesBatch, keepsMetadata: boolean) {
    this.#batch = batch;
    this.#keepsMetadata = keepsMetadata;
  }

  /**
   * Selects a series with its exemplars. Its samples are selected separately, with `keepSample`.
   */
  keepSeries(series: number): void {
    (this.#series ??= new Uint8Array(this.#batch.seriesCount))[series] = 1;
  }

  keepSample(series: number, sample: number): void {
    this.keepSeries(series);
    (this.#samples ??= new Uint8Array(this.#batch.sampleCount))[sample] = 1;
    this.#sampleCount += 1;
  }

  /** Selects the series from index `begin` up to but excluding `end`, with all their samples. */
  keepWhole(begin: number, end: number): void {
    const { layout, seriesCount, sampleCount } = this.#batch;
    const firstSample =
      begin === 0 ? 0 : (layout[(begin - 1) * seriesLayout.stride + seriesLayout.samplesEnd] ?? 0);
    const endSample = layout[(end - 1) * seriesLayout.stride + seriesLayout.samplesEnd] ?? 0;
    const series = (this.#series ??= new Uint8Array(seriesCount));
    const samples = (this.#samples ??= new Uint8Array(sampleCount));
    // Most runs are too short for `fill`, which is a call into C++.
    for (let at = begin; at < end; at++) series[at] = 1;
    for (let at = firstSample; at < endSample; at++) samples[at] = 1;
    this.#sampleCount += endSample - firstSample;
  }

  /**
   * Appends a staleness marker for a series, in addition to the samples selected from the batch.
   */
  addMarker(key: SeriesKey, timestampMillis: number): void {
    this.#markers.push([key, timestampMillis]);
  }

  /** Selects a series, and writes a further sample of it before those of the batch. */
  addEarlier(sample: EarlierSample): void {
    this.keepSeries(sample.series);
    this.#earlier.push(sample);
  }

  hasSeries(series: number): boolean {
    return this.#series?.[series] === 1;
  }

  /** Takes a series out of the selection again. @returns How many of its samples were selected. */
  dropSeries(series: number): number {
    const { layout } = this.#batch;
    const place = series * seriesLayout.stride + seriesLayout.samplesEnd;
    const first = series === 0 ? 0 : (layout[place - seriesLayout.stride] ?? 0);
    let count = 0;
    for (let at = first; at < (layout[place] ?? 0); at++) count += this.#samples?.[at] ?? 0;
    if (this.#series !== undefined) this.#series[series] = 0;
    this.#sampleCount -= count;
    return count;
  }

  /** Keeps only those markers of {@link BatchSelection.addMarker} for which `isKept` is true. */
  filterMarkers(isKept: (key: SeriesKey) => boolean): void {
    this.#markers = this.#markers.filter(([key]) => isKept(key));
  }

  /**
   * Builds a batch from the selection.
   *
   * @returns Undefined if nothing is selected. The original batch if all of it is selected and the
   *   sender's compressed body can be forwarded. Otherwise a new batch in the memory of `scratch`,
   *   which invalidates any batch that was read into that scratch before.
   */
  finish(scratch: Scratch = new Scratch()): SeriesBatch | undefined {
    const { bytes, compressed, metadata, sampleCount } = this.#batch;
    const kept = this.#keepsMetadata ? metadata : [];
    const earlier = this.#earlier.filter(({ series }) => this.hasSeries(series));
    const samples = this.#sampleCount + this.#markers.length + earlier.length;
    if (this.#series === undefined && samples === 0 && kept.length === 0) return undefined;
    // If everything is selected, the sender's compressed body can be forwarded as it is. A batch
    // has that body only if it needed no rewriting, so it holds none of Quorate's own extra fields.
    const isWhole = this.#sampleCount === sampleCount && this.#series?.includes(0) !== true;
    if (compressed !== undefined && isWhole && samples === sampleCount && kept === metadata)
      return this.#batch;
    const writer = new BatchWriter(
      new InputBudget("samples", false),
      scratch.take("selected", bytes.length),
    );
    for (const { key, atMillis, value } of earlier) {
      writer.beginSeries(key);
      writer.sample(atMillis, value);
      writer.endSeries();
    }
    const areWhole = this.#copySeries(writer);
    if (areWhole && earlier.length + this.#markers.length + kept.length === 0)
      return this.#indexed(writer.finish(), scratch);
    for (const [key, timestampMillis] of this.#markers) {
      writer.beginSeries(key);
      writer.sample(timestampMillis, staleMarker);
      writer.endSeries();
    }
    for (const { begin, end } of kept) writer.raw(bytes.subarray(begin, end));
    const selected = rereadBatch(writer.finish(), scratch);
    return this.#hasStartTimes ? { ...selected, hasStartTimes: true } : selected;
  }

  /**
   * Makes the batch of series that were copied whole from their old index, which may share its
   * memory.
   */
  // Hot: saves parsing and hashing each pass-through series again.
  #indexed(bytes: Uint8Array, scratch: Scratch): SeriesBatch {
    const batch = this.#batch;
    const { stride, begin, end, samplesEnd, exemplars } = seriesLayout;
    const layout = new Int32Array(scratch.take("layout", 4 * stride * batch.seriesCount));
    const numbers = new Float64Array(scratch.take("numbers", 16 * batch.sampleCount));
    let seriesCount = 0;
    let sampleCount = 0;
    let exemplarCount = 0;
    const histograms = new Map<number, NativeHistogram | OpaqueHistogram>();
    for (let series = 0, lastSample = 0, offset = 0; series < batch.seriesCount; series++) {
      const from = series * stride;
      let sample = lastSample;
      lastSample = batch.layout[from + samplesEnd] ?? 0;
      if (!this.hasSeries(series)) continue;
      const to = seriesCount++ * stride;
      const shift = offset - (batch.layout[from + begin] ?? 0);
      for (let column = 0; column < stride; column++)
        layout[to + column] = (batch.layout[from + column] ?? 0) + (column <= end ? shift : 0);
      for (; sample < lastSample; sample++, sampleCount++) {
        numbers[2 * sampleCount] = batch.numbers[2 * sample] ?? 0;
        numbers[2 * sampleCount + 1] = batch.numbers[2 * sample + 1] ?? 0;
        const histogram = batch.histograms.size === 0 ? undefined : batch.histograms.get(sample);
        if (histogram !== undefined) histograms.set(sampleCount, histogram);
      }
      layout[to + samplesEnd] = sampleCount;
      exemplarCount += layout[to + exemplars] ?? 0;
      offset = layout[to + end] ?? 0;
    }
    return {
      bytes,
      compressed: undefined,
      seriesCount,
      layout,
      isHashed: batch.isHashed,
      sampleCount,
      numbers,
      histograms,
      exemplarCount,
      metadata: [],
      skipped: [],
    };
  }

  /** @returns Whether all selected series were copied as they are. */
  #copySeries(writer: BatchWriter): boolean {
    let areWhole = true;
    const { bytes, layout, seriesCount } = this.#batch;
    const notes = new NotesReader(this.#batch);
    // Adjacent series that are selected completely are copied as one run of bytes.
    let runBegin = 0;
    let runEnd = 0;
    for (let series = 0, sample = 0; series < seriesCount; series++) {
      const place = series * seriesLayout.stride;
      const begin = layout[place + seriesLayout.begin] ?? 0;
      const end = layout[place + seriesLayout.end] ?? 0;
      const first = sample;
      let isWhole = layout[place + seriesLayout.notesBegin] === end;
      for (; sample < (layout[place + seriesLayout.samplesEnd] ?? 0); sample++)
        isWhole &&= this.#samples?.[sample] === 1;
      if (this.#series?.[series] !== 1) continue;
      if (isWhole && begin === runEnd) {
        runEnd = end;
        continue;
      }
      if (runEnd > runBegin) writer.raw(bytes.subarray(runBegin, runEnd));
      runBegin = isWhole ? begin : end;
      runEnd = end;
      if (isWhole) continue;
      areWhole = false;
      notes.read(layout[place + seriesLayout.notesBegin] ?? 0, end);
      this.#copyFields(writer, place, first, notes.startMillis);
    }
    writer.raw(bytes.subarray(runBegin, runEnd));
    return areWhole;
  }

  /**
   * Copies one series field by field, leaving out the samples that are not selected and Quorate's
   * own extra fields (notes), which receivers must not get. The start time moves from there into
   * each sample.
   */
  #copyFields(writer: BatchWriter, place: number, firstSample: number, startMillis: number): void {
    const { bytes, layout } = this.#batch;
    const reader = new Reader(
      bytes,
      layout[place + seriesLayout.labelsEnd],
      layout[place + seriesLayout.notesBegin],
    );
    let begin = layout[place + seriesLayout.labelsBegin] ?? 0;
    writer.beginSeries("");
    for (let sample = firstSample; reader.offset < reader.end;) {
      const at = reader.offset;
      const tag = reader.tag();
      const isSample = tag === 0x12 || tag === 0x22;
      const isKept = !isSample || this.#samples?.[sample++] === 1;
      if (isKept && (!isSample || startMillis <= 0)) {
        reader.skip(tag);
        continue;
      }
      writer.raw(bytes.subarray(begin, at));
      const content = reader.view();
      begin = reader.offset;
      if (!isKept) continue;
      writer.withStart(tag, content, startMillis);
      this.#hasStartTimes = true;
    }
    if (begin < reader.end) writer.raw(bytes.subarray(begin, reader.end));
    writer.endSeries();
  }
}
