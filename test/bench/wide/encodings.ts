/** Requests of remote write that the load of the other benchmarks lacks. */
import protobuf from "protobufjs";
import { compressSync } from "snappy";
import { encodeSamples, type Labels } from "../../support/traffic/write-request.ts";
import { valueOf } from "../aggregator/series-load.ts";

/** Makes the compressed request of a scrape. Its labels are encoded only once. */
export type Encoder = (scrape: number) => Uint8Array;

/** Remote write 1.0, with a sample or a native histogram of ten buckets for each series. */
export function version1(series: readonly Labels[], kind: "sample" | "histogram"): Encoder {
  const encoded = series.map((labels) => {
    const whole = new protobuf.Reader(encodeSamples([{ labels, atMillis: 0, value: 0 }]));
    whole.uint32();
    // The sample at the end has 13 bytes.
    return whole.bytes().subarray(0, -13);
  });
  return requestOf(0x0a, Buffer.alloc(0), encoded, kind);
}

/** Remote write 2.0, whose series refer to a table of symbols. */
export function version2(series: readonly Labels[]): Encoder {
  const symbols = new Map([["", 0]]);
  const encoded = series.map((labels) => {
    const writer = new protobuf.Writer().uint32(0x0a).fork();
    for (const name of Object.keys(labels).sort())
      for (const text of [name, labels[name] ?? ""])
        writer.uint32(symbols.getOrInsert(text, symbols.size));
    return writer.ldelim().finish();
  });
  const table = new protobuf.Writer();
  for (const text of symbols.keys()) table.uint32(0x22).string(text);
  return requestOf(0x2a, table.finish(), encoded, "sample");
}

function requestOf(
  seriesTag: number,
  head: Uint8Array,
  labels: readonly Uint8Array[],
  kind: "sample" | "histogram",
): Encoder {
  return (scrape) => {
    const atMillis = Date.now();
    const parts = labels.flatMap((own, index) => {
      const point = (kind === "sample" ? sampleOf : histogramOf)(valueOf(index, scrape), atMillis);
      const begin = new protobuf.Writer().uint32(seriesTag).uint32(own.length + point.length);
      return [begin.finish(), own, point];
    });
    return compressSync(Buffer.concat([head, ...parts]));
  };
}

function sampleOf(value: number, atMillis: number): Uint8Array {
  const writer = new protobuf.Writer().uint32(0x12).fork().uint32(0x09).double(value);
  return writer.uint32(0x10).int64(atMillis).ldelim().finish();
}

/** Each of its buckets has the count `value`. */
function histogramOf(value: number, atMillis: number): Uint8Array {
  const buckets = 10;
  const writer = new protobuf.Writer().uint32(0x22).fork();
  writer.uint32(0x08).uint64(buckets * value); // Count
  writer.uint32(0x19).double(15 * value); // Sum
  writer.uint32(0x20).sint32(3); // Schema
  writer.uint32(0x5a).fork().uint32(0x10).uint32(buckets).ldelim(); // One span
  writer.uint32(0x62).fork().sint64(value); // Differences between buckets
  for (let left = buckets - 1; left > 0; left -= 1) writer.sint64(0);
  return writer.ldelim().uint32(0x78).int64(atMillis).ldelim().finish();
}
