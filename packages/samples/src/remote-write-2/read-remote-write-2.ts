/**
 * Translates a Prometheus remote write 2.0 request, in which series refer to a table of strings
 * (symbols):
 *
 * ```text
 * Request  4 symbols     "", "__name__", "up", "job", "a"
 *          5 timeseries  1 labels_refs   1, 2, 3, 4         up{job="a"}
 *                        2 samples       1 value, 2 timestamp, 3 start_timestamp
 *                        3 histograms    as in 1.0, and 17 start_timestamp
 *                        4 exemplars     1 labels_refs, 2 value, 3 timestamp
 *                        5 metadata      1 type, 3 help_ref, 4 unit_ref
 *                        6 created_timestamp
 * ```
 *
 * Early drafts of the specification put the start time on the series, later ones on each sample.
 */
import { Reader } from "@quorate/api";
import type { BatchWriter } from "../batch-writer.ts";
import { InputError } from "../input-error.ts";
import { Allowance, SeriesAllowance } from "../input-limits.ts";
import { metricTypes } from "../metadata-writer.ts";
import type { SeriesKind } from "../sample-sink.ts";
import { Text } from "../text.ts";
import { Families, type SeriesMetadata } from "./families.ts";
import { SymbolLabels, TextSymbol } from "./symbols.ts";

/**
 * Translates a remote write 2.0 request into the normal form.
 * @throws DecodeError if it is not protobuf.
 */
export function readRemoteWrite2(bytes: Uint8Array, writer: BatchWriter): void {
  const reader = new Reader(bytes);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  // Symbols are created after they are counted, so that a request with too many is refused quickly.
  const symbolOffsets: number[] = [];
  const maxSymbols = writer.budget.max("symbols");
  const seriesLeft = new Allowance(writer.budget, "series");
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag === 0x2a) seriesLeft.spend();
    if (tag === 0x22) {
      const count = symbolOffsets.push(reader.offset);
      if (count > maxSymbols) writer.budget.check("symbols", count);
      const length = reader.length();
      reader.offset += length;
    } else if (tag >>> 3 === 1) {
      const right = 'content-type "application/x-protobuf" without "proto"';
      throw new InputError("remote write 2.0", `it is a request of version 1.0, expected ${right}`);
    } else reader.skipUnknown(tag, tag >>> 3 === 4);
  }
  const symbols = symbolOffsets.map((offset) => {
    reader.offset = offset;
    const length = reader.length();
    return new TextSymbol(new Text(view, reader.offset, length));
  });
  const series = new SeriesReader(reader, view, symbols, writer);
  for (reader.offset = 0; reader.offset < reader.end;) {
    const tag = reader.tag();
    if (tag === 0x2a) series.read();
    else reader.skipUnknown(tag, tag >>> 3 === 5);
  }
}

