/**
 * Judges the selectors that name no metric and only list values, such as the variable
 * `label_values(job)`. They need a metric only for values that no remaining metric has.
 */
import { admitsName, type Use } from "../expressions/uses.ts";
import { nameLabel } from "../labels.ts";
import type { MetricSeries } from "../suggest/metric-series.ts";
import type { Reader, Readers } from "../suggest/readers.ts";
import type { SeriesTable } from "../suggest/series-table.ts";

/** The series and readers on which some advice was based. */
export interface DropInput {
  readonly table: SeriesTable;
  readonly readers: Readers;
  /**
   * Whether the table shows a label's values as the receiver gets them. An external label is not
   * shown. If series are missing, no label is, not even `__name__`.
   */
  readonly knowsLabel: (label: string) => boolean;
}

/** The values that each such selector finds in the metrics that stay. */
export class Listings {
  readonly #kept: MetricSeries[];
  readonly #input: DropInput;
  /** For each selector, the values in the first `read` of the kept metrics. */
  readonly #found = new Map<Use, { read: number; readonly values: Set<string> }>();

  constructor(kept: readonly MetricSeries[], input: DropInput) {
    this.#kept = [...kept];
    this.#input = input;
  }

  /** Whether a selector's result depends only on which values some labels have. */
  static onlyLists({ use, waiver }: Reader, { knowsLabel }: DropInput): boolean {
    const { merge, labels } = use;
    const isListing = merge === "presence" && labels.kind === "only";
    const hasAllSeries = knowsLabel(nameLabel);
    return waiver === "nameless" && isListing && !labels.names.has(nameLabel) && hasAllSeries;
  }

  /** Notes that a further metric stays. */
  keep(metric: MetricSeries): void {
    this.#kept.push(metric);
  }

  /** Whether a selector would lose a value without this metric. */
  needs({ use }: Reader, metric: MetricSeries): boolean {
    const found = this.#found.getOrInsert(use, { read: 0, values: new Set() });
    for (const value of this.#valuesOf(use, metric)) {
      while (!found.values.has(value)) {
        const next = this.#kept[found.read];
        if (next === undefined) return true;
        found.read += 1;
        for (const each of this.#valuesOf(use, next)) found.values.add(each);
      }
    }
    return false;
  }

  /**
   * The values of a selector's labels, as one text for each series. Those include the labels of its
   * matchers, so series that agree here also agree once they have their external labels.
   */
  #valuesOf(use: Use, metric: MetricSeries): readonly string[] {
    if (!admitsName(use, metric.name)) return [];
    const series = selectedBy(use, metric, this.#input);
    const columns = Array.from(use.labels.names, (label) => series.column(label));
    return Array.from({ length: series.count }, (_, at) => columns.map((each) => each[at]).join());
  }
}

/** The series of a metric that a selector may select at the receiver. */
export function selectedBy({ matchers }: Use, all: MetricSeries, input: DropInput): MetricSeries {
  const { table, knowsLabel } = input;
  return matchers
    .filter(({ label }) => label !== nameLabel && knowsLabel(label) && table.hasLabel(label))
    .reduce((rest, matcher) => rest.where(matcher), all);
}
