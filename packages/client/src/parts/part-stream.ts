/**
 * Keeps one stream of `Catalog.Follow` open, at any member.
 *
 * If a stream's probes are not confirmed, its member may be frozen or partitioned. But the whole
 * store may also be slow or leaderless, and then a new stream would only add load. So the stream
 * stays open while one read looks for a quorum through the other members, and moves only when that
 * read succeeds.
 */
import { type FollowRequestInit, type FollowResponse, services } from "@quorate/api";
import { type Timer } from "@quorate/platform";
import { type BidiCall, CallError } from "../endpoints/channel.ts";
import { classifyError } from "../calls/classify-error.ts";
import type { Endpoint } from "../endpoints/endpoint.ts";
import { EtcdError } from "../errors.ts";
import { statusCode } from "../calls/status-code.ts";
import type { Transport } from "../calls/transport.ts";

/** What a {@link PartStream} calls. */
export interface PartStreamListener {
  /** A stream has opened, and waits for its first request. */
  onOpen(): void;
  onResponse(response: FollowResponse): void;
  /** Whether the member owes a response. */
  isWaiting(): boolean;
  /** The longest usual wait for that response. */
  maxPatienceMillis(): number;
  /** No member has confirmed a read in time, so this member's stale rows are the best available. */
  onStale(): void;
  onError(error: unknown): void;
}

interface OpenPartStream {
  readonly call: BidiCall;
  readonly endpoint: Endpoint;
  readonly giveUp: (why: string) => void;
  /**
   * Whether the stream's last probe was confirmed. Only then does a change prove that the member
   * has a quorum.
   */
  isConfirmed: boolean;
  /** Whether it was given up because its member is silent. */
  isLeft?: boolean;
}

const { follow } = services.catalog;
/**
 * How often the wait for a response is doubled: a member may first have to read a large catalog.
 */
const maxDoublings = 3;
/** How long the other members have to confirm a read before stale rows are used. */
const staleMillis = 1_000;
/** The deadline of that read. Within it, the wait for each response doubles. */
const searchMillis = 30_000;

/** The stream of one follower. @internal */
export class PartStream {
  /** When a member last sent anything, on the monotonic clock. */
  heardMillis: number = -Infinity;
  /** Whether the open stream is the best available, although no quorum confirms it. */
  isStale = false;
  readonly #transport: Transport;
  readonly #listener: PartStreamListener;
  /** A key that the client may read. */
  readonly #key: Uint8Array;
  #open: OpenPartStream | undefined;
  #patience: Timer | undefined;
  /** When the current wait for a response began. */
  #waitingMillis = 0;
  /** Aborts the search for a better member; undefined while no search runs. */
  #search: AbortController | undefined;
  /** The number of streams that were abandoned since a response last arrived in the usual time. */
  #moves = 0;
  /** Whether a search was in vain, and no response has been prompt since. */
  #isLate = false;

