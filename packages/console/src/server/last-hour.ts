/**
 * The API for the charts of the page "Overview": it joins what each member has recorded of itself.
 */
import type { ConnectionOptions } from "node:tls";
import type { Route } from "@quorate/http";
import { failureReason, type RequestOptions, requestPath } from "@quorate/operations";
import { z } from "zod";
import type { LastHourView, LoadFigure } from "../api.ts";
import type { Endpoints } from "./endpoint.ts";

const value = z.number().nullish();
const recording = z.object({
  stepMillis: z.int().min(1_000),
  points: z.array(
    z.object({
      atMillis: z.number(),
      requestsPerSecond: value,
      requestP99Seconds: value,
      syncP99Seconds: value,
      processorCores: value,
      memoryBytes: value,
      databaseBytes: value,
    }),
  ),
});
type Recording = z.infer<typeof recording>;

const timeoutMillis = 12_000;
const hourMillis = 3_600_000;

/** The route of the charts. Like metrics, the recordings are public. */
export function lastHourRoute(
  { get }: Endpoints,
  tls: () => Promise<ConnectionOptions | undefined>,
): Route {
  return get("/last-hour", async ({ client }): Promise<LastHourView> => {
    const { members } = await client.cluster.memberList({ linearizable: false });
    const options = { tls: await tls(), timeoutMillis };
    const all = await Promise.all(
      members
        .filter(({ clientUrls }) => clientUrls.length > 0)
        .sort((one, other) => one.name.localeCompare(other.name))
        .map(async ({ name, clientUrls }) => ({ name, read: await readAny(clientUrls, options) })),
    );
    const recorded = all.flatMap(({ name, read }) => ("why" in read ? [] : [{ name, ...read }]));
    const times = timesOf(recorded);
    return {
      times,
      members: recorded.map(({ name, points }) => ({ name, figures: figuresOf(points, times) })),
      missing: all.flatMap(({ name, read }) => ("why" in read ? [{ name, why: read.why }] : [])),
    };
  });
}

/** Reads a member's recording at the first of its URLs that responds. */
async function readAny(
  urls: readonly string[],
  options: RequestOptions,
): Promise<Recording | { readonly why: string }> {
  const read = async (url: string): Promise<Recording> => {
    const { status, body } = await requestPath(url, "debug/last-hour", options);
    if (status === 404) throw new Error("etcd and earlier releases of Quorate record no hour");
    if (status !== 200) throw new Error(`/debug/last-hour responds with ${status}`);
    return recording.parse(JSON.parse(body));
  };
  return await Promise.any(urls.slice(0, 4).map(read)).catch(({ errors }: AggregateError) => ({
    why: failureReason(errors[0]),
  }));
}

/** Every step from the oldest point to the newest, so that a time without a point is a gap. */
function timesOf(recordings: readonly Recording[]): readonly number[] {
  const all = recordings.flatMap(({ points }) => points.map(({ atMillis }) => atMillis));
  if (all.length === 0) return [];
  const stepMillis = Math.min(...recordings.map((each) => each.stepMillis));
  const last = Math.max(...all);
  const length = 1 + Math.floor(Math.min(hourMillis, last - Math.min(...all)) / stepMillis);
  return Array.from({ length }, (_, at) => last - (length - 1 - at) * stepMillis);
}

function figuresOf(
  points: Recording["points"],
  times: readonly number[],
): LastHourView["members"][number]["figures"] {
  const byTime = new Map(points.map((point) => [point.atMillis, point]));
  const valuesOf = (figure: LoadFigure): readonly (number | null)[] =>
    times.map((atMillis) => {
      const exact = byTime.get(atMillis)?.[figure] ?? null;
      return exact && Number(exact.toPrecision(4));
    });
  return {
    requestsPerSecond: valuesOf("requestsPerSecond"),
    requestP99Seconds: valuesOf("requestP99Seconds"),
    syncP99Seconds: valuesOf("syncP99Seconds"),
    processorCores: valuesOf("processorCores"),
    memoryBytes: valuesOf("memoryBytes"),
    databaseBytes: valuesOf("databaseBytes"),
  };
}
