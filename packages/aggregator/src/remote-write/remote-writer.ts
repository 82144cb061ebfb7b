import { onAbort } from "@quorate/platform";
import { type Flush, passThroughWindow } from "../model/flush.ts";
import {
  decodeQueued,
  plainBody,
  plainSizeOf,
  type QueuedRequest,
} from "../model/queued-request.ts";
import type { Asking } from "./layout-watch.ts";
import { Outgoing } from "./outgoing.ts";
import { checkReceiver, isMeantFor, type Receiver, receiverName, shownName } from "./receiver.ts";
import { searchRejected, splitsPerSearch } from "./rejection-search.ts";
import { encodePoints, isSample, metadataOf, type Point } from "./request-points.ts";
import {
  type Delivery,
  fewSamples,
  type ReceiverHealth,
  RequestSender,
  type RequestSenderDependencies,
  type Retrying,
  stuckMillis,
} from "./request-sender.ts";
import { SizeLimit, splitRequest } from "./request-size.ts";
import { isRepetition, type RefusalCause, type Rejected, rejectedSamples } from "./response.ts";
import { addressedTo } from "./tenant-label.ts";
import { histogramsTag } from "../model/write-request.ts";

export interface RemoteWriterDependencies extends RequestSenderDependencies {
  /** @internal Knows what a receiver has already, because it is also a sender. */
  readonly layout?: { fit(receiver: Receiver, flush: Flush, asking: Asking): Promise<Flush> };
}

/** The numbers of samples that a receiver accepted and rejected. */
export interface SendResult {
  readonly accepted: number;
  /**
   * Samples that a new leader resent, and that were rejected as duplicates or out of order, and
   * those that the receiver has from another scraper. They are no loss.
   */
  readonly repeated: number;
  /** All other samples that the receiver rejected for good, by cause. */
  readonly refused: Readonly<Record<RefusalCause, number>>;
}

/** The totals of a {@link RemoteWriter} since its start, and the health of its receiver. */
export interface RemoteWriterStatus extends SendResult, ReceiverHealth {
  /** The receiver's URL without credentials, followed by its name if it has one. */
  readonly url: string;
  /** Problems that need attention although requests succeed. */
  readonly warnings: readonly string[];
}

/** What a previous leader may have sent of a flush, and when to drop the flush. */
export interface SendOptions extends Pick<Retrying, "isInTheWay"> {
  /**
   * An earlier leader may have sent any of the samples. Rejections as duplicates or as out of order
   * are then no loss.
   */
  readonly isRepeated?: boolean;
  /**
   * An earlier leader may have sent these very requests, and nothing newer. This implies
   * `isRepeated`.
   */
  readonly wasUnderWay?: boolean;
}

/** The state of one call of {@link RemoteWriter.send}. */
interface Sending extends Retrying {
  readonly isPassThrough: boolean;
  readonly wasUnderWay: boolean;
  readonly tally: Tally;
  /**
   * False once an attempt with remote write 2.0 has failed; it is not tried again for this flush.
   */
  mayTryVersion2: boolean;
  /** The number of tiny requests rejected as too large since a request was last accepted. */
  smallRejections: number;
}

/**
 * Sends flushes to one receiver, skipping the requests that are meant for other receivers.
 *
 * A request goes out as remote write 2.0 if it has something that 1.0 lacks; see
 * `protocol-choice.ts`.
 *
 * Prometheus stores nothing of a 1.0 request if it rejects one sample. So a rejected request is
 * resent as remote write 2.0, of which the receiver stores the valid samples. If the receiver does
 * not support 2.0, the request is resent in parts; see `rejection-search.ts`. A request that is too
 * large is split until it fits; see `request-size.ts`.
 */
