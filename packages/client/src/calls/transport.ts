import type { Span } from "@opentelemetry/api";
import { services } from "@quorate/api";
import { endSpan, injectSpan, onAbort, startCallSpan, within } from "@quorate/platform";
import { parseEndpoint } from "../endpoints/endpoint-address.ts";
import { setMaxListeners } from "node:events";

import {
  CallError,
  type CallSettings,
  type Channel,
  type ChannelCall,
} from "../endpoints/channel.ts";
import { ClusterChoice } from "../identity/cluster-choice.ts";
import { restMillis } from "../endpoints/connect-failure.ts";
import { type Endpoint, timerSlackMillis } from "../endpoints/endpoint.ts";
import { EndpointSet } from "../endpoints/endpoint-set.ts";
import { ClientClosedError, InvalidArgumentError, TransportError, EtcdError } from "../errors.ts";
import { headerOf, KnownStore, type StoreState } from "../identity/known-store.ts";
import { LateAttempts } from "./late-attempts.ts";
import { checkDeadline, type CallOptions } from "../options.ts";
import type { ResolvedOptions } from "../resolved-options.ts";
import { ResponseTimes } from "./response-times.ts";
import { RetryBudget } from "./retry-budget.ts";
import { safetyOf, type CallableMethod, type MethodSafety } from "./method-safety.ts";
import { type Runtime } from "../runtime.ts";
import { statusCode } from "./status-code.ts";
import { TokenSource, type Login } from "../identity/token-source.ts";
import { classifyError, toError, type FailedCall, type CallErrorClass } from "./classify-error.ts";
import { notConnected } from "../endpoints/connect-failure.ts";

/** After this many new tokens in one call, the token is not the problem. */
const maxTokenRefreshes = 2;
/** A connection takes a round trip each for TCP, TLS and HTTP/2. Each may take `connectMillis`. */
const handshakes = 3;
const maxTimerMillis = 2 ** 31 - 1;

/** Settings of one call, inside the client. @internal */
export interface TransportCallOptions extends CallOptions {
  /** Uses exactly this endpoint, for calls about one member. */
  readonly endpoint?: string | undefined;
  /** Sends no token; for Authenticate itself. */
  readonly withoutToken?: boolean;
  /** Makes a member without a leader refuse at once, instead of letting the call wait. */
  readonly requireLeader?: boolean;
  /** Whether a lease depends on the call, as in {@link Outgoing.isUrgent}. */
  readonly isUrgent?: boolean;
  /** Overrides the method's safety: a transaction that only reads is a read. */
  readonly safety?: MethodSafety;
  /** Gets the time at which the attempt that succeeded was sent, on the monotonic clock. */
  readonly onSent?: (sentMillis: number) => void;
}

/** An open stream whose connection is established. @internal */
export interface OpenStream {
  readonly endpoint: Endpoint;
  readonly token: string | undefined;
  /** Headers of the stream. More can be added until it is opened. */
  readonly headers: Map<string, string>;
}

/** A request that can be sent on any connection. @internal */
export interface Outgoing<Result> {
  readonly path: string;
  readonly safety: MethodSafety;
  /**
   * Whether a lease depends on the call. Its retries then go first, and wait only a share of the
   * lease's time.
   */
  readonly isUrgent?: boolean;
  /** Sends it once. `onOutcome` runs once, never before this has returned. */
  send(
    channel: Channel,
    settings: CallSettings,
    onOutcome: (outcome: CallError | Result) => void,
  ): ChannelCall;
}

/** One call, as all its attempts see it. */
interface Call<Result> {
  readonly outgoing: Outgoing<Result>;
  readonly options: TransportCallOptions;
  readonly headers: ReadonlyMap<string, string>;
  readonly used: { endpoint: string };
  readonly beginMillis: number;
  untilMillis: number;
  /** How long a read waits for a response before it is sent again. */
  patienceMillis: number;
  isRetried: boolean;
  late: LateAttempts<Outcome<Result>> | undefined;
}

