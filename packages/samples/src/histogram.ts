import { DecodeError, type Reader, WireType } from "@quorate/api";
import {
  type Buckets,
  customSchema,
  type NativeHistogram,
  schemaMax,
  schemaMin,
  toSchema,
} from "./native-histogram.ts";
import type { InputBudget } from "./input-limits.ts";
import type { SampleConsumer } from "./read-sample.ts";
import { isStaleMarker, staleMarker } from "./stale-marker.ts";

/**
 * Reads a native histogram. The message is the same in remote write 1.0 and 2.0:
 *
 * ```text
 * Histogram  1 count_int      2 count_float
 *            3 sum            4 schema           5 zero_threshold
 *            6 zero_count_int                    7 zero_count_float
 *            8 negative_spans 9 negative_deltas 10 negative_counts
 *           11 positive_spans 12 positive_deltas 13 positive_counts
 *           14 reset_hint     15 timestamp       16 custom_values
 * ```
 *
 * A span is a gap followed by a number of consecutive buckets. Float counts are absolute, and
 * integer counts are deltas from the previous bucket:
 *
 * ```text
 * spans (2, 2), (1, 1)   deltas 5, -1, 3    counts 5, 4, 7 of buckets 2, 3, 5
 * ```
 *
 * A histogram whose sum is the staleness marker is reported as an ordinary staleness marker.
 */
export function readHistogram(reader: Reader, view: DataView, consumer: SampleConsumer): void {
  const { budget } = consumer;
  budget.spend("native histograms");
  const outerEnd = reader.enter();
  const positive = new SideReader(reader, view, budget);
  const negative = new SideReader(reader, view, budget);
  let count = 0;
  let sum = 0;
  let schema = 0;
  let zeroThreshold = 0;
  let zeroCount = 0;
  let resetHint = 0;
  let timestampMillis = 0;
  let isFloat = false;
  const customValues: number[] = [];
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag === 0x08) count = reader.uint64();
    else if (tag === 0x11) {
      count = readDouble(reader, view);
      isFloat = true;
    } else if (tag === 0x19) sum = readDouble(reader, view);
    else if (tag === 0x20) schema = fromZigzag(reader.uint32());
    else if (tag === 0x29) zeroThreshold = readDouble(reader, view);
    else if (tag === 0x30) zeroCount = reader.uint64();
    else if (tag === 0x39) zeroCount = readDouble(reader, view);
    else if (tag === 0x70) resetHint = reader.uint32();
    else if (tag === 0x78) timestampMillis = reader.int64();
    else if (tag === 0x81 || tag === 0x82)
      readRepeated(reader, budget, tag & 7, customValues, () => readDouble(reader, view));
    else if (!negative.read(tag, 8) && !positive.read(tag, 11)) {
      reader.skipUnknown(tag, tag >>> 3 <= 15);
    }
  }
  reader.leave(outerEnd);
  if (isStaleMarker(sum)) {
    consumer.sample(timestampMillis, staleMarker);
    return;
  }
  // A request that was acknowledged must be replayed as it was ingested, also by a later release.
  const problem = budget.isLimited
    ? validate(
        { count, sum, schema, zeroThreshold, zeroCount, customValues },
        positive,
        negative,
        isFloat,
      )
    : undefined;
  if (problem !== undefined)
    return consumer.histogram(timestampMillis, { problem, isInvalid: true });
  emitHistogram(consumer, timestampMillis, {
    kind: resetHint === 3 ? "gauge" : "counter",
    hasReset: resetHint === 1,
    count,
    sum,
    schema,
    zeroThreshold,
    zeroCount,
    positive: positive.buckets(),
    negative: negative.buckets(),
    ...(schema === customSchema && { customValues }),
  });
}

type Numbers = Omit<NativeHistogram, "kind" | "hasReset" | "positive" | "negative">;