export class RemoteWriter {
  readonly #receiver: Receiver;
  readonly #name: string;
  readonly #dependencies: RemoteWriterDependencies;
  readonly #sender: RequestSender;
  readonly #total = new Tally();
  readonly #sizeLimit: SizeLimit;
  /** The limits of the tenants whose requests were stuck. Each tenant has its own rate limit. */
  readonly #tenantLimits = new Map<string, SizeLimit>();
  /**
   * Until this monotonic time, requests rejected for an unknown cause are not split; only single
   * samples are tried. Such a cause, like a series limit, may last. A search that delivered nothing
   * begins the pause, and any accepted sample ends it.
   */
  #searchAgainMillis = -Infinity;
  /**
   * Limits the splits of resent pass-through requests that contain a series twice, as fresh samples
   * wait for them.
   */
  readonly #repeatSplits = new Allowance(250, 60_000);
  /**
   * Limits the search requests to a receiver that has already stored the valid samples. They only
   * make the count exact, and fresh samples wait for them. Samples that are not searched count as
   * rejected.
   */
  readonly #countingRequests = new Allowance(100, 10_000);
  readonly #warnings = new Allowance(1, 60_000);
  /**
   * Until this monotonic time, the status warns that custom buckets went out as remote write 1.0.
   */
  #customBucketsMillis = -Infinity;

  /** @throws Error if the settings cannot be right. */
  constructor(receiver: Receiver, dependencies: RemoteWriterDependencies) {
    checkReceiver(receiver);
    this.#receiver = receiver;
    this.#name = receiverName(receiver);
    this.#dependencies = dependencies;
    this.#sizeLimit = new SizeLimit(dependencies.clock);
    this.#sender = new RequestSender(receiver, dependencies);
  }

  /**
   * The key under which this receiver's progress is recorded. It may hold secrets, so do not log
   * it.
   */
  get name(): string {
    return this.#name;
  }

  /**
   * @internal The `rate()` of VictoriaMetrics stretches a short-lived series over the whole range.
   */
  get takesCompanions(): boolean {
    return this.#sender.isVictoriaMetrics === false;
  }

