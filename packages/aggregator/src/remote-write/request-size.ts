/** Keeps requests within the size that a receiver accepts, which it tells only by rejecting others. */
import { Reader } from "@quorate/api";
import type { Clock } from "@quorate/platform";
import { encodePoints, groupsOf, metadataOf, pointsOf } from "./request-points.ts";

/** What is known of a receiver's limit. Sizes are those before compression. */
export class SizeLimit {
  readonly #clock: Clock;
  #bytes = Infinity;
  #changedMillis = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Into how many parts to split a request; 1 if it is worth a try as it is. */
  partsFor(sizeBytes: number): number {
    // The receiver's settings may have changed.
    if (this.#clock.monotonicMillis() - this.#changedMillis >= raiseMillis)
      this.#set(2 * this.#bytes);
    return Math.min(Math.ceil(sizeBytes / this.#bytes), partsMax);
  }

  /** A request was too large. Its halves stay below the new limit, even if they are not quite equal. */
  lower(sizeBytes: number): void {
    this.#set(Math.min(this.#bytes, 0.6 * sizeBytes));
  }

  /** One sample was too large, so the requests that had it say nothing about others. */
  forget(): void {
    this.#set(Infinity);
  }

  #set(bytes: number): void {
    this.#bytes = bytes;
    this.#changedMillis = this.#clock.monotonicMillis();
  }
}

/**
 * Splits a request into about so many, to be sent one after the other. Metadata goes apart.
 *
 * @returns Fewer than two if it has only one sample, or the metadata of one metric.
 */
export function splitRequest(request: Uint8Array, count: number): readonly Uint8Array[] {
  const groups = groupsOf(pointsOf(request));
  const metadata = metadataOf(request);
  if (groups.length === 0) return cut(fieldsOf(metadata), count).map((part) => Buffer.concat(part));
  const parts = cut(groups, count).map((part) => encodePoints(part.flat()));
  return metadata.length === 0 ? parts : [metadata, ...parts];
}

function cut<Item>(items: readonly Item[], count: number): readonly Item[][] {
  const step = Math.ceil(items.length / count);
  const parts: Item[][] = [];
  for (let begin = 0; begin < items.length; begin += step)
    parts.push(items.slice(begin, begin + step));
  return parts;
}

/** All fields of a request have a length. */
function fieldsOf(request: Uint8Array): readonly Uint8Array[] {
  const fields: Uint8Array[] = [];
  for (let rest = request; rest.length > 0;) {
    const reader = new Reader(rest);
    reader.uint32();
    const length = reader.uint32();
    fields.push(rest.subarray(0, reader.offset + length));
    rest = rest.subarray(reader.offset + length);
  }
  return fields;
}

const raiseMillis = 600_000;
/** Parts that are still too large are split again, by the limit as it is then. */
const partsMax = 8;
