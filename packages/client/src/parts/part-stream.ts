import { type FollowRequestInit, type FollowResponse, services } from "@quorate/api";
import { deferred, sleep, type Timer } from "@quorate/platform";
import { type BidiCall, CallError } from "../channel.ts";
import { classifyError } from "../classify-error.ts";
import { RoundBackoff } from "../round-backoff.ts";
import { statusCode } from "../status-code.ts";
import type { Transport } from "../transport.ts";

/** What a {@link PartStream} calls. */
export interface PartStreamListener {
  /** A stream has opened. @returns Its first request. */
  onOpen(): FollowRequestInit;
  onResponse(response: FollowResponse): void;
  /** Whether the member owes a response. */
  isWaiting(): boolean;
  onError(error: unknown): void;
}

const { follow } = services.catalog;
const reconnectBounds = { firstMillis: 25, lastMillis: 2_000 } as const;
/** How often the wait for a response is doubled: a member may first have to read a large catalog. */
const maxDoublings = 3;
const silence = "The member does not respond";

/** Keeps one stream of `Catalog.Follow` open, at any member. @internal */
export class PartStream {
  readonly #transport: Transport;
  readonly #listener: PartStreamListener;
  #open: { readonly call: BidiCall; readonly giveUp: (why: string) => void } | undefined;
  #patience: Timer | undefined;
  /** When the last wait for a response began. */
  #waitingMillis = 0;
  /** Streams in a row that were given up before they had caught up. Each such stream has to begin anew. */
  #silentStreams = 0;

  constructor(transport: Transport, listener: PartStreamListener) {
    [this.#transport, this.#listener] = [transport, listener];
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** Sends a request if a stream is open. A new stream begins with all that is wanted then. */
  write(request: FollowRequestInit): void {
    this.#open?.call.write(follow.encodeRequest(request));
    this.#awaitResponse();
  }

  /** Runs until the signal aborts. @returns False if the store does not serve parts. */
  async run(signal: AbortSignal): Promise<boolean> {
    const { runtime, endpoints, clusterChoice } = this.#transport;
    const backoff = new RoundBackoff(reconnectBounds, runtime.random);
    clusterChoice.listen(() => this.#open?.giveUp("The store has to be checked again"), signal);
    signal.addEventListener("abort", () => this.#open?.giveUp("closed"));
    while (!signal.aborted) {
      const beganMillis = runtime.clock.monotonicMillis();
      try {
        if (!(await this.#runStream(signal))) return false;
      } catch (error) {
        if (!signal.aborted) this.#listener.onError(error);
      }
      if (runtime.clock.monotonicMillis() - beganMillis > reconnectBounds.lastMillis)
        backoff.reset();
      const pauseMillis = backoff.next(endpoints.size);
      if (pauseMillis > 0) await sleep(runtime.timers, pauseMillis, signal);
    }
    return true;
  }

  /** @returns False if the method is unknown. @throws Why the stream has ended. */
  async #runStream(signal: AbortSignal): Promise<boolean> {
    const transport = this.#transport;
    const open = await transport.prepareStream(follow.path, { signal });
    if (signal.aborted) return true;
    const { endpoint, token } = open;
    // With this header, a member that has lost its leader ends the stream.
    open.headers.set("hasleader", "true");
    const ended = deferred<CallError | undefined>();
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
      this.#listener.onResponse(response);
      if (!this.#listener.isWaiting()) this.#silentStreams = 0;
      // A member that is cut off from the quorum has no changes to send either.
      this.#stopWaiting();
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
    const own = { call, giveUp };
    this.#open = own;
    transport.track(call);
    this.write(this.#listener.onOpen());
    const end = await ended.promise;
    transport.untrack(call);
    this.#open = undefined;
    this.#stopWaiting();
    const { grpcCode = statusCode.unavailable, details = "The server has ended it" } = end ?? {};
    if (grpcCode === statusCode.unimplemented) return false;
    // One silent stream is usual in an election, and must not make a whole fleet open new connections.
    const isSuspect = this.#silentStreams >= Math.min(2, transport.endpoints.size);
    if (details === silence && isSuspect) endpoint.noteSilence(this.#waitingMillis);
    const failure = { grpcCode, details, method: follow.path, endpoint: endpoint.name };
    const { error, retry } = classifyError({ ...failure, safety: "read" });
    if (retry === "refresh-token" && transport.refuseToken(token)) return true;
    if (retry !== "no" && !signal.aborted) transport.endpoints.fail(endpoint);
    throw error;
  }

  #awaitResponse(): void {
    if (this.#patience !== undefined || !this.#open || !this.#listener.isWaiting()) return;
    const { responseTimes, options, endpoints, runtime } = this.#transport;
    const rounds = Math.min(Math.floor(this.#silentStreams / endpoints.size), maxDoublings);
    const millis = responseTimes.patienceMillis(options.readAttemptMillis) * 2 ** rounds;
    this.#waitingMillis = runtime.clock.monotonicMillis();
    this.#patience = runtime.timers.setTimer(Math.ceil(millis), () => {
      // If this process has stood still, the response may be waiting to be read.
      this.#patience = runtime.timers.setImmediate(() => {
        this.#silentStreams += 1;
        this.#open?.giveUp(silence);
      });
    });
  }

  #stopWaiting(): void {
    this.#patience?.cancel();
    this.#patience = undefined;
  }
}
