/**
 * Runs all watchers of a client over one Watch stream and resumes them when it breaks.
 *
 * The server acknowledges watchers in the order in which they were requested, so the first
 * acknowledgement belongs to the first request. From then on the server's id identifies the
 * watcher. When the stream breaks, the hub connects to another endpoint and creates each watcher
 * again from the revision it needs next:
 *
 *   create(from 0) --> created(rev 7)      needs 8
 *   events(8, 9)                           needs 10
 *   progress(12)                           needs 13
 *   -- stream breaks --
 *   create(from 13) --> created(rev 20), events(13 ...)
 *
 * In the meantime the store may have been restored from an older copy. If the first response on a
 * new stream has a lower revision than we have seen, this is either the case, or the member just
 * lags behind. A linearizable read decides which.
 */
import {
  services,
  watchCancelReasons,
  type WatchCreateRequestInit,
  type WatchResponse,
} from "@quorate/api";
import { inBackground, type Timer } from "@quorate/platform";

import { CallError } from "../endpoints/channel.ts";
import {
  ClientClosedError,
  ServerError,
  StoreReplacedError,
  TransportError,
  WatchCanceledError,
  WatchCompactedError,
} from "../errors.ts";
import type { StoreState } from "../identity/known-store.ts";
import { statusCode } from "../calls/status-code.ts";
import type { OpenStream, Transport } from "../calls/transport.ts";
import { classifyError } from "../calls/classify-error.ts";
import { WatchStream } from "./watch-stream.ts";

/** A watcher as the hub sees it. Its methods are never called concurrently. @internal */
export interface WatchSubscriber {
  /** The next revision to receive; 0 means from now on. */
  readonly nextRevision: number;
  /** Whether a server has acknowledged the watcher, on this stream or an earlier one. */
  readonly isCreated: boolean;
  /** The request that creates the watcher at {@link WatchSubscriber.nextRevision}. */
  createRequest(): WatchCreateRequestInit;
  created(revision: number): void;
  /** The events of a response. `response.fragment` says that more of the same response follows. */
  events(response: WatchResponse): void;
  /** All events up to this revision have been delivered. */
  progress(revision: number, isForWholeStream: boolean): void;
  /** The stream broke: discard the fragments of an incomplete response. */
  interrupted(): void;
  /** The watcher has ended; no further calls follow. */
  ended(error: Error): void;
}

interface Registration {
  readonly subscriber: WatchSubscriber;
  id: bigint | undefined;
  isRemoved: boolean;
  /** Whether the watch was retried with a new token after "permission denied". */
  hasNewToken: boolean;
}

/** How often the wait for the first response of a stream is doubled. */
const maxDoublings = 4;
/** How long a stream that is behind may stay silent. */
const stallMillis = 1_500;
/** If a watch is refused this often in a row because of its token, it lacks the permission. */
const maxTokenRefusals = 3;

/**
 * etcd before 3.4.22 and 3.5.6 reports this for an outdated token as well as for a missing
 * permission. If a new token does not help, the permission is missing.
 */
const deniedReason: string = watchCancelReasons["permission-denied"];

const tokenReasons: ReadonlySet<string> = new Set([
  watchCancelReasons["invalid-auth-token"],
  watchCancelReasons["auth-revision-old"],
  watchCancelReasons["user-empty"],
]);

/** @internal */
export class WatchHub {
  readonly #transport: Transport;
  readonly #registrations = new Map<WatchSubscriber, Registration>();
  readonly #parked = new Set<WatchSubscriber>();
  readonly #byId = new Map<bigint, Registration>();
  #awaitingCreated: Registration[] = [];
  #stream: WatchStream | undefined;
  #isRunning = false;
  /** Whether any watch has been accepted. */
  #hasWatched = false;
  #tokenRefusals = 0;
  /** Streams in a row that were dropped for want of a first response. */
  #silentStreams = 0;
  /** Streams that were dropped for being behind, since the last event. */
  #stalledStreams = 0;
  /** Runs while the stream is behind and silent. */
  #stallTimer: Timer | undefined;
  #idle = new AbortController();

