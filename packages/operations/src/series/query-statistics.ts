/**
 * VictoriaMetrics' record of when each metric was last queried.
 *
 * It notes every request that reads samples, and not who has sent it. Requests that its index
 * answers leave no note: `series`, `labels` and `status/tsdb`. So at such a server we read the
 * samples only of `up` and of metrics that a known reader has. The index knows whole days.
 */
import { parseFields, toFields } from "@quorate/platform";
import { request } from "../io/http-request.ts";
import { listOf } from "./prometheus-forms.ts";
import { type RemoteSource, requestTo } from "./remote-source.ts";

export const statisticsPath = "api/v1/status/metric_names_stats";

const timeoutMillis = 150_000;

/**
 * When each metric was last queried, in Unix seconds; 0 if never. Empty for other servers.
 *
 * @param limit - The server lists only a thousand by default.
 */
export async function lastQueriesOf(
  source: RemoteSource,
  limit: number = 10_000_000,
): Promise<ReadonlyMap<string, number>> {
  const sent = requestTo(source, statisticsPath, [["limit", String(limit)]], timeoutMillis);
  const records = listOf(parseFields((await request(sent)).body)["records"]).map(toFields);
  return new Map(
    records.map(({ metricName, lastQueryRequestTimestamp, lastRequestTimestamp }) => [
      String(metricName),
      Number(lastQueryRequestTimestamp ?? lastRequestTimestamp ?? 0),
    ]),
  );
}

/** Whether a server would take our queries for those of a reader. */
export async function countsQueries(source: RemoteSource): Promise<boolean> {
  return (await lastQueriesOf(source, 1)).size > 0;
}
