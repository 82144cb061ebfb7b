/**
 * Converts queued requests to the protocol that a receiver speaks. A queued request is remote write
 * 1.0, except that its samples and histograms may have a start time, encoded as in 2.0.
 *
 * ```text
 * Request      22 <length> symbol ...  2a <length> TimeSeries ...
 * TimeSeries   0a <length> <indices of symbols: name, value, name, ...>  12 <length> Sample ...
 *              1a <length> Histogram ...  22 <length> Exemplar ...  2a <length> Metadata
 * Metadata     08 <type>  18 <index of help>  20 <index of unit>
 * ```
 *
 * The labels of exemplars are indices, too. The first symbol is the empty string.
 */
import { Reader } from "@quorate/api";
import { varintSize, writeVarint } from "@quorate/encoding";
import {
  exemplarsTag,
  labelsTag,
  samplesTag,
  SeriesCursor,
  seriesTag,
} from "../model/write-request.ts";

/** A request in remote write 2.0. */
export interface Version2Request {
  readonly body: Uint8Array;
  /**
   * A 1.0 request with what 2.0 cannot carry: exemplars and metadata whose series have no sample in
   * the request. It is often empty.
   */
  readonly rest: Uint8Array;
}

/** Converts a queued request to remote write 2.0. */
// Hot: once for each series that goes out as 2.0.
export function toVersion2(request: Uint8Array): Version2Request {
  const symbols = new Symbols(request);
  const families = new Families(request, symbols);
  const series = new FieldWriter(request);
  const rest: Uint8Array[] = [];
  const cursor = new SeriesCursor(request);
  while (cursor.next()) {
    const begin = series.open(seriesTag2);
    symbols.writeLabels(cursor.labelsBegin, cursor.labelsEnd, series);
    const { metricName } = symbols;
    let hasSample = false;
    while (cursor.nextField()) {
      const { fieldTag, contentBegin, fieldEnd } = cursor;
      hasSample ||= cursor.isSample;
      if (fieldTag === exemplarsTag) {
        const exemplar = series.open(exemplarsTag2);
        symbols.writeLabels(contentBegin, fieldEnd, series);
        series.close(exemplar);
      } else if (cursor.isSample) {
        series.varint(fieldTag === samplesTag ? samplesTag : histogramsTag2);
        series.copy(cursor.fieldBegin + 1, fieldEnd);
      }
    }
    if (hasSample) {
      families.write(metricName, series);
      series.close(begin);
    } else {
      series.discard(begin);
      rest.push(request.subarray(cursor.begin, cursor.end));
    }
  }
  return {
    body: Buffer.concat([symbols.table.finish(), series.finish()]),
    rest: Buffer.concat([...rest, ...families.unused()]),
  };
}

/** Converts a queued request to remote write 1.0, by leaving out its start times. */
// Hot: once for each series with a start time that goes out as 1.0.
export function toVersion1(request: Uint8Array): Uint8Array {
  const writer = new FieldWriter(request);
  const cursor = new SeriesCursor(request);
  let copied = 0;
  while (cursor.next()) {
    writer.copy(copied, cursor.begin);
    const begin = writer.open(seriesTag);
    copied = cursor.labelsBegin;
    while (cursor.nextField()) {
      const startBegin = cursor.isSample ? cursor.startBegin : -1;
      if (startBegin === -1) continue;
      writer.copy(copied, cursor.fieldBegin + 1);
      writer.varint(startBegin - cursor.contentBegin);
      writer.copy(cursor.contentBegin, startBegin);
      copied = cursor.fieldEnd;
    }
    writer.copy(copied, cursor.end);
    writer.close(begin);
    copied = cursor.end;
  }
  writer.copy(copied, request.length);
  return writer.finish();
}

/** Writes protobuf fields, mostly by copying from one source, into a buffer that grows. */
class FieldWriter {
  readonly #source: Uint8Array;
  #bytes: Buffer;
  #at = 0;