  constructor(transport: Transport) {
    this.#transport = transport;
    transport.clusterChoice.listen((isReplaced) => {
      this.#stream?.giveUp("The store has to be checked again");
      const { revision } = transport.store.state;
      for (const subscriber of isReplaced ? this.#dependent() : [])
        subscriber.ended(new StoreReplacedError(revision, subscriber.nextRevision));
    }, transport.closedSignal);
  }

  /** Starts a watcher, or resumes it after {@link WatchHub.park}. */
  add(subscriber: WatchSubscriber): void {
    this.#parked.delete(subscriber);
    const registration = { subscriber, id: undefined, isRemoved: false, hasNewToken: false };
    this.#registrations.set(subscriber, registration);
    if (this.#idle.signal.aborted) this.#idle = new AbortController();
    if (this.#stream?.isClosing === false) this.#create(registration, this.#stream);
    if (!this.#isRunning) {
      this.#isRunning = true;
      inBackground(this.#transport.runtime, () => this.#run());
    }
  }

  /** Stops a watcher. It receives nothing from here on. */
  remove(subscriber: WatchSubscriber): void {
    this.#parked.delete(subscriber);
    this.#unregister(subscriber);
    this.#closeIfIdle();
  }

  /** Stops a watcher that will be added again, so the stream is kept open. */
  park(subscriber: WatchSubscriber): void {
    this.#parked.add(subscriber);
    this.#unregister(subscriber);
  }

  /** Requests the progress of the whole stream. The response goes to every watcher. */
  requestProgress(): void {
    this.#stream?.write({ requestUnion: { case: "progressRequest", value: {} } });
  }

  /**
   * Another member has confirmed changes that the stream lacks. If it stays silent, the watchers
   * move on without waiting for keepalive. Each further stream gets longer, so that a large
   * response on a slow link arrives in the end.
   */
  noteBehind(): void {
    const { responseTimes, endpoints, runtime } = this.#transport;
    const stream = this.#stream;
    if (stream?.hasResponded !== true || endpoints.size < 2) return;
    const millis = responseTimes.patienceMillis(stallMillis) * 2 ** this.#stalledStreams;
    this.#stallTimer ??= runtime.timers.setTimer(Math.ceil(millis), () => {
      this.#stalledStreams += 1;
      stream.giveUp("The watch is behind the store, and silent");
    });
  }

  #cancelStallTimer(): void {
    this.#stallTimer?.cancel();
    this.#stallTimer = undefined;
  }

  async #run(): Promise<void> {
    const { budget, closedSignal } = this.#transport;
    let isFirstTry = true;
    while (this.#registrations.size > 0 && !this.#transport.isClosed) {
      if (!isFirstTry) {
        const ended = AbortSignal.any([this.#idle.signal, closedSignal]);
        await budget.spendOnRetry(Infinity, { signal: ended });
      }
      const error = await this.#runStream();
      // If we closed the stream ourselves, nothing failed: watchers added since need not wait.
      isFirstTry = this.#stream?.isClosing === true;
      this.#dropStream();
      // Once a watch has been accepted, a store that has lost its users counts as unavailable until
      // they are back.
      if (error !== undefined && !(this.#hasWatched && isAwaitingUsers(error))) this.#endAll(error);
    }
    this.#isRunning = false;
    if (this.#transport.isClosed) this.#endAll(new ClientClosedError());
  }

  /** Opens a stream and runs it until it ends. Returns an error if all watchers must end. */
  async #runStream(): Promise<Error | undefined> {
    let open: OpenStream;
    try {
      open = await this.#transport.prepareStream(services.watch.watch.path, {
        signal: this.#idle.signal,
      });
    } catch (error) {
      return isFatal(error) ? error : undefined;
    }
    if (this.#registrations.size === 0) return undefined;
    // With this header, a member that has lost its leader ends the stream, so we try another one.
    open.headers.set("hasleader", "true");
    const known = this.#transport.store.state;
    const stream = new WatchStream(open, known, (response) => this.#onResponse(response, stream));
    this.#stream = stream;
    this.#transport.track(stream.call);
    for (const registration of this.#registrations.values()) this.#create(registration, stream);
    const error = await this.#untilEnd(stream);
    this.#transport.untrack(stream.call);
    return this.#classifyEnd(error, stream);
  }

  /**
   * Waits until a stream ends. A stream without a first response is dropped after the time that a
   * read may take: an idle connection may have died long ago, and keepalive takes much longer to
   * notice. Each further stream gets longer, so that a slow store is heard in the end.
   */
  async #untilEnd(stream: WatchStream): Promise<unknown> {
    const { options, responseTimes, endpoints } = this.#transport;
    const rounds = Math.min(Math.floor(this.#silentStreams / endpoints.size), maxDoublings);
    const millis = Math.ceil(responseTimes.patienceMillis(options.readAttemptMillis) * 2 ** rounds);
    const { clock, timers } = this.#transport.runtime;
    const askedMillis = clock.monotonicMillis();
    const patience = timers.setTimer(millis, () => {
      if (stream.hasResponded) return;
      this.#silentStreams += 1;
      stream.open.endpoint.noteSilence(askedMillis);
      stream.giveUp(`No response to a new watch within ${millis} ms`);
    });
    const error = await stream.ended;
    patience.cancel();
    if (stream.hasResponded) this.#silentStreams = 0;
    return error;
  }

  #classifyEnd(error: unknown, stream: WatchStream): Error | undefined {
    if (stream.isClosing || this.#transport.isClosed) return undefined;
    const { endpoint, token } = stream.open;
    if (stream.isTokenRefused) {
      this.#transport.refuseToken(token);
      return undefined;
    }
    const errorClass = classifyError({
      grpcCode: error instanceof CallError ? error.grpcCode : statusCode.unavailable,
      details: error instanceof CallError ? error.details : "Stream ended by the server",
      method: services.watch.watch.path,
      safety: "read",
      endpoint: endpoint.name,
    });
    if (errorClass.retry === "refresh-token") {
      this.#tokenRefusals += 1;
      const isRefreshed = this.#transport.refuseToken(token);
      return isRefreshed && this.#tokenRefusals <= maxTokenRefusals ? undefined : errorClass.error;
    }
    this.#transport.endpoints.fail(endpoint);
    this.#transport.runtime.logger?.info("Watch stream interrupted", {
      endpoint: endpoint.name,
      error: errorClass.error.message,
    });
    return errorClass.retry === "no" && isFatal(errorClass.error) ? errorClass.error : undefined;
  }

  #create(registration: Registration, stream: WatchStream): void {
    this.#awaitingCreated.push(registration);
    const value = registration.subscriber.createRequest();
    stream.write({ requestUnion: { case: "createRequest", value } });
  }

  #cancelOnServer(id: bigint): void {
    this.#stream?.write({ requestUnion: { case: "cancelRequest", value: { watchId: id } } });
  }

  #onResponse(response: WatchResponse, stream: WatchStream): void {
    if (stream.isTokenRefused) return;
    if (!this.#transport.clusterChoice.accepts(response.header, stream.open.endpoint))
      return stream.giveUp("The response is of another cluster");
    this.#cancelStallTimer();
    if (response.events.length > 0) this.#stalledStreams = 0;
    this.#transport.store.note(response.header);
    if (response.created) {
      this.#hasWatched = true;
      this.#onCreated(response, stream);
      return;
    }
    if (response.watchId === -1n && response.events.length === 0 && !response.canceled) {
      const revision = response.header?.revision ?? 0;
      for (const each of this.#byId.values()) each.subscriber.progress(revision, true);
      return;
    }
    const registration = this.#byId.get(response.watchId);
    if (registration === undefined) return;
    if (response.compactRevision !== 0 || response.canceled) {
      this.#end(registration, endOf(response, registration.subscriber.nextRevision));
      // The server keeps a watcher that ended because of a compaction until it is cancelled.
      if (response.compactRevision !== 0) this.#cancelOnServer(response.watchId);
    } else if (response.events.length > 0) {
      registration.subscriber.events(response);
    } else if (response.header !== undefined && response.header.revision !== 0) {
      registration.subscriber.progress(response.header.revision, false);
    }
  }

  #onCreated(response: WatchResponse, stream: WatchStream): void {
    const registration = this.#awaitingCreated.shift();
    if (registration === undefined) return;
    if (response.canceled || response.compactRevision !== 0) {
      if (registration.isRemoved) return;
      if (this.#isTokenRefusal(response.cancelReason, registration)) {
        if (response.cancelReason === deniedReason) registration.hasNewToken = true;
        else this.#tokenRefusals += 1;
        stream.isTokenRefused = true;
        stream.call.cancel();
        return;
      }
      this.#end(registration, endOf(response, registration.subscriber.nextRevision));
      return;
    }
    this.#tokenRefusals = 0;
    registration.hasNewToken = false;
    this.#compareStore(response, stream);
    if (registration.isRemoved) {
      this.#cancelOnServer(response.watchId);
      return;
    }
    registration.id = response.watchId;
    this.#byId.set(response.watchId, registration);
    registration.subscriber.created(response.header?.revision ?? 0);
  }

  #isTokenRefusal(reason: string, registration: Registration): boolean {
    if (!this.#transport.hasUser) return false;
    if (reason === deniedReason) return !registration.hasNewToken;
    return tokenReasons.has(reason) && this.#tokenRefusals < maxTokenRefusals;
  }

  /** Checks the first response of a stream: is this still the store that the watchers know? */
  #compareStore({ header }: WatchResponse, stream: WatchStream): void {
    const { known } = stream;
    stream.known = undefined;
    if (known !== undefined) this.#transport.budget.noteSuccess("stream");
    if (known === undefined || header === undefined || header.revision >= known.revision) return;
    const dependent = this.#dependent();
    if (dependent.length > 0)
      inBackground(this.#transport.runtime, () => this.#checkStore(stream, known, dependent));
  }

  /** Watchers that start from now on do not depend on the past. */
  #dependent(): readonly WatchSubscriber[] {
    const all = [...this.#registrations.keys(), ...this.#parked];
    return all.filter(({ nextRevision }) => nextRevision > 0);
  }

  async #checkStore(
    stream: WatchStream,
    known: StoreState,
    dependent: readonly WatchSubscriber[],
  ): Promise<void> {
    // A user who may watch a range may also read its first key.
    const key = dependent[0]?.createRequest().key ?? new Uint8Array(0);
    const request = { key, countOnly: true };
    try {
      const options = { requireLeader: true, signal: this.#idle.signal };
      const { header } = await this.#transport.unary(services.kv.range, request, options);
      if (header === undefined || header.revision >= known.revision) return;
      this.#replaceStore(header, known, dependent);
    } catch (error) {
      // Check again on the next stream: a watcher would wait forever in a replaced store.
      const why = error instanceof Error ? error.message : "unknown";
      stream.giveUp(`Cannot tell whether the store was replaced: ${why}`);
    }
  }

  #replaceStore(
    present: StoreState,
    known: StoreState,
    dependent: readonly WatchSubscriber[],
  ): void {
    this.#transport.store.replace(present);
    for (const subscriber of dependent) {
      const { isCreated, nextRevision } = subscriber;
      const isWaiting = nextRevision > present.revision + 1 && nextRevision <= known.revision + 1;
      // A new watcher may start where a read of the present store ended.
      if (!isCreated && !isWaiting) continue;
      subscriber.ended(new StoreReplacedError(present.revision, nextRevision));
    }
  }

  #end(registration: Registration, error: Error): void {
    if (registration.id !== undefined) this.#byId.delete(registration.id);
    registration.isRemoved = true;
    this.#registrations.delete(registration.subscriber);
    registration.subscriber.ended(error);
    this.#closeIfIdle();
  }

