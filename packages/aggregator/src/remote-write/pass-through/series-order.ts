/**
 * Finds out which pass-through samples have been seen before, which arrived out of order, and which
 * requests may be sent in parallel. It allocates no string or object for a series.
 *
 * A table holds a 64-bit hash of each recent series, and the number of the last request that had
 * it. Requests are grouped into rounds that share no series: a request with a series of the current
 * round begins the next.
 *
 * ```text
 * requests   a b   c d   e  |  a b   c d  |  c
 * round      1     1     1  |  2     2    |  3
 * ```
 *
 * The table also holds each series' _run_: its last samples, as far back as they came at equal
 * steps. A sample that falls on one of those steps is a duplicate, from a retry or from a sender
 * that writes to every replica.
 *
 * ```text
 * seen       0   15        45   60   75     the run is 45 to 75, in 2 steps
 * arriving            30        60          30 is late and is sent; 60 is repeated
 * ```
 *
 * A series that is thinned out needs no more than that: a sample is left out if the newest one, or
 * the run, lies in its interval already. Such a sample leaves no trace here, so followers, which
 * note only what is sent, have the same table. `last-samples.ts` keeps it in case it is the last.
 *
 * Entries are stored in the order in which their series first arrived. Senders repeat that order,
 * so the next entry is tried before the hash table, which is seldom in the processor's cache.
 */
import { randomInt } from "node:crypto";
import { hashedLayoutOf, isStaleMarker, type SeriesBatch, seriesLayout } from "@quorate/samples";
import type { LeftOut } from "../../model/left-out.ts";
import { mix } from "../../model/mix.ts";
import type { SavedOrder } from "../../storage/saved-state.ts";
import { entryWords, OrderTable, reservedMax, word } from "./order-table.ts";

/** What is to be done with a sample. */
export const verdicts = {
  send: 0,
  /** The sample has been sent already, or is queued. */
  repeated: 1,
  /** Newer samples of its series have been sent by now, so most receivers will reject it. */
  old: 2,
  /** The sample is thinned out, since another one of its interval has been sent. */
  thinned: 3,
} as const;

/** How a request relates to the requests that arrived before it. */
export interface Position {
  /** The request's sequence number. */
  readonly request: number;
  /** The end of the hold that its series have already; see `overtaking.ts`. */
  heldUntilMillis: number;
  /**
   * Whether the request may share a series with the current round, and so must wait until that is
   * sent.
   */
  beginsRound: boolean;
  /** Whether a sample to send is older than one that its series had earlier. */
  isLate: boolean;
  /** The index of the series of each such sample. */
  readonly lateSeries: number[];
  /**
   * How many samples skip a step of their series' run, and the oldest timestamp before such a hole.
   */
  holes: number;
  holeMillis: number;
  /** How many samples are thinned out. */
  thinned: number;
  /** One of {@link verdicts} for each sample; undefined if all are to be sent. */
  verdicts: Uint8Array | undefined;
}

/** The table has room for at least so many series, in 128 MiB, and for 1.5 times `--max-series`. */
const leastEntriesMax = 3 << 20;
/** The number of series that are hashed in one go before they are looked up. */
const scanSeriesMax = reservedMax;
/** From this many steps on, a run cannot be one of every second or third sample by chance. */
const sureSteps = 8;

/** Remembers recent pass-through series. */
export class SeriesOrder {
  #seed = randomSeed;
  readonly #limits: { readonly maxSeries: number };
  readonly #table = new OrderTable();
  /** The sequence numbers of the last request and of the first request of the current round. */
  #request = 1;
  #roundBegin = 0;
  /**
   * The series of requests up to this sequence number may be missing from the table. A new request
   * might share a series with them, so it must not be sent in parallel with them.
   */
  #forgottenUntil = 0;
  /** The 64-bit hashes of a run of series in a request, as two words each. */
  readonly #hashes = new Int32Array(2 * scanSeriesMax);

  constructor(limits: { readonly maxSeries: number } = { maxSeries: 0 }) {
    this.#limits = limits;
  }