  constructor(source: Uint8Array, sizeBytes: number = source.length + 64) {
    this.#source = source;
    this.#bytes = Buffer.allocUnsafe(sizeBytes);
  }

  varint(value: number): void {
    this.#reserve(10);
    this.#at = writeVarint(this.#bytes, this.#at, value);
  }

  copy(begin: number, end: number): void {
    this.#reserve(end - begin);
    const source = this.#source;
    const bytes = this.#bytes;
    let at = this.#at;
    // A loop is faster for a few bytes, because it allocates no view.
    if (end - begin > 48) bytes.set(source.subarray(begin, end), at);
    else for (let from = begin; from < end; from += 1) bytes[at++] = source[from] ?? 0;
    this.#at += end - begin;
  }

  /**
   * Begins a length-delimited field. @returns The offset of its content, for `close` or `discard`.
   */
  open(tag: number): number {
    this.varint(tag);
    return (this.#at += 1);
  }

  close(begin: number): void {
    const length = this.#at - begin;
    const shift = varintSize(length) - 1;
    if (shift > 0) {
      this.#reserve(shift);
      this.#bytes.copyWithin(begin + shift, begin, this.#at);
      this.#at += shift;
    }
    writeVarint(this.#bytes, begin - 1, length);
  }

  discard(begin: number): void {
    this.#at = begin - 2;
  }

  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  #reserve(size: number): void {
    if (this.#at + size > this.#bytes.length)
      this.#bytes = Buffer.concat([this.#bytes], 2 * (this.#at + size));
  }
}

/**
 * A label as indices into the symbol table, and the offsets of its first occurrence in the request.
 */
interface Label {
  readonly name: number;
  readonly value: number;
  readonly begin: number;
  readonly end: number;
}

/** The symbol table of a request, in which each string occurs once. */
class Symbols {
  readonly table: FieldWriter;
  /** The symbols by index, with their bytes read as Latin-1. */
  readonly texts: string[] = [];
  /** The index of the value of `__name__` in the labels that were written last. */
  metricName = 0;
  readonly #bytes: Buffer;
  readonly #reader: Reader;
  readonly #indices = new Map<string, number>();
  readonly #labels = new Map<string, Label>();
  /** The labels of the previous series, most of which the next one repeats. */
  readonly #previous: Label[] = [];

  constructor(request: Uint8Array) {
    this.table = new FieldWriter(request, 4096);
    this.#bytes = Buffer.from(request.buffer, request.byteOffset, request.length);
    this.#reader = new Reader(request);
    this.#indexOf(0, 0);
  }

  /** Writes the labels (field 1) among some fields as indices, followed by the other fields. */
  writeLabels(begin: number, end: number, to: FieldWriter): void {
    const reader = this.#reader;
    const indices = to.open(labelsTag);
    let others: (readonly [number, number])[] | undefined;
    this.metricName = 0;
    reader.offset = begin;
    for (let place = 0; reader.offset < end; place += 1) {
      const fieldBegin = reader.offset;
      const tag = reader.tag();
      if (tag === labelsTag) {
        const labelEnd = reader.length() + reader.offset;
        const { name, value } = this.#labelAt(place, reader.offset, labelEnd);
        reader.offset = labelEnd;
        to.varint(name);
        to.varint(value);
        if (this.metricName === 0 && this.texts[name] === "__name__") this.metricName = value;
      } else {
        reader.skip(tag);
        (others ??= []).push([fieldBegin, reader.offset]);
      }
    }
    to.close(indices);
    if (others !== undefined) for (const [from, until] of others) to.copy(from, until);
  }

  /** Adds the string at a reader's position to the table. @returns Its index. */
  read(reader: Reader): number {
    const length = reader.length();
    reader.offset += length;
    return this.#indexOf(reader.offset - length, reader.offset);
  }

  #labelAt(place: number, begin: number, end: number): Label {
    const bytes = this.#bytes;
    let label = this.#previous[place];
    if (label !== undefined && label.end - label.begin === end - begin) {
      let at = end - 1;
      while (at >= begin && bytes[at] === bytes[at - end + label.end]) at -= 1;
      if (at < begin) return label;
    }
    const text = bytes.toString("latin1", begin, end);
    label = this.#labels.get(text);
    if (label === undefined) {
      let name = 0;
      let value = 0;
      for (const reader = new Reader(bytes, begin, end); reader.offset < end;) {
        const tag = reader.tag();
        if (tag === nameTag) name = this.read(reader);
        else if (tag === valueTag) value = this.read(reader);
        else reader.skip(tag);
      }
      this.#labels.set(text, (label = { name, value, begin, end }));
    }
    return (this.#previous[place] = label);
  }

  #indexOf(begin: number, end: number): number {
    const text = this.#bytes.toString("latin1", begin, end);
    let index = this.#indices.get(text);
    if (index === undefined) {
      this.#indices.set(text, (index = this.texts.push(text) - 1));
      this.table.varint(symbolTag);
      this.table.varint(end - begin);
      this.table.copy(begin, end);
    }
    return index;
  }
}

/** The metadata of a metric family. Help and unit are indices into the symbol table. */
interface Family {
  readonly type: number;
  readonly help: number;
  readonly unit: number;
  /** The field in the 1.0 request. */
  readonly field: Uint8Array;
  isUsed: boolean;
}

/**
 * Moves metadata from families, where remote write 1.0 has it, to their series, where 2.0 has it.
 */
class Families {
  readonly #symbols: Symbols;
  readonly #byName = new Map<string, Family>();
  readonly #bySymbol = new Map<number, Family | undefined>();

