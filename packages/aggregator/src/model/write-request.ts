/**
 * Bodies of remote-write requests, version 1:
 *
 * ```text
 * WriteRequest   0a <length> TimeSeries ...  1a <length> MetricMetadata ...
 * TimeSeries     <labels, as a SeriesKey has them>  12 <length> Sample ...
 *                1a <length> Exemplar ...  22 <length> Histogram ...
 * Sample         09 <value: 8 bytes>  10 <milliseconds: varint>
 * Histogram      78 <milliseconds: varint>  <other fields>
 * ```
 *
 * A part of a request that holds whole series is a request, too. Other senders leave out fields that
 * are 0, and put those after the labels in any order.
 */
import { varintSize, writeVarint } from "@quorate/encoding";
import { isStaleMarker, type SeriesKey, staleMarker } from "@quorate/samples";

/** Tags of the fields of a request and of a series. */
export const seriesTag = 0x0a;
export const labelsTag = 0x0a;
export const samplesTag = 0x12;
export const exemplarsTag = 0x1a;
export const histogramsTag = 0x22;

/** As many as Prometheus itself sends at once. */
export const requestSeriesMax = 2000;
/** A request is closed by the series that reaches it. Many receivers reject those of several MiB. */
export const requestBytesMax: number = 1024 * 1024;

/** The samples of one series, in the order of their times. */
export class SeriesSamples {
  readonly timesMillis: number[] = [];
  /** NaN where there is a histogram or a staleness marker. */
  readonly values: number[] = [];
  /** Encoded, by their times. */
  readonly histograms: Map<number, Uint8Array> = new Map();
  /** The times of staleness markers, whose bits an array would lose. */
  readonly markers: Set<number> = new Set();

