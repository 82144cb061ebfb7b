/**
 * Sends companions only to a receiver that has room for them. One at its limit of series stores a
 * part of a request, and does not say which. So it first gets only their starting zeros, which add
 * nothing to any query.
 */
import type { Flush } from "../model/flush.ts";
import { decodeQueued, samplesOf } from "../model/queued-request.ts";
import { seriesIn } from "../model/queued-series.ts";
import { RemoteWriteFlushBuilder } from "../storage/remote-write-flush-builder.ts";

/** A flush of results in the order in which it is sent. */
export interface FlushParts {
  readonly totals: Flush;
  /** The first sample of each companion, and the others. */
  readonly zeros: Flush;
  readonly rest: Flush;
  /** The whole companions. */
  readonly companions: readonly Uint8Array[];
}

/** @returns Undefined if the flush has no companions. */
export function splitCompanions(flush: Flush): FlushParts | undefined {
  const { windowMillis, endMillis } = flush;
  const companions = flush.requests.filter((bytes) => decodeQueued(bytes).areCompanions);
  if (companions.length === 0) return undefined;
  const zeros = new RemoteWriteFlushBuilder({ windowMillis, endMillis });
  const rest = new RemoteWriteFlushBuilder({ windowMillis, endMillis });
  for (const { key, destination, samples } of seriesIn(companions))
    for (const [at, [atMillis, value]] of samples.entries())
      (at === 0 ? zeros : rest).add(key, atMillis, value, destination);
  const requests = flush.requests.filter((bytes) => !companions.includes(bytes));
  const samples = requests.reduce((sum, bytes) => sum + samplesOf(decodeQueued(bytes)), 0);
  return {
    totals: { ...flush, requests, samples },
    zeros: zeros.finish(),
    rest: rest.finish(),
    companions,
  };
}
