import type { Span } from "@opentelemetry/api";
import { endSpan, injectSpan, startCallSpan } from "@quorate/platform/tracing";
import { parseEndpoint } from "./endpoint-address.ts";
import { setMaxListeners } from "node:events";
import { onAbort, Backoff, sleep } from "@quorate/platform";

import { CallError } from "./channel.ts";
import type { Endpoint } from "./endpoint.ts";
import { EndpointSet } from "./endpoint-set.ts";
import { ClientClosedError, InvalidArgumentError, TransportError, EtcdError } from "./errors.ts";
import { KnownStore } from "./known-store.ts";
import { checkDeadline, type CallOptions } from "./options.ts";
import type { ResolvedOptions } from "./resolved-options.ts";
import { safetyOf, type CallableMethod, type MethodSafety } from "./method-safety.ts";
import { type Runtime } from "./runtime.ts";
import { statusCode } from "./status-code.ts";
import { TokenSource } from "./token-source.ts";
import { classifyError, toError, type FailedCall, type CallErrorClass } from "./classify-error.ts";

/** Bounds of the pause between two rounds over all endpoints. */
const retryBounds = { firstMillis: 25, lastMillis: 1_000 } as const;
/** After this many new tokens in one call, the token is not the problem. */
const maxTokenRefreshes = 2;

/** Settings of one call, inside the client. @internal */
export interface TransportCallOptions extends CallOptions {
  /** Uses exactly this endpoint, for calls about one member. */
  readonly endpoint?: string | undefined;
  /** Sends no token; for Authenticate itself. */
  readonly withoutToken?: boolean;
  /** Makes a member without a leader refuse at once, instead of letting the call wait. */
  readonly requireLeader?: boolean;
  /** Overrides the method's safety: a transaction that only reads is a read. */
  readonly safety?: MethodSafety;
}

/** An open stream whose connection is established. @internal */
export interface OpenStream {
  readonly endpoint: Endpoint;
  readonly token: string | undefined;
  /** Headers of the stream. More can be added until it is opened. */
  readonly headers: Map<string, string>;
}

/** An encoded request. */
interface Outgoing {
  readonly path: string;
  readonly safety: MethodSafety;
  readonly bytes: Uint8Array;
}

interface Attempt {
  readonly endpoint: Endpoint;
  readonly token: string | undefined;
  readonly headers: ReadonlyMap<string, string>;
  readonly untilMillis: number;
  readonly signal: AbortSignal | undefined;
}

type AttemptResult =
  | { readonly kind: "response"; readonly bytes: Uint8Array }
  | { readonly kind: "failed"; readonly errorClass: CallErrorClass }
  | { readonly kind: "ended-here"; readonly error: EtcdError };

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
 * @internal
 */
export class Transport {
  readonly endpoints: EndpointSet;
  readonly runtime: Runtime;
  readonly options: ResolvedOptions;
  /** What the responses reveal about the store. */
  readonly store: KnownStore = new KnownStore();
  readonly #tokens: TokenSource | undefined;
  readonly #calls = new Set<{ cancel(): void }>();
  readonly #closed = new AbortController();
  /** Whether any endpoint has ever been reached. */
  #hasConnected = false;

