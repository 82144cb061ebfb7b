/**
 * Keeps requests within a receiver's size limit, which can only be learnt from its rejections and
 * failures.
 */
import { Reader } from "@quorate/api";
import type { Clock } from "@quorate/platform";
import { encodePoints, groupsOf, metadataOf, pointsOf } from "./request-points.ts";

/** The current estimate of a receiver's size limit, in uncompressed bytes. */
export class SizeLimit {
  readonly #clock: Clock;
  #bytes = Infinity;
  #changedMillis = 0;
  #keptMillis = raiseMillis;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The number of parts to split a request into; 1 if it can be sent whole. */
  partsFor(sizeBytes: number): number {
    // Double the limit from time to time, in case the receiver's limit was raised.
    if (this.#clock.monotonicMillis() - this.#changedMillis >= this.#keptMillis)
      this.#set(2 * this.#bytes);
    return Math.min(Math.ceil(sizeBytes / this.#bytes), partsMax);
  }

  /**
   * Lowers the limit after a request was too large: to a bit over half its size, as halves are
   * uneven.
   */
  lower(sizeBytes: number, keptMillis: number = raiseMillis): void {
    this.#keptMillis = Math.min(keptMillis, raiseMillis);
    this.#set(Math.min(this.#bytes, 0.6 * sizeBytes));
  }

  /**
   * Resets the limit. Used when a single sample was too large, which says nothing about other
   * requests.
   */
  forget(): void {
    this.#set(Infinity);
  }

  #set(bytes: number): void {
    this.#bytes = bytes;
    this.#changedMillis = this.#clock.monotonicMillis();
  }
}

/**
 * Splits a request into about `count` parts, to be sent in order. Metadata gets a part of its own.
 *
 * @returns Fewer than two parts if the request has only one sample, or only the metadata of one
 *   metric.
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

/** Splits a request into its top-level protobuf fields. */
function fieldsOf(request: Uint8Array): readonly Uint8Array[] {
  const fields: Uint8Array[] = [];
  for (const reader = new Reader(request); reader.offset < reader.end;) {
    const begin = reader.offset;
    reader.skip(reader.tag());
    fields.push(request.subarray(begin, reader.offset));
  }
  return fields;
}

const raiseMillis = 600_000;
/** The most parts of one split. A part that is still too large is split again. */
const partsMax = 8;
