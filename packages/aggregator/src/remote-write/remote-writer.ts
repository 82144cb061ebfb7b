import { onAbort, redactUrl } from "@quorate/platform";
import { type Flush, passThroughWindow } from "../model/flush.ts";
import {
  compressedBody,
  decodeQueued,
  plainBody,
  plainSizeOf,
  type QueuedRequest,
  samplesOf,
} from "../model/queued-request.ts";
import { checkReceiver, isMeantFor, type Receiver, receiverName, shownName } from "./receiver.ts";
import { searchRejected, splitsPerSearch } from "./rejection-search.ts";
import { encodePoints, isSample, metadataOf, type Point, pointsOf } from "./request-points.ts";
import {
  type Outgoing,
  type ReceiverHealth,
  RequestSender,
  type RequestSenderDependencies,
} from "./request-sender.ts";
import { SizeLimit, splitRequest } from "./request-size.ts";
import { isRepetition, type RefusalCause, type Rejected } from "./response.ts";
import { withTenantLabel } from "./tenant-label.ts";
import { histogramsTag } from "../model/write-request.ts";
import { toVersion2 } from "./write-request-2.ts";

export type RemoteWriterDependencies = RequestSenderDependencies;

/** The numbers of samples that a receiver accepted and rejected. */
export interface SendResult {
  readonly accepted: number;
  /**
   * Samples that a new leader resent, and that were rejected as duplicates or out of order. They are no
   * loss.
   */
  readonly repeated: number;
  /** All other samples that the receiver rejected for good, by cause. */
  readonly refused: Readonly<Record<RefusalCause, number>>;
}

/** The totals of a {@link RemoteWriter} since its start, and the health of its receiver. */
export interface RemoteWriterStatus extends SendResult, ReceiverHealth {
  /** The receiver's URL without credentials, followed by its name if it has one. */
  readonly url: string;
}

/** The state of one call of {@link RemoteWriter.send}. */
interface Sending {
  readonly signal: AbortSignal;
  readonly isPassThrough: boolean;
  readonly isRepeated: boolean;
  readonly tally: Tally;
  /** False once an attempt with remote write 2.0 has failed; it is not tried again for this flush. */
  mayTryVersion2: boolean;
  /** The number of tiny requests rejected as too large since a request was last accepted. */
  smallRejections: number;
}

/**
 * Sends flushes to one receiver, skipping the requests that are meant for other receivers.
 *
 * Prometheus stores nothing of a request if it rejects one sample. After a change of leader, it rejects
 * the samples that the previous leader had sent. So a rejected request is resent as remote write 2.0, of
 * which the receiver stores the valid samples. If the receiver does not support 2.0, the request is
 * resent in parts; see `rejection-search.ts`. A request that is too large is split until it fits; see
 * `request-size.ts`.
 */
export class RemoteWriter {
  readonly #receiver: Receiver;
  readonly #dependencies: RemoteWriterDependencies;
  readonly #sender: RequestSender;
  readonly #total = new Tally();
  readonly #sizeLimit: SizeLimit;
  /**
   * Until this monotonic time, requests rejected for an unknown cause are not split; only single samples
   * are tried. Such a cause, like a series limit, may last. A search that delivered nothing begins the
   * pause, and any accepted sample ends it.
   */
  #searchAgainMillis = -Infinity;
  /**
   * Limits how often rejected requests are split while a new leader resends pass-through samples: 2,500
   * splits in ten minutes, enough for 17,000 rejections.
   */
  readonly #repeatSplits = new Allowance(2_500, 600_000);
  readonly #warnings = new Allowance(1, 60_000);
  /** The only tenant sent so far; undefined before the first request, and null once there were two. */
  #onlyTenant: string | null | undefined;

  /** @throws Error if the settings cannot be right. */
  constructor(receiver: Receiver, dependencies: RemoteWriterDependencies) {
    checkReceiver(receiver);
    this.#receiver = receiver;
    this.#dependencies = dependencies;
    this.#sizeLimit = new SizeLimit(dependencies.clock);
    // Only tenants that this receiver gets in the header can be blocked by another tenant's failures.
    const tenants = (): readonly string[] =>
      [...(dependencies.tenants?.() ?? [])].filter(
        (tenant) =>
          receiver.tenantLabel === undefined && receiver.tenants?.includes(tenant) !== false,
      );
    this.#sender = new RequestSender(receiver, { ...dependencies, tenants });
  }