  /** @param authenticate - Fetches a token; undefined for a client without a user. */
  constructor(
    options: ResolvedOptions,
    runtime: Runtime,
    authenticate: ((transport: Transport) => Promise<string | undefined>) | undefined,
  ) {
    this.options = options;
    this.runtime = runtime;
    this.endpoints = new EndpointSet(options, runtime);
    // Every lease and background loop of the client listens to this signal. That is no leak.
    setMaxListeners(0, this.#closed.signal);
    this.#tokens =
      authenticate === undefined ? undefined : new TokenSource(() => authenticate(this));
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
    checkDeadline(options);
    const { path } = method;
    const safety = options.safety ?? safetyOf(path);
    const outgoing = { path, safety, bytes: method.encodeRequest(request) };
    const { tracer } = this.runtime;
    const used = { endpoint: "" };
    const headers = new Map<string, string>();
    if (options.requireLeader === true) headers.set("hasleader", "true");
    const span = tracer === undefined ? undefined : startCallSpan(tracer, "CLIENT", path);
    if (span !== undefined) injectSpan(span, headers);
    try {
      const bytes = await this.#unaryBytes(outgoing, headers, options, used);
      const response = this.#decode(method, bytes, used.endpoint, safety);
      this.store.note(response);
      if (span !== undefined) endCallSpan(span, undefined, used.endpoint);
      return response;
    } catch (error) {
      if (span !== undefined) endCallSpan(span, error, used.endpoint);
      throw error;
    }
  }

  /**
   * Chooses an endpoint for a stream and connects to it, in a single attempt.
   *
   * @throws {@link TransportError} if the endpoint cannot be reached. Back off, then try again.
   */
  async prepareStream(
    path: string,
    options: { readonly signal?: AbortSignal; readonly endpoint?: string } = {},
  ): Promise<OpenStream> {
    this.#assertOpen();
    const endpoint = this.#endpointFor(options.endpoint);
    const isUp = await endpoint.connect(this.options.connectMillis, options.signal);
    this.#assertOpen();
    if (!isUp) {
      if (options.signal?.aborted !== true) this.endpoints.fail(endpoint);
      throw notConnected(path, "read", endpoint);
    }
    this.#hasConnected = true;
    const headers = new Map<string, string>();
    const token = await this.#addToken(headers);
    this.#assertOpen();
    return { endpoint, token, headers };
  }

  /**
   * Forgets the token with which a stream was refused. Returns false for a client without a user.
   */
  async refuseToken(token: string | undefined): Promise<boolean> {
    if (this.#tokens === undefined) return false;
    await this.#tokens.invalidate(token);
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
      ...(wanted === undefined ? {} : { endpoint: wanted }),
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

  async #unaryBytes(
    outgoing: Outgoing,
    base: ReadonlyMap<string, string>,
    options: TransportCallOptions,
    used: { endpoint: string },
  ): Promise<Uint8Array> {
    const { clock, timers, random } = this.runtime;
    const budgetMillis = options.deadlineMillis ?? this.options.defaultDeadlineMillis;
    const beginMillis = clock.monotonicMillis();
    const untilMillis = beginMillis + budgetMillis;
    const firstContactMillis = options.deadlineMillis ?? this.options.firstContactMillis;
    const backoff = new Backoff(retryBounds, random);
    let refreshes = 0;
    for (let attempt = 1; ; attempt += 1) {
      this.#assertOpen();
      if (options.signal?.aborted === true) throw cancelled(outgoing, "", options.signal, false);
      const endpoint = this.#endpointFor(options.endpoint);
      used.endpoint = endpoint.name;
      const headers = new Map(base);
      const token = options.withoutToken === true ? undefined : await this.#addToken(headers);
      const result = await this.#attempt(outgoing, {
        endpoint,
        token,
        headers,
        untilMillis,
        signal: options.signal,
      });
      if (result.kind === "response") return result.bytes;
      if (result.kind === "ended-here") throw result.error;
      const { errorClass } = result;
      if (errorClass.isEndpointAtFault) this.endpoints.fail(endpoint);
      else endpoint.noteSuccess();
      if (errorClass.retry === "no") throw errorClass.error;
      if (errorClass.retry === "refresh-token") {
        refreshes += 1;
        if (this.#tokens === undefined || refreshes > maxTokenRefreshes) throw errorClass.error;
        await this.#tokens.invalidate(token);
        continue;
      }
      const isRoundOver = attempt % this.endpoints.size === 0 || options.endpoint !== undefined;
      const waitMillis = isRoundOver ? backoff.next() : 0;
      const nextMillis = clock.monotonicMillis() + waitMillis;
      if (nextMillis >= untilMillis) throw errorClass.error;
      // If no endpoint was ever reached, a wrong address is more likely than an outage.
      const isHopeless = !this.#hasConnected && nextMillis >= beginMillis + firstContactMillis;
      if (isHopeless && isRoundOver) throw errorClass.error;
      if (waitMillis > 0) await sleep(timers, waitMillis, options.signal);
    }
  }

  async #attempt(outgoing: Outgoing, attempt: Attempt): Promise<AttemptResult> {
    const { endpoint, signal, untilMillis } = attempt;
    const { clock } = this.runtime;
    const connectMillis = Math.min(
      this.options.connectMillis,
      untilMillis - clock.monotonicMillis(),
    );
    const isUp =
      outgoing.safety === "write"
        ? await endpoint.connectTested(connectMillis, signal)
        : await endpoint.connect(connectMillis, signal);
    if (this.isClosed) return { kind: "ended-here", error: new ClientClosedError() };
    if (signal?.aborted === true) {
      return { kind: "ended-here", error: cancelled(outgoing, endpoint.name, signal, false) };
    }
    if (!isUp) {
      const error = notConnected(outgoing.path, outgoing.safety, endpoint);
      return { kind: "failed", errorClass: { error, retry: "elsewhere", isEndpointAtFault: true } };
    }
    this.#hasConnected = true;
    const leftMillis = untilMillis - clock.monotonicMillis();
    // Only a read gets a shorter deadline, because only a read can be sent again.
    const isCutShort = outgoing.safety === "read" && this.options.readAttemptMillis < leftMillis;
    const attemptMillis = isCutShort ? this.options.readAttemptMillis : Math.max(leftMillis, 1);
    return this.#send(outgoing, attempt, attemptMillis);
  }

