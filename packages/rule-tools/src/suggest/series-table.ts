import type { Metric } from "@quorate/rules";
import { detached, nameLabel } from "../labels.ts";
import { MetricSeries, type Pairs } from "./metric-series.ts";

/**
 * A compact table of distinct series, grouped by metric name. Each label-value pair is stored once
 * and numbered, so a series takes one or two bytes per label.
 */
export class SeriesTable {
  readonly #metrics = new Map<string, MetricSeries>();
  readonly #labels = new Map<string, { name: string; values: Map<string, number> }>();
  readonly #pairs: Pairs = { labels: [], values: [] };
  #count = 0;

  /** The number of series in the table. */
  get count(): number {
    return this.#count;
  }

  get metrics(): ReadonlyMap<string, MetricSeries> {
    return this.#metrics;
  }

  /**
   * @param metric - A series that is not in the table yet.
   * @param type - The type that its sender declares.
   */
  add({ name, labels }: Pick<Metric, "name" | "labels">, type?: string): void {
    let series = this.#metrics.get(name);
    if (series === undefined) {
      series = new MetricSeries(detached(name), this.#pairs);
      this.#metrics.set(series.name, series);
    }
    const row: number[] = [];
    for (const label of labels)
      if (label.name !== nameLabel) row.push(this.#numberOf(label.name, label.value));
    series.add(row, type);
    this.#count += 1;
  }

  /** Whether any series has this label. */
  hasLabel(name: string): boolean {
    return this.#labels.has(name);
  }

  #numberOf(name: string, value: string): number {
    let label = this.#labels.get(name);
    if (label === undefined) {
      label = { name: detached(name), values: new Map() };
      this.#labels.set(label.name, label);
    }
    const known = label.values.get(value);
    if (known !== undefined) return known;
    const copy = detached(value);
    label.values.set(copy, this.#pairs.values.push(copy) - 1);
    return this.#pairs.labels.push(label.name) - 1;
  }
}
