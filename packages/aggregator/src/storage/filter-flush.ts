import type { SeriesKey } from "@quorate/samples";
import type { Destination } from "../model/destination.ts";
import type { Flush } from "../model/flush.ts";
import {
  compressedBody,
  decodeQueued,
  encodeQueued,
  extrasOf,
  plainBody,
} from "../model/queued-request.ts";
import { countSamples, withSeries } from "../model/write-request.ts";

/**
 * Filters a flush to the series for which `isWanted` is true.
 *
 * @returns The same object if no series was removed.
 */
export function filterFlush(
  flush: Flush,
  isWanted: (key: SeriesKey, destination: Destination) => boolean,
): Flush {
  let samples = 0;
  let isChanged = false;
  const requests: Uint8Array[] = [];
  for (const bytes of flush.requests) {
    const request = decodeQueued(bytes);
    const { destination } = request;
    const before = plainBody(request);
    const after = withSeries(before, (key) => isWanted(key, destination));
    const count = countSamples(after);
    samples += count;
    isChanged ||= after !== before;
    if (after === before) requests.push(bytes);
    else if (after.length > 0) {
      const body = compressedBody({ destination, body: after });
      const extras = extrasOf(request);
      requests.push(encodeQueued({ ...request, extras, samples: count, isCompressed: true, body }));
    }
  }
  return isChanged ? { ...flush, requests, samples } : flush;
}
