import type { SeriesKey } from "@quorate/samples";
import { viewOf } from "./interner.ts";

/** The tag of a label in a {@link SeriesKey}. */
export const labelTag = 0x0a;

/**
 * Says where the identity of a series lies, in a request or elsewhere. One object is used for one
 * series after the other.
 */
export class SeriesRef {
  bytes: DataView = new DataView(new ArrayBuffer(0));
  /** Of its labels, which are as a {@link SeriesKey} has them. */
  begin = 0;
  end = 0;
  /** Of the field that tells it from others with the same labels; equal if there is none. */
  streamBegin = 0;
  streamEnd = 0;
  /** Empty for none. */
  tenant = "";

  /** Refers to a series without a stream. */
  static of(key: SeriesKey, tenant = ""): SeriesRef {
    const series = new SeriesRef();
    series.bytes = viewOf(Buffer.from(key, "latin1"));
    series.end = key.length;
    series.tenant = tenant;
    return series;
  }

  /** Its labels as a string. Not for every sample: this is what the table avoids. */
  key(): SeriesKey {
    return textOf(this.bytes, this.begin, this.end);
  }

  stream(): string {
    return textOf(this.bytes, this.streamBegin, this.streamEnd);
  }
}

/** The end of the protobuf field that begins there, with a tag of one byte and then its length. */
export function fieldEnd(bytes: DataView, begin: number): number {
  let byte = bytes.getUint8(begin + 1);
  if (byte < 0x80) return begin + 2 + byte;
  let length = byte & 0x7f;
  let at = begin + 2;
  for (let shift = 7; byte >= 0x80; shift += 7) {
    byte = bytes.getUint8(at++);
    length |= (byte & 0x7f) << shift;
  }
  return at + length;
}

/** Bytes as a string with a character for each. */
export function textOf({ buffer, byteOffset }: DataView, begin: number, end: number): string {
  return Buffer.from(buffer, byteOffset + begin, end - begin).toString("latin1");
}

/** Names with their tag and length. */
const metricName = viewOf(Buffer.from("\x0a\x08__name__"));
const plainName = viewOf(Buffer.from("\x0a\x04name"));

/** Whether the label that begins there is `__name__`. */
export function isMetricName(bytes: DataView, label: number): boolean {
  return hasName(bytes, label, metricName);
}

/** Whether it is `name`. */
export function isPlainName(bytes: DataView, label: number): boolean {
  return hasName(bytes, label, plainName);
}

function hasName(bytes: DataView, label: number, name: DataView): boolean {
  const begin = contentOf(bytes, label);
  if (bytes.getInt32(begin, true) !== name.getInt32(0, true)) return false;
  // The lengths are equal. Both names have an even one.
  for (let at = name.getUint8(1); at > 2; at -= 2)
    if (bytes.getUint16(begin + at, true) !== name.getUint16(at, true)) return false;
  return true;
}

/** Behind the tag and the length of a field. */
export function contentOf(bytes: DataView, begin: number): number {
  let at = begin + 1;
  while (bytes.getUint8(at) >= 0x80) at++;
  return at + 1;
}
