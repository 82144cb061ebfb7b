import { varintSize, writeVarint } from "@quorate/encoding";
import type { Buckets, NativeHistogram } from "./native-histogram.ts";

/**
 * Encodes a native histogram as a remote write `Histogram` message; `histogram.ts` lists the
 * fields. The timestamp is written first, so that it can be read without parsing the rest.
 *
 * The integer encoding is smaller, but receivers require that its buckets add up to the count. An
 * observed NaN is counted but lies in no bucket, so such a histogram gets the float encoding.
 */
export function encodeHistogram(histogram: NativeHistogram, timestampMillis: number): Uint8Array {
  const { kind, hasReset, count, sum, schema, zeroThreshold, zeroCount } = histogram;
  const { positive, negative, customValues = [] } = histogram;
  const inBuckets = sumOf(negative.counts) + sumOf(positive.counts);
  const isExact = inBuckets + zeroCount === count && count <= 2 ** 52;
  const isWhole =
    isExact &&
    [[zeroCount], positive.counts, negative.counts].every((each) => each.every(Number.isInteger));
  const buckets = positive.counts.length + negative.counts.length;
  const writer = new FieldWriter(104 + 20 * buckets + 8 * customValues.length);
  writer.varint(15, timestampMillis);
  if (isWhole) writer.varint(1, count);
  // Floating-point rounding can leave the count slightly below the sum of the buckets: use the
  // larger.
  else writer.double(2, Math.max(count, inBuckets));
  writer.double(3, sum);
  writer.varint(4, zigzag(schema));
  writer.double(5, zeroThreshold);
  if (isWhole) writer.varint(6, zeroCount);
  else writer.double(7, zeroCount);
  writer.buckets(8, negative, isWhole);
  writer.buckets(11, positive, isWhole);
  writer.varint(14, kind === "counter" ? Number(hasReset) : gaugeHint);
  writer.doubles(16, customValues);
  return writer.finish();
}

/** Writes protobuf fields into a buffer of fixed size. */
class FieldWriter {
  /** The output buffer. It never grows, so the caller must ask for enough room. */
  readonly #bytes: Buffer;
  #at = 0;

  constructor(size: number) {
    this.#bytes = Buffer.allocUnsafe(size);
  }

  varint(field: number, value: number): void {
    this.#write(field << 3);
    this.#write(value);
  }

  double(field: number, value: number): void {
    this.#write((field << 3) | 1);
    this.#at = this.#bytes.writeDoubleLE(value, this.#at);
  }

  /** Writes the spans of the buckets and then their counts. Integer counts are delta-encoded. */
  buckets(firstField: number, { indexes, counts }: Buckets, isWhole: boolean): void {
    let end = 0;
    for (let at = 0; at < indexes.length;) {
      const begin = at;
      const index = indexes[at] ?? 0;
      while (indexes[at] === index + at - begin) at += 1;
      const gap = zigzag(index - end);
      this.#write((firstField << 3) | 2);
      this.#write(2 + varintSize(gap) + varintSize(at - begin));
      this.varint(1, gap);
      this.varint(2, at - begin);
      end = index + at - begin;
    }
    if (!isWhole || counts.length === 0) return this.doubles(firstField + 2, counts);
    const differences = counts.map((count, at) => zigzag(count - (counts[at - 1] ?? 0)));
    this.#write(((firstField + 1) << 3) | 2);
    this.#write(sumOf(differences.map(varintSize)));
    for (const difference of differences) this.#write(difference);
  }

  /** Writes a packed list of doubles, unless it is empty. */
  doubles(field: number, values: readonly number[]): void {
    if (values.length === 0) return;
    this.#write((field << 3) | 2);
    this.#write(8 * values.length);
    for (const value of values) this.#at = this.#bytes.writeDoubleLE(value, this.#at);
  }

  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  #write(value: number): void {
    this.#at = writeVarint(this.#bytes, this.#at, value);
  }
}

/**
 * Prometheus' reset hint `GAUGE`: the counts may decrease. It is also used for delta histograms.
 */
const gaugeHint = 3;

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0);
}

/** Protobuf's zigzag encoding of signed integers: `0, -1, 1, -2` become `0, 1, 2, 3`. */
function zigzag(value: number): number {
  return value < 0 ? -2 * value - 1 : 2 * value;
}