  /** The most series for which a table has room. */
  get entriesMax(): number {
    return Math.max(leastEntriesMax, Math.floor(1.5 * this.#limits.maxSeries));
  }

  /** Makes the next request begin a round. */
  endRound(): void {
    this.#forgottenUntil = this.#request;
  }

  /**
   * Records the samples of a request, and returns how it relates to earlier requests.
   *
   * @param heldMillis - The longest that samples are held back for older ones.
   * @param holds - Until when earlier requests are held, by their sequence numbers.
   * @param heldUntilMillis - Until when this request is held anyway.
   * @param intervals - For each sample, the beginning and the length of the interval of which its
   *   series keeps one sample. The length is 0 if it keeps all.
   */
  add(
    tenant: string,
    request: SeriesBatch,
    nowMillis: number,
    heldMillis: number,
    holds?: ReadonlyMap<number, number>,
    heldUntilMillis: number = -Infinity,
    intervals?: Float64Array,
  ): Position {
    if (this.#request === 0x7fff_ffff) this.#startAgain();
    this.#request += 1;
    const seed = this.#seedOf(tenant);
    const layout = hashedLayoutOf(request);
    const found: Position = {
      request: this.#request,
      heldUntilMillis,
      beginsRound: false,
      isLate: false,
      lateSeries: [],
      holes: 0,
      holeMillis: Infinity,
      thinned: 0,
      verdicts: undefined,
    };
    const { entriesMax } = this;
    for (let first = 0; first < request.seriesCount; first += scanSeriesMax) {
      const count = Math.min(request.seriesCount - first, scanSeriesMax);
      this.#hash(layout, first, count, seed);
      if (this.#table.reserve(count, secondOf(nowMillis), entriesMax)) this.endRound();
      this.#note(request, first, count, { nowMillis, heldMillis, holds, intervals }, found);
    }
    found.beginsRound ||= this.#forgottenUntil >= this.#roundBegin;
    if (found.beginsRound) this.#roundBegin = this.#request;
    return found;
  }

  /**
   * The newest timestamp that has passed through for a series; -Infinity if none has lately.
   *
   * @param layout - The hashed layout of a batch that has the series at `index`.
   */
  newestMillis(tenant: string, layout: Int32Array, index: number): number {
    this.#hash(layout, index, 1, this.#seedOf(tenant));
    return this.#table.newestMillis(this.#hashes[0] ?? 0, this.#hashes[1] ?? 0);
  }

  /**
   * The hashes of up to `reservedMax` series of a hashed layout, as two words each. They are valid
   * until the next call of a method.
   */
  hashesOf(tenant: string, layout: Int32Array, first: number, count: number): Int32Array {
    this.#hash(layout, first, count, this.#seedOf(tenant));
    return this.#hashes;
  }

  /**
   * The table, for a checkpoint. Its parts are copied when they are read, so they may know later
   * requests. That loses nothing, since a checkpoint ends by saving the queue.
   *
   * @param kept - The samples that are left out, which get a part each.
   */
  save(kept: readonly LeftOut[] = []): Iterable<SavedOrder> {
    const seed = this.#seed;
    const parts = this.#table.save();
    return (function* () {
      for (const entries of parts) yield { part: "order", seed, entries };
      for (const leftOut of kept) yield { part: "order", seed, entries: new Uint8Array(), leftOut };
    })();
  }

  /** Replaces the table with a saved one, without the series that had ended by `nowMillis`. */
  restore(saved: Iterable<SavedOrder>, nowMillis: number): void {
    const parts = [...saved];
    this.#seed = parts[0]?.seed ?? this.#seed;
    const all = parts.map(({ entries }) => entries);
    this.#table.restore(all, secondOf(nowMillis));
    this.#startAgain();
  }

  #seedOf(tenant: string): number {
    let seed = this.#seed;
    for (let i = 0; i < tenant.length; i += 1) seed = mix(seed ^ tenant.charCodeAt(i));
    return seed;
  }

  // Hot: once for each pass-through series.
  #hash(layout: Int32Array, first: number, count: number, seed: number): void {
    const { stride, hash } = seriesLayout;
    for (let i = 0, at = first * stride; i < count; i += 1, at += stride) {
      const low = (layout[at + hash] ?? 0) ^ seed;
      const high = mix((layout[at + hash + 1] ?? 0) ^ mix(low));
      this.#hashes[2 * i] = mix(low ^ high);
      this.#hashes[2 * i + 1] = high;
    }
  }

  // Hot: once for each pass-through series.
  #note(
    { layout, numbers, sampleCount }: SeriesBatch,
    first: number,
    count: number,
    time: Time,
    found: Position,
  ): void {
    const { stride, samplesEnd } = seriesLayout;
    const table = this.#table;
    const { words, times } = table.entries;
    const hashes = this.#hashes;
    const request = this.#request;
    const bits = new Int32Array(numbers.buffer, numbers.byteOffset, 4 * sampleCount);
    const second = secondOf(time.nowMillis);
    const holds = time.holds?.size === 0 ? undefined : time.holds;
    const { intervals } = time;
    let sample = first === 0 ? 0 : (layout[(first - 1) * stride + samplesEnd] ?? 0);
    for (let i = 0, at = -entryWords; i < count; i += 1) {
      at = table.obtainAfter(at, hashes[2 * i] ?? 0, hashes[2 * i + 1] ?? 0);
      const end = layout[(first + i) * stride + samplesEnd] ?? 0;
      const seenIn = words[at + word.request] ?? 0;
      if (holds !== undefined)
        found.heldUntilMillis = Math.max(found.heldUntilMillis, holds.get(seenIn) ?? -Infinity);
      let isSent = sample === end;
      for (; sample < end; sample += 1) {
        const atMillis = numbers[2 * sample] ?? 0;
        const value = (bits[4 * sample + 2] ?? 0) ^ (bits[4 * sample + 3] ?? 0);
        let checksum = (value ^ (value >>> 16)) & 0xffff;
        if (isOfMarker(checksum) && !isStaleMarker(numbers[2 * sample + 1] ?? 0)) checksum ^= 1;
        const millis = atMillis - (times[(at + word.newest) >> 1] ?? 0);
        if (intervals !== undefined && this.#isThinned(at, millis, intervals, sample)) {
          (found.verdicts ??= new Uint8Array(sampleCount))[sample] = verdicts.thinned;
          found.thinned += 1;
          continue;
        }
        if (millis > 0) {
          this.#extendRun(at, millis, checksum, time, found);
          times[(at + word.newest) >> 1] = atMillis;
          words[at + word.second] = second;
          isSent = true;
          continue;
        }
        const verdict = this.#judge(at, -millis, checksum, time, found);
        if (verdict === verdicts.send) {
          isSent = found.isLate = true;
          found.lateSeries.push(first + i);
        } else (found.verdicts ??= new Uint8Array(sampleCount))[sample] = verdict;
      }
      if (!isSent) continue;
      if (seenIn !== 0 && seenIn >= this.#roundBegin && seenIn < request) found.beginsRound = true;
      words[at + word.request] = request;
    }
  }

  /** Whether the interval of a sample, `millis` after its series' newest, has a sample already. */
  #isThinned(at: number, millis: number, intervals: Float64Array, sample: number): boolean {
    const lengthMillis = intervals[2 * sample + 1] ?? 0;
    if (lengthMillis === 0 || millis === 0) return false;
    const { words, times } = this.#table.entries;
    const beginMillis = intervals[2 * sample] ?? 0;
    const newestMillis = times[(at + word.newest) >> 1] ?? 0;
    const both = words[at + word.steps] ?? 0;
    // A series that returns after its marker must be seen at once.
    if (millis > 0) return newestMillis >= beginMillis && !isOfMarker(both & 0xffff);
    // A run with longer steps has a hole, which this late sample may fill.
    const span = Math.abs(words[at + word.span] ?? 0);
    const coveredMillis = span < 1.5 * lengthMillis * (both >>> 16) ? span : 0;
    return newestMillis - coveredMillis < beginMillis + lengthMillis;
  }

  /** Adds a step of `millis` to a series' run, or begins another run with it. */
  #extendRun(at: number, millis: number, checksum: number, time: Time, found: Position): void {
    const { words, times } = this.#table.entries;
    const signed = words[at + word.span] ?? 0;
    const span = Math.abs(signed);
    const steps = (words[at + word.steps] ?? 0) >>> 16;
    const fits = 4 * Math.abs(millis * steps - span) < span && steps < 0xffff;
    if (
      !fits &&
      steps > 1 &&
      millis * steps > 1.5 * span &&
      // A series that has ended has no samples to miss, and a new leader may end it once more.
      !isOfMarker(checksum) &&
      !isOfMarker((words[at + word.steps] ?? 0) & 0xffff) &&
      !this.#isSteadilyLate(at, millis, time)
    ) {
      const afterMillis = times[(at + word.newest) >> 1] ?? 0;
      found.holes += 1;
      found.holeMillis = Math.min(found.holeMillis, afterMillis);
    }
    const next = fits ? span + millis : millis;
    const isKept = next < 2 ** 31;
    const isUneven = fits && (signed < 0 || 50 * Math.abs(millis * steps - span) >= span);
    words[at + word.span] = isKept ? (isUneven ? -next : next) : 0;
    words[at + word.steps] = ((isKept ? (fits ? steps + 1 : 1) : 0) << 16) | checksum;
  }

