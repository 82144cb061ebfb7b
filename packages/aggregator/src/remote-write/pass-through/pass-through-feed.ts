/**
 * Decides when the queued pass-through samples go to one receiver, and in which requests.
 *
 * Prometheus rejects a sample that is older than the last one of its series. So the samples are
 * sent in rounds, one after the other. The requests of a round share no series and go out in
 * parallel.
 *
 * - Usually the rounds are those assigned on arrival, and no request is decompressed.
 * - Each flush waits for a short delay. If an out-of-order request arrives meanwhile, its late
 *   series are sorted. The delay then becomes the lateness, until no request has been late for ten
 *   minutes.
 * - Requests that have waited for older ones are sorted with all that arrived meanwhile; see
 *   `overtaking.ts`.
 * - Samples that come too late for that are sent in requests of their own, after any that were
 *   sorted.
 * - A backlog of small rounds is merged into one, since each round costs a round trip to the
 *   receiver.
 */
import type { Clock } from "@quorate/platform";
import { longestPauseMillis } from "../../model/backoff.ts";
import { type Flush, passThroughWindow } from "../../model/flush.ts";
import type { FlushQueue } from "../../storage/flush-queue.ts";
import {
  decodeQueued,
  encodeQueued,
  extrasOf,
  joinQueued,
  plainSizeOf,
  type QueuedRequest,
  samplesOf,
} from "../../model/queued-request.ts";
import { patienceMillis } from "../../model/times.ts";
import { ReorderBuffer } from "./reorder-buffer.ts";
import { lateHashesOf, splitByHashes } from "./series-hashes.ts";
import { requestSeriesMax } from "../../model/write-request.ts";

/**
 * How long pass-through samples are held back, in case older samples of their series still arrive.
 */
export interface PassThroughDelays {
  /**
   * The delay as long as each series' samples arrive oldest first.
   * @default 500, or the lateness if a sender is known to reorder its requests
   */
  readonly originalsDelayMillis?: number | undefined;
  /** The delay after a request has arrived out of order. */
  readonly latenessMillis: number;
}

export interface PassThroughFeedDependencies {
  readonly queue: Pick<FlushQueue, "next">;
  readonly clock: Clock;
  /** Whether some sender is known to send requests out of order, as vmagent does. */
  readonly expectsDisorder?: (() => boolean) | undefined;
  /** Yields to the event loop, so that a long sort does not block input. */
  readonly nextTurn: () => Promise<void>;
}

/**
 * The rounds that some flushes make. The caller must finish sending each one before it begins the
 * next.
 */
export interface Rounds {
  /** The `endMillis` of the last of those flushes. */
  readonly untilMillis: number;
  readonly rounds: readonly Flush[];
  /** Whether samples were sorted. If not, {@link roundsBetween} gives the same rounds again. */
  readonly isSorted: boolean;
}

/** A flush that was read from the queue and has not been sent yet. */
interface Waiting {
  readonly endMillis: number;
  /** The monotonic time at which the flush was read. */
  readonly readMillis: number;
  readonly samples: number;
  readonly sizeBytes: number;
  /** The flush's requests. Series that are out of order may have moved to the reorder buffer. */
  requests: readonly QueuedRequest[];
}

/**
 * When this many samples or bytes are waiting, the oldest flushes are sent before their delay is
 * over.
 */
const waitingSamplesMax = 1_000_000;
const waitingBytesMax = 64 * 1024 * 1024;
/** One call of `next` stops taking flushes once it has this many samples. */
const batchSamplesMax = 50_000;
/** A flush that is overdue by this much indicates a backlog. */
const backlogMillis = 1_000;
/**
 * A round (requests that are sent in parallel) with fewer samples than this leaves some connections
 * idle.
 */
const smallRoundSamples = 4 * requestSeriesMax;
/**
 * Small requests are joined up to this size (vmagent's batch size), as each request costs both
 * sides time.
 */
const joinedSamplesMax = 10_000;
const joinedBytesMax = 4 * 1024 * 1024;

