import { counted } from "@quorate/operations/text";
import { costliestMetrics, type MetricCost, SeriesTable } from "@quorate/rule-tools";
import type { Context } from "../program/context.ts";
import { formatTable } from "../program/table.ts";
import { type SourceFlags, streamSeries } from "./collect-series.ts";

const shownRemovals = 3;
const progressMillis = 2_000;

/** Shows the metrics with the most series, and what they would have without some labels. */
export async function top(
  context: Context,
  flags: SourceFlags & { readonly count: number | undefined },
): Promise<void> {
  const { output } = context;
  const table = new SeriesTable();
  const { count, gaps } = await streamSeries(context, flags, (metric) => table.add(metric));
  const metrics: MetricCost[] = [];
  let notedMillis = context.now();
  for (const cost of costliestMetrics(table, flags.count ?? 20)) {
    metrics.push(cost);
    if (context.now() - notedMillis < progressMillis) continue;
    output.note(`The labels of ${counted(metrics.length, "metric")} are compared so far`);
    notedMillis = context.now();
  }
  await output.print({ series: count, isComplete: gaps.length === 0, metrics }, () => {
    const rows = metrics.map(({ name, series, removals }) => {
      const shown = removals.slice(0, shownRemovals);
      return [
        name,
        String(series),
        `${((100 * series) / count).toFixed(1)} %`,
        shown.map(({ without }) => without.join(", ")).join("\n"),
        shown.map(({ saved }) => saved).join("\n"),
      ];
    });
    const total = `${count} series of ${counted(table.metrics.size, "metric")}.\n\n`;
    return total + formatTable(["metric", "series", "share", "without", "saves"], rows);
  });
}
