import { topMetrics } from "@quorate/operations/advice";
import { counted } from "@quorate/operations/text";
import type { Context } from "../program/context.ts";
import { formatTable } from "../program/table.ts";
import { type SourceFlags, sourcesOf } from "./source-flags.ts";

const shownRemovals = 3;

/** Shows the metrics with the most series, and what they would have without some labels. */
export async function top(
  context: Context,
  flags: SourceFlags & { readonly count: number | undefined },
): Promise<void> {
  const { output } = context;
  const sources = await sourcesOf(context, flags);
  const {
    series: count,
    metricCount,
    gaps,
    metrics,
  } = await topMetrics(sources, flags.count ?? 20);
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
    const total = `${count} series of ${counted(metricCount, "metric")}.\n\n`;
    return total + formatTable(["metric", "series", "share", "without", "saves"], rows);
  });
}
