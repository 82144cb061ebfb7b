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

/** What a {@link RemoteWriter} needs from outside. */
export type RemoteWriterDependencies = RequestSenderDependencies;

/** What has become of samples. */
export interface SendResult {
  /** Samples that the receiver has accepted. */
  readonly accepted: number;
  /** Samples that a new leader sent again, and for which it has that time or a later one already. */
  readonly repeated: number;
  /** The other samples that it has rejected for good. */
  readonly refused: Readonly<Record<RefusalCause, number>>;
}

/** What a {@link RemoteWriter} has done since it began. */
export interface RemoteWriterStatus extends SendResult, ReceiverHealth {
  /** Without user and password. */
  readonly url: string;
}

/** One call of {@link RemoteWriter.send}. */
interface Sending {
  readonly signal: AbortSignal;
  readonly isPassThrough: boolean;
  readonly isRepeated: boolean;
  readonly tally: Tally;
  /** Whether version 2 is worth a try. */
  knowsVersion2: boolean;
  /** Small requests that were called too large, since one was accepted. */
  smallRejections: number;
}

/**
 * Sends flushes to one receiver: the requests whose destination it has.
 *
 * Prometheus stores nothing of a request if it rejects one sample. After another leader has taken
 * over, that happens to samples that its predecessor had already sent. So a request that is rejected
 * is sent again in version 2 of the protocol, by which the receiver stores the others. If it does not
 * know that version, the rejected samples are searched for; see `rejection-search.ts`. A request that
 * is too large is split until it fits; see `request-size.ts`.
 */
export class RemoteWriter {
  readonly #receiver: Receiver;
  readonly #dependencies: RemoteWriterDependencies;
  readonly #sender: RequestSender;
  readonly #total = new Tally();
  readonly #sizeLimit: SizeLimit;
  /**
   * Causes that are unknown, such as a limit of series, may last. After a search that saved nothing,
   * single samples are tried until one is accepted, or until this time of the monotonic clock.
   */
  #searchAgainMillis = -Infinity;
  /** Splits for originals that another leader may have sent: enough for 17,000 rejected samples. */
  readonly #repeatSplits = new Allowance(2_500, 600_000);
  readonly #warnings = new Allowance(1, 60_000);
  /** The first tenant that was sent; null once there was a second one. */
  #onlyTenant: string | null | undefined;

  /** @throws Error if the settings cannot be right. */
  constructor(receiver: Receiver, dependencies: RemoteWriterDependencies) {
    checkReceiver(receiver);
    this.#receiver = receiver;
    this.#dependencies = dependencies;
    this.#sizeLimit = new SizeLimit(dependencies.clock);
    // Only those can be held up by another one.
    const tenants = (): readonly string[] =>
      [...(dependencies.tenants?.() ?? [])].filter(
        (tenant) =>
          receiver.tenantLabel === undefined && receiver.tenants?.includes(tenant) !== false,
      );
    this.#sender = new RequestSender(receiver, { ...dependencies, tenants });
  }

  /** See {@link receiverName}. Not for showing. */
  get name(): string {
    return receiverName(this.#receiver);
  }

  get status(): RemoteWriterStatus {
    return { ...this.#total.result(), url: shownName(this.#receiver), ...this.#sender.health };
  }

  /**
   * Sends a flush, and tries again until the receiver has taken it.
   *
   * @param options - `isRepeated`: the receiver may have a part of it from another leader.
   * @returns When every sample was either accepted or rejected for good.
   * @throws The reason of the signal when it aborts. Any part may have arrived then.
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
      knowsVersion2: true,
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

  /** Ends the connections. */
  close(): void {
    this.#sender.close();
  }

  /** Moves the tenant into a label, if the receiver has one for it. */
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

  /** @returns False if it cannot be split; nothing was sent then. */
  async #deliverInParts(request: QueuedRequest, count: number, sending: Sending): Promise<boolean> {
    const { destination } = request;
    const parts = splitRequest(plainBody(request), count);
    if (parts.length < 2) return false;
    for (const body of parts) await this.#deliver({ destination, body }, sending);
    return true;
  }

  /** Sends a request that was too large in halves. */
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

  /** Has the receiver store what it does not reject. */
  async #rescue(
    { destination }: QueuedRequest,
    points: readonly Point[],
    rejection: Rejected,
    sending: Sending,
  ): Promise<void> {
    const { signal } = sending;
    const { clock } = this.#dependencies;
    const samples = points.filter(isSample).length;
    if (samples > 1 && sending.knowsVersion2) {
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
      sending.knowsVersion2 = false;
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
        // Single samples are tried in place of the last split.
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
    // Expected after a change of the leader, and no loss.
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

/** A sample that a receiver finds too new is worth waiting for if it is less ahead than this. */
const aheadMillis = 60_000;

const searchPauseMillis = 60_000;
/** A receiver that calls so many single samples of this size too large accepts no size. */
const smallRejectionsMax = 8;
const smallBytes = 1024;

/** Allows something so often in each period. */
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

/** Counts samples by what became of them. */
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
