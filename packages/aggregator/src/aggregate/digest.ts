/**
 * Checksums by which replicas compare what they have computed. Each is a sum of hashes, so it does not
 * depend on the order of the outputs, which differs between replicas.
 */
import type { NativeHistogram } from "@quorate/samples";
import type { Digest } from "../model/flush.ts";

/** How many flushes {@link trailAt} covers: half as many as a replica keeps digests of. */
const trailFlushes = 128;

/** The digest of a flush without results, from an instance without totals. */
export function emptyDigest(endMillis: number): Digest {
  return { endMillis, totals: 0, results: 0, inputs: 0 };
}

/** The digest of the flush at `endMillis`; undefined if that is older than all in the list. */
export function digestAt(digests: readonly Digest[], endMillis: number): Digest | undefined {
  const found = digests.findLast((each) => each.endMillis <= endMillis);
  if (found === undefined || found.endMillis === endMillis) return found;
  // Windows without results are skipped, and leave the totals as they are.
  return { ...emptyDigest(endMillis), totals: found.totals };
}

/**
 * A checksum of the totals after each of the flushes before `endMillis`; 0 if the first placement came in
 * that time. A replica that has caught up agrees now, but its earlier flushes are lower, and may be unsent.
 */
export function trailAt(
  digests: readonly Digest[],
  windowMillis: number,
  endMillis: number,
): number {
  const last = digestAt(digests, endMillis)?.totals ?? 0;
  let hash = 0;
  for (let back = 1; back <= trailFlushes; back++) {
    const totals = digestAt(digests, endMillis - back * windowMillis)?.totals ?? 0;
    if (!isComparable(totals, last)) return 0;
    hash = hashWith(hash, totals);
  }
  return addHash(1, hash);
}

/** A hash of a label set or another text, the same in every process. */
export function hashOfText(text: string): number {
  let hash = 0x811c_9dc5 | 0;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x100_0193);
  return hash;
}

const double = new Float64Array(1);
const words = new Int32Array(double.buffer);

/** Extends a hash by a value. Histograms count by their count and sum, and all NaNs are alike. */
export function hashWith(hash: number, value: number | NativeHistogram): number {
  if (typeof value !== "number") return hashWith(hashWith(hash, value.count), value.sum);
  double[0] = Number.isNaN(value) ? Number.MAX_VALUE : value + 0;
  return mix(mix(hash, words[0] ?? 0), words[1] ?? 0);
}

/** Adds a hash to a checksum of 48 bits. */
export function addHash(checksum: number, hash: number): number {
  return (checksum + (hash >>> 0)) % 2 ** 48;
}

/** Marks a checksum of totals as made under a placement. That of no totals stays 0. */
export function placed(checksum: number): number {
  return checksum === 0 ? 0 : checksum + 2 ** 48;
}

/**
 * Whether two checksums of totals cover the same shards. The first placement has no time at which it takes
 * effect, so one replica may close a window before it, and another the same window after it.
 */
export function isComparable(one: number, other: number): boolean {
  return one === 0 || other === 0 || one < 2 ** 48 === other < 2 ** 48;
}

function mix(hash: number, word: number): number {
  const once = Math.imul(hash ^ word ^ ((hash ^ word) >>> 16), 0x85eb_ca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2_ae35);
  return twice ^ (twice >>> 16);
}
