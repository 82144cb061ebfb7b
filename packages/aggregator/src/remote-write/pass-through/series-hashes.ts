/** Finds series in queued pass-through requests by 30 bits of their hashes, mostly without decompressing those. */
import {
  BatchSelection,
  hashedLayoutOf,
  rereadBatch,
  type SeriesBatch,
  seriesLayout,
} from "@quorate/samples";
import { compress } from "../../model/compress.ts";
import { encodeQueued, plainBody, type QueuedRequest } from "../../model/queued-request.ts";

/** The hashes of the encoded requests that this process has made, and still has in memory. */
const known = new WeakMap<Uint8Array, Int32Array>();

export function rememberHashes(encoded: Uint8Array, batch: SeriesBatch): void {
  known.set(encoded, hashesOfBatch(batch));
}

/** A hash for each series of a request. */
export function hashesOf(request: QueuedRequest): Int32Array {
  return known.get(encodeQueued(request)) ?? hashesOfBatch(rereadBatch(plainBody(request)));
}

/** Splits a request into the series with some hashes, and all the rest. Either is undefined if it is empty. */
export function splitByHashes(
  request: QueuedRequest,
  wanted: ReadonlyMap<number, unknown>,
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
    const body = isWanted ? part.bytes : compress(part.bytes);
    return { ...request, samples: part.sampleCount, isCompressed: !isWanted, body };
  });
}

function hashesOfBatch(batch: SeriesBatch): Int32Array {
  const layout = hashedLayoutOf(batch);
  const hashes = new Int32Array(batch.seriesCount);
  for (let at = 0; at < hashes.length; at++)
    hashes[at] = (layout[at * seriesLayout.stride + seriesLayout.hash] ?? 0) >> 2;
  return hashes;
}