  constructor(request: Uint8Array, symbols: Symbols) {
    this.#symbols = symbols;
    for (const reader = new Reader(request); reader.offset < reader.end;) {
      const begin = reader.offset;
      const tag = reader.tag();
      if (tag === metadataTag) this.#read(reader, begin);
      else reader.skip(tag);
    }
  }

  /** Writes the metadata of the series whose metric name has this index, if the request has any. */
  write(metricName: number, to: FieldWriter): void {
    if (this.#byName.size === 0) return;
    if (!this.#bySymbol.has(metricName)) {
      const name = this.#symbols.texts[metricName] ?? "";
      const family = this.#byName.get(name) ?? this.#byName.get(name.replace(suffixes, ""));
      this.#bySymbol.set(metricName, family);
    }
    const family = this.#bySymbol.get(metricName);
    if (family === undefined) return;
    family.isUsed = true;
    const begin = to.open(metadataTag2);
    for (const number of [0x08, family.type, 0x18, family.help, 0x20, family.unit])
      to.varint(number);
    to.close(begin);
  }

  unused(): readonly Uint8Array[] {
    return [...this.#byName.values()].filter(({ isUsed }) => !isUsed).map(({ field }) => field);
  }

  #read(reader: Reader, begin: number): void {
    const outerEnd = reader.enter();
    let name = "";
    let type = 0;
    let help = 0;
    let unit = 0;
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      if (tag === 0x08) type = reader.uint32();
      else if (tag === 0x12) name = Buffer.from(reader.view()).toString("latin1");
      else if (tag === 0x22) help = this.#symbols.read(reader);
      else if (tag === 0x2a) unit = this.#symbols.read(reader);
      else reader.skip(tag);
    }
    reader.leave(outerEnd);
    const field = reader.bytes.subarray(begin, reader.offset);
    this.#byName.set(name, { type, help, unit, field, isUsed: false });
  }
}

/** The suffixes that the name of a series may add to that of its family. */
const suffixes = /_(bucket|g?sum|g?count|created|total)$/;

const nameTag = 0x0a;
const valueTag = 0x12;
const metadataTag = 0x1a;
const symbolTag = 0x22;
const seriesTag2 = 0x2a;
const histogramsTag2 = 0x1a;
const exemplarsTag2 = 0x22;
const metadataTag2 = 0x2a;
