/**
 * Translates OpenTelemetry metrics into series with the names and labels that Prometheus 3 gives
 * them:
 *
 * ```text
 * service.namespace=shop service.name=cart service.instance.id=7 host.name=h    (resource)
 *   http.server.duration, unit s, histogram, http.method=GET
 *
 * http_server_duration_seconds_bucket{http_method="GET",instance="7",job="shop/cart",le="0.5"}
 * target_info{host_name="h",instance="7",job="shop/cart"}
 * ```
 *
 * Protobuf fields may come in any order, so each message is read twice: first for shared fields
 * such as the resource or the metric's name, then for the nested messages.
 */
import type { BatchWriter } from "../batch-writer.ts";
import { Allowance, type InputBudget, SeriesAllowance } from "../input-limits.ts";
import { InputError } from "../input-error.ts";
import { MetadataWriter, metricTypes } from "../metadata-writer.ts";
import type { Input } from "../sample-sink.ts";
import { Text } from "../text.ts";
import { AttributeReader } from "./attributes.ts";
import { FieldReader } from "./field-reader.ts";
import { otlpMetricName, type OtlpType, otlpUnitName } from "./metric-name.ts";
import { Point } from "./point.ts";
import { type Resource, ResourceReader } from "./resource.ts";
import * as schema from "./schema.ts";
import { type Metric, SeriesNames, SeriesWriter } from "./series-writer.ts";
import { TargetInfo } from "./target-info.ts";

/**
 * Translates an OTLP request into Prometheus series and writes them to `writer`.
 *
 * @param input - The request in protobuf. Data points without a timestamp get its time of arrival.
 * @param title - The name of the format, for error messages.
 * @throws DecodeError if the request is not protobuf; InputError if it is invalid or exceeds a
 *   limit.
 */
export function readOtlp(input: OtlpInput, title: string, writer: BatchWriter): void {
  checkParts(input.bytes, writer.budget);
  new RequestReader(input, title, writer).read();
}

/**
 * Refuses too many resources, scopes and metrics before any is read, because each resource and
 * scope costs a hash.
 */
function checkParts(bytes: Uint8Array, budget: InputBudget): void {
  const reader = new FieldReader(bytes, budget);
  const parts = new Allowance(budget, "OTLP resources, scopes and metrics");
  const count = (message: schema.Message<string>): void => {
    for (let field; (field = reader.next(message));) {
      if (field === "resource" || field === "scope") reader.skip();
      else {
        parts.spend();
        const outerEnd = reader.enter();
        if (field === "metrics") reader.wire.offset = reader.wire.end;
        else count(field === "scopeMetrics" ? schema.scopeMetrics : schema.resourceMetrics);
        reader.leave(outerEnd);
      }
    }
  };
  count(schema.request);
}

type OtlpInput = Pick<Input, "bytes" | "receivedMillis" | "otlp">;

/** The fields of an OTLP metric other than its data points. */
interface MetricHead {
  name: Text;
  description: Text;
  unit: Text;
}

class RequestReader {
  readonly #title: string;
  readonly #receivedMillis: number;
  readonly #reader: FieldReader;
  readonly #resources: ResourceReader;
  readonly #point: Point;
  readonly #series: SeriesWriter;
  readonly #metadata: MetadataWriter;
  readonly #targetInfo = new TargetInfo();
  /**
   * Caches translated names by OTLP metric name, since a collector sends the same metrics for many
   * resources.
   */
  readonly #names = new Map<string, { unit: Text; type: OtlpType; names: SeriesNames }>();
  /** The indexes of the resource, scope and metric being read, for error messages. */
  readonly #place = { resource: -1, scope: -1, metric: -1 };
  /** The earliest and latest timestamps among the current resource's data points. */
  #firstMillis = 0;
  #lastMillis = 0;

