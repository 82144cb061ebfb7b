import { isUtf8 } from "node:buffer";
import { emptyBytes, Reader } from "@quorate/api";
import type { Tag } from "@quorate/rules";
import type { BatchWriter } from "./batch-writer.ts";
import { LabelScanner } from "./label-scanner.ts";
import { notText, seriesKey } from "./series-key.ts";

/**
 * Rewrites a remote write 1.0 request into the normal form: labels are sorted and placed first, and
 * unknown fields and invalid series are left out.
 *
 * @throws DecodeError if the request is not protobuf.
 */
export function rewriteRemoteWrite(bytes: Uint8Array, writer: BatchWriter): void {
  const reader = new Reader(bytes);
  const scanner = new LabelScanner(bytes);
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag === 0x0a) {
      const outerEnd = reader.enter();
      rewriteSeries(reader, scanner, writer);
      reader.leave(outerEnd);
    } else if (tag === 0x1a) writer.field(tag, reader.view());
    else reader.skip(tag);
  }
}

function rewriteSeries(reader: Reader, scanner: LabelScanner, writer: BatchWriter): void {
  const { bytes, offset: begin } = reader;
  let isInOrder = scanner.scan(begin, reader.end);
  let samples = 0;
  for (reader.offset = scanner.end; reader.offset < reader.end;) {
    const tag = reader.tag();
    if (tag === 0x0a) isInOrder = false;
    if (tag === 0x12 || tag === 0x22) samples += 1;
    reader.skip(tag);
  }
  const found = isInOrder
    ? { key: bytes.subarray(begin, scanner.end) }
    : readLabels(reader, begin, writer);
  if ("problem" in found) {
    if (samples > 0) writer.skip("invalid-labels", found.problem, samples);
    return;
  }
  writer.beginSeries(found.key);
  for (reader.offset = scanner.end; reader.offset < reader.end;) {
    const tag = reader.tag();
    if (tag === 0x12 || tag === 0x1a || tag === 0x22) writer.field(tag, reader.view());
    else reader.skip(tag);
  }
  writer.endSeries();
}

/**
 * Decodes the labels of a series in any order, and returns its series key or the reason it is
 * invalid.
 */
function readLabels(
  reader: Reader,
  begin: number,
  { budget }: BatchWriter,
): ReturnType<typeof seriesKey> {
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
    budget.check("labels in one series", labels.length + 1);
    budget.spend("labels that are not sorted");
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
  return isText ? seriesKey(labels) : { problem: notText(labels) };
}
