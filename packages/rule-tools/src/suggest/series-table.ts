import type { Metric } from "@quorate/rules";
import { detached, nameLabel } from "../labels.ts";
import { MetricSeries, type Pairs } from "./metric-series.ts";

/**
 * Distinct series by name. Each pair of label and value is kept once, and a series is a row of their
 * numbers: four bytes a label.
 */
export class SeriesTable {
  readonly #metrics = new Map<string, MetricSeries>();
  readonly #labels = new Map<string, { name: string; values: Map<string, number> }>();
  readonly #pairs: Pairs = [];
  #count = 0;

  /** Of series. */
  get count(): number {
    return this.#count;
  }

  get metrics(): ReadonlyMap<string, MetricSeries> {
    return this.#metrics;
  }

  /**
   * @param metric - Not one that is there already.
   * @param type - What its sender says that it is.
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

  #numberOf(name: string, value: string): number {
    let label = this.#labels.get(name);
    if (label === undefined) {
      label = { name: detached(name), values: new Map() };
      this.#labels.set(label.name, label);
    }
    const known = label.values.get(value);
    if (known !== undefined) return known;
    label.values.set(detached(value), this.#pairs.length);
    return this.#pairs.push(label.name) - 1;
  }
}
