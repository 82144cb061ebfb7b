import type { Tag } from "@quorate/rules";
import type { Buckets } from "./native-histogram.ts";
import { BucketList, takeHistogram } from "./histogram.ts";
import type { InputBudget } from "./input-limits.ts";
import type { JsonNode } from "./json-node.ts";
import { attributesOf } from "./otlp-attributes.ts";
import { otlpMetricName, type OtlpType } from "./otlp-names.ts";
import type { SampleBuffer } from "./sample-buffer.ts";
import type { SeriesKind } from "./sample-sink.ts";
import { endSeries, sizeOf } from "./series-key.ts";
import { staleMarker } from "./stale-marker.ts";
import { validLabels } from "./valid-names.ts";

/**
 * Reads metrics of OpenTelemetry, with the names and labels that Prometheus' own receiver gives them:
 *
 * ```text
 * service.namespace=shop service.name=cart service.instance.id=7    of the resource
 *   http.server.duration, unit s, histogram, http.method=GET
 *
 * http_server_duration_seconds_bucket{http_method="GET",instance="7",job="shop/cart",le="0.5"}
 * ```
 *
 * Other attributes of the resource are left out, and so is the series `target_info` that Prometheus
 * makes of them.
 *
 * @param request - In JSON's form, also if it was protobuf.
 * @param receivedMillis - Time of points that have none.
 */
export function readOtlp(request: JsonNode, receivedMillis: number, taken: SampleBuffer): void {
  const metrics: (readonly [metric: JsonNode, resource: readonly Tag[]])[] = [];
  const listOf = (node: JsonNode): readonly JsonNode[] => {
    taken.budget.spend("OTLP resources, scopes and metrics", node.length);
    return node.list();
  };
  for (const resourceMetrics of listOf(request.get("resourceMetrics"))) {
    const resource = resourceLabels(resourceMetrics.get("resource"), taken.budget);
    for (const scope of listOf(resourceMetrics.get("scopeMetrics")))
      for (const metric of listOf(scope.get("metrics"))) metrics.push([metric, resource]);
  }
  // Making series takes far longer than counting them.
  for (const [metric, resource] of metrics) measure(metric, resource, taken.budget);
  for (const [metric, resource] of metrics)
    new MetricReader(metric, resource, receivedMillis, taken).read();
}

/** Spends what the series of a metric will have: each repeats the labels of its point. */
function measure(metric: JsonNode, resource: readonly Tag[], budget: InputBudget): void {
  const texts = [metric.get("name"), metric.get("unit")];
  const nameBytes = texts.reduce((sum, text) => sum + Buffer.byteLength(text.text()), 0);
  budget.check("bytes in the name and unit of a metric", nameBytes);
  for (const type of ["gauge", "sum", "histogram", "summary", "exponentialHistogram"]) {
    const points = metric.get(type).get("dataPoints");
    budget.spend("series", points.length);
    if (type === "exponentialHistogram") budget.spend("native histograms", points.length);
    for (const point of points.list()) {
      let series = 1;
      if (type === "histogram") series = 2 + Math.max(1, point.get("bucketCounts").length);
      if (type === "summary") series = 2 + point.get("quantileValues").length;
      const labels = [...attributesOf(point, budget), ...resource];
      budget.spend("series", series - 1);
      budget.spend("labels", series * (labels.length + 1));
      budget.spend("bytes of labels", series * (sizeOf(labels) + nameBytes));
    }
  }
}

function resourceLabels(resource: JsonNode, budget: InputBudget): readonly Tag[] {
  const all = attributesOf(resource, budget);
  const attributes = new Map(all.map(({ name, value }) => [name, value]));
  const namespace = attributes.get("service.namespace");
  const service = attributes.get("service.name");
  const instance = attributes.get("service.instance.id");
  const labels: Tag[] = [];
  if (service !== undefined) {
    labels.push({
      name: "job",
      value: namespace === undefined ? service : `${namespace}/${service}`,
    });
  }
  if (instance !== undefined) labels.push({ name: "instance", value: instance });
  return labels;
}

/** Reads the points of one metric. */
class MetricReader {
  readonly #metric: JsonNode;
  readonly #resource: readonly Tag[];
  readonly #receivedMillis: number;
  readonly #taken: SampleBuffer;
  /** Of the present point. */
  #labels: ReadonlyMap<string, string> = new Map();
  #timestampMillis = 0;
  #isStale = false;

  constructor(
    metric: JsonNode,
    resource: readonly Tag[],
    receivedMillis: number,
    taken: SampleBuffer,
  ) {
    this.#metric = metric;
    this.#resource = resource;
    this.#receivedMillis = receivedMillis;
    this.#taken = taken;
  }

