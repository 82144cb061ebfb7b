/**
 * Bodies of remote-write requests, version 1:
 *
 * ```text
 * WriteRequest   0a <length> TimeSeries ...
 * TimeSeries     <labels, as a SeriesKey has them>  12 <length> Sample ...  22 <length> Histogram ...
 * Sample         09 <value: 8 bytes>  10 <milliseconds: varint>
 * Histogram      78 <milliseconds: varint>  <other fields>
 * ```
 *
 * A part of a request that holds whole series is a request, too.
 */
import { varintSize, writeVarint } from "@quorate/encoding";
import type { SeriesKey } from "@quorate/samples";

/** The samples of one series, in the order of their times. */
export class SeriesSamples {
  readonly timesMillis: number[] = [];
  /** NaN where there is a histogram. */
  readonly values: number[] = [];
  /** Encoded, by their times. */
  readonly histograms: Map<number, Uint8Array> = new Map();

  /**
   * Adds a sample. Of two values for one time the greater one stays, so that replicas agree on it in
   * whatever order they find them.
   *
   * @returns Whether the time is new.
   */
  add(timeMillis: number, value: number): boolean {
    const { timesMillis, values } = this;
    let at = timesMillis.length;
    while (at > 0 && (timesMillis[at - 1] ?? 0) > timeMillis) at -= 1;
    if (at > 0 && timesMillis[at - 1] === timeMillis) {
      const present = values[at - 1] ?? NaN;
      if (value > present || Number.isNaN(present)) values[at - 1] = value;
      return false;
    }
    if (at === timesMillis.length) {
      timesMillis.push(timeMillis);
      values.push(value);
    } else {
      timesMillis.splice(at, 0, timeMillis);
      values.splice(at, 0, value);
    }
    return true;
  }

  /** Does the same with a histogram, which counts for more than a number. */
  addHistogram(timeMillis: number, encoded: Uint8Array): boolean {
    const isNew = this.add(timeMillis, NaN);
    const present = this.histograms.get(timeMillis);
    if (present === undefined || Buffer.compare(encoded, present) > 0) {
      this.histograms.set(timeMillis, encoded);
    }
    return isNew;
  }

  /** @returns How many times are new. */
  addAll({ timesMillis, values, histograms }: SeriesSamples): number {
    let added = 0;
    for (const [at, time] of timesMillis.entries()) {
      const histogram = histograms.get(time);
      const isNew =
        histogram === undefined
          ? this.add(time, values[at] ?? NaN)
          : this.addHistogram(time, histogram);
      if (isNew) added += 1;
    }
    return added;
  }

  clear(): void {
    if (this.histograms.size > 0) this.histograms.clear();
    this.timesMillis.length = 0;
    this.values.length = 0;
  }
}

/** Encodes series one after the other. */
export class SeriesWriter {
  #buffer = Buffer.allocUnsafeSlow(64 * 1024);
  #length = 0;
  #series = 0;

  get sizeBytes(): number {
    return this.#length;
  }

  /** How many series were written since the last request was taken. */
  get series(): number {
    return this.#series;
  }

  // Hot: once for each series of a window.
  write(key: SeriesKey, { timesMillis, values, histograms }: SeriesSamples): void {
    const hasHistograms = histograms.size > 0;
    let bytes = key.length;
    for (const time of timesMillis) {
      if (!hasHistograms || !histograms.has(time)) bytes += 2 + sampleBytes(time);
    }
    for (const { length } of histograms.values()) bytes += 1 + varintSize(length) + length;
    this.#reserve(bytes + seriesHeadBytesMax);
    const buffer = this.#buffer;
    let at = this.#length;
    buffer[at++] = seriesTag;
    at = writeVarint(buffer, at, bytes);
    at += buffer.write(key, at, key.length, "latin1");
    for (let i = 0; i < timesMillis.length; i += 1) {
      const time = timesMillis[i] ?? 0;
      const histogram = hasHistograms ? histograms.get(time) : undefined;
      if (histogram !== undefined) {
        buffer[at++] = histogramsTag;
        at = writeVarint(buffer, at, histogram.length);
        buffer.set(histogram, at);
        at += histogram.length;
        continue;
      }
      buffer[at++] = samplesTag;
      buffer[at++] = sampleBytes(time);
      buffer[at++] = valueTag;
      at = buffer.writeDoubleLE(values[i] ?? 0, at);
      buffer[at++] = timeTag;
      at = writeVarint(buffer, at, time);
    }
    this.#length = at;
    this.#series += 1;
  }

  /** The request with what was written; the next one begins. */
  take(): Uint8Array {
    const request = new Uint8Array(this.#buffer.subarray(0, this.#length));
    this.#length = 0;
    this.#series = 0;
    return request;
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.#buffer.length));
    grown.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = grown;
  }
}

/** Walks through the series of a request that this package has encoded. */
export class SeriesCursor {
  readonly #bytes: Buffer;
  #begin = 0;
  #labelsBegin = 0;
  #labelsEnd = 0;
  #end = 0;

  constructor(request: Uint8Array, offset: number = 0) {
    this.#bytes = Buffer.from(request.buffer, request.byteOffset, request.byteLength);
    this.#end = offset;
  }

