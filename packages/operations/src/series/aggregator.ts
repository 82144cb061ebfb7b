import { messageOf, parseFields } from "@quorate/platform";
import { openRequest, readBody } from "../io/http-request.ts";
import { OperationError } from "../io/operation-error.ts";
import { readSeriesText } from "./read-series.ts";
import { type RemoteSource, requestTo } from "./remote-source.ts";
import type { SeriesCollector } from "./series-collector.ts";

const extraMillis = 60_000;

/**
 * Reads the series that arrive at an aggregator and its routers or workers within `listenMillis`.
 * If the signal fires earlier, the series read so far are kept.
 *
 * @throws {@link OperationError} with the aggregator's error message.
 */
export async function readArrivals(
  source: RemoteSource,
  listenMillis: number,
  series: SeriesCollector,
): Promise<void> {
  const others: Promise<void>[] = [];
  const follow = (url: string): void => {
    const { username, password } = new URL(source.url);
    const other = { ...source, url: Object.assign(new URL(url), { username, password }).href };
    const read = async (): Promise<void> =>
      await readList(other, await openArrivals(other, listenMillis), series);
    others.push(
      read().catch(
        (error: unknown) => void series.gaps.add(`Series may be missing. ${messageOf(error)}.`),
      ),
    );
  };
  await readList(source, withOthers(await openArrivals(source, listenMillis), follow), series);
  await Promise.all(others);
}

/**
 * Passes a list on, and reports the routers or workers that its first line names: each has only a
 * part.
 */
async function* withOthers(
  text: AsyncIterable<string>,
  found: (url: string) => void,
): AsyncGenerator<string> {
  let head: string | undefined = "";
  for await (const piece of text) {
    if (head !== undefined && (head += piece).includes("\n")) {
      const urls = /^#.*?, also at (.*)/.exec(head)?.[1]?.split(" ") ?? [];
      for (const url of urls.filter((each) => URL.canParse(each))) found(url);
      head = undefined;
    }
    yield piece;
  }
}

async function readList(
  source: RemoteSource,
  text: AsyncIterable<string>,
  series: SeriesCollector,
): Promise<void> {
  const { origin } = new URL(source.url);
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
  const { status, text, redirection } = await openRequest(request);
  if (status !== 200) {
    const { error } = parseFields(await readBody(text, request.url));
    const isTold = typeof error === "string" && status !== 404;
    const problem = isTold
      ? error
      : `it responds with ${status}, expected an aggregator of this release`;
    const failure = new OperationError(
      "bad-response",
      `Cannot read series from ${origin}${redirection}: ${problem}`,
    );
    throw status === 401 ? failure.withRemedy("credentials") : failure;
  }
  return text;
}