type Outcome<Result> =
  | {
      readonly kind: "response";
      readonly result: Result;
      readonly endpoint: Endpoint;
      readonly sentMillis: number;
    }
  | {
      readonly kind: "failed";
      readonly errorClass: CallErrorClass;
      readonly endpoint: Endpoint;
      readonly token?: string | undefined;
    }
  | { readonly kind: "ended-here"; readonly error: unknown };

/**
 * Sends calls to the cluster: chooses an endpoint, adds the token and retries where that is safe.
 *
 * gRPC reports the same error for a refused connection and for one that broke after the server had
 * received the request. To tell them apart, a call is handed to gRPC only on an established
 * connection. Suppose a put is to go to a, which is down:
 *
 *   connect to a         refused: surely not sent, so even a put may go to b
 *   connect to b         established, the put is sent
 *   connection breaks    the put may have run: it is not repeated, {@link classifyError} decides
 *
 * A read whose response is late is sent again, and the first response to any attempt counts.
 * @internal
 */
export class Transport {
  readonly endpoints: EndpointSet;
  readonly runtime: Runtime;
  readonly options: ResolvedOptions;
  /** What the responses reveal about the store. */
  readonly store: KnownStore = new KnownStore();
  readonly clusterChoice: ClusterChoice;
  readonly budget: RetryBudget;
  readonly responseTimes: ResponseTimes = new ResponseTimes();
  readonly #tokens: TokenSource | undefined;
  readonly #calls = new Set<{ cancel(): void }>();
  readonly #closed = new AbortController();
  /** Whether any endpoint has ever been reached. */
  #hasConnected = false;

