/** Reads VictoriaMetrics' counts of queries by metric, which show readers that no file has. */
import { mentions, type PlacedExpression, wordsOf } from "@quorate/rule-tools";
import { selectorOfName } from "../series/prometheus-forms.ts";
import { lastQueriesOf, statisticsPath } from "../series/query-statistics.ts";
import { publicUrl, type RemoteSource } from "../series/remote-source.ts";
import type { SeriesSources } from "../series/stream-series.ts";
import { counted } from "../text/counted.ts";
import type { FoundExpressions } from "./read-expressions.ts";

/** How long a read counts. That covers a monthly report. */
const recentDays = 35;
const place = "Queries of unknown readers";

/**
 * One expression for each metric that somebody unknown has queried. It needs the metric as it is.
 * Other stores give none.
 *
 * @param known - All other readers, including those that are set aside.
 */
export async function readQueryCounts(
  source: RemoteSource,
  known: readonly PlacedExpression[],
  nowMillis: number,
): Promise<FoundExpressions> {
  const queried = await lastQueriesOf(source);
  if (queried.size === 0) return { expressions: [], problems: [], warnings: [] };
  const isNamed = namedBy(known);
  const sinceSeconds = nowMillis / 1_000 - recentDays * 86_400;
  const file = `${publicUrl(source.url)}/${statisticsPath}`;
  const expressions = [...queried]
    .filter(([name, seconds]) => seconds > sinceSeconds && !isNamed(name))
    .map(([name]) => (/^[a-z]\w*[_:][\w:]*$/i.test(name) ? name : selectorOfName(name, [])))
    .sort()
    .map((text) => ({ file, line: 0, place, text }));
  const note = `${publicUrl(source.url)} has counted queries of ${counted(expressions.length, "metric")} that no known reader names, in the last ${recentDays} days.`;
  return { expressions, problems: [], warnings: [], notes: [note] };
}

/** Sources whose server may be queried for what these readers name, even if it counts queries. */
export function withReaders(
  sources: SeriesSources,
  expressions: readonly PlacedExpression[],
): SeriesSources {
  const { prometheus } = sources;
  if (prometheus === undefined) return sources;
  return { ...sources, prometheus: { ...prometheus, hasReader: namedBy(expressions) } };
}

/** `up` counts as named: our commands query it, and `suggest` never drops it. */
function namedBy(expressions: readonly PlacedExpression[]): (metric: string) => boolean {
  const known = expressions.filter((each) => each.place !== place);
  const words = new Set(known.flatMap(({ text }) => [...wordsOf(text)]));
  return (metric) => metric === "up" || mentions(words, metric);
}