  /** Where the series begins in the request. */
  get begin(): number {
    return this.#begin;
  }

  /** Where the next one begins. */
  get end(): number {
    return this.#end;
  }

  get key(): SeriesKey {
    return this.#bytes.toString("latin1", this.#labelsBegin, this.#labelsEnd);
  }

  /** The samples with their tags. */
  get encodedSamples(): Uint8Array {
    return this.#bytes.subarray(this.#labelsEnd, this.#end);
  }

  /** Goes on to the next series. @returns False at the end of the request. */
  next(): boolean {
    const bytes = this.#bytes;
    this.#begin = this.#end;
    if (this.#begin >= bytes.length) return false;
    const length = this.#varint(this.#begin + 1);
    this.#labelsBegin = this.#at;
    this.#end = this.#at + length;
    let at = this.#at;
    while (at < this.#end && bytes[at] === labelsTag) at = this.#varint(at + 1) + this.#at;
    this.#labelsEnd = at;
    return true;
  }

  /** Replaces what is in `samples` by the samples of the series. */
  readSamples(samples: SeriesSamples): void {
    samples.clear();
    const bytes = this.#bytes;
    for (let at = this.#labelsEnd; at < this.#end; at = this.#at) {
      if (bytes[at] === samplesTag) samples.add(this.#varint(at + 12), bytes.readDoubleLE(at + 3));
      else {
        const length = this.#varint(at + 1);
        const begin = this.#at;
        samples.addHistogram(this.#varint(begin + 1), bytes.subarray(begin, begin + length));
        this.#at = begin + length;
      }
    }
  }

  /** After the last number that was read. */
  #at = 0;

  #varint(begin: number): number {
    const bytes = this.#bytes;
    let at = begin;
    let value = 0;
    for (let unit = 1; ; unit *= 0x80) {
      const byte = bytes[at++] ?? 0;
      value += (byte & 0x7f) * unit;
      if (byte < 0x80) break;
    }
    this.#at = at;
    return value;
  }
}

/** How many samples a request holds. */
export function countSamples(request: Uint8Array): number {
  const cursor = new SeriesCursor(request);
  const samples = new SeriesSamples();
  let count = 0;
  while (cursor.next()) {
    cursor.readSamples(samples);
    count += samples.values.length;
  }
  return count;
}

/** The time of the latest sample of a request. */
export function lastTimeMillis(request: Uint8Array): number {
  const cursor = new SeriesCursor(request);
  const samples = new SeriesSamples();
  let last = -Infinity;
  while (cursor.next()) {
    cursor.readSamples(samples);
    last = Math.max(last, samples.timesMillis.at(-1) ?? last);
  }
  return last;
}

/**
 * Splits a request into about `parts` of equal size; one with a single series into its samples.
 *
 * @returns Only the request itself if it has just one sample.
 */
export function splitRequest(request: Uint8Array, parts: number): readonly Uint8Array[] {
  const cursor = new SeriesCursor(request);
  const begins: number[] = [];
  while (cursor.next()) begins.push(cursor.begin);
  if (begins.length > 1) {
    const step = Math.ceil(begins.length / parts);
    const cuts = begins.filter((_, i) => i % step === 0);
    return cuts.map((begin, i) => request.subarray(begin, cuts[i + 1]));
  }
  const samples = new SeriesSamples();
  cursor.readSamples(samples);
  if (samples.values.length < 2) return [request];
  const writer = new SeriesWriter();
  return samples.timesMillis.map((time, i) => {
    const single = new SeriesSamples();
    const histogram = samples.histograms.get(time);
    if (histogram === undefined) single.add(time, samples.values[i] ?? 0);
    else single.addHistogram(time, histogram);
    writer.write(cursor.key, single);
    return writer.take();
  });
}

/** The series of a request whose keys are wanted. */
export function withSeries(request: Uint8Array, isWanted: (key: SeriesKey) => boolean): Uint8Array {
  const cursor = new SeriesCursor(request);
  const parts: Uint8Array[] = [];
  while (cursor.next())
    if (isWanted(cursor.key)) parts.push(request.subarray(cursor.begin, cursor.end));
  return Buffer.concat(parts);
}

/** The request without its histograms; empty if nothing is left. */
export function withoutHistograms(request: Uint8Array): Uint8Array {
  const cursor = new SeriesCursor(request);
  const samples = new SeriesSamples();
  const writer = new SeriesWriter();
  while (cursor.next()) {
    cursor.readSamples(samples);
    const others = new SeriesSamples();
    for (const [at, time] of samples.timesMillis.entries())
      if (!samples.histograms.has(time)) others.add(time, samples.values[at] ?? NaN);
    if (others.timesMillis.length > 0) writer.write(cursor.key, others);
  }
  return writer.take();
}

const seriesTag = 0x0a;
const labelsTag = 0x0a;
const samplesTag = 0x12;
const histogramsTag = 0x22;
const valueTag = 0x09;
const timeTag = 0x10;

/** The tag and the length of a series. */
const seriesHeadBytesMax = 9;

function sampleBytes(timeMillis: number): number {
  return 10 + varintSize(timeMillis);
}