  /**
   * @param authenticate - Fetches a token; undefined for a client without a user.
   * @param clusterChoice - That of the client from which this one is made.
   */
  constructor(
    options: ResolvedOptions,
    runtime: Runtime,
    authenticate: ((transport: Transport) => Promise<string | undefined>) | undefined,
    clusterChoice?: ClusterChoice,
  ) {
    this.options = options;
    this.runtime = runtime;
    this.budget = new RetryBudget(runtime, options.keepaliveTimeoutMillis);
    const isStoreSlow = (): boolean => this.budget.isStoreSlow;
    this.endpoints = new EndpointSet(options, { ...runtime, isStoreSlow }, this.budget);
    // Every lease and background loop of the client listens to this signal. That is no leak.
    setMaxListeners(0, this.#closed.signal);
    this.#tokens =
      authenticate === undefined ? undefined : new TokenSource(() => authenticate(this));
    this.clusterChoice = clusterChoice ?? new ClusterChoice(this);
    this.clusterChoice.listen((isReplaced) => {
      if (isReplaced) this.store.replace(this.clusterChoice.known.state);
    }, this.closedSignal);
  }

  /** The token, if the client has signed in. */
  get token(): string | undefined {
    return this.#tokens?.known?.token;
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  /** Whether calls carry a token. */
  get hasUser(): boolean {
    return this.#tokens !== undefined;
  }

  /** Aborts when the client is closed. */
  get closedSignal(): AbortSignal {
    return this.#closed.signal;
  }

  /**
   * Calls a method that has one response.
   *
   * @throws {@link EtcdError}; see {@link EtcdError.isOutcomeUnknown} for writes.
   */
  async unary<Request, Response>(
    method: CallableMethod<Request, Response>,
    request: Request,
    options: TransportCallOptions = {},
  ): Promise<Response> {
    const { path } = method;
    const safety = options.safety ?? safetyOf(path);
    const bytes = method.encodeRequest(request);
    const outgoing: Outgoing<Uint8Array> = {
      path,
      safety,
      isUrgent: options.isUrgent === true,
      send: (channel, settings, onOutcome) => channel.unary(path, bytes, settings, onOutcome),
    };
    return await this.call(outgoing, options, (result, endpoint) =>
      this.#decode(method, result, endpoint, safety),
    );
  }

  /**
   * Sends a request until it succeeds, may not be repeated, or its time is up.
   *
   * @throws As {@link Transport.unary}.
   */
  async call<Result, Response>(
    outgoing: Outgoing<Result>,
    options: TransportCallOptions,
    toResponse: (result: Result, endpoint: string) => Response,
  ): Promise<Response> {
    checkDeadline(options);
    const { tracer, clock } = this.runtime;
    const beginMillis = clock.monotonicMillis();
    const headers = new Map<string, string>();
    if (options.requireLeader === true) headers.set("hasleader", "true");
    const span = tracer === undefined ? undefined : startCallSpan(tracer, "CLIENT", outgoing.path);
    if (span !== undefined) injectSpan(span, headers);
    const used = { endpoint: "" };
    const { readAttemptMillis, defaultDeadlineMillis } = this.options;
    const budgetMillis = options.deadlineMillis ?? defaultDeadlineMillis;
    const shareMillis =
      outgoing.isUrgent === true ? Math.max(budgetMillis / 4, restMillis) : Infinity;
    const call: Call<Result> = {
      outgoing,
      options,
      headers,
      used,
      beginMillis,
      untilMillis: beginMillis + budgetMillis,
      patienceMillis: this.responseTimes.patienceMillis(Math.min(readAttemptMillis, shareMillis)),
      isRetried: false,
      late: undefined,
    };
    try {
      const response = await this.#repeat(call, toResponse);
      if (span !== undefined) endCallSpan(span, undefined, used.endpoint);
      return response;
    } catch (error) {
      if (span !== undefined) endCallSpan(span, error, used.endpoint);
      throw error;
    } finally {
      call.late?.[Symbol.dispose]();
    }
  }

  /**
   * Chooses an endpoint for a stream and connects to it, in a single attempt.
   *
   * @param options - `waitMillis` is how long connecting may take; `connectMillis` by default.
   *   `isBlind` says that the responses do not name their cluster. `oldToken` is used without
   *   waiting for a new one.
   * @throws {@link TransportError} if the endpoint cannot be reached. Charge the retry budget, then
   *   retry.
   */
  async prepareStream(
    path: string,
    options: Pick<TransportCallOptions, "signal" | "endpoint"> & {
      waitMillis?: number;
      isBlind?: boolean;
      oldToken?: string | undefined;
    } = {},
  ): Promise<OpenStream> {
    this.#assertOpen();
    const { signal, waitMillis = this.options.connectMillis } = options;
    const { endpoint, isUp } = await this.#connect(options, signal, (each, ended) =>
      each.connect(waitMillis, ended),
    );
    this.#assertOpen();
    if (!isUp) {
      if (signal?.aborted !== true) this.endpoints.fail(endpoint);
      throw notConnected(path, endpoint);
    }
    const login = this.#tokens?.current();
    const token = options.oldToken ?? (await login);
    if (
      options.endpoint === undefined &&
      this.clusterChoice.mustCheck(endpoint, options.isBlind === true)
    ) {
      const refusal = await this.#check(endpoint, waitMillis, signal);
      if (refusal !== undefined) {
        if (signal?.aborted !== true) this.endpoints.fail(endpoint);
        throw unusable(path, "read", endpoint, refusal);
      }
    }
    this.#assertOpen();
    return { endpoint, token, headers: new Map(token === undefined ? [] : [["token", token]]) };
  }

  /**
   * Forgets the token with which a stream was refused. Returns false for a client without a user.
   */
  refuseToken(token: string | undefined): boolean {
    if (this.#tokens === undefined) return false;
    this.#tokens.invalidate(token);
    return true;
  }

  /**
   * Reads the responses to one request from one endpoint. Does not resume after a failure.
   *
   * @returns An iterator with back-pressure. Leaving it early cancels the call.
   */
  async *serverStream<Request, Response>(
    method: CallableMethod<Request, Response>,
    request: Request,
    options: TransportCallOptions = {},
  ): AsyncGenerator<Response, void, undefined> {
    checkDeadline(options);
    const bytes = method.encodeRequest(request);
    const { signal, endpoint: wanted } = options;
    const open = await this.prepareStream(method.path, {
      ...(signal === undefined ? {} : { signal }),
      endpoint: wanted,
      // Nothing repeats this attempt.
      waitMillis: handshakes * this.options.connectMillis,
      isBlind: true,
    });
    const call = open.endpoint.channel.serverStream(method.path, bytes, {
      headers: open.headers,
      deadlineMillis: options.deadlineMillis,
    });
    const stopWaiting = onAbort(signal, () => call.cancel());
    if (signal?.aborted === true) call.cancel();
    this.track(call);
    try {
      for await (const message of call) {
        yield this.#decode(method, message, open.endpoint.name, "read");
      }
    } catch (error) {
      if (error instanceof CallError && error.grpcCode === statusCode.unavailable) {
        this.endpoints.fail(open.endpoint);
      }
      throw this.streamError(error, method.path, open.endpoint.name, signal);
    } finally {
      stopWaiting();
      this.untrack(call);
      call.cancel();
    }
  }

  /** The typed error for whatever ended a stream. */
  streamError(
    error: unknown,
    method: string,
    endpoint: string,
    signal: AbortSignal | undefined,
  ): unknown {
    if (!(error instanceof CallError)) return error;
    if (this.isClosed) return new ClientClosedError();
    const call: FailedCall = {
      grpcCode: error.grpcCode,
      details: error.details,
      method,
      safety: "read",
      endpoint,
    };
    return toError(call, signal?.aborted === true ? signal.reason : undefined);
  }

  /** Registers a call, so that `close` cancels it. */
  track(call: { cancel(): void }): void {
    this.#calls.add(call);
  }

  untrack(call: { cancel(): void }): void {
    this.#calls.delete(call);
  }

  /** Cancels all open calls and closes all connections. Idempotent. */
  close(): void {
    if (this.isClosed) return;
    this.#closed.abort(new ClientClosedError());
    for (const call of this.#calls) call.cancel();
    this.#calls.clear();
    this.endpoints.close();
  }

  async #repeat<Result, Response>(
    call: Call<Result>,
    toResponse: (result: Result, endpoint: string) => Response,
  ): Promise<Response> {
    let refreshes = 0;
    let next: Outcome<Result> | undefined;
    for (let attempt = 1; ; attempt += 1) {
      const own = next ?? (await this.#attempt(call));
      const outcome = own.kind === "response" ? own : (call.late?.take() ?? own);
      next = undefined;
      if (outcome.kind === "ended-here") throw outcome.error;
      const { endpoint } = outcome;
      call.used.endpoint = endpoint.name;
      let errorClass: CallErrorClass | undefined;
      if (outcome.kind === "response") {
        const response = toResponse(outcome.result, endpoint.name);
        const header = headerOf(response);
        // A call about one member may be about any cluster.
        if (call.options.endpoint === undefined) {
          if (!this.clusterChoice.accepts(header, endpoint))
            errorClass = await this.#meetOther(call, endpoint, header);
          else if (outcome !== own) this.endpoints.prefer(endpoint);
          if (errorClass === undefined) this.store.note(header);
        }
        if (errorClass === undefined) {
          call.options.onSent?.(outcome.sentMillis);
          return response;
        }
      } else errorClass = outcome.errorClass;
      const { error, retry, isEndpointAtFault } = errorClass;
      if (isEndpointAtFault) this.endpoints.fail(endpoint);
      if (retry === "no") throw error;
      // etcd refuses a certificate user's request that races with a change to any user. The request
      // had no effect.
      const isOvertaken = !this.hasUser && error.code === "auth-revision-old";
      if (outcome.kind === "failed" && retry === "refresh-token" && !isOvertaken) {
        refreshes += 1;
        if (this.#tokens === undefined || refreshes > maxTokenRefreshes) throw error;
        this.#tokens.invalidate(outcome.token);
        continue;
      }
      if (attempt % this.endpoints.size === 0 && call.late !== undefined) call.patienceMillis *= 2;
      if (await this.#mayRetry(call, attempt >= this.endpoints.size || !endpoint.isSlowToConnect))
        continue;
      next = call.late?.take();
      if (next === undefined && !isAborted(call.options.signal)) throw error;
    }
  }

  /**
   * Waits until the retry budget allows another attempt.
   *
   * @param hasTriedAll - Whether every endpoint has had its chance to accept a connection.
   * @returns False if the call's time is up first, its signal aborts, or a late response comes.
   */
  async #mayRetry(call: Call<unknown>, hasTriedAll: boolean): Promise<boolean> {
    const { outgoing, options, untilMillis } = call;
    const endMillis = hasTriedAll ? Math.min(untilMillis, this.#hopelessMillis(call)) : untilMillis;
    const leftMillis = endMillis - this.runtime.clock.monotonicMillis();
    // An attempt with no time left would only hide the error of the previous attempt.
    if (leftMillis < timerSlackMillis) return false;
    const leasesMillis = options.withoutToken === true ? this.budget.maxPauseMillis() : Infinity;
    const signal = AbortSignal.any(
      [call.late?.signal ?? options.signal, this.closedSignal].filter((each) => each !== undefined),
    );
    const isUrgent = outgoing.isUrgent === true || leasesMillis < Infinity;
    const isPaid = await this.budget.spendOnRetry(Math.min(leftMillis, leasesMillis), {
      signal,
      isUrgent,
    });
    this.#assertOpen();
    call.isRetried = true;
    return isPaid || (leasesMillis < leftMillis && !signal.aborted);
  }

  /**
   * Waits for the decision between two clusters.
   * @returns Undefined if the response is of the one chosen.
   */
  async #meetOther(
    { outgoing: { path, safety }, options, untilMillis }: Call<unknown>,
    endpoint: Endpoint,
    header: StoreState | undefined,
  ): Promise<CallErrorClass | undefined> {
    const { clusterChoice: choice, runtime } = this;
    const leftMillis = Math.min(untilMillis - runtime.clock.monotonicMillis(), maxTimerMillis);
    const decided = choice.refusalOf(endpoint, header);
    const refusal = await within(runtime.timers, Math.max(leftMillis, 0), decided, options.signal);
    if (header?.clusterId === choice.known.state.clusterId) return undefined;
    const error = unusable(path, safety, endpoint, refusal ?? "The response is of another cluster");
    return { error, retry: safety === "write" ? "no" : "elsewhere", isEndpointAtFault: true };
  }

  /** Waits for the check of a connection. @returns Why it must not be used; undefined if it may. */
  async #check(
    endpoint: Endpoint,
    waitMillis: number,
    signal: AbortSignal | undefined,
  ): Promise<string | undefined> {
    const { clusterChoice: choice, runtime } = this;
    const askedMillis = runtime.clock.monotonicMillis();
    const refusal = await within(
      runtime.timers,
      Math.max(waitMillis, 0),
      choice.refusalOf(endpoint),
      signal,
    );
    if (endpoint.isCheckedIn(choice.epoch)) return undefined;
    if (refusal === undefined && !isAborted(signal)) endpoint.noteSilence(askedMillis);
    return refusal ?? `No response from ${endpoint.name} about its cluster`;
  }

  /**
   * If no endpoint was ever reached, a wrong address is more likely than an outage. One that has
   * not refused may be far away, and gets the time for all its handshakes.
   */
  #hopelessMillis({ options, beginMillis }: Call<unknown>): number {
    if (this.#hasConnected) return Infinity;
    const { firstContactMillis, connectMillis } = this.options;
    const silenceMillis = this.endpoints.isSlowToConnect ? handshakes * connectMillis : 0;
    const limitMillis = options.deadlineMillis ?? Math.max(firstContactMillis, silenceMillis);
    return beginMillis + limitMillis;
  }

  async #attempt<Result>(call: Call<Result>): Promise<Outcome<Result>> {
    const { outgoing, options } = call;
    const signal = call.late?.signal ?? options.signal;
    const { clock } = this.runtime;
    this.#assertOpen();
    if (signal?.aborted === true) return endedByCaller(outgoing, "", signal, false);
    let token: string | undefined;
    if (this.#tokens !== undefined && options.withoutToken !== true) {
      const login = this.#tokens.known ?? (await this.#logIn(call, this.#tokens, signal));
      if ("kind" in login) return login;
      token = login.token;
    }
    const leftMillis = call.untilMillis - clock.monotonicMillis();
    const waitMillis = Math.min(this.options.connectMillis, leftMillis);
    const { endpoint, isUp } = await this.#connect(options, signal, (each, ended) =>
      outgoing.safety === "write"
        ? each.connectTested(waitMillis, ended)
        : each.connect(waitMillis, ended),
    );
    call.used.endpoint = endpoint.name;
    if (this.isClosed) return { kind: "ended-here", error: new ClientClosedError() };
    if (isAborted(signal)) return endedByCaller(outgoing, endpoint.name, signal, false);
    if (!isUp) return failedAt(endpoint, notConnected(outgoing.path, endpoint), true);
    if (
      options.endpoint === undefined &&
      this.clusterChoice.mustCheck(endpoint, outgoing.safety === "write")
    ) {
      const checkMillis = Math.min(call.patienceMillis, call.untilMillis - clock.monotonicMillis());
      const refusal = await this.#check(endpoint, checkMillis, signal);
      this.#assertOpen();
      if (isAborted(signal)) return endedByCaller(outgoing, endpoint.name, signal, false);
      if (refusal !== undefined)
        return failedAt(endpoint, unusable(outgoing.path, "read", endpoint, refusal), true);
    }
    return this.#send(call, endpoint, token, signal);
  }

  /**
   * Waits for the token. A deadline that the program has chosen includes this wait. The built-in
   * one begins anew after it, since a login at a distant store takes as long as a call.
   */
  async #logIn(
    call: Call<unknown>,
    tokens: TokenSource,
    signal: AbortSignal | undefined,
  ): Promise<Login | Outcome<never>> {
    const { clock, timers } = this.runtime;
    const { defaultDeadlineMillis, firstContactMillis } = this.options;
    const isChosen =
      call.options.deadlineMillis !== undefined || firstContactMillis === defaultDeadlineMillis;
    const leftMillis = isChosen ? call.untilMillis - clock.monotonicMillis() : maxTimerMillis;
    const fetched = tokens.current().then((token) => ({ token }));
    try {
      const login = await within(timers, Math.min(leftMillis, maxTimerMillis), fetched, signal);
      if (!isChosen) call.untilMillis = clock.monotonicMillis() + defaultDeadlineMillis;
      if (login !== undefined) return login;
    } catch (error) {
      if (!isChosen || !(error instanceof EtcdError && error.isTransient))
        return { kind: "ended-here", error };
      return failedAt(this.#endpointFor(call.options.endpoint), error, false);
    }
    if (isAborted(signal)) return endedByCaller(call.outgoing, "", signal, false);
    const endpoint = this.endpoints.pick();
    const { path } = services.auth.authenticate;
    const error = endpoint.isReady ? noResponse(path, endpoint) : notConnected(path, endpoint);
    return failedAt(endpoint, error, false);
  }

  /**
   * Connects to the endpoint that the call names, or else to any. A refused connection costs the
   * server nothing, so the next endpoint is tried immediately, as part of the same attempt.
   */
  async #connect(
    { endpoint: name }: Pick<TransportCallOptions, "endpoint">,
    signal: AbortSignal | undefined,
    connect: (endpoint: Endpoint, signal: AbortSignal | undefined) => Promise<boolean>,
  ): Promise<{ readonly endpoint: Endpoint; readonly isUp: boolean }> {
    for (let tries = 1; ; tries += 1) {
      const picked = this.#endpointFor(name);
      let endpoint: Endpoint | undefined;
      if (name === undefined && !picked.isReady)
        endpoint = await this.endpoints.connectAny(picked, signal, connect);
      else if (await connect(picked, signal)) endpoint = picked;
      if (endpoint !== undefined) return { endpoint, isUp: (this.#hasConnected = true) };
      const isLast = name !== undefined || tries >= this.endpoints.size || !picked.isRefusing;
      if (isLast || isAborted(signal) || this.isClosed) return { endpoint: picked, isUp: false };
      this.endpoints.fail(picked);
    }
  }

  /** Sends one attempt. Only a read can be sent again, so only a read runs out of patience. */
  async #send<Result>(
    call: Call<Result>,
    endpoint: Endpoint,
    token: string | undefined,
    signal: AbortSignal | undefined,
  ): Promise<Outcome<Result>> {
    const { outgoing, patienceMillis } = call;
    const { clock, timers } = this.runtime;
    const { channel } = endpoint;
    const sentMillis = clock.monotonicMillis();
    const leftMillis = Math.max(call.untilMillis - sentMillis, 1);
    const earlier = call.late?.on(channel);
    if (earlier !== undefined) {
      // This member has the request already.
      await within(timers, Math.min(patienceMillis, leftMillis), earlier.outcome, signal);
      endpoint.noteSilence(sentMillis);
      return failedAt(endpoint, noResponse(outgoing.path, endpoint), true);
    }
    const headers = token === undefined ? call.headers : new Map(call.headers).set("token", token);
    const first = Promise.withResolvers<Outcome<Result>>();
    let settle: (outcome: Outcome<Result>) => void = first.resolve;
    const sent = outgoing.send(channel, { headers, deadlineMillis: leftMillis }, (result) => {
      this.#calls.delete(sent);
      stopWaiting();
      patience?.cancel();
      if (channel === endpoint.channel) endpoint.noteOutcome(sentMillis, result);
      const nowMillis = clock.monotonicMillis();
      if (!isGivenUp(result)) this.budget.noteResponse(sentMillis, nowMillis);
      if (result instanceof CallError) {
        settle(this.#failed(call, endpoint, token, signal, result));
        return;
      }
      endpoint.noteSuccess();
      this.budget.noteSuccess(call.isRetried ? "retry" : "call");
      if (outgoing.safety === "read") this.responseTimes.note(nowMillis - sentMillis);
      settle({ kind: "response", result, endpoint, sentMillis });
    });
    const stopWaiting = onAbort(signal, () => sent.cancel());
    this.#calls.add(sent);
    const keepListening = (): void => {
      const { promise, resolve } = Promise.withResolvers<Outcome<Result> | undefined>();
      settle = (outcome) => resolve(isFinal(outcome) ? outcome : undefined);
      stopWaiting();
      call.late ??= new LateAttempts(call.options.signal);
      call.late.add({ channel, call: sent, outcome: promise });
      endpoint.noteSilence(sentMillis);
      first.resolve(failedAt(endpoint, noResponse(outgoing.path, endpoint), true));
    };
    const isCutShort = outgoing.safety === "read" && patienceMillis < leftMillis;
    const patience = isCutShort ? timers.setTimer(patienceMillis, keepListening) : undefined;
    return await first.promise;
  }

  #failed(
    { outgoing, isRetried }: Call<unknown>,
    endpoint: Endpoint,
    token: string | undefined,
    signal: AbortSignal | undefined,
    { grpcCode, details }: CallError,
  ): Outcome<never> {
    const { path: method, safety } = outgoing;
    if (this.isClosed)
      return { kind: "ended-here", error: new ClientClosedError(safety === "write") };
    if (signal?.aborted === true && grpcCode === statusCode.cancelled)
      return endedByCaller(outgoing, endpoint.name, signal, true);
    const errorClass = classifyError({
      grpcCode,
      details,
      method,
      safety,
      endpoint: endpoint.name,
    });
    if (!errorClass.isEndpointAtFault) {
      endpoint.noteSuccess();
      this.budget.noteSuccess(isRetried && errorClass.retry === "no" ? "retry" : "call");
    }
    return { kind: "failed", errorClass, endpoint, token };
  }

  #decode<Response>(
    method: CallableMethod<never, Response>,
    bytes: Uint8Array,
    endpoint: string,
    safety: MethodSafety,
  ): Response {
    try {
      return method.decodeResponse(bytes);
    } catch (cause) {
      const failure = {
        grpcCode: statusCode.internal,
        method: method.path,
        endpoint,
        isOutcomeUnknown: safety === "write",
      };
      const message = `${method.path} failed: the response is malformed`;
      throw new TransportError("malformed-answer", message, failure, cause);
    }
  }