  /** The key under which this receiver's progress is recorded. It may hold secrets, so do not log it. */
  get name(): string {
    return receiverName(this.#receiver);
  }

  get status(): RemoteWriterStatus {
    return { ...this.#total.result(), url: shownName(this.#receiver), ...this.#sender.health };
  }

  /**
   * Sends a flush, and retries until every sample was either accepted or rejected for good.
   *
   * @param options - `isRepeated`: a previous leader may have sent part of the flush already.
   * @throws The signal's reason when it aborts. Any part of the flush may have arrived by then.
   */
  async send(
    flush: Flush,
    signal: AbortSignal,
    { isRepeated = false }: { readonly isRepeated?: boolean } = {},
  ): Promise<SendResult> {
    signal.throwIfAborted();
    const { parallelRequests = 4 } = this.#receiver;
    const isPassThrough = flush.windowMillis === passThroughWindow;
    const pending = flush.requests
      .map(decodeQueued)
      .filter(({ destination }) => isMeantFor(this.#receiver, destination, isPassThrough))
      .reverse();
    const stop = new AbortController();
    const stopWaiting = onAbort(signal, () => stop.abort(signal.reason));
    const tally = new Tally();
    const sending = {
      signal: stop.signal,
      isPassThrough,
      isRepeated,
      tally,
      mayTryVersion2: true,
      smallRejections: 0,
    };
    const work = async (): Promise<void> => {
      for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
        await this.#deliver(this.#addressed(next), sending);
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

  /** Closes the connections to the receiver. */
  close(): void {
    this.#sender.close();
  }

  /**
   * Moves the request's tenant into a label if the receiver has a tenant label. Otherwise, warns of
   * mixing.
   */
  #addressed(request: QueuedRequest): QueuedRequest {
    const { destination } = request;
    const { tenantLabel, url } = this.#receiver;
    if (tenantLabel !== undefined) {
      const body = withTenantLabel(plainBody(request), tenantLabel, destination.tenant);
      return { ...request, destination: { ...destination, tenant: "" }, isCompressed: false, body };
    }
    if (this.#onlyTenant === undefined) this.#onlyTenant = destination.tenant;
    else if (this.#onlyTenant !== null && this.#onlyTenant !== destination.tenant) {
      this.#onlyTenant = null;
      this.#dependencies.logger.warn(
        "A receiver gets several tenants. If it ignores X-Scope-OrgID, as Prometheus does, it mixes their series: give it a tenant label",
        { url: redactUrl(url) },
      );
    }
    return request;
  }

  async #deliver(request: QueuedRequest, sending: Sending): Promise<void> {
    const { destination } = request;
    const { signal } = sending;
    const parts = this.#sizeLimit.partsFor(plainSizeOf(request));
    if (parts > 1 && (await this.#deliverInParts(request, parts, sending))) return;
    const isAhead = (point: Point): boolean =>
      point.timeMillis > this.#dependencies.clock.wallMillis() + aheadMillis;
    const isInFuture = (): boolean =>
      sending.isPassThrough && pointsOf(plainBody(request)).some(isAhead);
    const rejected = await this.#sender.send({ ...outgoing(request, sending), isInFuture }, signal);
    if (rejected === undefined || rejected.scope === "tenant") {
      return this.#count(sending, samplesOf(request), rejected);
    }
    if (rejected.scope === "size") return await this.#shrink(request, rejected, sending);
    const body = plainBody(request);
    const points = pointsOf(body);
    const metadata = metadataOf(body);
    if (metadata.length > 0 && points.length > 0)
      await this.#deliver({ destination, body: metadata }, sending);
    const isLeftOut = rejected.scope === "future" ? isAhead : isHistogram;
    const others =
      rejected.scope === undefined ? points : points.filter((each) => !isLeftOut(each));
    if (others.length === points.length)
      return await this.#rescue(request, points, rejected, sending);
    this.#count(sending, points.filter(isSample).length - others.filter(isSample).length, rejected);
    if (others.length > 0)
      await this.#deliver({ destination, body: encodePoints(others) }, sending);
  }

  /** Splits a request and sends the parts. @returns False, with nothing sent, if it cannot be split. */
  async #deliverInParts(request: QueuedRequest, count: number, sending: Sending): Promise<boolean> {
    const { destination } = request;
    const parts = splitRequest(plainBody(request), count);
    if (parts.length < 2) return false;
    for (const body of parts) await this.#deliver({ destination, body }, sending);
    return true;
  }

  /** Resends in halves a request that the receiver rejected as too large. */
  async #shrink(request: QueuedRequest, rejected: Rejected, sending: Sending): Promise<void> {
    const sizeBytes = plainSizeOf(request);
    if (sending.smallRejections < smallRejectionsMax) {
      this.#sizeLimit.lower(sizeBytes);
      if (await this.#deliverInParts(request, 2, sending)) return;
    }
    if (sizeBytes < smallBytes) sending.smallRejections += 1;
    this.#sizeLimit.forget();
    this.#count(sending, samplesOf(request), rejected);
  }

  /** Delivers the valid samples of a rejected request: by remote write 2.0, or else by splitting it. */
  async #rescue(
    { destination }: QueuedRequest,
    points: readonly Point[],
    rejection: Rejected,
    sending: Sending,
  ): Promise<void> {
    const { signal } = sending;
    const { clock } = this.#dependencies;
    const samples = points.filter(isSample).length;
    if (samples > 1 && sending.mayTryVersion2) {
      const body = toVersion2(encodePoints(points));
      const causes = await this.#sender.sendVersion2(
        outgoing({ destination, body }, sending),
        samples,
        signal,
      );
      if (causes !== undefined) {
        this.#add(sending, samples, causes);
        if (causes.size > 0) this.#warn(rejection, sending);
        return;
      }
      sending.mayTryVersion2 = false;
    }
    const isPaused = (): boolean => clock.monotonicMillis() < this.#searchAgainMillis;
    const saved = await searchRejected(points, rejection, {
      send: (part) =>
        this.#sender.send(
          outgoing({ destination, body: encodePoints(part) }, sending),
          signal,
          true,
        ),
      isRepeated: sending.isRepeated,
      count: (count, rejected) => this.#count(sending, count, rejected),
      maySplit: ({ cause }, failures) => {
        const nowMillis = clock.monotonicMillis();
        // For an unknown cause, allow one split less: the search tries single samples instead.
        if (cause === "other") return !isPaused() && failures < splitsPerSearch - 1;
        if (failures < splitsPerSearch) return true;
        return sending.isRepeated && (!sending.isPassThrough || this.#repeatSplits.take(nowMillis));
      },
    });
    if (saved === 0 && samples > 1 && rejection.cause === "other" && !isPaused())
      this.#searchAgainMillis = clock.monotonicMillis() + searchPauseMillis;
  }

  #count(sending: Sending, samples: number, rejected: Rejected | undefined): void {
    const causes = new Map(rejected === undefined ? [] : [[rejected.cause, samples]]);
    this.#add(sending, samples, causes);
    if (rejected !== undefined) this.#warn(rejected, sending);
    else if (samples > 0) {
      sending.smallRejections = 0;
      this.#searchAgainMillis = -Infinity;
    }
  }

  #add(sending: Sending, samples: number, causes: ReadonlyMap<RefusalCause, number>): void {
    for (const each of [sending.tally, this.#total]) each.add(samples, causes, sending.isRepeated);
  }

  #warn({ cause, reason }: Rejected, { isRepeated }: Sending): void {
    const { clock, logger } = this.#dependencies;
    // Out-of-order rejections are expected after a change of leader, and lose nothing.
    if (isRepeated && cause === "out-of-order") return;
    if (!this.#warnings.take(clock.monotonicMillis())) return;
    logger.warn("The receiver rejects samples, which are dropped", {
      url: this.status.url,
      reason,
    });
  }
}

function outgoing(request: QueuedRequest, { isRepeated }: Sending): Outgoing {
  return { tenant: request.destination.tenant, body: compressedBody(request), isRepeated };
}

function isHistogram({ tag }: Point): boolean {
  return tag === histogramsTag;
}

/** A pass-through sample rejected as too new is retried, unless it is this far ahead of our own clock. */
const aheadMillis = 60_000;

const searchPauseMillis = 60_000;
/**
 * Splitting stops once this many tiny requests were rejected as too large, since the receiver then seems
 * to accept no size at all.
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
