/**
 * Reads and writes the bodies of remote-write 1.0 requests:
 *
 * ```text
 * WriteRequest   0a <length> TimeSeries ...  1a <length> MetricMetadata ...
 * TimeSeries     <labels, as a SeriesKey has them>  12 <length> Sample ...
 *                1a <length> Exemplar ...  22 <length> Histogram ...
 * Sample         09 <value: 8 bytes>  10 <milliseconds: varint>
 * Histogram      78 <milliseconds: varint>  <other fields>
 * ```
 *
 * A sample may end with `18 <milliseconds>` and a histogram with `88 01 <milliseconds>`: its start
 * time, as in remote write 2.0. Receivers of 1.0 do not get that field.
 *
 * Any slice of a request that consists of whole series is a valid request, too. Other senders omit
 * fields that are 0, and put the fields after the labels in any order.
 */
import { varintSize, writeVarint } from "@quorate/encoding";
import { isStaleMarker, type SeriesKey, staleMarker } from "@quorate/samples";

/** The protobuf tags of the fields of `WriteRequest` and `TimeSeries`. */
export const seriesTag = 0x0a;
export const labelsTag = 0x0a;
export const samplesTag = 0x12;
export const exemplarsTag = 0x1a;
export const histogramsTag = 0x22;

/** The most series in a request that we build; Prometheus' own batches have this size. */
export const requestSeriesMax = 2000;
/**
 * No series is added to a request that has reached this size. Many receivers reject several MiB.
 */
export const requestBytesMax: number = 1024 * 1024;

/** The parts of a request that remote write 2.0 delivers better than 1.0. */
export interface Extras {
  readonly hasStartTimes?: true;
  readonly hasCustomBuckets?: true;
  /** Whether it has metadata together with samples. Prometheus ignores the metadata of 1.0. */
  readonly hasMetadata?: true;
}

/** The samples of one series, sorted by timestamp. */
export class SeriesSamples {
  readonly timesMillis: number[] = [];
  /** The value for each timestamp; NaN for a native histogram or a staleness marker. */
  readonly values: number[] = [];
  /** The encoded native histograms, by timestamp. */
  readonly histograms: Map<number, Uint8Array> = new Map();
  /**
   * The timestamps of staleness markers. An array of numbers would not preserve their special NaN.
   */
  readonly markers: Set<number> = new Set();
  /** The start time of the samples after that time; 0 if there is none. */
  startMillis = 0;

  /**
   * Adds a sample. If its timestamp has a value already, the greater value is kept, so that the
   * order of the calls does not matter. Any value wins against a staleness marker.
   *
   * @returns Whether the timestamp is new.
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

  /**
   * Adds a native histogram, which replaces a float at the same timestamp. @returns Whether the
   * timestamp is new.
   */
  addHistogram(timeMillis: number, encoded: Uint8Array): boolean {
    const isNew = this.add(timeMillis, NaN);
    const present = this.histograms.get(timeMillis);
    if (present === undefined || Buffer.compare(encoded, present) > 0) {
      this.histograms.set(timeMillis, encoded);
    }
    return isNew;
  }

  /** Adds all samples of another list. @returns How many of their timestamps are new. */
  addAll({ timesMillis, values, histograms, markers, startMillis }: SeriesSamples): number {
    this.startMillis = Math.max(this.startMillis, startMillis);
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
    // Setting the length to 0 would free the arrays' room, which the next series needs again.
    while (this.timesMillis.pop() !== undefined) this.values.pop();
    this.startMillis = 0;
  }
}

/** Builds remote-write requests by appending one series after the other. */
export class SeriesWriter {
  #buffer = Buffer.allocUnsafeSlow(1024);
  #length = 0;
  #series = 0;

  get sizeBytes(): number {
    return this.#length;
  }

  /** The number of series written since the last call of `take`. */
  get series(): number {
    return this.#series;
  }

