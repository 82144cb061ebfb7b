/**
 * Finds out which pass-through requests may be sent in parallel, and which arrived out of order. It
 * allocates no string or object for a series.
 *
 * A table holds a 64-bit hash of each recent series, the timestamp of its newest sample, and the number
 * of the last request that had it. Requests are grouped into rounds that share no series: a request with
 * a series of the current round begins the next round.
 *
 * ```text
 * requests   a b   c d   e  |  a b   c d  |  c
 * round      1     1     1  |  2     2    |  3
 * ```
 *
 * Entries are stored in the order in which their series first arrived. Senders repeat that order, so the
 * next entry is tried before the hash table, which is seldom in the processor's cache.
 *
 * A hash collision costs an extra round or a needless sort, but never loses a sample.
 */
import { randomInt } from "node:crypto";
import { hashedLayoutOf, type SeriesBatch, seriesLayout } from "@quorate/samples";

/** How a request relates to the requests that arrived before it. */
export interface Position {
  /**
   * Whether the request may share a series with the current round (the requests that are sent in
   * parallel), and so must wait until that round is sent.
   */
  readonly beginsRound: boolean;
  /** Whether the request has a sample older than one that its series had earlier. */
  readonly isLate: boolean;
}

/** The 32-bit words of an entry: the hash (2), last request, second of last use, newest timestamp (2). */
const entryWords = 6;
const entriesMin = 1 << 12;
/**
 * The most series in the table, which then takes 104 MiB. If over two thirds of them are recent when it
 * fills, all are forgotten.
 */
const entriesMax = 3 << 20;

/** The number of series that are hashed in one go before they are looked up. */
const scanSeriesMax = 512;

/**
 * Remembers recent pass-through series, to tell which requests can be sent in parallel and which are out
 * of order.
 */
export class SeriesOrder {
  readonly #memorySeconds: number;
  #words = new Int32Array(entriesMin * entryWords);
  #times = new Float64Array(this.#words.buffer);
  /** An open-addressing hash table, at most half full. A slot holds an entry's index plus one, or 0. */
  #slots = new Int32Array(2 * entriesMin);
  #count = 0;
  /** The sequence numbers of the last request and of the first request of the current round. */
  #request = 0;
  #roundBegin = 0;
  /**
   * The series of requests up to this sequence number may be missing from the table. A new request might
   * share a series with them, so it must not be sent in parallel with them.
   */
  #forgottenUntil = 0;
  readonly #scanned = new ScannedSeries();

  /** @param memoryMillis - How long a series is remembered after its last sample. */
  constructor(memoryMillis: number) {
    this.#memorySeconds = Math.ceil(memoryMillis / 1_000);
  }

  /** Records the series of a request, and returns how it relates to earlier requests. */
  add(tenant: string, request: SeriesBatch, nowMillis: number): Position {
    const second = Math.floor(nowMillis / 1_000) | 0;
    if (this.#request === 0x7fff_ffff) this.#startAgain();
    this.#request += 1;
    let seed = randomSeed;
    for (let i = 0; i < tenant.length; i += 1) seed = mix(seed ^ tenant.charCodeAt(i));
    const layout = hashedLayoutOf(request);
    const scanned = this.#scanned;
    const found = { beginsRound: false, isLate: false };
    for (let first = 0; first < request.seriesCount; first += scanned.count) {
      scanned.scan(request, layout, first, seed);
      if ((this.#count + scanned.count) * entryWords > this.#words.length) this.#rebuild(second);
      found.isLate ||= scanned.isUnsorted;
      this.#note(second, found);
    }
    found.beginsRound ||= this.#forgottenUntil >= this.#roundBegin;
    if (found.beginsRound) this.#roundBegin = this.#request;
    return found;
  }

  // Hot: once for each series. The loop is kept short so that the processor can overlap its cache
  // misses.
  #note(second: number, found: { beginsRound: boolean; isLate: boolean }): void {
    const { count, hashes, oldest, newest } = this.#scanned;
    const words = this.#words;
    const times = this.#times;
    const request = this.#request;
    let entry = -1;
    for (let i = 0; i < count; i += 1) {
      const low = hashes[2 * i] ?? 0;
      const high = hashes[2 * i + 1] ?? 0;
      entry += 1;
      const isNext =
        entry < this.#count &&
        words[entry * entryWords] === low &&
        words[entry * entryWords + 1] === high;
      if (!isNext) entry = this.#obtain(low, high);
      const at = entry * entryWords;
      const seenIn = words[at + 2] ?? 0;
      if (seenIn !== 0 && seenIn >= this.#roundBegin && seenIn < request) found.beginsRound = true;
      words[at + 2] = request;
      const timeAt = (at >> 1) + 2;
      // Timestamps expire, so that one sample from the future does not make its series late for ever.
      const isKnown = seenIn !== 0 && this.#isRecent(words[at + 3] ?? 0, second);
      const before = isKnown ? (times[timeAt] ?? 0) : -Infinity;
      if ((oldest[i] ?? 0) < before) found.isLate = true;
      if ((newest[i] ?? 0) < before) continue;
      times[timeAt] = newest[i] ?? 0;
      words[at + 3] = second;
    }
  }

  #startAgain(): void {
    this.#words.fill(0);
    this.#slots.fill(0);
    this.#count = this.#request = this.#roundBegin = this.#forgottenUntil = 0;
  }

  #isRecent(usedSecond: number, second: number): boolean {
    return Math.abs((second - usedSecond) | 0) <= this.#memorySeconds;
  }

  /** Finds or adds the entry with this hash, and returns its index. A new entry has request number 0. */
  #obtain(low: number, high: number): number {
    const words = this.#words;
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = low & mask;
    for (let entry; (entry = (slots[slot] ?? 0) - 1) >= 0; slot = (slot + 1) & mask)
      if (words[entry * entryWords] === low && words[entry * entryWords + 1] === high) return entry;
    const entry = this.#count++;
    slots[slot] = entry + 1;
    words[entry * entryWords] = low;
    words[entry * entryWords + 1] = high;
    return entry;
  }

