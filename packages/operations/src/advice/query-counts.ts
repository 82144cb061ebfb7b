/**
 * Reads VictoriaMetrics' counts of queries by metric, which show readers that no file has.
 *
 * The counts do not say who has asked, and they include our own queries: `verify` reads every
 * metric, and so does `--prometheus` at such a store. So reads of most metrics at one time are left
 * out, and so are the metrics that a known reader names.
 */
import { parseFields, toFields } from "@quorate/platform";
import { mentions, type PlacedExpression, wordsOf } from "@quorate/rule-tools";
import { request } from "../io/http-request.ts";
import { listOf, selectorOfName } from "../series/prometheus-forms.ts";
import { timeoutMillis } from "../series/prometheus.ts";
import { publicUrl, type RemoteSource, requestTo } from "../series/remote-source.ts";
import { counted } from "../text/counted.ts";
import { formatInstant } from "../text/instant.ts";
import type { FoundExpressions } from "./read-expressions.ts";

const path = "api/v1/status/metric_names_stats";
/** The server lists the least read metrics first, and only a thousand by default. */
const limit = ["limit", "10000000"] as const;
/** How long a read counts. That covers a monthly report. */
const recentDays = 35;
/** Reads belong together while no longer pause is between them. */
const pauseSeconds = 10;

interface Metric {
  readonly name: string;
  /** When it was last read, in Unix seconds; 0 if never. */
  readonly seconds: number;
  /** Whether a known reader names it. */
  readonly isNamed: boolean;
}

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
  const { body } = await request(requestTo(source, path, [limit], timeoutMillis));
  const records = listOf(parseFields(body)["records"]).map(toFields);
  if (records.length === 0) return { expressions: [], problems: [], warnings: [] };
  const words = new Set(known.flatMap(({ text }) => [...wordsOf(text)]));
  const metrics = records.map(
    ({ metricName, lastQueryRequestTimestamp, lastRequestTimestamp }) => ({
      name: String(metricName),
      seconds: Number(lastQueryRequestTimestamp ?? lastRequestTimestamp ?? 0),
      isNamed: mentions(words, String(metricName)),
    }),
  );
  const sweep = new Set(sweepOf(metrics));
  const sinceSeconds = nowMillis / 1_000 - recentDays * 86_400;
  const file = `${publicUrl(source.url)}/${path}`;
  const expressions = metrics
    .filter((each) => !each.isNamed && each.seconds > sinceSeconds && !sweep.has(each))
    .map(({ name }) => (/^[a-z]\w*[_:][\w:]*$/i.test(name) ? name : selectorOfName(name, [])))
    .sort()
    .map((text) => ({ file, line: 0, place: "Queries of unknown readers", text }));
  const sweptAt = [...sweep].at(-1)?.seconds;
  const since =
    sweptAt === undefined || sweptAt < sinceSeconds
      ? `in the last ${recentDays} days`
      : `since ${formatInstant(1_000 * sweptAt)}, when most metrics were read at once, as by verify`;
  const note = `${publicUrl(source.url)} has counted queries of ${counted(expressions.length, "metric")} that no known reader names, ${since}.`;
  return { expressions, problems: [], warnings: [], notes: [note] };
}

/**
 * The metrics that were last read together, in that order, if they are most of all metrics and most
 * of those that no reader names.
 */
function sweepOf(metrics: readonly Metric[]): readonly Metric[] {
  const read = metrics.filter(({ seconds }) => seconds > 0);
  const runs: Metric[][] = [];
  let lastSeconds = -Infinity;
  for (const metric of read.sort((one, other) => one.seconds - other.seconds)) {
    if (metric.seconds - lastSeconds > pauseSeconds) runs.push([]);
    runs.at(-1)?.push(metric);
    lastSeconds = metric.seconds;
  }
  const unnamed = (some: readonly Metric[]): number => some.filter((each) => !each.isNamed).length;
  return (
    runs.find((run) => 2 * run.length > metrics.length && 2 * unnamed(run) > unnamed(metrics)) ?? []
  );
}