  #endpointFor(name: string | undefined): Endpoint {
    if (name === undefined) return this.endpoints.pick();
    const endpoint = this.endpoints.find(name);
    if (endpoint === undefined) {
      throw new InvalidArgumentError(`Cannot call "${name}": not an endpoint of this client`);
    }
    return endpoint;
  }

  #assertOpen(): void {
    if (this.isClosed) throw new ClientClosedError();
  }
}

/** @param safety - `write` if it was sent, and may have taken effect in the other cluster. */
function unusable(
  method: string,
  safety: MethodSafety,
  { name }: Endpoint,
  details: string,
): EtcdError {
  return toError({ grpcCode: statusCode.unavailable, details, method, safety, endpoint: name });
}

function noResponse(method: string, { name }: Endpoint): EtcdError {
  const grpcCode = statusCode.deadlineExceeded;
  const details = "Deadline exceeded";
  return toError({ grpcCode, details, method, safety: "read", endpoint: name });
}

/** An attempt that had no effect, so that the call may go on elsewhere. */
function failedAt(
  endpoint: Endpoint,
  error: EtcdError,
  isEndpointAtFault: boolean,
): Outcome<never> {
  return { kind: "failed", endpoint, errorClass: { error, retry: "elsewhere", isEndpointAtFault } };
}