  #send(outgoing: Outgoing, attempt: Attempt, attemptMillis: number): Promise<AttemptResult> {
    const { endpoint, signal } = attempt;
    const { path, bytes } = outgoing;
    const settings = { headers: attempt.headers, deadlineMillis: attemptMillis };
    return new Promise((resolve) => {
      const call = endpoint.unary(path, bytes, settings, (outcome) => {
        this.#calls.delete(call);
        stopWaiting();
        if (outcome instanceof CallError) {
          resolve(this.#failed(outgoing, endpoint, signal, outcome));
          return;
        }
        endpoint.noteSuccess();
        resolve({ kind: "response", bytes: outcome });
      });
      const stopWaiting = onAbort(signal, () => call.cancel());
      this.#calls.add(call);
    });
  }

  #failed(
    outgoing: Outgoing,
    endpoint: Endpoint,
    signal: AbortSignal | undefined,
    error: CallError,
  ): AttemptResult {
    if (this.isClosed) {
      return {
        kind: "ended-here",
        error: new ClientClosedError(outgoing.safety === "write"),
      };
    }
    if (signal?.aborted === true && error.grpcCode === statusCode.cancelled) {
      return { kind: "ended-here", error: cancelled(outgoing, endpoint.name, signal, true) };
    }
    const errorClass = classifyError({
      grpcCode: error.grpcCode,
      details: error.details,
      method: outgoing.path,
      safety: outgoing.safety,
      endpoint: endpoint.name,
    });
    return { kind: "failed", errorClass };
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

  async #addToken(headers: Map<string, string>): Promise<string | undefined> {
    if (this.#tokens === undefined) return undefined;
    const token = await this.#tokens.current();
    if (token !== undefined) headers.set("token", token);
    return token;
  }

  #assertOpen(): void {
    if (this.isClosed) throw new ClientClosedError();
  }
}

function notConnected(path: string, safety: "read" | "write", endpoint: Endpoint): EtcdError {
  const { name, connectFailure } = endpoint;
  const why = connectFailure === undefined ? "" : `: ${connectFailure}`;
  const details = `No connection established to ${name}${why}`;
  const call = { grpcCode: statusCode.unavailable, details, method: path, safety };
  return toError({ ...call, endpoint: name });
}

function cancelled(
  outgoing: Outgoing,
  endpoint: string,
  signal: AbortSignal,
  wasSent: boolean,
): EtcdError {
  const call = {
    grpcCode: statusCode.cancelled,
    details: "cancelled by the caller",
    method: outgoing.path,
    safety: wasSent ? outgoing.safety : "read",
    endpoint,
  } as const;
  return toError(call, signal.reason);
}

function endCallSpan(span: Span, error: unknown, endpoint: string): void {
  span.setAttribute("server.address", parseEndpoint(endpoint)?.host ?? endpoint);
  if (error === undefined) endSpan(span);
  else endSpan(span, error instanceof EtcdError ? error.code : "unexpected");
}