  /**
   * Whether a late series is as late after a step of `millis`: its clock is behind, and it has no
   * backlog.
   */
  #isSteadilyLate(at: number, millis: number, { nowMillis, heldMillis }: Time): boolean {
    const { words, times } = this.#table.entries;
    const waitedMillis = 1_000 * ((secondOf(nowMillis) - (words[at + word.second] ?? 0)) | 0);
    const lagMillis = nowMillis - waitedMillis - (times[(at + word.newest) >> 1] ?? 0);
    return lagMillis > heldMillis && Math.abs(waitedMillis - millis) < Math.max(millis / 2, 1_000);
  }

  /** The verdict on a sample that is `millis` older than the newest one of its series. */
  #judge(
    at: number,
    millis: number,
    checksum: number,
    { nowMillis, heldMillis }: Time,
    { heldUntilMillis }: Position,
  ): number {
    const { words, times } = this.#table.entries;
    const both = words[at + word.steps] ?? 0;
    if (millis === 0) return (both & 0xffff) === checksum ? verdicts.repeated : verdicts.old;
    const steps = both >>> 16;
    const span = words[at + word.span] ?? 0;
    const stepMillis = steps === 0 ? 0 : Math.abs(span) / steps;
    const back = Math.round(millis / stepMillis);
    const toleranceMillis = stepMillis / (steps < sureSteps ? 50 : 4);
    // In a short run of uneven steps, only the first sample is known to lie on their average.
    const isOnRun = span < 0 && steps < sureSteps ? back === steps : back >= 1 && back <= steps;
    if (isOnRun && Math.abs(millis - back * stepMillis) <= toleranceMillis)
      return verdicts.repeated;
    if (nowMillis < heldUntilMillis) return verdicts.send;
    const waitedMillis = 1_000 * (((secondOf(nowMillis) - (words[at + word.second] ?? 0)) | 0) - 1);
    // While a sender catches up, samples that lie far apart arrive together.
    const ageMillis = nowMillis - (times[(at + word.newest) >> 1] ?? 0);
    const isFarBack = ageMillis < heldMillis + stepMillis && millis > 2 * heldMillis + stepMillis;
    return waitedMillis > heldMillis || isFarBack ? verdicts.old : verdicts.send;
  }

  #startAgain(): void {
    this.#table.renumber(1);
    this.#request = this.#roundBegin = this.#forgottenUntil = 1;
  }
}

/**
 * Keeps senders from choosing labels that collide in the table. Nothing that is sent depends on the
 * seed.
 */
const randomSeed = randomInt(2 ** 32) | 0;

interface Time {
  readonly nowMillis: number;
  readonly heldMillis: number;
  readonly holds: ReadonlyMap<number, number> | undefined;
  readonly intervals: Float64Array | undefined;
}

/**
 * Whether a checksum is that of a staleness marker, with or without the NaN's "quiet" bit. No other
 * value is given such a checksum.
 */
function isOfMarker(checksum: number): boolean {
  return checksum === 0x7ff2 || checksum === 0x7ffa;
}

function secondOf(millis: number): number {
  return Math.floor(millis / 1_000) | 0;
}
