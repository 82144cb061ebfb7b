/**
 * Finds the metrics and labels that account for the most series.
 *
 * Removing one label often saves nothing, because other labels distinguish the same series:
 * `instance` does so as well as `pod`, and both determine `node`. So for each label, the search
 * finds the labels that must be removed with it. It tries to keep the others one by one, those with
 * few values first, unless the kept labels would then determine the label:
 *
 * ```text
 * pod    keeps code, node    removes instance, pod
 * node   keeps code          removes instance, node, pod
 * ```
 */
import { compareUtf8 } from "@quorate/encoding";
import type { MetricSeries } from "./metric-series.ts";
import { refine } from "./partition.ts";
import type { SeriesTable } from "./series-table.ts";

/** The number of series of one metric, and how many could be saved by removing labels. */
export interface MetricCost {
  readonly name: string;
  readonly series: number;
  /** The number of distinct values of each label. */
  readonly labels: Readonly<Record<string, number>>;
  /** The sets of labels that could be removed, the greatest saving first. */
  readonly removals: readonly Removal[];
}

/**
 * The number of series that remain, and that are saved, if a metric is aggregated without some
 * labels.
 */
export interface Removal {
  readonly without: readonly string[];
  readonly series: number;
  readonly saved: number;
}

/**
 * The most labels searched, since the time is quadratic. Beyond it, the labels with the fewest
 * values are kept.
 */
const searchedLabelsMax = 24;
/**
 * A label that adds less than 5 % more series counts as determined by the others: two pods may
 * share an address.
 */
const leastSeriesFactor = 1.05;

/** Yields the `count` metrics with the most series, largest first. */
export function* costliestMetrics(table: SeriesTable, count: number): Generator<MetricCost> {
  const all = [...table.metrics.values()].sort(
    (one, other) => other.count - one.count || compareUtf8(one.name, other.name),
  );
  for (const series of all.slice(0, count)) {
    const labels = [...series.labels()].sort(
      ([one, values], [other, others]) => others - values || compareUtf8(one, other),
    );
    yield {
      name: series.name,
      series: series.count,
      labels: Object.fromEntries(labels),
      removals: removalsOf(
        series,
        labels.map(([name]) => name),
      ),
    };
  }
}

/**
 * Finds the sets of labels worth removing.
 * @param labels - Sorted by number of values, highest first.
 */
function removalsOf(series: MetricSeries, labels: readonly string[]): readonly Removal[] {
  const varying = series.labelsWithin({ firsts: new Int32Array(series.count), count: 1 });
  // Never remove `le` or `quantile`, because different buckets or quantiles cannot be merged.
  const searched = labels
    .filter((label) => varying.has(label) && label !== "le" && label !== "quantile")
    .slice(0, searchedLabelsMax)
    .reverse();
  const columns = new Map(searched.map((label) => [label, series.column(label)]));
  const coarsest = series.groupsWithout(new Set(searched));
  const removals = new Map<string, Removal>();
  for (const [label, column] of columns) {
    let kept = coarsest;
    const without = [label];
    for (const [other, otherColumn] of columns) {
      if (other === label) continue;
      const finer = refine(kept, otherColumn);
      if (refine(finer, column).count >= finer.count * leastSeriesFactor) kept = finer;
      else without.push(other);
    }
    if (refine(kept, column).count < kept.count * leastSeriesFactor) continue;
    const removal = { without: without.sort(compareUtf8), series: kept.count };
    removals.set(JSON.stringify(without), { ...removal, saved: series.count - kept.count });
  }
  return [...removals.values()].sort((one, other) => other.saved - one.saved);
}
