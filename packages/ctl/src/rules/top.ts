import { counted, topMetrics } from "@quorate/operations";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { topOfCounts } from "./counts.ts";
import { type SourceFlags, sourcesOf } from "./source-flags.ts";

const shownRemovals = 3;

/** Shows the metrics with the most series, and what they would have without some labels. */
export async function top(
  context: Context,
  flags: SourceFlags & { readonly count: number | undefined; readonly prefix: string | undefined },
): Promise<void> {
  const { output } = context;
  const { prometheus, aggregator, "listen-remote-write": address } = flags;
  if (flags.series.length === 0 && (prometheus ?? aggregator ?? address) === undefined) {
    const narrowing =
      flags.match[0] ?? flags.tenant ?? flags.for ?? flags.limit ?? flags["token-file"];
    if (narrowing === undefined) return await topOfCounts(context, flags.prefix, flags.count ?? 20);
    throw new Failure(
      "badArguments",
      "The aggregators' own counts cannot be narrowed: expected --aggregator URL or another source with these flags",
    );
  }
  if (aggregator !== undefined)
    output.note("Without --aggregator, this command shows the cluster's counts at once.");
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
