/**
 * Counts the series that senders have written to this process within a sliding window.
 *
 * Time is cut into epochs, each with its own census. The window is the open epoch and the five
 * before it. A table of fingerprints remembers the series of the open epoch, so most samples cost
 * one look-up by the hash that their batch already has. A series that finds no room in the table is
 * added to the census again with each sample, which is slower but changes no count.
 */
import { hashedLayoutOf, type SeriesBatch, seriesLayout } from "@quorate/samples";
import { mix } from "../model/mix.ts";
import { viewOf } from "../series/interner.ts";
import { CensusTaker } from "./census-taker.ts";

/** The number of closed epochs in the window. */
export const epochsInWindow = 5;

/** The table grows in these steps, whenever it is a quarter full, up to 8 MiB. */
const slots = { first: 2 ** 15, factor: 8, max: 2 ** 21 };
/** A fingerprint may lie in any of this many neighbouring slots, which share a cache line. */
const ways = 4;
/** Series are looked up in runs of this many. */
const runLength = 256;
const { stride, hash: hashColumn, labelsBegin, labelsEnd, samplesEnd } = seriesLayout;

export class SeriesCounter {
  readonly #countBy: string;
  #fingerprints = new Int32Array(slots.first);
  #usedSlots = 0;
  readonly #hashes = new Int32Array(runLength);
  readonly #fetched = new Int32Array(runLength);
  #open: CensusTaker;
  /** The encoded censuses of the closed epochs, oldest first, and their union. */
  #closed: readonly Uint8Array[] = [];
  #union: Uint8Array = new Uint8Array();

  /** @param countBy - The label by whose values series are counted, besides their metric. */
  constructor(countBy: string) {
    this.#countBy = countBy;
    this.#open = new CensusTaker(countBy);
  }

  /**
   * Counts the series of a batch. Series of different tenants are different series.
   *
   * @returns The batch, marked as hashed, so that later steps do not hash its labels again.
   */
  // Hot: test/bench/aggregator.
  add(tenant: string, batch: SeriesBatch): SeriesBatch {
    const layout = hashedLayoutOf(batch);
    const bytes = viewOf(batch.bytes);
    let seed = 0;
    for (let at = 0; at < tenant.length; at++) seed = mix(seed + tenant.charCodeAt(at));
    for (let first = 0; first < batch.seriesCount; first += runLength) {
      const count = Math.min(runLength, batch.seriesCount - first);
      this.#makeRoom();
      this.#hashRun(layout, first, count, seed);
      this.#fetchRun(count);
      this.#addRun(layout, bytes, batch.numbers, first, count);
    }
    return batch.isHashed ? batch : { ...batch, isHashed: true };
  }

  /** A counter with the same settings and no series. */
  createEmpty(): SeriesCounter {
    return new SeriesCounter(this.#countBy);
  }

  /**
   * Closes the open epoch, and forgets the oldest one. Only series may be added between its steps.
   */
  *rotate(): Generator<undefined> {
    const { census } = this.#open;
    this.#open = new CensusTaker(this.#countBy);
    this.#fingerprints.fill(0);
    this.#usedSlots = 0;
    const earlier = this.#closed.slice(1 - epochsInWindow);
    this.#closed = [...earlier, yield* census.encode()];
    // The newest epoch comes first, so that its keys get the room in full tables.
    yield* census.merge(earlier.toReversed());
    this.#union = yield* census.encode();
  }

  /** Encodes the census of the window, in steps. */
  *encode(): Generator<undefined, Uint8Array> {
    return Buffer.concat([yield* this.#open.census.encode(), this.#union]);
  }

  /** A larger table begins empty, so its series are added to the census once more. */
  #makeRoom(): void {
    const { length } = this.#fingerprints;
    if (length === slots.max || this.#usedSlots < length / 4) return;
    this.#fingerprints = new Int32Array(slots.factor * length);
    this.#usedSlots = 0;
  }

  #hashRun(layout: Int32Array, first: number, count: number, seed: number): void {
    const hashes = this.#hashes;
    for (let index = 0; index < count; index++) {
      const place = (first + index) * stride + hashColumn;
      const low = layout[place] ?? 0;
      hashes[index] = mix(Math.imul(low, 0x9e37_79b1) ^ (layout[place + 1] ?? 0) ^ seed);
    }
  }

  /**
   * Reads each series' first slot. In a loop that does nothing else, the waits for memory overlap.
   */
  #fetchRun(count: number): void {
    const hashes = this.#hashes;
    const fetched = this.#fetched;
    const fingerprints = this.#fingerprints;
    const slotShift = slotShiftOf(fingerprints);
    for (let index = 0; index < count; index++)
      fetched[index] = fingerprints[((hashes[index] ?? 0) >>> slotShift) & -ways] ?? 0;
  }

  #addRun(
    layout: Int32Array,
    bytes: DataView,
    numbers: SeriesBatch["numbers"],
    first: number,
    count: number,
  ): void {
    const fingerprints = this.#fingerprints;
    const slotShift = slotShiftOf(fingerprints);
    let added = 0;
    const timesOf = (): readonly number[] => {
      const begin = layout[added - stride + samplesEnd] ?? 0;
      const length = (layout[added + samplesEnd] ?? 0) - begin;
      return Array.from({ length }, (_, at) => numbers[2 * (begin + at)] ?? 0);
    };
    for (let index = 0; index < count; index++) {
      const place = (first + index) * stride;
      const hash = this.#hashes[index] ?? 0;
      const fingerprint = ((layout[place + hashColumn] ?? 0) ^ hash) | 1;
      if (this.#fetched[index] === fingerprint) continue;
      let slot = (hash >>> slotShift) & -ways;
      const last = slot + ways - 1;
      let found = fingerprints[slot];
      while (found !== fingerprint && found !== 0 && slot < last) found = fingerprints[++slot];
      if (found === fingerprint) continue;
      added = place;
      const begin = layout[place + labelsBegin] ?? 0;
      const isTimed = this.#open.add(bytes, begin, layout[place + labelsEnd] ?? 0, hash, timesOf);
      if (found !== 0 || isTimed) continue;
      fingerprints[slot] = fingerprint;
      this.#usedSlots += 1;
    }
  }
}

/** The shift that leaves as many bits of a hash as the table has slots. */
function slotShiftOf(fingerprints: Int32Array): number {
  return Math.clz32(fingerprints.length) + 1;
}
