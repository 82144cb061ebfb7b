import type { BatchWriter } from "../batch-writer.ts";
import { emitHistogram } from "../histogram.ts";
import type { SeriesAllowance } from "../input-limits.ts";
import { encodeLabels } from "../labels.ts";
import { MessageBuffer } from "../message-buffer.ts";
import type { SampleConsumer } from "../read-sample.ts";
import type { SeriesKind } from "../sample-sink.ts";
import { staleMarker } from "../stale-marker.ts";
import { Text } from "../text.ts";
import { type Attribute, Key } from "./attributes.ts";
import { encodeExemplar, type Exemplar } from "./exemplar.ts";
import { LabelTemplate } from "./label-template.ts";
import { PointLabels, printBound } from "./point-labels.ts";
import type { Point } from "./point.ts";
import type { Resource } from "./resource.ts";
import type { MetricType } from "./schema.ts";

/**
 * Caches the encoded `__name__` labels of a metric's series: plain, `_sum`, `_count` and `_bucket`.
 */
export class SeriesNames {
  readonly family: string;
  readonly #labels: Partial<Record<Suffix, Text>> = {};
  #plain: Text | undefined;

  constructor(family: string) {
    this.family = family;
  }

  label(suffix: Suffix): Text {
    if (suffix === "") return (this.#plain ??= encodeLabel("__name__", this.family));
    return (this.#labels[suffix] ??= encodeLabel("__name__", this.family + suffix));
  }
}

type Suffix = "" | "_sum" | "_count" | "_bucket";

/** The properties that all data points of one OTLP metric share. */
export interface Metric {
  readonly type: MetricType;
  readonly names: SeriesNames;
  /**
   * The type of the metric's series, such as `counter`. A summary's quantile series are always
   * gauges.
   */
  readonly kind: SeriesKind;
  readonly stream: Uint8Array;
}

/** Writes the Prometheus series for an OTLP data point, such as `_bucket`, `_sum` and `_count`. */
// Hot: runs for every OTLP sample.
export class SeriesWriter {
  readonly #writer: BatchWriter;
  readonly #allowance: SeriesAllowance;
  readonly #labels = new PointLabels();
  readonly #template = new LabelTemplate();
  readonly #message = new MessageBuffer();
  readonly #gaps: Partial<Record<MetricType, Key>> = {
    histogram: new Key(Text.of("le")),
    summary: new Key(Text.of("quantile")),
  };
  readonly #bounds = { le: new Map<number, Text>(), quantile: new Map<number, Text>() };
  readonly #notes: {
    kind: SeriesKind;
    startMillis: number;
    deltaId: number;
    stream: Uint8Array | undefined;
    hasInstance: boolean;
  } = {
    kind: "gauge",
    startMillis: 0,
    deltaId: 0,
    stream: undefined,
    hasInstance: false,
  };
  /** The labels of the last point's resource, and their size. */
  #shared: { readonly labels: readonly Attribute[]; readonly bytes: number } = {
    labels: [],
    bytes: 0,
  };

  constructor(writer: BatchWriter, allowance: SeriesAllowance) {
    this.#writer = writer;
    this.#allowance = allowance;
  }

  /**
   * Writes all Prometheus series of an OTLP data point.
   *
   * @param point - The caller must have set its timestamp.
   * @param shared - The labels of its resource.
   */
  point(point: Point, metric: Metric, { labels: shared, hasInstance }: Resource): void {
    const { type, names, kind } = metric;
    let count = 1;
    if (type === "histogram") count = Number(point.hasSum) + 1 + Math.max(1, point.values.length);
    if (type === "summary") count = 2 + point.values.length;
    const { attributes } = point;
    this.#spend(attributes, shared, names, count);
    const isNumber = type === "gauge" || type === "sum";
    const isBegun =
      isNumber && this.#template.begin(this.#writer, names.label(""), attributes, shared);
    if (!isBegun && !this.#encode([...attributes, ...shared], this.#gaps[type], names, count))
      return;
    const notes = this.#notes;
    notes.kind = kind;
    notes.stream = metric.stream;
    notes.hasInstance = hasInstance;
    notes.deltaId = kind === "delta" ? point.deltaId : 0;
    // Ignore a start time that is not before the data point's timestamp: in OTLP it means that the
    // start is unknown.
    const hasStart = kind !== "gauge" && point.startMillis < point.timeMillis;
    notes.startMillis = hasStart ? point.startMillis : 0;
    if (isBegun) this.#finish(point, point.value, point.exemplars);
    else if (type === "histogram") this.#histogram(point, names);
    else if (type === "summary") this.#summary(point, names);
    else if (type === "exponentialHistogram" && !point.isStale) this.#exponential(point, names);
    else this.#series(point, names.label(""), undefined, point.value, point.exemplars);
  }

  /**
   * Writes an info series, such as `target_info`, with the value 1 at each of the given timestamps.
   */
  info(
    names: SeriesNames,
    labels: Attribute[],
    stream: Uint8Array,
    times: readonly number[],
  ): void {
    this.#spend([], labels, names, 1);
    if (!this.#encode(labels, undefined, names, 1)) return;
    this.#allowance.samples.spend(times.length);
    this.#beginSeries(names.label(""), undefined);
    for (const timeMillis of times) this.#writer.sample(timeMillis, 1);
    this.#writer.endSeries({ kind: "gauge", stream });
  }

  /** Counts `count` series with these labels towards the request's limits. */
  #spend(
    own: readonly Attribute[],
    shared: readonly Attribute[],
    names: SeriesNames,
    count: number,
  ): void {
    this.#allowance.series.spend(count);
    if (shared !== this.#shared.labels) this.#shared = { labels: shared, bytes: bytesOf(shared) };
    const bytes = names.family.length + bytesOf(own) + this.#shared.bytes;
    this.#allowance.spendLabels(count * (own.length + shared.length + 1), count * bytes);
  }

  /**
   * Encodes the labels shared by `count` series.
   *
   * @returns Whether the labels are valid. If not, the series are recorded as skipped.
   */
  #encode(labels: Attribute[], gap: Key | undefined, names: SeriesNames, count: number): boolean {
    const encoded = this.#labels;
    encoded.encode(labels, gap);
    if (!encoded.hasNameless) return true;
    const problem = `A point of "${names.family.slice(0, 200)}" has an attribute without a name`;
    this.#writer.skip("invalid-labels", problem, count);
    return false;
  }

  #histogram(point: Point, names: SeriesNames): void {
    const { bounds, values } = point;
    if (point.hasSum) this.#series(point, names.label("_sum"), undefined, point.sum, none);
    this.#series(point, names.label("_count"), undefined, point.count, none);
    const name = names.label("_bucket");
    // Each exemplar is attached to the lowest bucket whose bound is at least the exemplar's value.
    const exemplars = point.exemplars.sort((a, b) => sizeOf(a) - sizeOf(b));
    let below = 0;
    let taken = 0;
    for (let at = 0; at < values.length - 1; at++) {
      const bound = bounds[at] ?? 0;
      const first = taken;
      while (taken < exemplars.length && sizeOf(exemplars[taken]) <= bound) taken += 1;
      below += values[at] ?? 0;
      const own = first === taken ? none : exemplars.slice(first, taken);
      this.#series(point, name, this.#bound("le", bound), below, own);
    }
    this.#series(point, name, this.#bound("le", Infinity), point.count, exemplars.slice(taken));
  }

  #summary(point: Point, names: SeriesNames): void {
    this.#series(point, names.label("_sum"), undefined, point.sum, none);
    this.#series(point, names.label("_count"), undefined, point.count, none);
    this.#notes.kind = "gauge";
    this.#notes.startMillis = 0;
    for (const [at, quantile] of point.bounds.entries()) {
      const label = this.#bound("quantile", quantile);
      this.#series(point, names.label(""), label, point.values[at] ?? 0, none);
    }
  }

  #exponential(point: Point, names: SeriesNames): void {
    const writer = this.#writer;
    writer.budget.spend("native histograms");
    const { timeMillis, count, sum, scale, zeroCount, positive, negative } = point;
    const consumer: Pick<SampleConsumer, "histogram"> = {
      histogram: (_, histogram) => {
        if ("problem" in histogram) return writer.skip("native-histogram", histogram.problem);
        this.#beginSeries(names.label(""), undefined);
        writer.histogram(timeMillis, histogram);
        this.#endSeries(point, point.exemplars);
      },
    };
    emitHistogram(consumer, timeMillis, {
      kind: this.#notes.kind === "delta" ? "delta" : "counter",
      hasReset: false,
      zeroThreshold,
      count,
      sum,
      schema: scale,
      zeroCount,
      positive,
      negative,
    });
  }

  #series(
    point: Point,
    name: Text,
    bound: Text | undefined,
    value: number,
    exemplars: readonly Exemplar[],
  ): void {
    this.#beginSeries(name, bound);
    this.#finish(point, value, exemplars);
  }

  #finish(point: Point, value: number, exemplars: readonly Exemplar[]): void {
    this.#writer.sample(point.timeMillis, point.isStale ? staleMarker : value);
    this.#endSeries(point, exemplars);
  }

  #beginSeries(name: Text, bound: Text | undefined): void {
    const writer = this.#writer;
    const { head, middle, displaced, tail } = this.#labels;
    writer.beginSeries();
    if (head.length > 0) writer.text(head);
    writer.text(name);
    if (middle.length > 0) writer.text(middle);
    if (bound !== undefined || displaced.length > 0) writer.text(bound ?? displaced);
    if (tail.length > 0) writer.text(tail);
  }

  #endSeries({ timeMillis }: Point, exemplars: readonly Exemplar[]): void {
    // Receivers require exemplars in timestamp order.
    if (exemplars.length > 0)
      for (const exemplar of exemplars.toSorted((a, b) => a.timeMillis - b.timeMillis))
        this.#writer.field(0x1a, encodeExemplar(exemplar, timeMillis, this.#message));
    this.#writer.endSeries(this.#notes);
  }

  #bound(name: "le" | "quantile", value: number): Text {
    const known = this.#bounds[name];
    let label = known.get(value);
    if (label === undefined) known.set(value, (label = encodeLabel(name, printBound(value))));
    return label;
  }
}

const none: readonly Exemplar[] = [];

/**
 * The zero threshold that Prometheus gives every exponential histogram, ignoring the one in the
 * data point.
 */
const zeroThreshold = 1e-128;

/**
 * Returns an exemplar's value for choosing its bucket. NaN counts as infinity, and so goes to the
 * last bucket.
 */
function sizeOf(exemplar: Exemplar | undefined): number {
  return exemplar === undefined || Number.isNaN(exemplar.value) ? Infinity : exemplar.value;
}

function encodeLabel(name: string, value: string): Text {
  return Text.of(encodeLabels([{ name, value }]), "latin1");
}

function bytesOf(labels: readonly Attribute[]): number {
  let bytes = 0;
  for (const { key, value } of labels) bytes += key.text.length + value.length;
  return bytes;
}
