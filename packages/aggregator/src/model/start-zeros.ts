/**
 * Takes the 0 from the start of totals whose counter reset shows without it. The 0 is an extra
 * sample, so it lowers the average interval by which `rate()` decides whether to extrapolate, and
 * `rate()` is then too low.
 *
 * ```text
 * time          12:00   +1 ms   12:01
 * usual total     900       0      30     30 is a fall, so the 0 can go
 * young total      20       0      30     without the 0, the increase would be 10
 * ```
 */
import type { Destination } from "./destination.ts";
import type { Flush } from "./flush.ts";
import { decodeQueued, encodeQueued, plainBody } from "./queued-request.ts";
import { fieldOf, SeriesCursor, seriesTag } from "./write-request.ts";

/** A sample's value or a native histogram's count, with the tag that tells which of them it is. */
interface Reading {
  readonly tag: number;
  readonly value: number;
}

/**
 * VictoriaMetrics takes a fall to more than this share for a partial reset, and counts only the
 * difference.
 */
const resetShare = 7 / 8;

/**
 * Finds the zeros of a flush that the results before it make needless.
 *
 * @param readBefore - Hands over the requests of the window before, which other shard sets have
 *   sent.
 * @param nextTurn - Called between two requests, so that the event loop goes on.
 * @returns A byte for each series of the flush: 1 if its 0 is needless.
 */
export async function findNeedlessZeros(
  flush: Flush,
  readBefore: (onRequest: (bytes: Uint8Array) => void) => Promise<unknown>,
  nextTurn: () => Promise<unknown>,
): Promise<Uint8Array> {
  // Only this flush's series are noted, because the other flushes together can be many times as
  // large.
  const lasts = new Map<string, Reading | undefined>();
  for (const bytes of flush.requests) {
    for (const { cursor, place } = open(bytes); cursor.next();)
      lasts.set(place + cursor.key, undefined);
    await nextTurn();
  }
  await readBefore((bytes) => {
    for (const { cursor, place } = open(bytes); cursor.next();) {
      const id = place + cursor.key;
      while (lasts.has(id) && cursor.nextField())
        lasts.set(id, { tag: cursor.fieldTag, value: cursor.valueOrCount });
    }
  });
  const needless: number[] = [];
  for (const bytes of flush.requests) {
    for (const { cursor, place } = open(bytes); cursor.next();)
      needless.push(+isNeedless(cursor, lasts.get(place + cursor.key), flush.windowMillis));
    await nextTurn();
  }
  return Uint8Array.from(needless);
}

/** Removes the zeros that {@link findNeedlessZeros} has found in a flush. */
export async function withoutZeros(
  flush: Flush,
  needless: Uint8Array,
  nextTurn: () => Promise<unknown>,
): Promise<Flush> {
  let { samples } = flush;
  let series = 0;
  const requests: Uint8Array[] = [];
  for (const bytes of flush.requests) {
    const { body, destination, cursor } = open(bytes);
    const { areCompanions } = decodeQueued(bytes);
    const parts: Uint8Array[] = [];
    while (cursor.next()) {
      if (needless[series++] === 1 && skipZero(cursor, flush.windowMillis)) {
        const labels = body.subarray(cursor.labelsBegin, cursor.labelsEnd);
        parts.push(...fieldOf(seriesTag, [labels, body.subarray(cursor.fieldBegin, cursor.end)]));
        samples -= 1;
      } else parts.push(body.subarray(cursor.begin, cursor.end));
    }
    requests.push(encodeQueued({ destination, areCompanions, body: Buffer.concat(parts) }));
    await nextTurn();
  }
  return { ...flush, requests, samples };
}

/** Moves the cursor to the sample after its series' starting 0. @returns False if there is none. */
function skipZero(cursor: SeriesCursor, windowMillis: number): boolean {
  if (!cursor.nextField() || cursor.timeMillis % windowMillis !== 1) return false;
  return cursor.valueOrCount === 0 && cursor.nextField();
}

function isNeedless(
  cursor: SeriesCursor,
  last: Reading | undefined,
  windowMillis: number,
): boolean {
  if (!skipZero(cursor, windowMillis) || cursor.fieldTag !== last?.tag) return false;
  // A staleness marker is NaN, and so keeps the 0.
  return last.value === 0 || cursor.valueOrCount <= resetShare * last.value;
}

/** Decodes a request of a flush. `place` is its destination as a text. */
function open(bytes: Uint8Array): {
  readonly body: Uint8Array;
  readonly destination: Destination;
  readonly cursor: SeriesCursor;
  readonly place: string;
} {
  const request = decodeQueued(bytes);
  const body = plainBody(request);
  const { destination } = request;
  const place = JSON.stringify([
    destination.tenant,
    destination.isFinest,
    destination.storagePolicies,
  ]);
  return { body, destination, cursor: new SeriesCursor(body), place };
}