  // Hot: once for each series of a window.
  write(key: SeriesKey, samples: SeriesSamples): void {
    const { timesMillis, values, histograms, markers, startMillis } = samples;
    const hasHistograms = histograms.size > 0;
    let bytes = key.length;
    for (const time of timesMillis) {
      if (!hasHistograms || !histograms.has(time)) bytes += 2 + sampleBytes(time, startMillis);
    }
    for (const [time, histogram] of histograms) {
      const length = histogramBytes(histogram, time, startMillis);
      bytes += 1 + varintSize(length) + length;
    }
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
        at = writeVarint(buffer, at, histogramBytes(histogram, time, startMillis));
        buffer.set(histogram, at);
        at += histogram.length;
        if (hasStart(time, startMillis))
          at = writeVarint(buffer, writeVarint(buffer, at, histogramStartTag), startMillis);
        continue;
      }
      buffer[at++] = samplesTag;
      buffer[at++] = sampleBytes(time, startMillis);
      buffer[at++] = valueTag;
      if (markers.size > 0 && markers.has(time)) at += markerBytes.copy(buffer, at);
      else at = buffer.writeDoubleLE(values[i] ?? 0, at);
      buffer[at++] = timeTag;
      at = writeVarint(buffer, at, time);
      if (!hasStart(time, startMillis)) continue;
      buffer[at++] = startTag;
      at = writeVarint(buffer, at, startMillis);
    }
    this.#length = at;
    this.#series += 1;
  }

  /** Returns the series written so far as one request, and begins an empty one. */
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

/** Iterates over the series of a valid request from any sender, without allocating objects. */
export class SeriesCursor {
  readonly #bytes: Buffer;
  /** The offsets in the request at which the current series begins and ends. */
  begin = 0;
  end: number;
  labelsBegin = 0;
  labelsEnd = 0;
  /**
   * The tag and the offsets of the field that {@link SeriesCursor.nextField} found, tag included.
   */
  fieldTag = 0;
  fieldBegin = 0;
  fieldEnd = 0;
  /** The offset of the current field's content, after its tag and length. */
  #contentBegin = 0;
  /** The offset just after the varint that was read last. */
  #at = 0;

  constructor(request: Uint8Array, offset: number = 0) {
    this.#bytes = Buffer.from(request.buffer, request.byteOffset, request.byteLength);
    this.end = offset;
  }

  get key(): SeriesKey {
    return this.#bytes.toString("latin1", this.labelsBegin, this.labelsEnd);
  }

  /** Whether the current field is a sample or a native histogram. */
  get isSample(): boolean {
    return this.fieldTag === samplesTag || this.fieldTag === histogramsTag;
  }

  /** The offset of the current field's content, after its tag and length. */
  get contentBegin(): number {
    return this.#contentBegin;
  }

  /**
   * The offset of the start time with which the current sample or histogram ends; -1 if it has
   * none.
   */
  get startBegin(): number {
    const wanted = this.fieldTag === samplesTag ? startTag : histogramStartTag;
    let begin = -1;
    for (let at = this.#contentBegin; at < this.fieldEnd;) {
      const tag = this.#varint(at);
      if (tag !== wanted) begin = -1;
      else if (begin === -1) begin = at;
      at = this.#skip(tag);
    }
    return begin;
  }

  /** Whether the current field is a native histogram with custom buckets. */
  get hasCustomBuckets(): boolean {
    const at = this.fieldTag === histogramsTag ? this.#find(schemaTag) : -1;
    return at !== -1 && this.#bytes[at] === customSchema;
  }