  /**
   * Adds a sample. Of two values for one time the greater one stays, so that replicas agree on it in
   * whatever order they find them. Any value wins against a staleness marker.
   *
   * @returns Whether the time is new.
   */
  add(timeMillis: number, value: number): boolean {
    const { timesMillis, values } = this;
    let at = timesMillis.length;
    while (at > 0 && (timesMillis[at - 1] ?? 0) > timeMillis) at -= 1;
    if (at > 0 && timesMillis[at - 1] === timeMillis) {
      if (isStaleMarker(value)) return false;
      this.markers.delete(timeMillis);
      const present = values[at - 1] ?? NaN;
      if (value > present || Number.isNaN(present)) values[at - 1] = value;
      return false;
    }
    if (isStaleMarker(value)) this.markers.add(timeMillis);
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
  addAll({ timesMillis, values, histograms, markers }: SeriesSamples): number {
    let added = 0;
    for (const [at, time] of timesMillis.entries()) {
      const histogram = histograms.get(time);
      const isNew =
        histogram === undefined
          ? this.add(time, markers.has(time) ? staleMarker : (values[at] ?? NaN))
          : this.addHistogram(time, histogram);
      if (isNew) added += 1;
    }
    return added;
  }

  clear(): void {
    if (this.histograms.size > 0) this.histograms.clear();
    if (this.markers.size > 0) this.markers.clear();
    this.timesMillis.length = 0;
    this.values.length = 0;
  }
}

/** Encodes series one after the other. */
export class SeriesWriter {
  #buffer = Buffer.allocUnsafeSlow(1024);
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
  write(key: SeriesKey, { timesMillis, values, histograms, markers }: SeriesSamples): void {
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
      if (markers.size > 0 && markers.has(time)) at += markerBytes.copy(buffer, at);
      else at = buffer.writeDoubleLE(values[i] ?? 0, at);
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

/** Walks through the series of a valid request of any sender, without making objects. */
export class SeriesCursor {
  readonly #bytes: Buffer;
  /** Where the series begins in the request, and where it ends. */
  begin = 0;
  end: number;
  labelsBegin = 0;
  labelsEnd = 0;
  /** The field that {@link SeriesCursor.nextField} has found; it begins with its tag. */
  fieldTag = 0;
  fieldBegin = 0;
  fieldEnd = 0;
  /** After the tag and the length of the field. */
  #contentBegin = 0;
  /** After the last number that was read. */
  #at = 0;

  constructor(request: Uint8Array, offset: number = 0) {
    this.#bytes = Buffer.from(request.buffer, request.byteOffset, request.byteLength);
    this.end = offset;
  }

  get key(): SeriesKey {
    return this.#bytes.toString("latin1", this.labelsBegin, this.labelsEnd);
  }

  /** Whether the field is a sample or a histogram. */
  get isSample(): boolean {
    return this.fieldTag === samplesTag || this.fieldTag === histogramsTag;
  }

  /** The field without its tag and length. */
  get content(): Uint8Array {
    return this.#bytes.subarray(this.#contentBegin, this.fieldEnd);
  }

  /** The timestamp of the sample or histogram. */
  get timeMillis(): number {
    const bytes = this.#bytes;
    const begin = this.#contentBegin;
    // Hot: a value, and a time of six bytes, which is one from 1971 to 2109.
    if (this.fieldEnd - begin === 16 && bytes[begin] === valueTag && bytes[begin + 9] === timeTag) {
      const low =
        (bytes[begin + 10] ?? 0) |
        ((bytes[begin + 11] ?? 0) << 8) |
        ((bytes[begin + 12] ?? 0) << 16);
      const high =
        (bytes[begin + 13] ?? 0) |
        ((bytes[begin + 14] ?? 0) << 8) |
        ((bytes[begin + 15] ?? 0) << 16);
      if (
        (low & 0x808080) === 0x808080 &&
        (high & 0x808080) === 0x8080 &&
        this.fieldTag === samplesTag
      ) {
        return sevenBitsOf(high) * 2 ** 21 + sevenBitsOf(low);
      }
    }
    const at = this.#find(this.fieldTag === samplesTag ? timeTag : histogramTimeTag);
    return at === -1 ? 0 : int64At(bytes, at);
  }

  /** Goes on to the next series. @returns False at the end of the request. */
  next(): boolean {
    const bytes = this.#bytes;
    for (let at = this.end; at < bytes.length;) {
      const tag = this.#varint(at);
      if (tag !== seriesTag) {
        at = this.#skip(tag);
        continue;
      }
      this.begin = at;
      const end = Math.min(this.#varint(this.#at) + this.#at, bytes.length);
      at = this.#at;
      this.labelsBegin = at;
      while (at < end && bytes[at] === labelsTag) {
        const length = bytes[at + 1] ?? 0;
        at = length < 0x80 ? at + 2 + length : this.#varint(at + 1) + this.#at;
      }
      this.labelsEnd = Math.min(at, end);
      this.fieldEnd = at;
      this.end = end;
      return true;
    }
    return false;
  }

  /** Goes on to the next field after the labels. @returns False at the end of the series. */
  nextField(): boolean {
    if (this.fieldEnd >= this.end) return false;
    this.fieldBegin = this.fieldEnd;
    this.fieldTag = this.#varint(this.fieldBegin);
    this.fieldEnd = Math.min(this.#skip(this.fieldTag), this.end);
    this.#contentBegin = this.#at;
    return true;
  }

  /** Replaces what is in `samples` by the samples of the series. */
  readSamples(samples: SeriesSamples): void {
    samples.clear();
    this.fieldEnd = this.labelsEnd;
    while (this.nextField()) {
      if (this.fieldTag === histogramsTag) samples.addHistogram(this.timeMillis, this.content);
      else if (this.fieldTag === samplesTag) {
        const at = this.#find(valueTag);
        samples.add(this.timeMillis, at === -1 ? 0 : this.#bytes.readDoubleLE(at));
      }
    }
  }

  /** Where the value with this tag is in the field; -1 if it has none. The last one counts. */
  #find(wanted: number): number {
    let found = -1;
    for (let at = this.#contentBegin; at < this.fieldEnd;) {
      const tag = this.#varint(at);
      if (tag === wanted) found = this.#at;
      at = this.#skip(tag);
    }
    return found;
  }

  /** The end of the field whose tag was just read. */
  #skip(tag: number): number {
    switch (tag & 7) {
      case 0:
        this.#varint(this.#at);
        return this.#at;
      case 1:
        return this.#at + 8;
      case 2:
        return this.#varint(this.#at) + this.#at;
      case 5:
        return this.#at + 4;
      default:
        return this.#at;
    }
  }

  /** The low 28 bits of a varint, which is all of a tag or a length. Offsets stay small integers so. */
  #varint(begin: number): number {
    const bytes = this.#bytes;
    let at = begin;
    let byte = bytes[at++] ?? 0;
    let value = byte & 0x7f;
    for (let shift = 7; byte >= 0x80; shift += 7) {
      byte = bytes[at++] ?? 0;
      if (shift < 28) value |= (byte & 0x7f) << shift;
    }
    this.#at = at;
    return value;
  }
}

/** How many samples and histograms a request holds. */
export function countSamples(request: Uint8Array): number {
  const cursor = new SeriesCursor(request);
  let count = 0;
  while (cursor.next()) while (cursor.nextField()) if (cursor.isSample) count += 1;
  return count;
}

/** The request without the series whose keys are not wanted. Metadata stays. */
export function withSeries(request: Uint8Array, isWanted: (key: SeriesKey) => boolean): Uint8Array {
  const cursor = new SeriesCursor(request);
  const parts: Uint8Array[] = [];
  let begin = 0;
  while (cursor.next()) {
    if (isWanted(cursor.key)) continue;
    if (cursor.begin > begin) parts.push(request.subarray(begin, cursor.begin));
    begin = cursor.end;
  }
  return begin === 0 ? request : Buffer.concat([...parts, request.subarray(begin)]);
}

/** The parts of a field whose content has a length. */
export function fieldOf(tag: number, content: readonly Uint8Array[]): readonly Uint8Array[] {
  const length = content.reduce((sum, part) => sum + part.length, 0);
  const head = Buffer.allocUnsafe(1 + varintSize(length));
  head[0] = tag;
  writeVarint(head, 1, length);
  return [head, ...content];
}

/** Three bytes of a varint as a number. */
function sevenBitsOf(bytes: number): number {
  return (bytes & 0x7f) | ((bytes >> 1) & 0x3f80) | ((bytes >> 2) & 0x1fc000);
}

function int64At(bytes: Uint8Array, begin: number): number {
  let value = 0;
  for (let i = 0, unit = 1; i < 9; i += 1, unit *= 0x80) {
    const byte = bytes[begin + i] ?? 0;
    value += (byte & 0x7f) * unit;
    if (byte < 0x80) return value;
  }
  // Ten bytes: it is negative, and a number cannot hold its complement.
  let bits = 0n;
  for (let i = 9; i >= 0; i -= 1) bits = (bits << 7n) | BigInt((bytes[begin + i] ?? 0) & 0x7f);
  return Number(BigInt.asIntN(64, bits));
}

const valueTag = 0x09;
const timeTag = 0x10;
const histogramTimeTag = 0x78;
const markerBytes = Buffer.from("020000000000f07f", "hex");

/** The tag and the length of a series. */
const seriesHeadBytesMax = 9;

function sampleBytes(timeMillis: number): number {
  return 10 + varintSize(timeMillis);
}
