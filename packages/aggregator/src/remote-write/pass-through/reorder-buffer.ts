import type { SeriesKey } from "@quorate/samples";
import { defaultDestination } from "../../model/destination.ts";
import { plainBody, type QueuedRequest } from "../../model/queued-request.ts";
import { requestBytesMax } from "../../model/write-request.ts";
import { encodeRequests, isSample, metadataOf, type Point, pointsOf } from "../request-points.ts";
import { scraperOf } from "./scraper.ts";

interface HeldPoint extends Point {
  /** The `endMillis` of the flush in which this sample, histogram or exemplar arrived. */
  readonly endMillis: number;
  readonly isLate: boolean;
  readonly prometheusUrl: string | undefined;
}

/** The buffered samples, histograms, exemplars and metadata of one tenant. */
interface Held {
  readonly series: Map<SeriesKey, HeldPoint[]>;
  readonly metadata: Uint8Array[];
}

/** Buffers pass-through samples to sort each series by timestamp, and drops exact duplicates. */
export class ReorderBuffer {
  readonly #tenants = new Map<string, Held>();

  /**
   * Buffers the contents of a request. `endMillis` identifies the flush that the request belongs
   * to.
   */
  add(request: QueuedRequest, endMillis: number): void {
    const { tenant } = request.destination;
    const held: Held = this.#tenants.get(tenant) ?? { series: new Map(), metadata: [] };
    this.#tenants.set(tenant, held);
    const body = plainBody(request);
    const metadata = metadataOf(body);
    if (metadata.length > 0) {
      const fits = (held.metadata.at(-1)?.length ?? 0) + metadata.length <= requestBytesMax;
      held.metadata.push(Buffer.concat([...(fits ? held.metadata.splice(-1) : []), metadata]));
    }
    const isLate = request.isLate === true;
    for (const { key, tag, timeMillis, bytes } of pointsOf(body)) {
      const points = held.series.get(key);
      const last = points?.findLast((each) => each.endMillis <= endMillis);
      // An exemplar whose sample was in an earlier request gets that sample's timestamp.
      const time = timeMillis === -Infinity ? (last?.timeMillis ?? timeMillis) : timeMillis;
      // Copy the bytes, or a single buffered sample would keep its whole request in memory.
      const point = {
        key: last?.key ?? key,
        tag,
        timeMillis: time,
        bytes: Buffer.from(bytes),
        endMillis,
        isLate,
        prometheusUrl: request.prometheusUrl,
      };
      if (points === undefined) held.series.set(key, [point]);
      else points.push(point);
    }
  }

  /**
   * Removes and returns the samples of the flushes up to `endMillis`, and all older samples of the
   * same series.
   *
   * @returns Two rounds of requests. The first has the late samples, which the receiver may reject
   *   as out of order. They are sent apart so that their rejection does not affect the others.
   */
  release(endMillis: number): readonly (readonly QueuedRequest[])[] {
    const doubtful: QueuedRequest[] = [];
    const others: QueuedRequest[] = [];
    for (const [tenant, { series, metadata }] of this.#tenants) {
      const first: HeldPoint[][] = [];
      const second: HeldPoint[][] = [];
      for (const [key, points] of series) {
        if (!points.some((point) => point.endMillis <= endMillis)) continue;
        const sorted = inOrder(points);
        const due = sorted.splice(
          0,
          sorted.findLastIndex((point) => point.endMillis <= endMillis) + 1,
        );
        if (sorted.length === 0) series.delete(key);
        else series.set(key, sorted);
        const sure = due.findIndex((point) => !point.isLate && isSample(point));
        const late = due[0]?.isLate === true ? due.splice(0, sure === -1 ? due.length : sure) : [];
        if (late.length > 0) first.push(late);
        if (due.length > 0) second.push(due);
      }
      const destination = { ...defaultDestination, tenant };
      for (const request of encodeBySender(first)) doubtful.push({ destination, ...request });
      for (const request of encodeBySender(second)) others.push({ destination, ...request });
      for (const body of metadata.splice(0)) others.push({ destination, body });
      if (series.size === 0) this.#tenants.delete(tenant);
    }
    return [doubtful, others];
  }
}

/** Encodes series so that each request has one `prometheusUrl`. */
function encodeBySender(
  series: readonly HeldPoint[][],
): readonly Pick<QueuedRequest, "body" | "prometheusUrl">[] {
  return [...Map.groupBy(series, prometheusUrlOf)].flatMap(([prometheusUrl, group]) =>
    encodeByScraper(group).map((body) => ({ prometheusUrl, body })),
  );
}

/**
 * A series stays in one request, to keep its order. A Prometheus sends back what it receives, so
 * the series goes by the sender of its newest sample, which no Prometheus has received yet.
 */
function prometheusUrlOf(points: readonly HeldPoint[]): string | undefined {
  return points.at(-1)?.prometheusUrl;
}

/** Encodes series so that no request has those of two scrapers. */
function encodeByScraper(series: readonly Point[][]): readonly Uint8Array[] {
  const groups = Map.groupBy(series, ([first]) => scraperOf(first?.key ?? ""));
  return [...groups.values()].flatMap((group) => [...encodeRequests(group)]);
}

/**
 * Sorts one series' samples and exemplars by timestamp, and drops exact duplicates. Different
 * values for one timestamp are all kept, for the receiver to reject.
 */
function inOrder(points: HeldPoint[]): HeldPoint[] {
  if (points.every((point, at) => at === 0 || point.timeMillis > (points[at - 1]?.timeMillis ?? 0)))
    return points;
  const sorted = points.toSorted(
    (a, b) => a.timeMillis - b.timeMillis || a.endMillis - b.endMillis,
  );
  let seen: Set<string> | undefined;
  return sorted.filter(({ timeMillis, bytes }, at) => {
    const isFirst = sorted[at - 1]?.timeMillis !== timeMillis;
    if (isFirst && sorted[at + 1]?.timeMillis !== timeMillis) return true;
    if (isFirst || seen === undefined) seen = new Set();
    const { size } = seen;
    return seen.add(Buffer.from(bytes).toString("latin1")).size > size;
  });
}