  constructor(transport: Transport, key: Uint8Array, listener: PartStreamListener) {
    this.#transport = transport;
    this.#key = key;
    this.#listener = listener;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /**
   * Sends a request if a stream is open. Otherwise it is dropped: a new stream requests all wanted
   * parts anyway.
   */
  write(request: FollowRequestInit): void {
    this.#open?.call.write(follow.encodeRequest(request));
    this.#awaitResponse();
  }

  /** Runs until the signal aborts. @returns False if the store does not serve parts. */
  async run(signal: AbortSignal): Promise<boolean> {
    const { budget, clusterChoice } = this.#transport;
    clusterChoice.listen(() => this.#open?.giveUp("The store has to be checked again"), signal);
    signal.addEventListener("abort", () => this.#open?.giveUp("closed"));
    let isServed = true;
    budget.probers += 1;
    while (!signal.aborted) {
      try {
        if (!(isServed = await this.#runStream(signal))) break;
      } catch (error) {
        if (!signal.aborted) this.#listener.onError(error);
      }
      await budget.spendOnRetry(Infinity, { signal, isUrgent: true });
    }
    budget.probers -= 1;
    return isServed;
  }

  /** @returns False if the method is unknown. @throws Why the stream has ended. */
  async #runStream(signal: AbortSignal): Promise<boolean> {
    const transport = this.#transport;
    const open = await transport.prepareStream(follow.path, { signal });
    if (signal.aborted) return true;
    const { endpoint, token } = open;
    const ended = Promise.withResolvers<CallError | undefined>();
    const giveUp = (why: string): void => {
      if (this.#open === own) this.#open = undefined;
      ended.resolve(new CallError(statusCode.unavailable, why));
      call.cancel();
    };
    const onMessage = (bytes: Uint8Array): void => {
      if (this.#open !== own) return;
      const response = follow.decodeResponse(bytes);
      endpoint.noteHeard();
      if (!transport.clusterChoice.accepts(response.header, endpoint))
        return giveUp("The response is of another cluster");
      transport.store.note(response.header);
      this.heardMillis = transport.runtime.clock.monotonicMillis();
      if (this.#search === undefined)
        transport.budget.noteResponse(this.#waitingMillis, this.heardMillis);
      if (response.probe > 0) transport.budget.noteSuccess(own.isConfirmed ? "call" : "stream");
      own.isConfirmed = response.probe > 0 || (own.isConfirmed && response.failedProbe === 0);
      if (own.isConfirmed) this.#noteProgress(own);
      this.#listener.onResponse(response);
      this.#awaitResponse();
    };
    const call = endpoint.channel.bidiStream(follow.path, open, {
      onMessage: (bytes) => {
        try {
          onMessage(bytes);
        } catch (error) {
          giveUp(String(error));
        }
      },
      onEnd: ended.resolve,
    });
    const own: OpenPartStream = { call, endpoint, giveUp, isConfirmed: false };
    this.#open = own;
    transport.track(call);
    this.#listener.onOpen();
    const end = await ended.promise;
    transport.untrack(call);
    this.#open = undefined;
    this.#stopWaiting();
    const { grpcCode = statusCode.unavailable, details = "The server has ended it" } = end ?? {};
    if (grpcCode === statusCode.unimplemented) return false;
    const failure = { grpcCode, details, method: follow.path, endpoint: endpoint.name };
    const { error, retry } = classifyError({ ...failure, safety: "read" });
    if (retry === "refresh-token" && transport.refuseToken(token)) return true;
    // A member that was left for its silence is already marked as failed.
    if (retry !== "no" && !own.isLeft && !signal.aborted) transport.endpoints.fail(endpoint);
    throw error;
  }

  #noteProgress({ endpoint }: OpenPartStream): void {
    const { endpoints, options } = this.#transport;
    const tookMillis = this.heardMillis - this.#waitingMillis;
    if (this.#search !== undefined) endpoints.prefer(endpoint);
    else if (tookMillis < options.readAttemptMillis) this.#moves = 0;
    // No other member was faster. A search for every probe would double the load of slow members.
    if (this.#search !== undefined) this.#isLate = true;
    else if (tookMillis < this.#usualMillis() / 2) this.#isLate = false;
    this.#stopWaiting();
  }

  /** How long a response may take while all is well. */
  #usualMillis(): number {
    const { responseTimes, options } = this.#transport;
    return responseTimes.patienceMillis(
      Math.min(options.readAttemptMillis, this.#listener.maxPatienceMillis()),
    );
  }

  #awaitResponse(): void {
    const open = this.#open;
    if (this.#patience !== undefined || open === undefined || !this.#listener.isWaiting()) return;
    const { runtime } = this.#transport;
    const doublings = Math.min(this.#moves || Number(this.#isLate), maxDoublings);
    const millis = Math.ceil(this.#usualMillis() * 2 ** doublings);
    this.#waitingMillis = runtime.clock.monotonicMillis();
    this.#patience = runtime.timers.setTimer(millis, () => {
      // If this process has stalled, the response may be waiting to be read.
      this.#patience = runtime.timers.setImmediate(() => void this.#lookElsewhere(open));
    });
  }

  /** Abandons the stream as soon as any member confirms a read. */
  async #lookElsewhere(open: OpenPartStream): Promise<void> {
    const transport = this.#transport;
    this.#search = new AbortController();
    const signal = AbortSignal.any([this.#search.signal, transport.closedSignal]);
    this.#patience = transport.runtime.timers.setTimer(staleMillis, () => {
      this.isStale = true;
      this.#listener.onStale();
    });
    // With several endpoints, a whole fleet must not open new connections because of one slow
    // member.
    if (transport.endpoints.size === 1) open.endpoint.noteSilence(this.#waitingMillis);
    transport.endpoints.fail(open.endpoint);
    const request = { key: this.#key, countOnly: true };
    const options = { requireLeader: true, isUrgent: true, deadlineMillis: searchMillis, signal };
    do {
      const isFound = await transport.unary(services.kv.range, request, options).then(
        () => true,
        (error: unknown) => !(error instanceof EtcdError && error.isTransient),
      );
      if (!isFound || signal.aborted) continue;
      this.#moves += 1;
      open.isLeft = true;
      return open.giveUp("The member does not respond");
    } while (
      !signal.aborted &&
      (await transport.budget.spendOnRetry(Infinity, { signal, isUrgent: true }))
    );
  }

  #stopWaiting(): void {
    this.#patience?.cancel();
    this.#search?.abort();
    this.#patience = undefined;
    this.#search = undefined;
    this.isStale = false;
  }
}