/** Whether another attempt with the same token would end in the same way. */
function isFinal(outcome: Outcome<unknown>): boolean {
  return outcome.kind !== "failed" || outcome.errorClass.retry !== "elsewhere";
}

/** A function call makes the compiler forget earlier checks. */
function isAborted(signal: AbortSignal | undefined): signal is AbortSignal {
  return signal?.aborted === true;
}

function endedByCaller(
  outgoing: Outgoing<unknown>,
  endpoint: string,
  signal: AbortSignal,
  wasSent: boolean,
): Outcome<never> {
  const call = {
    grpcCode: statusCode.cancelled,
    details: "cancelled by the caller",
    method: outgoing.path,
    safety: wasSent ? outgoing.safety : "read",
    endpoint,
  } as const;
  return { kind: "ended-here", error: toError(call, signal.reason) };
}

function endCallSpan(span: Span, error: unknown, endpoint: string): void {
  span.setAttribute("server.address", parseEndpoint(endpoint)?.host ?? endpoint);
  if (error === undefined) endSpan(span);
  else endSpan(span, error instanceof EtcdError ? error.code : "unexpected");
}

function isGivenUp(outcome: unknown): boolean {
  const code = outcome instanceof CallError ? outcome.grpcCode : statusCode.ok;
  return code === statusCode.cancelled || code === statusCode.deadlineExceeded;
}
