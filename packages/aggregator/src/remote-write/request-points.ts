/**
 * Splits requests into points (samples, histograms and exemplars), and builds new requests from
 * points, whose bytes stay unchanged. It allocates an object for each point, so it is used only for
 * requests that arrived out of order or were rejected.
 */
import { varintSize, writeVarint } from "@quorate/encoding";
import type { SeriesKey } from "@quorate/samples";
import {
  histogramsTag,
  requestBytesMax,
  requestSeriesMax,
  samplesTag,
  SeriesCursor,
  seriesTag,
  withSeries,
} from "../model/write-request.ts";

/** One encoded sample, native histogram or exemplar of a series. */
export interface Point {
  readonly key: SeriesKey;
  readonly tag: number;
  /**
   * The timestamp. An exemplar gets that of the preceding sample, so that sorting keeps it behind
   * it.
   */
  readonly timeMillis: number;
  /** The protobuf field, including its tag and length. */
  readonly bytes: Uint8Array;
}

/** Whether a field of a series is a sample or a native histogram, and not an exemplar. */
export function isSample({ tag }: Point): boolean {
  return tag === samplesTag || tag === histogramsTag;
}

/**
 * The samples, histograms and exemplars of a request, series by series as they are encoded; a
 * series' exemplars follow its samples. They share the request's memory.
 */
export function pointsOf(request: Uint8Array): Point[] {
  const points: Point[] = [];
  const lastMillis = new Map<SeriesKey, number>();
  const cursor = new SeriesCursor(request);
  while (cursor.next()) {
    const { key } = cursor;
    const others: Omit<Point, "timeMillis">[] = [];
    while (cursor.nextField()) {
      const tag = cursor.fieldTag;
      const bytes = request.subarray(cursor.fieldBegin, cursor.fieldEnd);
      if (cursor.isSample) {
        const { timeMillis } = cursor;
        points.push({ key, tag, timeMillis, bytes });
        lastMillis.set(key, timeMillis);
      } else others.push({ key, tag, bytes });
    }
    for (const { tag, bytes } of others) {
      points.push({ key, tag, timeMillis: lastMillis.get(key) ?? -Infinity, bytes });
    }
  }
  return points;
}

/** A sample with the exemplars that follow it. */
export type Group = [Point, ...Point[]];

/** Groups each sample with its exemplars, keeping the order of the samples. */
export function groupsOf(points: readonly Point[]): Group[] {
  const groups: Group[] = [];
  const last = new Map<string, Group>();
  for (const point of points) {
    const group = isSample(point) ? undefined : last.get(point.key);
    if (group !== undefined) group.push(point);
    else {
      const next: Group = [point];
      groups.push(next);
      last.set(point.key, next);
    }
  }
  return groups;
}

/** A request with only the metadata of the given one; usually empty. */
export function metadataOf(request: Uint8Array): Uint8Array {
  return withSeries(request, () => false);
}

/**
 * Encodes samples, histograms and exemplars as one request. Within each series they keep their
 * order.
 */
export function encodePoints(points: readonly Point[]): Uint8Array {
  return encode([...bySeries(points).values()].flatMap(messagesOf));
}

/**
 * Encodes series as requests within the usual size limits. No series is split between two requests.
 */
export function encodeRequests(series: Iterable<readonly Point[]>): readonly Uint8Array[] {
  const requests: Uint8Array[] = [];
  let messages: Message[] = [];
  let sizeBytes = 0;
  for (const points of series) {
    for (const message of messagesOf(points)) {
      messages.push(message);
      sizeBytes += message.length;
    }
    if (messages.length < requestSeriesMax && sizeBytes < requestBytesMax) continue;
    requests.push(encode(messages));
    messages = [];
    sizeBytes = 0;
  }
  return messages.length === 0 ? requests : [...requests, encode(messages)];
}

function bySeries(points: readonly Point[]): Map<SeriesKey, Point[]> {
  const series = new Map<SeriesKey, Point[]>();
  for (const point of points) {
    const known = series.get(point.key);
    if (known === undefined) series.set(point.key, [point]);
    else known.push(point);
  }
  return series;
}

/** A protobuf `TimeSeries` message that is being built. */
interface Message {
  readonly key: SeriesKey;
  readonly fields: Uint8Array[];
  /** The size of the message in bytes, without its own tag and length. */
  length: number;
}

/**
 * Puts one series' samples, histograms and exemplars into `TimeSeries` messages. Receivers store a
 * message's floats before its histograms, so a float that follows a histogram begins a new message.
 */
function messagesOf(points: readonly Point[]): readonly Message[] {
  const messages: Message[] = [];
  let message: Message | undefined;
  let hasHistogram = false;
  for (const { key, tag, bytes } of points) {
    if (message === undefined || (tag === samplesTag && hasHistogram)) {
      message = { key, fields: [], length: key.length };
      messages.push(message);
      hasHistogram = false;
    }
    hasHistogram ||= tag === histogramsTag;
    message.fields.push(bytes);
    message.length += bytes.length;
  }
  return messages;
}

function encode(messages: readonly Message[]): Uint8Array {
  const size = messages.reduce((sum, { length }) => sum + 1 + varintSize(length) + length, 0);
  const request = Buffer.allocUnsafe(size);
  let at = 0;
  for (const { key, fields, length } of messages) {
    request[at] = seriesTag;
    at = writeVarint(request, at + 1, length);
    at += request.write(key, at, "latin1");
    for (const field of fields) {
      request.set(field, at);
      at += field.length;
    }
  }
  return request;
}
