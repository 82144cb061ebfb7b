/**
 * Finds series in queued pass-through requests by 30 bits of their hashes, mostly without
 * decompressing those.
 */
import {
  BatchSelection,
  hashedLayoutOf,
  rereadBatch,
  type SeriesBatch,
  seriesLayout,
} from "@quorate/samples";
import { compress } from "../../model/compress.ts";
import {
  decodeQueued,
  encodeQueued,
  extrasOf,
  plainBody,
  type QueuedRequest,
} from "../../model/queued-request.ts";

/** The hashes of the encoded requests that this process has made, and still has in memory. */
const known = new WeakMap<
  Uint8Array,
  { readonly all: Int32Array; readonly late: readonly number[] }
>();

/** @param late - The hashes of the series that are out of order. */
export function rememberHashes(
  encoded: Uint8Array,
  batch: SeriesBatch,
  late: readonly number[],
): void {
  known.set(encoded, { all: hashesOfBatch(batch), late });
}

/** The hashes of the series that may be out of order in a late request. */
export function lateHashesOf(request: QueuedRequest): ReadonlySet<number> {
  return new Set(known.get(encodeQueued(request))?.late ?? hashesOf(request));
}

/** The hash of one series in a layout that has hashes. */
export function hashAt(layout: Int32Array, series: number): number {
  return (layout[series * seriesLayout.stride + seriesLayout.hash] ?? 0) >> 2;
}

/** A hash for each series of a request. */
function hashesOf(request: QueuedRequest): Int32Array {
  return known.get(encodeQueued(request))?.all ?? hashesOfBatch(rereadBatch(plainBody(request)));
}

/**
 * Splits a request into the series with some hashes, and all the rest. Either is undefined if it is
 * empty.
 */
export function splitByHashes(
  request: QueuedRequest,
  wanted: Pick<ReadonlySet<number>, "has">,
): readonly (QueuedRequest | undefined)[] {
  const hashes = hashesOf(request);
  if (!hashes.some((hash) => wanted.has(hash))) return [undefined, request];
  const batch = rereadBatch(plainBody(request));
  return [true, false].map((isWanted) => {
    const selection = new BatchSelection(batch, !isWanted);
    for (const [at, hash] of hashes.entries())
      if (wanted.has(hash) === isWanted) selection.keepWhole(at, at + 1);
    const part = selection.finish();
    if (part === undefined) return undefined;
    const samples = part.sampleCount;
    const extras = extrasOf(request);
    if (isWanted) return { ...request, samples, isCompressed: false, body: part.bytes };
    const body = compress(part.bytes);
    const rest = encodeQueued({
      ...request,
      samples,
      extras,
      isLate: false,
      isCompressed: true,
      body,
    });
    known.set(rest, { all: hashes.filter((hash) => !wanted.has(hash)), late: [] });
    return decodeQueued(rest);
  });
}

function hashesOfBatch(batch: SeriesBatch): Int32Array {
  const layout = hashedLayoutOf(batch);
  const hashes = new Int32Array(batch.seriesCount);
  for (let at = 0; at < hashes.length; at++) hashes[at] = hashAt(layout, at);
  return hashes;
}