/** Says why Prometheus would reject a histogram, as `Validate` in its `model/histogram` does. */
function validate(
  numbers: Numbers,
  positive: SideReader,
  negative: SideReader,
  isFloat: boolean,
): string | undefined {
  const { count, sum, schema, zeroCount, customValues = [] } = numbers;
  const above = positive.indexes();
  const below = negative.indexes();
  if (above === undefined || below === undefined) return problemOfSpans;
  if (count < 0 || zeroCount < 0) return problemOfCounts(numbers);
  if (schema === customSchema) {
    const problem = problemOfCustomBuckets(numbers, above, negative.spans.length > 0);
    if (problem !== undefined) return problem;
  } else if (schema < schemaMin || schema > reservedSchemaMax) return problemOfSchema(schema);
  else if (customValues.length > 0)
    return `A native histogram with custom bounds has schema ${schema}, expected ${customSchema}`;
  // Sums of doubles are not exact. An observed NaN is counted, but lies in no bucket.
  if (isFloat || count > 2 ** 52) return undefined;
  const found = positive.counts
    .concat(negative.counts)
    .reduce((all, each) => all + each, zeroCount);
  if (found === count || (found < count && Number.isNaN(sum))) return undefined;
  return `A native histogram has a count of ${count}, expected the ${found} in its buckets`;
}

/**
 * Validates a native histogram and hands it to `consumer`, reduced to a schema that Prometheus
 * stores. An invalid or unsupported histogram is handed over as a description of its problem.
 */
export function emitHistogram(
  consumer: Pick<SampleConsumer, "histogram">,
  timestampMillis: number,
  histogram: Omit<NativeHistogram, "positive" | "negative"> & {
    readonly positive: Buckets | undefined;
    readonly negative: Buckets | undefined;
  },
): void {
  const { schema, count, zeroCount, zeroThreshold, positive, negative } = histogram;
  const isCustom = histogram.customValues !== undefined;
  if (!isCustom && (schema < schemaMin || schema > finestSchema)) {
    consumer.histogram(timestampMillis, { problem: problemOfSchema(schema) });
  } else if (positive === undefined || negative === undefined) {
    consumer.histogram(timestampMillis, { problem: problemOfSpans });
  } else if (![count, zeroCount, zeroThreshold].every(isSize)) {
    consumer.histogram(timestampMillis, { problem: problemOfCounts(histogram) });
  } else {
    const whole = { ...histogram, positive, negative };
    const problem = isCustom
      ? problemOfCustomBuckets(whole, positive.indexes, negative.indexes.length > 0)
      : undefined;
    if (problem !== undefined) return consumer.histogram(timestampMillis, { problem });
    consumer.histogram(timestampMillis, schema > schemaMax ? toSchema(whole, schemaMax) : whole);
  }
}

const problemOfSpans =
  "The buckets of a native histogram do not match its spans, expected a count of 0 or more for each";

function problemOfSchema(schema: number): string {
  return `A native histogram has schema ${schema}, expected one with schema ${schemaMin} to ${schemaMax}`;
}

function problemOfCounts({ count, zeroCount, zeroThreshold }: Numbers): string {
  return `A native histogram has ${count} values, ${zeroCount} of them up to ${zeroThreshold}, expected 0 or more`;
}

/** Validates custom buckets as Prometheus does. @returns Undefined if they are valid. */
function problemOfCustomBuckets(
  histogram: Numbers,
  indexes: readonly number[],
  hasNegative: boolean,
): string | undefined {
  const { customValues: bounds = [], zeroCount, zeroThreshold } = histogram;
  const subject = "A native histogram with custom buckets has";
  if (!bounds.every((bound, at) => bound < (bounds[at + 1] ?? Infinity)))
    return `${subject} bounds that are out of order, expected ascending numbers below +Inf`;
  if (hasNegative || zeroCount !== 0 || zeroThreshold !== 0)
    return `${subject} a zero bucket or negative buckets, expected only positive ones`;
  const stray = indexes.find((index) => index < 0 || index > bounds.length);
  return stray === undefined
    ? undefined
    : `${subject} a bucket with index ${stray}, expected 0 to ${bounds.length}`;
}

/**
 * Collects the non-empty buckets of a native histogram. `finish` returns undefined if any was
 * invalid.
 */
export class BucketList {
  readonly #indexes: number[] = [];
  readonly #counts: number[] = [];
  #isValid = true;

  add(index: number, count: number): void {
    // A count must be finite and not negative, and no schema has bucket indexes beyond 32 bits.
    if (!isSize(count) || Math.abs(index) >= 2 ** 31) this.#isValid = false;
    if (count === 0) return;
    this.#indexes.push(index);
    this.#counts.push(count);
  }

  finish(): Buckets | undefined {
    return this.#isValid ? { indexes: this.#indexes, counts: this.#counts } : undefined;
  }
}

