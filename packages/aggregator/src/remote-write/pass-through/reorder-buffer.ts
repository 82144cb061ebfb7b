import type { SeriesKey } from "@quorate/samples";
import { defaultDestination } from "../../model/destination.ts";
import { plainBody, type QueuedRequest } from "../../model/queued-request.ts";
import { encodeRequests, isSample, metadataOf, type Point, pointsOf } from "../request-points.ts";

interface HeldPoint extends Point {
  /** The end of the flush that it came in. */
  readonly endMillis: number;
  readonly isLate: boolean;
}

/** What is held of one tenant. */
interface Held {
  readonly series: Map<SeriesKey, HeldPoint[]>;
  readonly metadata: Uint8Array[];
}

/** Puts the samples of each series in the order of their times, and drops exact repetitions. */
export class ReorderBuffer {
  readonly #tenants = new Map<string, Held>();

  /** @param endMillis - The end of the flush that the request is in. */
  add(request: QueuedRequest, endMillis: number): void {
    const { tenant } = request.destination;
    const held: Held = this.#tenants.get(tenant) ?? { series: new Map(), metadata: [] };
    this.#tenants.set(tenant, held);
    const body = plainBody(request);
    const metadata = metadataOf(body);
    if (metadata.length > 0) held.metadata.push(metadata);
    const isLate = request.isLate === true;
    for (const { key, tag, timeMillis, bytes } of pointsOf(body)) {
      const points = held.series.get(key);
      const last = points?.at(-1);
      // An exemplar whose sample came in an earlier request follows that.
      const time = timeMillis === -Infinity ? (last?.timeMillis ?? timeMillis) : timeMillis;
      // Copied, or one point would keep a whole request in memory.
      const point = {
        key: last?.key ?? key,
        tag,
        timeMillis: time,
        bytes: Buffer.from(bytes),
        endMillis,
        isLate,
      };
      if (points === undefined) held.series.set(key, [point]);
      else points.push(point);
    }
  }

  /**
   * Takes out what came in flushes up to an end, with all older samples of the same series.
   *
   * @returns Two rounds. The first has late samples that may be older than what the receiver has, so
   *   that it does not reject the others with them.
   */
  release(endMillis: number): readonly (readonly QueuedRequest[])[] {
    const doubtful: QueuedRequest[] = [];
    const others: QueuedRequest[] = [];
    for (const [tenant, { series, metadata }] of this.#tenants) {
      const first: Point[][] = [];
      const second: Point[][] = [];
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
      for (const body of encodeRequests(first)) doubtful.push({ destination, body });
      for (const body of [...encodeRequests(second), ...metadata.splice(0)])
        others.push({ destination, body });
      if (series.size === 0) this.#tenants.delete(tenant);
    }
    return [doubtful, others];
  }
}

/** Drops repetitions, too. Another value for the same time is none: the receiver decides on it. */
function inOrder(points: HeldPoint[]): HeldPoint[] {
  if (points.every((point, at) => at === 0 || point.timeMillis > (points[at - 1]?.timeMillis ?? 0)))
    return points;
  const sorted = points.toSorted((a, b) => a.timeMillis - b.timeMillis || 0);
  let seen: Set<string> | undefined;
  return sorted.filter(({ timeMillis, bytes }, at) => {
    const isFirst = sorted[at - 1]?.timeMillis !== timeMillis;
    if (isFirst && sorted[at + 1]?.timeMillis !== timeMillis) return true;
    if (isFirst || seen === undefined) seen = new Set();
    const { size } = seen;
    return seen.add(Buffer.from(bytes).toString("latin1")).size > size;
  });
}