/**
 * Reads pass-through flushes from the queue for one receiver, and groups their requests into
 * rounds. The requests of a round share no series, so they can be sent in parallel.
 */
export class PassThroughFeed {
  readonly #delays: PassThroughDelays;
  readonly #queue: Pick<FlushQueue, "next">;
  readonly #clock: Clock;
  readonly #nextTurn: () => Promise<void>;
  readonly #expectsDisorder: (() => boolean) | undefined;
  readonly #buffer = new ReorderBuffer();
  /**
   * The hashes of the buffered out-of-order series, each with the `endMillis` of its last late
   * flush.
   */
  readonly #lateSeries = new Map<number, number>();
  readonly #waiting: Waiting[] = [];
  #waitingSamples = 0;
  #waitingBytes = 0;
  #readEndMillis: number;
  /**
   * The newest flush that this feed or a former one has read. Reading flushes again does not renew
   * their delay.
   */
  #newest: Pick<Waiting, "endMillis" | "readMillis">;
  /** The newest timestamp that has gone into the reorder buffer. */
  #sortedMillis = 0;
  /**
   * The `endMillis` of the last flush with an out-of-order request, and when that flush was read.
   */
  #late = { endMillis: -Infinity, readMillis: -Infinity };
  /** The latest time until which a request that was read may have been held for older ones. */
  #waitEndMillis = 0;

  /**
   * @param afterMillis - Flushes that end at or before this time are skipped.
   * @param former - The feed that has read some of the same flushes.
   */
  constructor(
    delays: PassThroughDelays,
    afterMillis: number,
    { queue, clock, nextTurn, expectsDisorder }: PassThroughFeedDependencies,
    former?: PassThroughFeed,
  ) {
    this.#newest = former ? former.#newest : { endMillis: -Infinity, readMillis: 0 };
    this.#delays = delays;
    this.#readEndMillis = afterMillis;
    this.#queue = queue;
    this.#clock = clock;
    this.#expectsDisorder = expectsDisorder;
    this.#nextTurn = nextTurn;
  }