/** Reads either the positive or the negative buckets of a native histogram. */
class SideReader {
  readonly #reader: Reader;
  readonly #view: DataView;
  readonly #budget: InputBudget;
  /** The spans as a flat list: gap, length, gap, length, and so on. */
  readonly spans: number[] = [];
  readonly counts: number[] = [];
  /** The count of the previous bucket, to which the next delta is added. */
  #last = 0;

  constructor(reader: Reader, view: DataView, budget: InputBudget) {
    this.#budget = budget;
    this.#reader = reader;
    this.#view = view;
  }

  /**
   * Reads the current protobuf field if it holds bucket spans, deltas or counts for this reader's
   * sign (positive or negative). Returns whether it read the field.
   *
   * @param first - The field number of the spans. Deltas and counts have the next two numbers.
   */
  read(tag: number, first: number): boolean {
    const reader = this.#reader;
    const type = tag & 7;
    const field = (tag >>> 3) - first;
    if (field === 0 && type === WireType.BYTES) this.#readSpan();
    else if (field === 1 && (type === WireType.BYTES || type === WireType.VARINT)) {
      readRepeated(
        reader,
        this.#budget,
        type,
        this.counts,
        () => (this.#last += fromZigzag(reader.uint64())),
      );
    } else if (field === 2 && (type === WireType.BYTES || type === WireType.FIXED64)) {
      readRepeated(reader, this.#budget, type, this.counts, () => readDouble(reader, this.#view));
    } else return false;
    return true;
  }

  /**
   * Combines the spans and counts into buckets; undefined if they contradict each other or a count
   * is invalid.
   */
  buckets(): Buckets | undefined {
    const indexes = this.indexes();
    const buckets = new BucketList();
    indexes?.forEach((index, at) => buckets.add(index, this.counts[at] ?? 0));
    return indexes && buckets.finish();
  }

  /**
   * The index of each count; undefined if the spans do not match the counts, or one is negative.
   */
  indexes(): readonly number[] | undefined {
    const { spans, counts } = this;
    if (counts.some((count) => count < 0)) return undefined;
    const indexes: number[] = [];
    let index = 0;
    let at = 0;
    for (let span = 0; span < spans.length; span += 2) {
      const [gap = 0, length = 0] = [spans[span], spans[span + 1]];
      if ((span > 0 && gap < 0) || at + length > counts.length) return undefined;
      index += gap;
      for (const end = at + length; at < end; at += 1) indexes.push(index++);
    }
    return at === counts.length ? indexes : undefined;
  }

  #readSpan(): void {
    this.#budget.spend("spans of native histograms");
    const reader = this.#reader;
    const outerEnd = reader.enter();
    let gap = 0;
    let length = 0;
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      if (tag === 0x08) gap = fromZigzag(reader.uint32());
      else if (tag === 0x10) length = reader.uint32();
      else reader.skipUnknown(tag, tag >>> 3 <= 2);
    }
    this.spans.push(gap, length);
    reader.leave(outerEnd);
  }
}

/**
 * Appends the bucket counts or bounds of a repeated protobuf field: a single number, or a packed
 * list.
 */
function readRepeated(
  reader: Reader,
  budget: InputBudget,
  type: number,
  into: number[],
  read: () => number,
): void {
  if (type !== WireType.BYTES) {
    budget.spend(bucketLimit);
    into.push(read());
    return;
  }
  const outerEnd = reader.enterPacked();
  const before = into.length;
  const max = budget.max(bucketLimit);
  while (reader.offset < reader.end && into.length <= max) into.push(read());
  budget.spend(bucketLimit, into.length - before);
  reader.leave(outerEnd);
}

const bucketLimit = "buckets of native histograms";

/**
 * The finest native histogram schema (bucket resolution) that is accepted: the one that
 * OpenTelemetry's SDKs start with. Schemas above `schemaMax` are reduced to `schemaMax` on reading.
 */
const finestSchema = 20;

/** Prometheus reduces schemas up to this one, so they may pass through. */
const reservedSchemaMax = 52;

function isSize(value: number): boolean {
  return value >= 0 && value < Infinity;
}

/** Decodes protobuf's zigzag encoding: `0, 1, 2, 3` stand for `0, -1, 1, -2`. */
function fromZigzag(value: number): number {
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}

function readDouble(reader: Reader, view: DataView): number {
  const at = reader.offset;
  if (at + 8 > reader.end) throw new DecodeError("number is truncated", at);
  reader.offset = at + 8;
  return view.getFloat64(at, true);
}
