import { BucketList } from "../histogram.ts";
import type { SeriesAllowance } from "../input-limits.ts";
import { type Buckets, noBuckets } from "../native-histogram.ts";
import type { Attribute, AttributeReader } from "./attributes.ts";
import { type Exemplar, readExemplar } from "./exemplar.ts";
import type { FieldReader } from "./field-reader.ts";
import * as schema from "./schema.ts";

/** An OTLP data point of any metric type. One instance is reused for all points of a request. */
// Hot: runs for every OTLP data point.
export class Point {
  attributes: Attribute[] = [];
  exemplars: Exemplar[] = [];
  /** The OTLP data point's timestamp and start time. Each is 0 if the sender omits it. */
  timeMillis = 0;
  startMillis = 0;
  /**
   * Whether the OTLP data point has the flag "no recorded value", which becomes a staleness marker.
   */
  isStale = false;
  value = 0;
  count = 0;
  sum = 0;
  hasSum = false;
  /** The upper bounds of a histogram's buckets, or the quantiles of a summary. */
  bounds: number[] = [];
  /**
   * The bucket count or quantile value for each entry of `bounds`. A histogram has one more, for
   * `+Inf`.
   */
  values: number[] = [];
  scale = 0;
  zeroCount = 0;
  /** The buckets of an exponential histogram; undefined if a bucket index is out of range. */
  positive: Buckets | undefined = noBuckets;
  negative: Buckets | undefined = noBuckets;
  /** The low 32 bits of the timestamp and of the start time, in nanoseconds. */
  #lowNanos = 0;
  #lowStartNanos = 0;
  #isTimed = false;
  readonly #reader: FieldReader;
  readonly #attributes: AttributeReader;
  readonly #allowance: SeriesAllowance;

  constructor(reader: FieldReader, attributes: AttributeReader, allowance: SeriesAllowance) {
    this.#reader = reader;
    this.#attributes = attributes;
    this.#allowance = allowance;
  }

  /** The identity of a delta within its millisecond; see `SeriesNotes.deltaId`. */
  get deltaId(): number {
    if (!this.#isTimed) return 1;
    const nanos = (this.#lowNanos - Math.imul(this.timeMillis, 1e6)) >>> 0;
    return 2 ** 52 + nanos * 2 ** 32 + this.#lowStartNanos;
  }

  /**
   * Reads the data point at the reader's position into this object, replacing the previous point.
   */
  read(message: schema.Message<schema.PointField>): void {
    const reader = this.#reader;
    this.#clear();
    const outerEnd = reader.enter();
    for (let field; (field = reader.next(message));) {
      if (field === "attributes") this.#attributes.read(this.attributes);
      else if (field === "timeUnixNano") {
        this.timeMillis = reader.millis();
        this.#lowNanos = reader.lowNanos();
        this.#isTimed = this.timeMillis > 0;
      } else if (field === "startTimeUnixNano") {
        this.startMillis = reader.millis();
        this.#lowStartNanos = reader.lowNanos();
      } else if (field === "asDouble") this.value = reader.double();
      else if (field === "asInt") this.value = reader.sfixed64();
      else if (field === "flags") this.isStale = (reader.wire.uint32() & 1) !== 0;
      else if (field === "count") this.count = reader.fixed64();
      else if (field === "sum") {
        this.sum = reader.double();
        this.hasSum = true;
      } else if (field === "bucketCounts") reader.numbers("fixed64", this.values);
      else if (field === "explicitBounds") reader.numbers("double", this.bounds);
      else if (field === "quantileValues") this.#readQuantile();
      else if (field === "scale") this.scale = reader.sint32();
      else if (field === "zeroCount") this.zeroCount = reader.fixed64();
      else if (field === "exemplars") {
        this.#allowance.exemplars.spend();
        this.exemplars.push(readExemplar(reader, this.#attributes));
      } else this[field] = this.#readBuckets();
    }
    reader.leave(outerEnd);
  }

  #clear(): void {
    this.attributes = [];
    if (this.exemplars.length > 0) this.exemplars = [];
    if (this.bounds.length > 0) this.bounds = [];
    if (this.values.length > 0) this.values = [];
    this.timeMillis = this.startMillis = this.value = this.count = this.sum = 0;
    this.scale = this.zeroCount = this.#lowStartNanos = 0;
    this.isStale = this.hasSum = this.#isTimed = false;
    this.positive = this.negative = noBuckets;
  }

  #readQuantile(): void {
    const reader = this.#reader;
    let quantile = 0;
    let value = 0;
    const outerEnd = reader.enter();
    for (let field; (field = reader.next(schema.quantile));) {
      if (field === "quantile") quantile = reader.double();
      else value = reader.double();
    }
    reader.leave(outerEnd);
    this.bounds.push(quantile);
    this.values.push(value);
  }

  /** Reads exponential buckets. A Prometheus bucket index is the OTLP index plus one. */
  #readBuckets(): Buckets | undefined {
    const reader = this.#reader;
    let offset = 0;
    const counts: number[] = [];
    const outerEnd = reader.enter();
    for (let field; (field = reader.next(schema.buckets));) {
      if (field === "offset") offset = reader.sint32();
      else reader.numbers("uint64", counts);
    }
    reader.leave(outerEnd);
    const buckets = new BucketList();
    counts.forEach((count, at) => buckets.add(offset + at + 1, count));
    return buckets.finish();
  }
}
