/**
 * Sorts the labels of remote write 1.0 and drops the empty ones, without decoding any. vmagent
 * sends labels in the order in which it has added them, unless it runs with `-sortLabels`.
 */
import { Reader } from "@quorate/api";
import { writeVarint } from "@quorate/encoding";
import type { InputBudget } from "./input-limits.ts";
import type { Scratch } from "./scratch.ts";

/**
 * Series with more labels are left to `rewriteRemoteWrite`, because the sort here can take
 * quadratic time.
 */
const maxLabels = 128;

/** The offsets of each label of a series, and of its name's length. */
const begins = new Int32Array(maxLabels);
const ends = new Int32Array(maxLabels);
const names = new Int32Array(maxLabels);
/**
 * The sorted order of the last series with each number of labels, which mostly fits the next one.
 */
const orders: Uint8Array[] = [];

/**
 * Copies a request. Nothing is validated: from the first unusual label on, a series is copied as it
 * is.
 *
 * @throws DecodeError if the request is not protobuf; InputError if it has too many series.
 */
export function sortLabels(bytes: Uint8Array, budget: InputBudget, scratch: Scratch): Uint8Array {
  const reader = new Reader(bytes);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const sorted = new Uint8Array(scratch.take("written", bytes.length));
  const target = new DataView(sorted.buffer);
  const maxSeries = budget.max("series");
  let to = 0;
  for (let series = 1; bytes[reader.offset] === 0x0a; series++) {
    if (series > maxSeries) budget.check("series", series);
    reader.offset += 1;
    const end = reader.length() + reader.offset;
    to = sortSeries(view, reader.offset, end, sorted, target, to);
    reader.offset = end;
  }
  sorted.set(bytes.subarray(reader.offset), to);
  return sorted.subarray(0, to + bytes.length - reader.offset);
}

/**
 * Writes the series whose content lies from `at` to `limit` at the offset `to`.
 * @returns The end offset.
 */
// Hot: runs for every label of such a sender.
function sortSeries(
  view: DataView,
  at: number,
  limit: number,
  sorted: Uint8Array,
  target: DataView,
  to: number,
): number {
  let size = limit - at;
  let count = 0;
  while (count < maxLabels && at + 5 <= limit && view.getUint8(at) === 0x0a) {
    let length = view.getUint8(at + 1);
    let content = at + 2;
    if (length >= 0x80) length += (view.getUint8(content++) - 1) << 7;
    const head = view.getUint16(content, true);
    const valueBytes = length - 2 - (head >> 8);
    const end = content + length;
    if (length >= 0x4000 || end > limit || (head & 0x80ff) !== 0x0a || valueBytes < 0) break;
    if (valueBytes > 2) {
      begins[count] = at;
      ends[count] = end;
      names[count++] = content + 1;
    } else if (valueBytes === 0 || (valueBytes === 2 && view.getUint16(end - 2) === 0x1200))
      size -= end - at;
    else break;
    at = end;
  }
  const order = (orders[count] ??= Uint8Array.from({ length: count }, (_, place) => place));
  for (let next = 1; next < count; next++) {
    const label = order[next] ?? 0;
    for (let place = next; place > 0 && isBefore(view, label, order[place - 1] ?? 0); place--) {
      order[place] = order[place - 1] ?? 0;
      order[place - 1] = label;
    }
  }
  sorted[to] = 0x0a;
  to = writeVarint(sorted, to + 1, size);
  for (const label of order) to = copy(view, begins[label] ?? 0, ends[label] ?? 0, target, to);
  if (limit - at >= 4) return copy(view, at, limit, target, to);
  while (at < limit) sorted[to++] = view.getUint8(at++);
  return to;
}

/** Copies at least four bytes. @returns The end offset of the copy. */
function copy(view: DataView, at: number, end: number, target: DataView, to: number): number {
  const shift = to - at;
  const last = end - 4;
  for (; at < last; at += 4) target.setInt32(at + shift, view.getInt32(at, true), true);
  target.setInt32(last + shift, view.getInt32(last, true), true);
  return end + shift;
}

function isBefore(view: DataView, one: number, other: number): boolean {
  const a = names[one] ?? 0;
  const b = names[other] ?? 0;
  for (let at = 1; at <= view.getUint8(b); at++) {
    const difference = at > view.getUint8(a) ? -1 : view.getUint8(a + at) - view.getUint8(b + at);
    if (difference !== 0) return difference < 0;
  }
  return false;
}
