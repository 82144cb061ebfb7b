import { bucketBounds, type LabelsOf, type MetricDefinition } from "./catalogue/definition.ts";
import { CounterSeries, GaugeSeries, HistogramSeries } from "./cells.ts";
import { goNumber } from "./number-text.ts";

/** The instrument for one series of a definition. */
export type CellOf<D extends MetricDefinition> = D["type"] extends "counter"
  ? CounterSeries
  : D["type"] extends "gauge"
    ? GaugeSeries
    : HistogramSeries;

/** A metric with labels. It has one instrument for each combination of label values. */
export interface LabelledMetric<L, C> {
  /**
   * The instrument for a combination, created at its first use. Store it if you use it often.
   *
   * Beyond `maxSeries` of the definition it returns an instrument that is not exposed.
   */
  with(labels: L): C;
  /** Stops exposing a combination. */
  remove(labels: L): void;
  /** Stops exposing all. */
  clear(): void;
}

/** What the code writes to for a definition: an instrument, or a metric with labels. */
export type InstrumentOf<D extends MetricDefinition> = D extends { readonly labels: object }
  ? LabelledMetric<LabelsOf<D>, CellOf<D>>
  : CellOf<D>;

/** One exposed number. */
export interface Sample {
  /**
   * The name of the series: that of the metric, in histograms with `_bucket`, `_sum` or `_count`.
   */
  readonly metricName: string;
  /**
   * The same object at each scrape while the values are the same, so that its text can be cached.
   */
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

type Cell = CounterSeries | GaugeSeries | HistogramSeries;

interface Child {
  readonly labels: Readonly<Record<string, string>>;
  readonly cell: Cell;
  /** The labels of each bucket, if this is a histogram. */
  readonly bucketLabels: readonly Readonly<Record<string, string>>[];
}

const defaultMaxSeries = 2000;

/** Holds the series of one metric and turns them into samples. */
export class Family implements LabelledMetric<Readonly<Record<string, string>>, Cell> {
  readonly name: string;
  readonly definition: MetricDefinition;
  readonly labelNames: readonly string[];
  readonly #bounds: readonly number[];
  readonly #maxSeries: number;
  readonly #children = new Map<string, Child>();
  readonly #onRefused: () => void;

  /** @param onRefused - Called for each use of a combination beyond `maxSeries`. */
  constructor(name: string, definition: MetricDefinition, onRefused: () => void) {
    this.name = name;
    this.definition = definition;
    // In the order of etcd, so that searches in the text still find them.
    this.labelNames = Object.keys(definition.labels ?? {}).sort();
    this.#bounds = bucketBounds(definition.buckets ?? []);
    this.#maxSeries = definition.maxSeries ?? defaultMaxSeries;
    this.#onRefused = onRefused;
    if (this.labelNames.length === 0) this.with({});
  }

  /** The instrument of a metric without labels. */
  get cell(): Cell {
    return this.with({});
  }

  with(labels: Readonly<Record<string, string>>): Cell {
    const key = this.#keyOf(labels);
    const known = this.#children.get(key);
    if (known !== undefined) return known.cell;
    const cell = this.#makeCell();
    if (this.#children.size >= this.#maxSeries) {
      this.#onRefused();
      return cell;
    }
    const ordered = Object.fromEntries(this.labelNames.map((name) => [name, labels[name] ?? ""]));
    const bounds = this.definition.type === "histogram" ? [...this.#bounds, Infinity] : [];
    this.#children.set(key, {
      labels: ordered,
      cell,
      bucketLabels: bounds.map((bound) => ({ ...ordered, le: goNumber(bound) })),
    });
    return cell;
  }

  remove(labels: Readonly<Record<string, string>>): void {
    this.#children.delete(this.#keyOf(labels));
  }

  clear(): void {
    this.#children.clear();
  }

  /** All exposed samples. */
  samples(): Sample[] {
    const samples: Sample[] = [];
    for (const child of this.#children.values()) {
      if (child.cell instanceof HistogramSeries) this.#addHistogram(child, child.cell, samples);
      else samples.push({ metricName: this.name, labels: child.labels, value: child.cell.value });
    }
    return samples;
  }

  #addHistogram(child: Child, cell: HistogramSeries, samples: Sample[]): void {
    let count = 0;
    for (const [index, labels] of child.bucketLabels.entries()) {
      count += Number(cell.counts[index]);
      samples.push({ metricName: `${this.name}_bucket`, labels, value: count });
    }
    samples.push({ metricName: `${this.name}_sum`, labels: child.labels, value: cell.sum });
    samples.push({ metricName: `${this.name}_count`, labels: child.labels, value: count });
  }

  #keyOf(labels: Readonly<Record<string, string>>): string {
    let key = "";
    for (const name of this.labelNames) key += `${labels[name] ?? ""}\0`;
    return key;
  }

  #makeCell(): Cell {
    switch (this.definition.type) {
      case "counter":
        return new CounterSeries();
      case "gauge":
        return new GaugeSeries();
      case "histogram":
        return new HistogramSeries(this.#bounds);
    }
  }
}
