import type { Reader } from "@quorate/api";
import type { InputBudget } from "./input-limits.ts";
import type { NativeHistogram } from "./native-histogram.ts";
import type { OpaqueHistogram } from "./series-batch.ts";

/** Receives the samples of one series as they are parsed. */
export interface SampleConsumer {
  readonly budget: InputBudget;
  sample(timestampMillis: number, value: number): void;
  histogram(timestampMillis: number, histogram: NativeHistogram | OpaqueHistogram): void;
}

/** Reads a `Sample` message of remote write 1.0: a value and a timestamp. */
export function readSample(reader: Reader, view: DataView, consumer: SampleConsumer): void {
  if (readUsualSample(reader, view, consumer)) return;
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
  consumer.sample(timestampMillis, value);
  reader.leave(outerEnd);
}

/**
 * Fast path for the usual encoding of a sample: a value unless it is 0, then a six-byte timestamp.
 * Returns false for others.
 *
 * ```text
 * 10 | 09 .. .. .. .. .. .. .. .. | 10 .. .. .. .. .. ..
 * 07 |                              10 .. .. .. .. .. ..
 * ```
 */
function readUsualSample(reader: Reader, view: DataView, consumer: SampleConsumer): boolean {
  const { offset: at, end, bytes } = reader;
  const isZero = bytes[at] === 0x07;
  const time = at + (isZero ? 2 : 11);
  if (time + 6 > end || bytes[time - 1] !== 0x10) return false;
  if (!isZero && (bytes[at] !== 0x10 || bytes[at + 1] !== 0x09)) return false;
  const low = view.getInt32(time, true);
  const fifth = bytes[time + 4] ?? 0;
  const sixth = bytes[time + 5] ?? 0;
  // The timestamp is a six-byte varint if the first five bytes have the continuation bit and the
  // sixth does not.
  if ((low & 0x80808080) !== (0x80808080 | 0) || fifth < 0x80 || sixth >= 0x80) return false;
  const first28 =
    (low & 0x7f) | ((low >>> 1) & 0x3f80) | ((low >>> 2) & 0x1fc000) | ((low >>> 3) & 0xfe00000);
  const last14 = (fifth & 0x7f) | (sixth << 7);
  consumer.sample(last14 * 0x10000000 + first28, isZero ? 0 : view.getFloat64(at + 2, true));
  reader.offset = time + 6;
  return true;
}