  /** The value of the current sample, or the count of the current native histogram. */
  get valueOrCount(): number {
    const isSample = this.fieldTag === samplesTag;
    const double = this.#find(isSample ? valueTag : floatCountTag);
    if (double !== -1) return this.#bytes.readDoubleLE(double);
    const whole = isSample ? -1 : this.#find(countTag);
    return whole === -1 ? 0 : int64At(this.#bytes, whole);
  }

  /** The timestamp of the current sample or native histogram. */
  get timeMillis(): number {
    const bytes = this.#bytes;
    const begin = this.#contentBegin;
    // Fast path for the usual sample: a value, then a timestamp of six bytes (years 1971 to 2109).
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

  /** Advances to the next series. @returns False at the end of the request. */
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

  /**
   * Advances to the series' next field after its labels. @returns False at the end of the series.
   */
  nextField(): boolean {
    if (this.fieldEnd >= this.end) return false;
    this.fieldBegin = this.fieldEnd;
    this.fieldTag = this.#varint(this.fieldBegin);
    this.fieldEnd = Math.min(this.#skip(this.fieldTag), this.end);
    this.#contentBegin = this.#at;
    return true;
  }

  /** Replaces the contents of `samples` with the samples of the current series. */
  readSamples(samples: SeriesSamples): void {
    samples.clear();
    this.fieldEnd = this.labelsEnd;
    while (this.nextField()) {
      if (!this.isSample) continue;
      const { startBegin } = this;
      if (startBegin !== -1) {
        this.#varint(startBegin);
        samples.startMillis = int64At(this.#bytes, this.#at);
      }
      if (this.fieldTag === histogramsTag) {
        const end = startBegin === -1 ? this.fieldEnd : startBegin;
        samples.addHistogram(this.timeMillis, this.#bytes.subarray(this.#contentBegin, end));
      } else {
        const at = this.#find(valueTag);
        samples.add(this.timeMillis, at === -1 ? 0 : this.#bytes.readDoubleLE(at));
      }
    }
  }

  /** The offset of the last value with this tag inside the current field; -1 if there is none. */
  #find(wanted: number): number {
    let found = -1;
    for (let at = this.#contentBegin; at < this.fieldEnd;) {
      const tag = this.#varint(at);
      if (tag === wanted) found = this.#at;
      at = this.#skip(tag);
    }
    return found;
  }

  /** Returns the end offset of the field whose tag was just read. */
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

  /**
   * Reads the low 28 bits of a varint: enough for a tag or a length, and a small integer for V8.
   */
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

/** The number of samples in a request, native histograms included. */
export function countSamples(request: Uint8Array): number {
  const cursor = new SeriesCursor(request);
  let count = 0;
  while (cursor.next()) while (cursor.nextField()) if (cursor.isSample) count += 1;
  return count;
}

/** Looks for start times and custom buckets in a request. */
export function findExtras(request: Uint8Array): Extras {
  const cursor = new SeriesCursor(request);
  let hasStartTimes = false;
  let hasCustomBuckets = false;
  while (cursor.next()) {
    while (cursor.nextField()) {
      hasStartTimes ||= cursor.isSample && cursor.startBegin !== -1;
      hasCustomBuckets ||= cursor.hasCustomBuckets;
    }
  }
  return {
    ...(hasStartTimes && { hasStartTimes }),
    ...(hasCustomBuckets && { hasCustomBuckets }),
  };
}

/** Filters a request to the series for which `isWanted` is true. Metadata is kept. */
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

/** Encodes a length-delimited protobuf field, as chunks to be concatenated. */
export function fieldOf(tag: number, content: readonly Uint8Array[]): readonly Uint8Array[] {
  const length = content.reduce((sum, part) => sum + part.length, 0);
  const head = Buffer.allocUnsafe(1 + varintSize(length));
  head[0] = tag;
  writeVarint(head, 1, length);
  return [head, ...content];
}

/** Decodes three bytes of a varint by joining the low seven bits of each. */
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
  // A varint of ten bytes is negative. Its two's complement is too large for a double.
  let bits = 0n;
  for (let i = 9; i >= 0; i -= 1) bits = (bits << 7n) | BigInt((bytes[begin + i] ?? 0) & 0x7f);
  return Number(BigInt.asIntN(64, bits));
}

const valueTag = 0x09;
const timeTag = 0x10;
const countTag = 0x08;
const floatCountTag = 0x11;
const histogramTimeTag = 0x78;
const startTag = 0x18;
const histogramStartTag = 0x88;
const schemaTag = 0x20;
/** The schema -53, which means custom buckets, in zigzag encoding. */
const customSchema = 105;
const markerBytes = Buffer.from("020000000000f07f", "hex");

/** The most bytes that the tag and the length of a series need. */
const seriesHeadBytesMax = 9;

function hasStart(timeMillis: number, startMillis: number): boolean {
  return startMillis > 0 && startMillis < timeMillis;
}

function sampleBytes(timeMillis: number, startMillis: number): number {
  const startBytes = hasStart(timeMillis, startMillis) ? 1 + varintSize(startMillis) : 0;
  return 10 + varintSize(timeMillis) + startBytes;
}

function histogramBytes({ length }: Uint8Array, timeMillis: number, startMillis: number): number {
  return length + (hasStart(timeMillis, startMillis) ? 2 + varintSize(startMillis) : 0);
}
