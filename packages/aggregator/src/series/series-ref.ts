import { decodeLabels, type SeriesKey } from "@quorate/samples";
import { viewOf } from "./interner.ts";

/** The protobuf tag (field 1, length-delimited) that begins each label in a {@link SeriesKey}. */
export const labelTag = 0x0a;

/**
 * Points to the bytes that identify a series, usually inside a request, so that they need not be
 * copied. One object is reused for all series.
 */
export class SeriesRef {
  bytes: DataView = new DataView(new ArrayBuffer(0));
  /** The offsets of the labels in `bytes`. They are encoded as in a {@link SeriesKey}. */
  begin = 0;
  end = 0;
  /**
   * The offsets of the stream id, which tells apart series with the same labels; equal if there is
   * none.
   */
  streamBegin = 0;
  streamEnd = 0;
  /**
   * Whether a row with any stream is this series. A row keeps its first stream, by which outputs
   * know it.
   */
  ignoresStream = false;
  /** The series' tenant; empty if it has none. */
  tenant = "";

  /** Makes a reference from a series key. The series has no stream id. */
  static of(key: SeriesKey, tenant = ""): SeriesRef {
    const series = new SeriesRef();
    series.bytes = viewOf(Buffer.from(key, "latin1"));
    series.end = key.length;
    series.tenant = tenant;
    return series;
  }

  /** The labels as a series key. This allocates a string, so avoid calling it for every sample. */
  key(): SeriesKey {
    return textOf(this.bytes, this.begin, this.end);
  }

  stream(): string {
    return textOf(this.bytes, this.streamBegin, this.streamEnd);
  }
}

/** The end offset of the length-delimited protobuf field at `begin`, whose tag must be one byte. */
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

/** Decodes a range of bytes as Latin-1: one character for each byte. */
export function textOf({ buffer, byteOffset }: DataView, begin: number, end: number): string {
  return Buffer.from(buffer, byteOffset + begin, end - begin).toString("latin1");
}

/** Decodes the label in a range of bytes. */
export function labelAt(
  bytes: DataView,
  begin: number,
  end: number,
): { name: string; value: string } {
  const [{ name, value } = { name: "", value: "" }] = decodeLabels(textOf(bytes, begin, end));
  return { name, value };
}

/** The label names `__name__`, `name` and `instance`, encoded with their protobuf tag and length. */
const metricName = viewOf(Buffer.from("\x0a\x08__name__"));
const plainName = viewOf(Buffer.from("\x0a\x04name"));
const instanceName = viewOf(Buffer.from("\x0a\x08instance"));

/** Whether the label at offset `label` is named `__name__`. */
export function isMetricName(bytes: DataView, label: number): boolean {
  return hasName(bytes, label, metricName);
}

/**
 * The offset of the label `__name__`, which the series must have. It is nearly always the first:
 * only names that begin with a capital or a digit sort before it.
 */
export function findMetricName({ bytes, begin }: SeriesRef): number {
  while (!isMetricName(bytes, begin)) begin = fieldEnd(bytes, begin);
  return begin;
}

/** Whether the label at offset `label` is named `name`. */
export function isPlainName(bytes: DataView, label: number): boolean {
  return hasName(bytes, label, plainName);
}

/** Whether the label at offset `label` is named `instance`. */
export function isInstance(bytes: DataView, label: number): boolean {
  return hasName(bytes, label, instanceName);
}

function hasName(bytes: DataView, label: number, name: DataView): boolean {
  const begin = contentOf(bytes, label);
  if (bytes.getInt32(begin, true) !== name.getInt32(0, true)) return false;
  // The lengths are equal, so the rest can be compared from the end.
  for (let at = name.byteLength - 4; at > 0; at -= 4)
    if (bytes.getInt32(begin + at, true) !== name.getInt32(at, true)) return false;
  return true;
}

/** The offset of the content of the protobuf field at `begin`, after its tag and length. */
export function contentOf(bytes: DataView, begin: number): number {
  let at = begin + 1;
  while (bytes.getUint8(at) >= 0x80) at++;
  return at + 1;
}