  constructor({ bytes, receivedMillis, otlp }: OtlpInput, title: string, writer: BatchWriter) {
    this.#title = title;
    this.#receivedMillis = receivedMillis;
    this.#reader = new FieldReader(bytes, writer.budget);
    const attributes = new AttributeReader(this.#reader);
    const allowance = new SeriesAllowance(writer.budget);
    this.#resources = new ResourceReader(this.#reader, attributes, otlp);
    this.#point = new Point(this.#reader, attributes, allowance);
    this.#series = new SeriesWriter(writer, allowance);
    this.#metadata = new MetadataWriter(writer);
  }

  read(): void {
    while (this.#reader.next(schema.request)) this.#readResource();
    this.#targetInfo.write(this.#series, this.#metadata);
  }

  #readResource(): void {
    const reader = this.#reader;
    this.#place.resource += 1;
    this.#place.scope = -1;
    this.#firstMillis = Infinity;
    this.#lastMillis = 0;
    const outerEnd = reader.enter();
    const resource = this.#resources.resource();
    for (let field; (field = reader.next(schema.resourceMetrics));) {
      if (field === "scopeMetrics") this.#readScope(resource);
      else reader.skip();
    }
    reader.leave(outerEnd);
    if (this.#firstMillis <= this.#lastMillis)
      this.#targetInfo.add(resource, this.#firstMillis, this.#lastMillis);
  }

  #readScope(resource: Resource): void {
    const reader = this.#reader;
    this.#place.scope += 1;
    this.#place.metric = -1;
    const outerEnd = reader.enter();
    const stream = Buffer.from(this.#resources.stream(resource), "hex");
    for (let field; (field = reader.next(schema.scopeMetrics));) {
      if (field === "metrics") this.#readMetric(resource, stream);
      else reader.skip();
    }
    reader.leave(outerEnd);
  }

  #readMetric(resource: Resource, stream: Uint8Array): void {
    const reader = this.#reader;
    this.#place.metric += 1;
    const outerEnd = reader.enter();
    const { offset } = reader.wire;
    const head: MetricHead = { name: reader.empty, description: reader.empty, unit: reader.empty };
    for (let field; (field = reader.next(schema.metric));) {
      if (field === "name") head.name = reader.text();
      else if (field === "description") head.description = reader.bytes();
      else if (field === "unit") head.unit = reader.text();
      else reader.skip();
    }
    reader.budget.check(nameLimit, head.name.length + head.unit.length);
    reader.wire.offset = offset;
    for (let field, isFirst = true; (field = reader.next(schema.metric));) {
      if (field === "name" || field === "description" || field === "unit") reader.skip();
      else {
        // A metric has one type, but some senders also write empty fields for the other types.
        // Ignore those.
        const dataEnd = reader.enter();
        const metric = this.#describe(head, field, stream);
        if (metric !== undefined) {
          if (!isFirst) this.#fail(field, "a second list of points", "one for a metric");
          isFirst = false;
          this.#readPoints(metric, resource);
        }
        reader.leave(dataEnd);
      }
    }
    reader.leave(outerEnd);
  }

  /**
   * Reads an OTLP metric's temporality and derives its series' names and type, then rewinds the
   * reader so that the data points can be read. Returns undefined if the metric has no data points.
   */
  #describe(head: MetricHead, type: schema.MetricType, stream: Uint8Array): Metric | undefined {
    const reader = this.#reader;
    const { offset } = reader.wire;
    let temporality = 0;
    let isMonotonic = false;
    let hasPoints = false;
    for (let field; (field = reader.next(schema.data[type]));) {
      if (field === "aggregationTemporality") temporality = reader.wire.uint32();
      else if (field === "isMonotonic") isMonotonic = reader.wire.bool();
      else {
        hasPoints = true;
        reader.skip();
      }
    }
    reader.wire.offset = offset;
    if (!hasPoints) return undefined;
    const names = this.#namesOf(head, type, isMonotonic);
    if (type !== "gauge" && type !== "summary" && temporality !== 1 && temporality !== 2) {
      const found = temporality === 0 ? "missing" : String(temporality);
      this.#fail(`${type}.aggregationTemporality`, found, "1 (delta) or 2 (cumulative)");
    }
    const isGauge = type === "gauge" || (type === "sum" && !isMonotonic);
    const kind = temporality === 1 ? "delta" : isGauge ? "gauge" : "counter";
    return { type, names, kind, stream };
  }

  /**
   * Returns a metric's Prometheus names, and writes its metadata when it first appears in the
   * request.
   */
  #namesOf(head: MetricHead, data: schema.MetricType, isMonotonic: boolean): SeriesNames {
    const type = data === "gauge" ? "gauge" : isMonotonic ? "monotonic sum" : "other";
    const name = head.name.toString();
    const known = this.#names.get(name);
    if (known?.type === type && known.unit.compare(head.unit) === 0) return known.names;
    const unit = head.unit.toString();
    const family = otlpMetricName(name, unit, type);
    if (family === "") this.#fail("name", JSON.stringify(name.slice(0, 50)), "a name with letters");
    const names = new SeriesNames(family);
    this.#names.set(name, { unit: head.unit, type, names });
    const described = isMonotonic ? metricTypes.counter : typesInMetadata[data];
    this.#metadata.describe(family, described, head.description, Text.of(otlpUnitName(unit)));
    return names;
  }

  #readPoints(metric: Metric, resource: Resource): void {
    const reader = this.#reader;
    const point = this.#point;
    const data = schema.data[metric.type];
    const message = schema.points[metric.type];
    for (let field, index = 0; (field = reader.next(data));) {
      if (field !== "dataPoints") {
        reader.skip();
        continue;
      }
      point.read(message);
      const { values, bounds } = point;
      if (metric.type === "histogram" && values.length > 0 && values.length !== bounds.length + 1) {
        const found = `[${values.slice(0, 10).join(",")}${values.length > 10 ? ",…" : ""}]`;
        const right = `${bounds.length + 1} numbers, one more than explicitBounds`;
        this.#fail(`histogram.dataPoints[${index}].bucketCounts`, found, right);
      }
      if (point.timeMillis === 0) point.timeMillis = this.#receivedMillis;
      this.#firstMillis = Math.min(this.#firstMillis, point.timeMillis);
      this.#lastMillis = Math.max(this.#lastMillis, point.timeMillis);
      this.#series.point(point, metric, resource);
      index += 1;
    }
  }

  #fail(field: string, found: string, expected: string): never {
    const { resource, scope, metric } = this.#place;
    const place = `resourceMetrics[${resource}].scopeMetrics[${scope}].metrics[${metric}]`;
    throw new InputError(this.#title, `${place}.${field} is ${found}, expected ${expected}`);
  }
}

const nameLimit = "bytes in the name and unit of a metric";

/**
 * Maps OTLP metric types to Prometheus metadata types. The caller makes a monotonic sum a counter
 * instead.
 */
const typesInMetadata: Readonly<Record<schema.MetricType, number>> = {
  gauge: metricTypes.gauge,
  sum: metricTypes.gauge,
  histogram: metricTypes.histogram,
  exponentialHistogram: metricTypes.histogram,
  summary: metricTypes.summary,
};
