import type { SeriesCounts } from "@quorate/placement";
import type { Instruments } from "@quorate/telemetry";
import type { aggregatorCatalogue } from "./aggregator-metrics.ts";

const metricsMax = 50;
const groupsMax = 100;

/**
 * Updates the metrics of active series and explosions. Without current counts, they have no
 * samples.
 */
export function collectCountMetrics(
  i: Instruments<typeof aggregatorCatalogue>,
  counts: SeriesCounts | undefined,
): void {
  i.quorate_aggregator_active_series.clear();
  i.quorate_aggregator_metric_active_series.clear();
  i.quorate_aggregator_group_active_series.clear();
  i.quorate_aggregator_exploding_series.clear();
  if (counts === undefined) return;
  i.quorate_aggregator_active_series.with({ scope: "cluster" }).set(counts.series);
  for (const { name: metric, series } of counts.metrics.slice(0, metricsMax))
    i.quorate_aggregator_metric_active_series.with({ metric }).set(series);
  for (const { value, series } of counts.groups.slice(0, groupsMax))
    i.quorate_aggregator_group_active_series.with({ label: counts.countBy, value }).set(series);
  for (const { metric, labels, job, state, series } of counts.explosions)
    for (const label of labels)
      i.quorate_aggregator_exploding_series
        .with({ metric, label, sender_job: job, state })
        .set(series);
}
