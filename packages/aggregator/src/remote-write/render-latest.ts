import { nextTurn, type Timers } from "@quorate/platform";
import { decodeLabels, type SeriesKey } from "@quorate/samples";
import type { Flush } from "../model/flush.ts";
import { decodeQueued, plainBody } from "../model/queued-request.ts";
import { SeriesCursor, SeriesSamples } from "../model/write-request.ts";

/** The `Content-Type` of {@link renderLatest}. */
export const latestContentType = "text/plain; version=0.0.4; charset=utf-8";

/**
 * Renders the last result of each output series in Prometheus' text format, with its timestamp, for
 * scraping. It yields to the event loop between chunks.
 *
 * The format allows only ASCII letters, digits and underscores in names, so other characters become
 * underscores, as in Prometheus. Native histograms and stale series are left out.
 *
 * @param flushes - The last flush of each window length. If a series is in several, the newest
 *   counts.
 * @param tenant - The tenant whose results are rendered. Only those of the finest windows are.
 * @example
 * ```ts
 * response.writeHead(200, { "content-type": latestContentType });
 * await pipeline(Readable.from(renderLatest(flushes, timers)), response);
 * ```
 */
export async function* renderLatest(
  flushes: readonly Flush[],
  timers: Timers,
  tenant: string = "",
): AsyncGenerator<string, void, undefined> {
  const newestFirst = flushes.toSorted(
    (left, right) => right.endMillis - left.endMillis || left.windowMillis - right.windowMillis,
  );
  const requests = newestFirst
    .flatMap((flush) => flush.requests.map(decodeQueued))
    .filter(({ destination }) => destination.isFinest && destination.tenant === tenant)
    .map(plainBody);
  // The text format requires all series of a metric to be adjacent.
  const metrics = new Map<string, Place[]>();
  const seen = new Set<SeriesKey>();
  for (const request of requests) {
    const cursor = new SeriesCursor(request);
    while (cursor.next()) {
      const { key, begin } = cursor;
      const name = decodeLabels(key).find((label) => label.name === nameLabel)?.value;
      if (name === undefined || seen.has(key)) continue;
      if (requests.length > 1) seen.add(key);
      const places = metrics.get(name);
      if (places === undefined) metrics.set(name, [{ request, begin }]);
      else places.push({ request, begin });
    }
    await nextTurn(timers);
  }
  let text = "";
  for (const places of metrics.values()) {
    for (const { request, begin } of places) {
      text += lineOf(request, begin);
      if (text.length < sliceLength) continue;
      yield text;
      text = "";
      await nextTurn(timers);
    }
  }
  if (text !== "") yield text;
}

interface Place {
  readonly request: Uint8Array;
  readonly begin: number;
}

function lineOf(request: Uint8Array, begin: number): string {
  const cursor = new SeriesCursor(request, begin);
  cursor.next();
  const samples = new SeriesSamples();
  cursor.readSamples(samples);
  const timeMillis = samples.timesMillis.at(-1) ?? 0;
  if (samples.histograms.has(timeMillis) || samples.markers.has(timeMillis)) return "";
  let metric = "";
  let labels = "";
  for (const { name, value } of decodeLabels(cursor.key)) {
    if (name === nameLabel) metric = escapeName(value, /[^a-zA-Z0-9_:]/gu);
    else {
      const comma = labels === "" ? "" : ",";
      labels += `${comma}${escapeName(name, /[^a-zA-Z0-9_]/gu)}="${escapeValue(value)}"`;
    }
  }
  const value = String(samples.values.at(-1) ?? NaN).replace("Infinity", "Inf");
  return `${metric}${labels === "" ? "" : `{${labels}}`} ${value} ${timeMillis}\n`;
}

function escapeName(name: string, invalid: RegExp): string {
  return name.replace(invalid, "_").replace(/^\d/, "_");
}

function escapeValue(value: string): string {
  return value.replace(/[\\"\n]/g, (character) => (character === "\n" ? "\\n" : `\\${character}`));
}

const nameLabel = "__name__";
const sliceLength = 256 * 1024;