  /** Makes room in the table by dropping old series and by growing it. */
  #rebuild(second: number): void {
    const old = this.#words;
    const oldEnd = this.#count * entryWords;
    let kept = 0;
    for (let at = 0; at < oldEnd; at += entryWords)
      if (this.#isRecent(old[at + 3] ?? 0, second)) kept += 1;
    const fits = 3 * (kept + scanSeriesMax) <= 2 * entriesMax;
    if (!fits || kept < this.#count) this.#forgottenUntil = this.#request;
    const entries = Math.min(Math.max(2 * (kept + scanSeriesMax), entriesMin), entriesMax);
    this.#words = new Int32Array(entries * entryWords);
    this.#times = new Float64Array(this.#words.buffer);
    this.#slots = new Int32Array(2 ** Math.ceil(Math.log2(2 * entries)));
    this.#count = 0;
    for (let from = 0; fits && from < oldEnd; from += entryWords) {
      if (!this.#isRecent(old[from + 3] ?? 0, second)) continue;
      const to = this.#obtain(old[from] ?? 0, old[from + 1] ?? 0) * entryWords;
      for (let i = 2; i < entryWords; i += 1) this.#words[to + i] = old[from + i] ?? 0;
    }
  }
}

/** The hashes, and the oldest and newest timestamps, of a run of series in a request. */
class ScannedSeries {
  count = 0;
  /** Whether any of the series has out-of-order samples within the request. */
  isUnsorted = false;
  /** The 64-bit hash of each series, as two words. */
  readonly hashes = new Int32Array(2 * scanSeriesMax);
  readonly oldest = new Float64Array(scanSeriesMax);
  readonly newest = new Float64Array(scanSeriesMax);

  /** Scans up to `scanSeriesMax` series of a batch, beginning at index `first`. */
  // Hot: once for each pass-through series.
  scan(
    { numbers, seriesCount }: SeriesBatch,
    layout: Int32Array,
    first: number,
    seed: number,
  ): void {
    const { stride, hash, samplesEnd } = seriesLayout;
    const count = (this.count = Math.min(seriesCount - first, scanSeriesMax));
    this.isUnsorted = false;
    let sample = first === 0 ? 0 : (layout[(first - 1) * stride + samplesEnd] ?? 0);
    for (let i = 0, at = first * stride; i < count; i += 1, at += stride) {
      const low = (layout[at + hash] ?? 0) ^ seed;
      const high = mix((layout[at + hash + 1] ?? 0) ^ mix(low));
      this.hashes[2 * i] = mix(low ^ high);
      this.hashes[2 * i + 1] = high;
      let oldest = Infinity;
      let newest = -Infinity;
      for (const end = layout[at + samplesEnd] ?? 0; sample < end; sample += 1) {
        const timeMillis = numbers[2 * sample] ?? 0;
        if (timeMillis < oldest) oldest = timeMillis;
        if (timeMillis < newest) this.isUnsorted = true;
        else newest = timeMillis;
      }
      this.oldest[i] = oldest;
      this.newest[i] = newest;
    }
  }
}

/** The finalizer of MurmurHash3. */
function mix(value: number): number {
  const a = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const b = Math.imul(a ^ (a >>> 13), 0xc2b2ae35);
  return b ^ (b >>> 16);
}

/** Keeps senders from choosing labels that crowd one place of the table. Nothing that is sent depends on it. */
const randomSeed = randomInt(2 ** 32) | 0;