  #unregister(subscriber: WatchSubscriber): void {
    const registration = this.#registrations.get(subscriber);
    if (registration === undefined) return;
    this.#registrations.delete(subscriber);
    registration.isRemoved = true;
    if (registration.id === undefined) return;
    this.#byId.delete(registration.id);
    this.#cancelOnServer(registration.id);
  }

  #closeIfIdle(): void {
    if (this.#registrations.size > 0 || this.#parked.size > 0) return;
    if (this.#stream !== undefined) {
      this.#stream.isClosing = true;
      this.#stream.call.cancel();
    }
    this.#idle.abort();
  }

  #endAll(error: Error): void {
    for (const registration of [...this.#registrations.values()]) this.#end(registration, error);
  }

  #dropStream(): void {
    this.#cancelStallTimer();
    this.#stream = undefined;
    this.#byId.clear();
    this.#awaitingCreated = [];
    for (const registration of this.#registrations.values()) {
      registration.id = undefined;
      registration.subscriber.interrupted();
    }
  }
}

function endOf(response: WatchResponse, nextRevision: number): Error {
  if (response.compactRevision !== 0) {
    return new WatchCompactedError(response.compactRevision, nextRevision);
  }
  return new WatchCanceledError(response.cancelReason);
}

/** Whether a member with `--require-users` has refused a call because there are none. */
function isAwaitingUsers(error: Error): boolean {
  return error instanceof ServerError && error.message.includes("until it has users");
}

/** Whether neither another endpoint nor a later attempt can succeed. */
function isFatal(error: unknown): error is Error {
  if (error instanceof ClientClosedError) return false;
  if (error instanceof ServerError) return retryOf(error) === "no";
  if (error instanceof TransportError) {
    return error.code === "unimplemented" || error.code === "permission-denied-by-transport";
  }
  return error instanceof Error;
}

function retryOf(error: ServerError): string {
  return classifyError({
    grpcCode: error.grpcCode,
    details: error.message,
    method: error.method,
    safety: "read",
    endpoint: error.endpoint,
  }).retry;
}
