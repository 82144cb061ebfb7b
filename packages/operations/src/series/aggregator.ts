import { openRequest, readBody } from "@quorate/operations/io";
import { parseFields } from "@quorate/platform";
import { Failure } from "../program/failure.ts";
import { readSeriesText } from "./read-series.ts";
import { type RemoteSource, requestTo } from "./remote-source.ts";
import type { SeriesIntake } from "./series-intake.ts";

const extraMillis = 60_000;

/**
 * Reads the series that arrive at an aggregator for some time. If the signal fires, what has come counts.
 *
 * @throws {@link Failure} with what the aggregator says.
 */
export async function readArrivals(
  source: RemoteSource,
  listenMillis: number,
  series: SeriesIntake,
): Promise<void> {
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
    throw new Failure("serverError", `Cannot read series from ${origin}: ${problem}`);
  }
  try {
    const isWhole = await readSeriesText(origin, text, series);
    if (!isWhole && !series.isFull) series.gaps.add(`The list of ${origin} has no end.`);
  } catch (error) {
    if (!source.signal.aborted) throw error;
    series.gaps.add(`The list of ${origin} was interrupted.`);
  }
}
