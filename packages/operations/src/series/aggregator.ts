import { parseFields } from "@quorate/platform";
import { openRequest, OperationError, readBody } from "../io/index.ts";
import { readSeriesText } from "./read-series.ts";
import { type RemoteSource, requestTo } from "./remote-source.ts";
import type { SeriesCollector } from "./series-collector.ts";

const extraMillis = 60_000;

/**
 * Reads the series that arrive at an aggregator within `listenMillis`. If the signal fires earlier, the
 * series read so far are kept.
 *
 * @throws {@link OperationError} with the aggregator's error message.
 */
export async function readArrivals(
  source: RemoteSource,
  listenMillis: number,
  series: SeriesCollector,
): Promise<void> {
  const { origin } = new URL(source.url);
  const text = await openArrivals(source, listenMillis);
  try {
    const isWhole = await readSeriesText(origin, text, series);
    if (!isWhole && !series.isFull) series.gaps.add(`The list of ${origin} has no end.`);
  } catch (error) {
    if (!source.signal.aborted) throw error;
    series.gaps.add(`The list of ${origin} was interrupted.`);
  }
}

/** Requests an aggregator's `/arrivals`, and streams the text. @throws {@link OperationError} */
export async function openArrivals(
  source: RemoteSource,
  listenMillis: number,
): Promise<AsyncIterable<string>> {
  const seconds = String(listenMillis / 1_000);
  const request = requestTo(source, "arrivals", [["seconds", seconds]], listenMillis + extraMillis);
  const { origin } = request.url;
  const { status, text } = await openRequest(request);
  if (status !== 200) {
    const { error } = parseFields(await readBody(text, request.url));
    const isTold = typeof error === "string" && status !== 404;
    const problem = isTold
      ? error
      : `it responds with ${status}, expected an aggregator of this release`;
    throw new OperationError("bad-response", `Cannot read series from ${origin}: ${problem}`);
  }
  return text;
}