  /**
   * Returns the samples whose delay is over; undefined if there are none.
   *
   * @param feeds - How many feeds are at work, and share the memory.
   * @throws FileSystemError if the queue cannot be read. No samples are lost then.
   */
  async next(feeds: number = 1): Promise<Rounds | undefined> {
    const samplesMax = Math.min(batchSamplesMax, waitingSamplesMax / feeds);
    await this.#read(samplesMax);
    const due = this.#takeDue(samplesMax);
    const [first] = due;
    const endMillis = due.at(-1)?.endMillis;
    if (first === undefined || endMillis === undefined) return undefined;
    const rounds = roundsOf(due);
    const samples = due.reduce((sum, each) => sum + each.samples, 0);
    const isBacklog = this.#ageOf(first) > this.#delayMillis() + backlogMillis;
    const isSlow = isBacklog && rounds.length > 2 && samples < rounds.length * smallRoundSamples;
    if (!isSlow && first.endMillis > this.#late.endMillis)
      return { untilMillis: endMillis, rounds: joined(rounds, endMillis), isSorted: false };
    for (const each of [...due, ...this.#waiting])
      if (each.requests.some(({ isLate }) => isLate)) await this.#bufferLate(each);
    const old = due.flatMap(({ requests }) => requests.filter(({ isOld }) => isOld === true));
    for (const each of due) {
      each.requests = each.requests.flatMap((request) => {
        if (request.isOld === true) return [];
        const [held, rest] = isSlow ? [request] : splitByHashes(request, this.#lateSeries);
        if (held !== undefined) this.#hold(held, each);
        return rest ?? [];
      });
      if (each.samples > 0) await this.#nextTurn();
    }
    for (const [hash, untilMillis] of this.#lateSeries)
      if (untilMillis <= endMillis) this.#lateSeries.delete(hash);
    const newestMillis = Math.min(endMillis, this.#sortedMillis);
    const sorted = this.#buffer
      .release(endMillis)
      .map((requests) => requests.map((each) => ({ ...each, newestMillis })));
    // An old sample may still be newer than those of a backlog, which the receiver would reject
    // after it. So it waits until its own flush is due, and goes last.
    const flushes = [...sorted, ...[...roundsOf(due), old].map(joinSmall)]
      .filter(({ length }) => length > 0)
      .map((requests) => flushOf(requests, endMillis));
    return { untilMillis: endMillis, rounds: flushes, isSorted: true };
  }

  /** Moves the out-of-order series of a flush to the reorder buffer. */
  async #bufferLate(flush: Waiting): Promise<void> {
    flush.requests = flush.requests.flatMap((request) => {
      if (request.isLate !== true) return request;
      const hashes = lateHashesOf(request);
      for (const hash of hashes) this.#lateSeries.set(hash, flush.endMillis);
      const [held, rest] = splitByHashes(request, hashes);
      if (held !== undefined) this.#hold(held, flush);
      return rest ?? [];
    });
    await this.#nextTurn();
  }

  #hold(request: QueuedRequest, { endMillis }: Waiting): void {
    this.#sortedMillis = Math.max(this.#sortedMillis, request.newestMillis ?? 0);
    this.#buffer.add(request, endMillis);
  }

  /**
   * Reads flushes from the queue until they have `samplesMax` samples. It also reads those that
   * arrived within the delay or the wait after them, which may have older samples of the same
   * series.
   */
  async #read(samplesMax: number): Promise<void> {
    let batchEndMillis = Infinity;
    let batchSamples = 0;
    for (let at = 0; !this.#isFull(); at += 1) {
      if (at === this.#waiting.length) {
        const delayEndMillis = batchEndMillis + this.#delayMillis() + backlogMillis;
        if (this.#readEndMillis > Math.max(delayEndMillis, this.#waitEndMillis)) return;
        const flush = await this.#queue.next(passThroughWindow, this.#readEndMillis);
        if (flush === undefined) return;
        this.#add(flush);
      }
      const { samples = 0, endMillis = Infinity } = this.#waiting[at] ?? {};
      batchSamples += samples;
      if (batchSamples >= samplesMax) batchEndMillis = Math.min(batchEndMillis, endMillis);
    }
  }

  #add(flush: Flush): void {
    const { endMillis, samples } = flush;
    if (endMillis > this.#newest.endMillis)
      this.#newest = { endMillis, readMillis: this.#clock.monotonicMillis() };
    const { readMillis } = this.#newest;
    const requests = flush.requests.map(decodeQueued);
    const sizeBytes = requests.reduce((sum, { body }) => sum + body.length, 0);
    this.#waiting.push({ endMillis, readMillis, samples, sizeBytes, requests });
    this.#waitingSamples += samples;
    this.#waitingBytes += sizeBytes;
    this.#readEndMillis = endMillis;
    if (requests.some(({ isLate }) => isLate)) this.#late = { endMillis, readMillis };
    if (requests.some(({ heldUntilMillis = 0 }) => heldUntilMillis > 0))
      this.#waitEndMillis = endMillis + longestPauseMillis;
  }

  #takeDue(samplesMax: number): readonly Waiting[] {
    const delayMillis = this.#delayMillis();
    const isFull = this.#isFull();
    let count = 0;
    let samples = 0;
    for (const each of this.#waiting) {
      if (samples >= samplesMax || (!isFull && this.#ageOf(each) < delayMillis)) break;
      count += 1;
      samples += each.samples;
    }
    // Late and old samples are often copies. They go with the next fresh ones, not in many rounds
    // before them.
    const fresh = this.#waiting.findIndex(({ requests }) => !requests.every(isBehind));
    const hasRoom = !isFull && samples < samplesMax;
    if (hasRoom && fresh >= count && this.#waiting[0]?.requests.some(isBehind)) return [];
    const due = this.#waiting.splice(0, count);
    for (const { sizeBytes } of due) this.#waitingBytes -= sizeBytes;
    this.#waitingSamples -= samples;
    return due;
  }

  /** How long a flush has waited. A backward step of the wall clock does not shorten it. */
  #ageOf({ endMillis, readMillis }: Waiting): number {
    return Math.max(this.#clock.monotonicMillis() - readMillis, this.#readEndMillis - endMillis);
  }

  #delayMillis(): number {
    const { latenessMillis } = this.#delays;
    const usualMillis =
      this.#expectsDisorder?.() === true ? latenessMillis : Math.min(500, latenessMillis);
    const { originalsDelayMillis = usualMillis } = this.#delays;
    const isDisordered = this.#clock.monotonicMillis() - this.#late.readMillis < patienceMillis;
    return Math.max(originalsDelayMillis, isDisordered ? latenessMillis : 0);
  }

  #isFull(): boolean {
    return this.#waitingSamples >= waitingSamplesMax || this.#waitingBytes >= waitingBytesMax;
  }
}

/**
 * The rounds that the queued flushes after `afterMillis` and up to `untilMillis` make without
 * sorting.
 */
export async function roundsBetween(
  queue: Pick<FlushQueue, "next">,
  afterMillis: number,
  untilMillis: number,
): Promise<readonly Flush[]> {
  const flushes = [];
  for (let flush; (flush = await queue.next(passThroughWindow, afterMillis)) !== undefined;) {
    if ((afterMillis = flush.endMillis) > untilMillis) break;
    flushes.push({ endMillis: flush.endMillis, requests: flush.requests.map(decodeQueued) });
  }
  return joined(roundsOf(flushes), untilMillis);
}

function isBehind({ isLate, isOld }: QueuedRequest): boolean {
  return isLate === true || isOld === true;
}

function joined(
  rounds: readonly (readonly QueuedRequest[])[],
  endMillis: number,
): readonly Flush[] {
  return rounds.map((round) => flushOf(joinSmall(round), endMillis));
}

function flushOf(requests: readonly QueuedRequest[], endMillis: number): Flush {
  const samples = requests.reduce((sum, request) => sum + samplesOf(request), 0);
  const encoded = requests.map(encodeQueued);
  return { windowMillis: passThroughWindow, endMillis, requests: encoded, samples };
}

function roundsOf(
  flushes: readonly Pick<Waiting, "requests" | "endMillis">[],
): readonly (readonly QueuedRequest[])[] {
  const rounds: QueuedRequest[][] = [];
  let last: number | undefined;
  for (const { requests, endMillis } of flushes) {
    for (const request of requests) {
      // Requests with the same round number are sent in parallel. A request without a number is
      // sent in parallel only with others of its flush.
      const { round = -endMillis } = request;
      if (round !== last) rounds.push([]);
      last = round;
      rounds.at(-1)?.push(request);
    }
  }
  return rounds;
}

/**
 * Joins a round's requests of the same tenant, scraper (see `scraper.ts`) and `prometheusUrl`, up
 * to `joinedSamplesMax` and `joinedBytesMax`.
 */
function joinSmall(round: readonly QueuedRequest[]): readonly QueuedRequest[] {
  const groups: { requests: [QueuedRequest, ...QueuedRequest[]]; samples: number; size: number }[] =
    [];
  const open = new Map<string, (typeof groups)[number]>();
  for (const request of round) {
    // Joining a request to one that goes out as remote write 2.0 would make it need a conversion
    // too.
    const hasExtras = Object.keys(extrasOf(request)).length > 0;
    const { isOld, mayBeCopy, destination, scraper, prometheusUrl } = request;
    const { tenant } = destination;
    const kind = JSON.stringify([hasExtras, isOld, mayBeCopy, tenant, scraper, prometheusUrl]);
    const samples = samplesOf(request);
    const size = plainSizeOf(request);
    const group = open.get(kind);
    if (
      group !== undefined &&
      group.samples + samples <= joinedSamplesMax &&
      group.size + size <= joinedBytesMax
    ) {
      group.requests.push(request);
      group.samples += samples;
      group.size += size;
    } else {
      const next: (typeof groups)[number] = { requests: [request], samples, size };
      groups.push(next);
      open.set(kind, next);
    }
  }
  return groups.map(({ requests }) => joinQueued(requests));
}
