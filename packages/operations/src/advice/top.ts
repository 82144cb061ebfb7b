import { costliestMetrics, type MetricCost, SeriesTable } from "@quorate/rule-tools";
import { progressMillis, type SeriesSources, streamSeries } from "../series/stream-series.ts";

/** The metrics with the most series. */
export interface TopMetrics {
  /** How many series were read. */
  readonly series: number;
  /** How many metric names those series have. */
  readonly metricCount: number;
  /** Sentences that say why series are missing. Empty if the list is complete. */
  readonly gaps: readonly string[];
  readonly metrics: readonly MetricCost[];
}

/** Finds the `count` metrics with the most series, and how many series removing labels would save. */
export async function topMetrics(sources: SeriesSources, count: number): Promise<TopMetrics> {
  const table = new SeriesTable();
  const { count: series, gaps } = await streamSeries(sources, (metric) => table.add(metric));
  const metrics: MetricCost[] = [];
  let reportedMillis = performance.now();
  for (const cost of costliestMetrics(table, count)) {
    metrics.push(cost);
    if (performance.now() - reportedMillis < progressMillis) continue;
    sources.onProgress?.({ kind: "labels-compared", metrics: metrics.length });
    reportedMillis = performance.now();
  }
  return { series, metricCount: table.metrics.size, gaps, metrics };
}
