/**
 * Bodies of remote-write requests, version 2. A receiver of them stores what it can, while for
 * version 1 Prometheus stores all or nothing.
 *
 * ```text
 * Request      22 <length> symbol ...  2a <length> TimeSeries ...
 * TimeSeries   0a <length> <indices of symbols: name, value, name, ...>  12 <length> Sample ...
 * ```
 *
 * Samples are as in version 1, and so are histograms, but with tag 1a. The first symbol is empty.
 */
import { Reader } from "@quorate/api";
import { varintSize, writeVarint } from "@quorate/encoding";
import { decodeLabels } from "@quorate/samples";
import { SeriesCursor } from "./write-request.ts";

/** Encodes a request of version 1 in version 2. */
export function toVersion2(request: Uint8Array): Uint8Array {
  const indices = new Map([["", 0]]);
  const indexOf = (text: string): number => {
    const index = indices.get(text) ?? indices.size;
    if (index === indices.size) indices.set(text, index);
    return index;
  };
  // No series is twice as long as in version 1.
  const series = new Uint8Array(2 * request.length);
  let at = 0;
  const cursor = new SeriesCursor(request);
  while (cursor.next()) {
    const labels = decodeLabels(cursor.key).flatMap(({ name, value }) => [
      indexOf(name),
      indexOf(value),
    ]);
    const labelBytes = labels.reduce((sum, index) => sum + varintSize(index), 0);
    const samples = cursor.encodedSamples;
    series[at++] = seriesTag;
    at = writeVarint(series, at, 1 + varintSize(labelBytes) + labelBytes + samples.length);
    series[at++] = labelsTag;
    at = writeVarint(series, at, labelBytes);
    for (const index of labels) at = writeVarint(series, at, index);
    series.set(samples, at);
    tagHistograms(new Reader(series, at, at + samples.length));
    at += samples.length;
  }
  return Buffer.concat([...[...indices.keys()].flatMap(encodeSymbol), series.subarray(0, at)]);
}

function tagHistograms(reader: Reader): void {
  while (reader.offset < reader.end) {
    const at = reader.offset;
    const tag = reader.tag();
    if (tag === histogramsTagOfVersion1) reader.bytes[at] = histogramsTag;
    reader.skip(tag);
  }
}

function encodeSymbol(text: string): readonly Uint8Array[] {
  const bytes = Buffer.from(text);
  const head = new Uint8Array(1 + varintSize(bytes.length));
  head[0] = symbolTag;
  writeVarint(head, 1, bytes.length);
  return [head, bytes];
}

const symbolTag = 0x22;
const seriesTag = 0x2a;
const labelsTag = 0x0a;
const histogramsTag = 0x1a;
const histogramsTagOfVersion1 = 0x22;