  get status(): RemoteWriterStatus {
    const url = shownName(this.#receiver);
    const isRecent = this.#dependencies.clock.monotonicMillis() < this.#customBucketsMillis;
    const warnings = isRecent ? [`${customBucketsWarning}: ${url}`] : [];
    return { ...this.#total.result(), url, warnings, ...this.#sender.health };
  }

  /**
   * Sends a flush, and retries until every sample was either accepted or rejected for good.
   *
   * @throws The signal's reason when it aborts. Any part of the flush may have arrived by then.
   */
  async send(
    flush: Flush,
    signal: AbortSignal,
    { wasUnderWay = false, isRepeated = wasUnderWay, isInTheWay }: SendOptions = {},
  ): Promise<SendResult> {
    signal.throwIfAborted();
    const { parallelRequests = 4 } = this.#receiver;
    const isPassThrough = flush.windowMillis === passThroughWindow;
    const pending = (await this.#requestsOf(flush, { signal, isInTheWay })).reverse();
    const stop = new AbortController();
    const stopWaiting = onAbort(signal, () => stop.abort(signal.reason));
    const tally = new Tally();
    const sending = {
      signal: stop.signal,
      isInTheWay,
      isPassThrough,
      wasUnderWay,
      tally,
      mayTryVersion2: true,
      smallRejections: 0,
    };
    const work = async (): Promise<void> => {
      for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
        const request = addressedTo(this.#receiver, next);
        const outgoing = new Outgoing(request, isRepeated || next.mayBeCopy === true);
        await this.#deliver(outgoing, sending);
      }
    };
    try {
      await Promise.all(Array.from({ length: Math.min(parallelRequests, pending.length) }, work));
    } catch (error) {
      stop.abort();
      throw error;
    } finally {
      stopWaiting();
    }
    return tally.result();
  }

  /**
   * @internal Offers samples that may be refused without a loss, to see whether their series fit.
   * @throws The signal's reason when it aborts.
   */
  async hasRoom(flush: Flush, signal: AbortSignal, options: SendOptions = {}): Promise<boolean> {
    const { wasUnderWay = false, isInTheWay } = options;
    for (const request of await this.#requestsOf(flush, { signal, isInTheWay })) {
      const outgoing = new Outgoing(addressedTo(this.#receiver, request), wasUnderWay);
      const { rejected } = await this.#sender.send(outgoing, { signal, isInTheWay }, true);
      if (rejected === undefined || rejected.scope === "size") continue;
      // What the previous leader has stored is too old now, but no limit applies to its series.
      if (!wasUnderWay || rejected.cause === "limit") return false;
    }
    return true;
  }

  /** Closes the connections to the receiver. */
  close(): void {
    this.#sender.close();
  }

  /** The requests of a flush that are meant for this receiver, without what would double its sums. */
  async #requestsOf(flush: Flush, retrying: Retrying): Promise<QueuedRequest[]> {
    const isPassThrough = flush.windowMillis === passThroughWindow;
    const meantOf = ({ requests }: Flush): QueuedRequest[] =>
      requests
        .map(decodeQueued)
        .filter(({ destination }) => isMeantFor(this.#receiver, destination, isPassThrough));
    const meant = meantOf(flush);
    const [first] = meant;
    if (first === undefined) return meant;
    const untilReachable = (): Promise<unknown> => {
      const empty = new Outgoing(addressedTo(this.#receiver, first)).with(new Uint8Array());
      return this.#sender.send(empty, retrying, true);
    };
    const { layout } = this.#dependencies;
    const fitted = await layout?.fit(this.#receiver, flush, { ...retrying, untilReachable });
    return fitted === undefined || fitted === flush ? meant : meantOf(fitted);
  }

  async #deliver(outgoing: Outgoing, sending: Sending): Promise<void> {
    const { request, tenant } = outgoing;
    const { clock } = this.#dependencies;
    const sizeBytes = plainSizeOf(request);
    const own = this.#tenantLimits.get(tenant);
    const parts = Math.max(this.#sizeLimit.partsFor(sizeBytes), own?.partsFor(sizeBytes) ?? 1);
    if (parts > 1 && (await this.#deliverInParts(outgoing, parts, sending))) return;
    const beganMillis = clock.monotonicMillis();
    const delivery = await this.#sender.send(outgoing, sending);
    const tookMillis = clock.monotonicMillis() - beganMillis;
    if (delivery.isStuck === true) {
      const limit = this.#tenantLimits.get(tenant) ?? new SizeLimit(clock);
      // The limit is a guess, so a twentieth of the time goes to trying larger requests again.
      limit.lower(sizeBytes, 20 * tookMillis);
      this.#tenantLimits.set(tenant, limit);
      return await this.#deliver(outgoing, sending);
    }
    // If a small request was held up too, size was not the cause.
    if (outgoing.samples <= fewSamples && tookMillis >= stuckMillis)
      this.#tenantLimits.delete(tenant);
    const { rejected } = delivery;
    if (rejected === undefined || rejected.scope === "all" || rejected.counts !== undefined)
      return await this.#finish(outgoing, delivery, sending);
    if (rejected.scope === "size") return await this.#shrink(outgoing, rejected, sending);
    const { points } = outgoing;
    const mayGain = delivery.protocol === "1.0" && rejected.keepsRest !== true;
    if (outgoing.samples > 1 && sending.mayTryVersion2 && mayGain) {
      const second = await this.#sender.sendVersion2(outgoing, sending.signal);
      if (second !== undefined) return await this.#finish(outgoing, second, sending);
      sending.mayTryVersion2 = false;
    }
    // Old samples are not worth a search, which would delay fresh ones.
    if (request.isOld === true) return this.#count(outgoing, sending, outgoing.samples, rejected);
    if (sending.wasUnderWay && (await this.#wasStored(outgoing, rejected, sending))) return;
    const metadata = metadataOf(plainBody(request));
    if (metadata.length > 0 && points.length > 0)
      await this.#deliver(outgoing.with(metadata), sending);
    const kinds = byKind(points);
    if (kinds.length < 2) return await this.#search(outgoing, rejected, sending);
    for (const part of kinds) await this.#deliver(outgoing.with(encodePoints(part)), sending);
  }

  /**
   * Finds out whether a rejected request was stored when the previous leader sent it, and if so
   * counts it. Prometheus accepts the newest sample of a series again, but none before it. The
   * parts of a request that is too large go in order, so testing the last such sample is enough.
   */
  async #wasStored(outgoing: Outgoing, rejected: Rejected, sending: Sending): Promise<boolean> {
    const samples = outgoing.points.filter(isSample);
    const newest = new Map(samples.map((point) => [point.key, point]));
    const earlier = samples.findLast((point) => newest.get(point.key) !== point);
    const oldest = samples.find(({ key }) => key === earlier?.key);
    if (oldest === undefined || !isRepetition(rejected.cause)) return false;
    const probe = await this.#sender.send(outgoing.with(encodePoints([oldest])), sending, true);
    if (probe.rejected === undefined) return false;
    this.#count(outgoing, sending, samples.length - newest.size, {
      ...rejected,
      counts: undefined,
    });
    await this.#deliver(outgoing.with(encodePoints([...newest.values()])), sending);
    return true;
  }

  /** Counts a request that needs no search, and sends what its protocol could not carry. */
  async #finish(outgoing: Outgoing, delivery: Delivery, sending: Sending): Promise<void> {
    const { protocol, rejected } = delivery;
    if (delivery.isCopy === true) {
      const copies = new Map([["duplicate", outgoing.samples] as const]);
      for (const each of [sending.tally, this.#total]) each.add(outgoing.samples, copies, true);
      return;
    }
    this.#count(outgoing, sending, outgoing.samples, rejected);
    if (protocol === "1.0") {
      if (rejected === undefined && outgoing.extras.hasCustomBuckets === true)
        this.#warnOfCustomBuckets();
    } else if (outgoing.version2.rest.length > 0 && this.#receiver.protocol !== "2.0")
      await this.#sender.sendRest(outgoing, sending.signal);
  }

  /**
   * Splits a request and sends the parts. @returns False, with nothing sent, if it cannot be split.
   */
  async #deliverInParts(outgoing: Outgoing, count: number, sending: Sending): Promise<boolean> {
    const parts = splitRequest(plainBody(outgoing.request), count);
    if (parts.length < 2) return false;
    for (const body of parts) await this.#deliver(outgoing.with(body), sending);
    return true;
  }

  /** Resends in halves a request that the receiver rejected as too large. */
  async #shrink(outgoing: Outgoing, rejected: Rejected, sending: Sending): Promise<void> {
    const sizeBytes = plainSizeOf(outgoing.request);
    if (sending.smallRejections < smallRejectionsMax) {
      this.#sizeLimit.lower(sizeBytes);
      if (await this.#deliverInParts(outgoing, 2, sending)) return;
    }
    if (sizeBytes < smallBytes) sending.smallRejections += 1;
    this.#sizeLimit.forget();
    this.#count(outgoing, sending, outgoing.samples, rejected);
  }

  /** Delivers the valid samples of a rejected request by splitting it. */
  async #search(outgoing: Outgoing, rejection: Rejected, sending: Sending): Promise<void> {
    const { clock } = this.#dependencies;
    const { points, samples } = outgoing;
    const isPaused = (): boolean => clock.monotonicMillis() < this.#searchAgainMillis;
    const keys = new Set(points.map(({ key }) => key));
    const isRepeatedRound = outgoing.isRepeated && sending.isPassThrough && keys.size === samples;
    const saved = await searchRejected(points, rejection, {
      send: async (part) => {
        if (rejection.keepsRest === true && !this.#countingRequests.take(clock.monotonicMillis()))
          return { ...rejection, scope: "all" };
        const each = outgoing.with(encodePoints(part));
        const { rejected } = await this.#sender.send(each, sending, true);
        // The search counts whole parts.
        return rejected && { ...rejected, counts: undefined };
      },
      isRepeated: outgoing.isRepeated,
      count: (count, rejected) => this.#count(outgoing, sending, count, rejected),
      maySplit: ({ cause, scope }, failures) => {
        if (scope === "histograms" && points.some(isHistogram)) return false;
        // The last split is left out: the search tries single samples instead.
        if (cause === "other") return !isPaused() && failures < splitsPerSearch - 1;
        // A request with one sample per series is usually entirely older or entirely newer than
        // another request.
        if (isRepeatedRound && cause === "out-of-order") return false;
        if (failures < splitsPerSearch - 1) return true;
        if (!outgoing.isRepeated) return false;
        return !sending.isPassThrough || this.#repeatSplits.take(clock.monotonicMillis());
      },
    });
    if (saved === 0 && samples > 1 && rejection.cause === "other" && !isPaused())
      this.#searchAgainMillis = clock.monotonicMillis() + searchPauseMillis;
  }

  #count(
    { isRepeated }: Outgoing,
    sending: Sending,
    samples: number,
    rejected: Rejected | undefined,
  ): void {
    const causes = rejected === undefined ? new Map() : rejectedSamples(rejected, samples);
    for (const each of [sending.tally, this.#total]) each.add(samples, causes, isRepeated);
    if (rejected !== undefined) this.#warn(rejected, isRepeated);
    else if (samples > 0) {
      sending.smallRejections = 0;
      this.#searchAgainMillis = -Infinity;
    }
  }

  #warnOfCustomBuckets(): void {
    const { clock, logger } = this.#dependencies;
    const nowMillis = clock.monotonicMillis();
    if (nowMillis >= this.#customBucketsMillis)
      logger.warn(customBucketsWarning, { url: shownName(this.#receiver) });
    this.#customBucketsMillis = nowMillis + warningMillis;
  }

  #warn({ cause, reason }: Rejected, isRepeated: boolean): void {
    const { clock, logger } = this.#dependencies;
    // Out-of-order rejections are expected after a change of leader, and are taken for copies.
    if (isRepeated && cause === "out-of-order") return;
    if (!this.#warnings.take(clock.monotonicMillis())) return;
    logger.warn("The receiver rejects samples, which are dropped", {
      url: this.status.url,
      reason,
    });
  }
}

/**
 * Separates the series with native histograms from the others, since a receiver may lack only
 * those.
 */
function byKind(points: readonly Point[]): readonly (readonly Point[])[] {
  const keys = new Set(points.filter(isHistogram).map(({ key }) => key));
  const parts = [false, true].map((has) => points.filter(({ key }) => keys.has(key) === has));
  return parts.filter((part) => part.some(isSample)).length < 2 ? [points] : parts;
}

function isHistogram({ tag }: Point): boolean {
  return tag === histogramsTag;
}

const customBucketsWarning =
  "Histograms with custom buckets go to a receiver by remote write 1.0, and it may discard or misread them without an error. Upgrade it, or send classic histograms";
/** How long the status keeps a warning after its last occasion. */
const warningMillis = 600_000;

const searchPauseMillis = 60_000;
/**
 * Splitting stops once this many tiny requests were rejected as too large, since the receiver then
 * seems to accept no size at all.
 */
const smallRejectionsMax = 8;
const smallBytes = 1024;

/** A rate limit that allows `count` events in each period. */
class Allowance {
  readonly #count: number;
  readonly #periodMillis: number;
  #left = 0;
  #renewMillis = -Infinity;

  constructor(count: number, periodMillis: number) {
    this.#count = count;
    this.#periodMillis = periodMillis;
  }

  take(nowMillis: number): boolean {
    if (nowMillis >= this.#renewMillis) {
      this.#left = this.#count;
      this.#renewMillis = nowMillis + this.#periodMillis;
    }
    this.#left -= 1;
    return this.#left >= 0;
  }
}

/** Counts samples as accepted, repeated or rejected. */
class Tally {
  #accepted = 0;
  #repeated = 0;
  readonly #rejected: Record<RefusalCause, number> = {
    duplicate: 0,
    "out-of-order": 0,
    "out-of-bounds": 0,
    "too-old": 0,
    limit: 0,
    "queue-full": 0,
    other: 0,
  };

  add(samples: number, rejected: ReadonlyMap<RefusalCause, number>, isRepeated: boolean): void {
    this.#accepted += samples;
    for (const [cause, count] of rejected) {
      this.#accepted -= count;
      if (isRepeated && isRepetition(cause)) this.#repeated += count;
      else this.#rejected[cause] += count;
    }
  }

  result(): SendResult {
    return { accepted: this.#accepted, repeated: this.#repeated, refused: { ...this.#rejected } };
  }
}