/** Translates the series of a remote write 2.0 request, one at a time. */
// Hot: runs for every sample of remote write 2.0.
class SeriesReader {
  readonly #reader: Reader;
  readonly #view: DataView;
  readonly #symbols: readonly TextSymbol[];
  readonly #writer: BatchWriter;
  readonly #allowance: SeriesAllowance;
  readonly #labels: SymbolLabels;
  readonly #exemplarLabels: SymbolLabels;
  readonly #families: Families;
  readonly #quantile = Text.of("quantile");
  // The remaining fields describe the series that is being read.
  readonly #metadata: SeriesMetadata = {
    type: 0,
    help: undefined,
    unit: undefined,
    hasFamilyName: false,
  };
  readonly #notes: { kind: SeriesKind | undefined; startMillis: number } = {
    kind: undefined,
    startMillis: 0,
  };
  #createdMillis = 0;
  /** The number of samples in the current series, including native histograms. */
  #sampleCount = 0;
  #hasExemplars = false;
  /**
   * Whether the series that is open in the writer already has a sample, which fixes its start time.
   */
  #hasSample = false;

  constructor(reader: Reader, view: DataView, symbols: readonly TextSymbol[], writer: BatchWriter) {
    this.#reader = reader;
    this.#view = view;
    this.#symbols = symbols;
    this.#writer = writer;
    this.#allowance = new SeriesAllowance(writer.budget);
    this.#labels = new SymbolLabels(symbols, writer.budget, this.#allowance);
    this.#exemplarLabels = new SymbolLabels(symbols, writer.budget, this.#allowance);
    this.#families = new Families(writer);
  }

  read(): void {
    const reader = this.#reader;
    const labels = this.#labels;
    const metadata = this.#metadata;
    this.#allowance.series.spend();
    const outerEnd = reader.enter();
    const begin = reader.offset;
    this.#readHead();
    this.#allowance.samples.spend(this.#sampleCount);
    labels.spend(reader.end);
    const key = labels.encodeSeries();
    if (!(key instanceof Uint8Array)) {
      if (this.#sampleCount > 0)
        this.#writer.skip("invalid-labels", key.problem, this.#sampleCount);
    } else if (labels.name !== undefined) {
      if (metadata.type === metricTypes.summary)
        metadata.hasFamilyName = labels.has(this.#quantile);
      this.#notes.kind = this.#families.describe(labels.name, metadata);
      reader.offset = begin;
      if (this.#sampleCount > 0 || this.#hasExemplars) this.#write(key);
    }
    reader.leave(outerEnd);
  }

  /**
   * First pass over a series: reads its labels, metadata and created timestamp, which may follow
   * the samples.
   */
  #readHead(): void {
    const reader = this.#reader;
    const metadata = this.#metadata;
    this.#labels.clear();
    this.#createdMillis = this.#sampleCount = metadata.type = 0;
    this.#hasExemplars = metadata.hasFamilyName = false;
    metadata.help = metadata.unit = undefined;
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      if (tag === 0x0a || tag === 0x08) this.#labels.read(reader, tag);
      else if (tag === 0x2a) this.#readMetadata();
      else if (tag === 0x30) this.#createdMillis = reader.int64();
      else {
        if (tag === 0x12 || tag === 0x1a) this.#sampleCount += 1;
        if (tag === 0x1a) metadata.hasFamilyName = true;
        if (tag === 0x22) {
          this.#allowance.exemplars.spend();
          this.#hasExemplars = true;
        }
        reader.skipUnknown(tag, tag >>> 3 <= 5 && (tag & 7) !== 2);
      }
    }
  }

  /**
   * Reads a series' metadata. An invalid symbol reference for help or unit is ignored, so no sample
   * is lost.
   */
  #readMetadata(): void {
    const reader = this.#reader;
    const outerEnd = reader.enter();
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      if (tag === 0x08) this.#metadata.type = reader.uint32();
      else if (tag === 0x18) this.#metadata.help = this.#symbols[reader.uint32()]?.text;
      else if (tag === 0x20) this.#metadata.unit = this.#symbols[reader.uint32()]?.text;
      else reader.skipUnknown(tag, tag >>> 3 === 1);
    }
    reader.leave(outerEnd);
  }

  #write(key: Uint8Array): void {
    const reader = this.#reader;
    this.#writer.beginSeries(key);
    this.#hasSample = false;
    this.#notes.startMillis = 0;
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      if (tag === 0x12) this.#writeSample(key);
      else if (tag === 0x1a) this.#writeHistogram(key);
      else if (tag === 0x22) this.#writeExemplar();
      else reader.skip(tag);
    }
    this.#writer.endSeries(this.#notes);
  }

  #writeSample(key: Uint8Array): void {
    const reader = this.#reader;
    const outerEnd = reader.enter();
    let value = 0;
    let timestampMillis = 0;
    let startMillis = 0;
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      if (tag === 0x09) value = this.#double();
      else if (tag === 0x10) timestampMillis = reader.int64();
      else if (tag === 0x18) startMillis = reader.int64();
      else reader.skipUnknown(tag, tag >>> 3 <= 2);
    }
    reader.leave(outerEnd);
    this.#startAt(startMillis, timestampMillis, key);
    this.#writer.sample(timestampMillis, value);
  }

  #writeHistogram(key: Uint8Array): void {
    const reader = this.#reader;
    const { offset } = reader;
    const outerEnd = reader.enter();
    let timestampMillis = 0;
    let startMillis = 0;
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      if (tag === 0x78) timestampMillis = reader.int64();
      else if (tag === 0x88) startMillis = reader.int64();
      else reader.skip(tag);
    }
    reader.leave(outerEnd);
    this.#startAt(startMillis, timestampMillis, key);
    reader.offset = offset;
    this.#writer.field(0x22, reader.view());
  }

  #writeExemplar(): void {
    const reader = this.#reader;
    const labels = this.#exemplarLabels;
    const outerEnd = reader.enter();
    labels.clear();
    let value = 0;
    let timestampMillis = 0;
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      if (tag === 0x0a || tag === 0x08) labels.read(reader, tag);
      else if (tag === 0x11) value = this.#double();
      else if (tag === 0x18) timestampMillis = reader.int64();
      else reader.skipUnknown(tag, tag >>> 3 <= 3);
    }
    labels.spend(reader.end);
    reader.leave(outerEnd);
    const exemplar = labels.encodeExemplar(timestampMillis, value);
    if (exemplar !== undefined) this.#writer.field(0x1a, exemplar);
    else this.#writer.skip("invalid-labels", "An exemplar has labels that are not UTF-8");
  }

  /**
   * Sets the counter's start time for the next sample. The output stores one start time per
   * `timeseries` message, so if the start time differs from the previous sample's, this ends the
   * message and begins another with the same labels.
   */
  #startAt(ownMillis: number, timestampMillis: number, key: Uint8Array): void {
    const statedMillis = ownMillis === 0 ? this.#createdMillis : ownMillis;
    // Ignore a start time that is not before the sample's timestamp: it means that the start is
    // unknown.
    const startMillis = statedMillis < timestampMillis ? statedMillis : 0;
    if (this.#hasSample && startMillis !== this.#notes.startMillis) {
      this.#allowance.series.spend();
      this.#labels.spend(this.#reader.end);
      this.#writer.endSeries(this.#notes);
      this.#writer.beginSeries(key);
    }
    this.#hasSample = true;
    this.#notes.startMillis = startMillis;
  }

  #double(): number {
    this.#reader.skip(0x09);
    return this.#view.getFloat64(this.#reader.offset - 8, true);
  }
}
