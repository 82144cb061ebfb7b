import { isUtf8 } from "node:buffer";
import { emptyBytes, Reader } from "@quorate/api";
import type { Tag } from "@quorate/rules";
import { readHistogram } from "./histogram.ts";
import { InputError } from "./input-error.ts";
import { kindOfName, LabelScanner } from "./label-scanner.ts";
import type { SampleBuffer } from "./sample-buffer.ts";
import { endSeries, nameOf, notText } from "./series-key.ts";

/**
 * Reads a request of Prometheus' remote write 1.0:
 *
 * ```text
 * WriteRequest  1 timeseries  1 labels      1 name, 2 value
 *                             2 samples     1 value, 2 timestamp
 *                             3 exemplars
 *                             4 histograms
 *               3 metadata
 * ```
 *
 * Senders sort the labels and write them first. Then their bytes are the key of the series, and no
 * label is decoded.
 *
 * @throws DecodeError if it is not protobuf.
 */
// Hot: samples of Prometheus pass here.
export function readRemoteWrite(bytes: Uint8Array, taken: SampleBuffer): void {
  const reader = new Reader(bytes);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const labels = new LabelScanner(bytes);
  const maxSeries = taken.budget.max("series");
  let series = 0;
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag === 0x0a) {
      if (++series > maxSeries) taken.budget.check("series", series);
      const outerEnd = reader.enter();
      readSeries(reader, view, labels, taken);
      reader.leave(outerEnd);
    } else {
      const field = tag >>> 3;
      if (field === 4 || field === 5) {
        const right = 'content-type "application/x-protobuf;proto=io.prometheus.write.v2.Request"';
        throw new InputError(
          "remote write 1.0",
          `it is a request of version 2.0, expected ${right}`,
        );
      }
      reader.skipUnknown(tag, field === 1);
    }
  }
}

function readSeries(
  reader: Reader,
  view: DataView,
  labels: LabelScanner,
  taken: SampleBuffer,
): void {
  const begin = reader.offset;
  let isInOrder = labels.scan(begin, reader.end);
  reader.offset = labels.end;
  let unsorted = 0;
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag === 0x12) readSample(reader, view, taken);
    else if (tag === 0x22) readHistogram(reader, view, taken);
    else {
      if (tag === 0x0a) {
        isInOrder = false;
        taken.budget.check("labels in one series", ++unsorted);
      } else if (tag === 0x1a) taken.exemplars++;
      reader.skipUnknown(tag, tag >>> 3 <= 4 && (tag & 7) !== 2);
    }
  }
  if (isInOrder) {
    const key = labels.key();
    taken.endSeries(key, labels.kind(key));
  } else readLabels(reader, begin, taken);
}

/** Reads the labels of a series whose bytes are not its key, whatever their order. */
function readLabels(reader: Reader, begin: number, taken: SampleBuffer): void {
  reader.offset = begin;
  const labels: Tag[] = [];
  let isText = true;
  const text = (bytes: Uint8Array): string => {
    isText &&= isUtf8(bytes);
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  };
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag !== 0x0a) {
      reader.skip(tag);
      continue;
    }
    taken.budget.check("labels in one series", labels.length + 1);
    taken.budget.spend("labels that are not sorted");
    const outerEnd = reader.enter();
    let name: Uint8Array = emptyBytes;
    let value: Uint8Array = emptyBytes;
    while (reader.offset < reader.end) {
      const field = reader.tag();
      if (field === 0x0a) name = reader.view();
      else if (field === 0x12) value = reader.view();
      else reader.skipUnknown(field, field >>> 3 <= 2);
    }
    labels.push({ name: text(name), value: text(value) });
    reader.leave(outerEnd);
  }
  if (isText) endSeries(labels, kindOfName(nameOf(labels)), taken);
  else taken.skipSeries("invalid-labels", notText(labels));
}

/** Reads a sample, which is the same in both versions. */
export function readSample(reader: Reader, view: DataView, taken: SampleBuffer): void {
  if (readUsualSample(reader, view, taken)) return;
  const outerEnd = reader.enter();
  let timestampMillis = 0;
  let value = 0;
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag === 0x09) {
      const at = reader.offset;
      reader.skip(tag);
      value = view.getFloat64(at, true);
    } else if (tag === 0x10) timestampMillis = reader.int64();
    else reader.skipUnknown(tag, tag >>> 3 <= 2);
  }
  taken.sample(timestampMillis, value);
  reader.leave(outerEnd);
}

/**
 * Reads a sample as most are: a value, and a timestamp of six bytes.
 *
 * ```text
 * 10 | 09 .. .. .. .. .. .. .. .. | 10 .. .. .. .. .. ..
 * ```
 */
function readUsualSample(reader: Reader, view: DataView, taken: SampleBuffer): boolean {
  const { offset: at, end, bytes } = reader;
  if (at + 17 > end || bytes[at] !== 0x10 || bytes[at + 1] !== 0x09 || bytes[at + 10] !== 0x10) {
    return false;
  }
  const low = view.getInt32(at + 11, true);
  const fifth = bytes[at + 15] ?? 0;
  const sixth = bytes[at + 16] ?? 0;
  // All bytes but the last one say that there are more.
  if ((low & 0x80808080) !== (0x80808080 | 0) || fifth < 0x80 || sixth >= 0x80) return false;
  const first28 =
    (low & 0x7f) | ((low >>> 1) & 0x3f80) | ((low >>> 2) & 0x1fc000) | ((low >>> 3) & 0xfe00000);
  const last14 = (fifth & 0x7f) | (sixth << 7);
  taken.sample(last14 * 0x10000000 + first28, view.getFloat64(at + 2, true));
  reader.offset = at + 17;
  return true;
}