  read(): void {
    const metric = this.#metric;
    const [gauge, sum] = [metric.get("gauge"), metric.get("sum")];
    const [histogram, summary] = [metric.get("histogram"), metric.get("summary")];
    if (gauge.get("dataPoints").length > 0) {
      const name = this.#name("gauge");
      for (const point of this.#points(gauge)) this.#number(point, name, "gauge");
    }
    if (sum.exists) {
      const isMonotonic = sum.get("isMonotonic").boolean();
      const name = this.#name(isMonotonic ? "monotonic sum" : "other");
      const kind = this.#kindOf(sum, isMonotonic ? "counter" : "gauge");
      for (const point of this.#points(sum)) this.#number(point, name, kind);
    }
    if (histogram.exists) {
      const name = this.#name("other");
      const kind = this.#kindOf(histogram, "counter");
      for (const point of this.#points(histogram)) this.#histogram(point, name, kind);
    }
    if (summary.get("dataPoints").length > 0) {
      const name = this.#name("other");
      for (const point of this.#points(summary)) this.#summary(point, name);
    }
    const exponential = metric.get("exponentialHistogram");
    if (exponential.exists) {
      const name = this.#name("other");
      const kind = this.#kindOf(exponential, "counter") === "delta" ? "delta" : "counter";
      for (const point of this.#points(exponential)) this.#exponential(point, name, kind);
    }
  }

  #name(type: OtlpType): string {
    const name = this.#metric.get("name");
    const valid = otlpMetricName(name.text(), this.#metric.get("unit").text(), type);
    return valid === "" ? name.fail("a name with letters") : valid;
  }

  /** Kind of the sums in `data`: `cumulative`, unless they begin anew with each point. */
  #kindOf(data: JsonNode, cumulative: SeriesKind): SeriesKind {
    const temporality = data.get("aggregationTemporality");
    switch (temporality.scalar()) {
      case 1:
      case "AGGREGATION_TEMPORALITY_DELTA":
        return "delta";
      case 2:
      case "AGGREGATION_TEMPORALITY_CUMULATIVE":
        return cumulative;
      default:
        return temporality.fail("1 (delta) or 2 (cumulative)");
    }
  }

  /** Gives the points one by one, with their labels and time in the fields of this reader. */
  *#points(data: JsonNode): Generator<JsonNode, void, undefined> {
    for (const point of data.get("dataPoints").list()) {
      const labels = validLabels(attributesOf(point, this.#taken.budget));
      for (const { name, value } of this.#resource) labels.set(name, value);
      this.#labels = labels;
      const nanos = point.get("timeUnixNano").integer();
      this.#timestampMillis = nanos === 0n ? this.#receivedMillis : Number(nanos / 1_000_000n);
      // The flag "no recorded value".
      this.#isStale = (point.get("flags").number() & 1) !== 0;
      this.#taken.exemplars += point.get("exemplars").length;
      yield point;
    }
  }

  #number(point: JsonNode, name: string, kind: SeriesKind): void {
    const real = point.get("asDouble");
    this.#add(name, kind, real.exists ? real.number() : point.get("asInt").number());
  }

  #histogram(point: JsonNode, name: string, kind: SeriesKind): void {
    const [count, sum] = [point.get("count").number(), point.get("sum")];
    const bounds = point.get("explicitBounds").list();
    const counts = point.get("bucketCounts").list();
    if (counts.length > 0 && counts.length !== bounds.length + 1) {
      point.get("bucketCounts").fail(`${bounds.length + 1} numbers, one more than explicitBounds`);
    }
    if (sum.exists) this.#add(`${name}_sum`, kind, sum.number());
    this.#add(`${name}_count`, kind, count);
    let below = 0;
    for (const [index, bucket] of counts.slice(0, -1).entries()) {
      below += bucket.number();
      this.#add(`${name}_bucket`, kind, below, ["le", bounds[index]?.number() ?? 0]);
    }
    this.#add(`${name}_bucket`, kind, count, ["le", Infinity]);
  }

  /** Translates the point to a native histogram, whose buckets have numbers greater by one. */
  #exponential(point: JsonNode, name: string, kind: "counter" | "delta"): void {
    if (this.#isStale) {
      this.#add(name, kind, staleMarker);
      return;
    }
    takeHistogram(this.#taken, this.#timestampMillis, {
      kind,
      hasReset: false,
      zeroThreshold,
      count: point.get("count").number(),
      sum: point.get("sum").number(),
      schema: Number(point.get("scale").integer()),
      zeroCount: point.get("zeroCount").number(),
      positive: bucketsOf(point.get("positive")),
      negative: bucketsOf(point.get("negative")),
    });
    this.#endSeries(name, kind);
  }

  #summary(point: JsonNode, name: string): void {
    this.#add(`${name}_sum`, "counter", point.get("sum").number());
    this.#add(`${name}_count`, "counter", point.get("count").number());
    for (const value of point.get("quantileValues").list())
      this.#add(name, "gauge", value.get("value").number(), [
        "quantile",
        value.get("quantile").number(),
      ]);
  }

  /** Adds a sample of the present point. */
  #add(name: string, kind: SeriesKind, value: number, more?: readonly [string, number]): void {
    this.#taken.sample(this.#timestampMillis, this.#isStale ? staleMarker : value);
    this.#endSeries(name, kind, more);
  }

  #endSeries(name: string, kind: SeriesKind, more?: readonly [string, number]): void {
    const labels = new Map(this.#labels).set("__name__", name);
    if (more !== undefined) labels.set(more[0], printNumber(more[1]));
    const tags = Array.from(labels, ([label, text]) => ({ name: label, value: text }));
    endSeries(tags, kind, this.#taken);
  }
}

function bucketsOf(side: JsonNode): Buckets | undefined {
  const offset = Number(side.get("offset").integer());
  const buckets = new BucketList();
  for (const [at, count] of side.get("bucketCounts").list().entries())
    buckets.add(offset + at + 1, count.number());
  return buckets.finish();
}

/** As Prometheus has it, whatever the point says. */
const zeroThreshold = 1e-128;

/** A number as Prometheus has it in `le` and `quantile`: never with an exponent. */
function printNumber(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? "+Inf" : value < 0 ? "-Inf" : "NaN";
  const [digits = "", exponent] = String(Math.abs(value)).split("e");
  const sign = value < 0 ? "-" : "";
  if (exponent === undefined) return sign + digits;
  const [whole = "", fraction = ""] = digits.split(".");
  const shift = Number(exponent);
  return shift < 0
    ? `${sign}0.${"0".repeat(-shift - 1)}${whole}${fraction}`
    : `${sign}${whole}${fraction.padEnd(shift, "0")}`;
}
