/** {@link Channel} on `@grpc/grpc-js`; the only file that knows it. */
import type { EventEmitter } from "node:events";
import { isIP, type Socket } from "node:net";
import { createSecureContext } from "node:tls";
import * as grpc from "@grpc/grpc-js";
import { services } from "@quorate/api";
import { checkServerIdentity, type Clock, onAbort, trustOptions } from "@quorate/platform";

import {
  CallError,
  type BidiCall,
  type BidiListener,
  type CallSettings,
  type Channel,
  type ChannelCall,
  type ServerStreamCall,
} from "./channel.ts";
import { restMillis } from "./connect-failure.ts";
import { parseEndpoint } from "./endpoint-address.ts";
import { followingTls, type TlsBuffers } from "./following-tls.ts";
import type { ResolvedOptions } from "../resolved-options.ts";
import type { Runtime } from "../runtime.ts";

/** Longer deadlines make grpc-js reject an internal promise that nothing handles. */
const maxDeadlineMillis = 2 ** 31 - 1;

/** Makes the channel of an endpoint on real sockets. @internal */
export function createGrpcJsChannel(
  endpoint: string,
  options: ResolvedOptions,
  runtime: Runtime,
): Channel {
  return new GrpcJsChannel(endpoint, options, runtime.clock);
}

class GrpcJsChannel implements Channel {
  connections = 0;
  readonly #createClient: () => grpc.Client;
  readonly #clock: Clock;
  /** Aborts when the channel is closed and its last call has ended. */
  readonly #ended = new AbortController();
  #client: grpc.Client;
  /** When `#client` was first seen to be refused. */
  #refusedMillis: number | undefined;
  #connectFailure: string | undefined;
  #openCalls = 0;
  #isClosed = false;

  constructor(endpoint: string, options: ResolvedOptions, clock: Clock) {
    const address = parseEndpoint(endpoint);
    if (address === undefined) throw new Error(`Cannot use endpoint "${endpoint}": malformed`);
    const secure = address.secure ?? options.tls !== undefined;
    const credentials = secure
      ? tlsCredentials(options, this.#ended.signal)
      : grpc.credentials.createInsecure();
    this.#clock = clock;
    this.#createClient = () =>
      new grpc.Client(address.target, credentials, channelOptions(options));
    this.#client = this.#createClient();
  }

  get connectFailure(): string | undefined {
    return this.#connectFailure;
  }

  async connect(waitMillis: number, signal: AbortSignal | undefined): Promise<boolean> {
    this.#endBackoff();
    const untilMillis = this.#clock.monotonicMillis() + waitMillis;
    for (;;) {
      // A grpc-js channel reconnects when its state is read, even after it was closed.
      if (this.#isClosed) return false;
      const channel = this.#client.getChannel();
      const state = channel.getConnectivityState(true);
      if (state === grpc.connectivityState.READY) return true;
      this.connections += 1;
      if (state === grpc.connectivityState.TRANSIENT_FAILURE) {
        this.#refusedMillis ??= this.#clock.monotonicMillis();
        this.#connectFailure = await this.#whyNot();
        return false;
      }
      if (state === grpc.connectivityState.SHUTDOWN) return false;
      const leftMillis = untilMillis - this.#clock.monotonicMillis();
      if (leftMillis <= 0 || signal?.aborted === true) {
        this.#connectFailure = `no response within ${Math.ceil(waitMillis)} ms`;
        return false;
      }
      await stateChange(channel, state, leftMillis, signal);
    }
  }

  unary(
    path: string,
    request: Uint8Array,
    settings: CallSettings,
    onOutcome: (outcome: CallError | Uint8Array) => void,
  ): ChannelCall {
    if (this.#isClosed) return failLater(onOutcome);
    const call = this.#client.makeUnaryRequest(
      path,
      asBuffer,
      asBytes,
      request,
      toMetadata(settings.headers),
      toCallOptions(settings),
      (error, response) => {
        if (error === null && response !== undefined) onOutcome(response);
        else onOutcome(toCallError(error));
      },
    );
    this.#track(call);
    return { cancel: () => cancel(call) };
  }

  serverStream(path: string, request: Uint8Array, settings: CallSettings): ServerStreamCall {
    if (this.#isClosed) return failedStream();
    const call = this.#client.makeServerStreamRequest(
      path,
      asBuffer,
      asBytes,
      request,
      toMetadata(settings.headers),
      toCallOptions(settings),
    );
    this.#track(call);
    // If the reader leaves early, the call is cancelled and nothing else handles this error.
    call.on("error", () => undefined);
    return {
      cancel: () => cancel(call),
      [Symbol.asyncIterator]: () => messagesOf(call),
    };
  }

  bidiStream(path: string, settings: CallSettings, listener: BidiListener): BidiCall {
    if (this.#isClosed) return failLater((error) => listener.onEnd(error));
    const call = this.#client.makeBidiStreamRequest(
      path,
      asBuffer,
      asBytes,
      toMetadata(settings.headers),
      toCallOptions(settings),
    );
    this.#track(call);
    let hasEnded = false;
    const end = (error: CallError | undefined): void => {
      if (hasEnded) return;
      hasEnded = true;
      listener.onEnd(error);
    };
    call.on("data", (message: Uint8Array) => {
      if (!hasEnded) listener.onMessage(message);
    });
    call.on("error", (error) => end(toCallError(error)));
    call.on("end", () => end(undefined));
    return {
      write: (message) => {
        call.write(message);
      },
      cancel: () => cancel(call),
    };
  }

  close(): void {
    this.#isClosed = true;
    if (this.#openCalls > 0) return;
    this.#client.close();
    this.#ended.abort();
  }

  /**
   * grpc-js cannot ping once it is closed, and would then drop the open calls. So closing waits for
   * them.
   */
  #track(call: Pick<EventEmitter, "once">): void {
    this.#openCalls += 1;
    call.once("status", () => {
      this.#openCalls -= 1;
      if (this.#isClosed) this.close();
    });
  }

  /**
   * After a refusal, grpc-js pauses before it connects again, whatever deadline a caller has. Only
   * a new client has no such pause, so the caller's own back-off alone decides.
   */
  #endBackoff(): void {
    if (this.#refusedMillis === undefined || this.#isClosed) return;
    if (this.#clock.monotonicMillis() - this.#refusedMillis < restMillis) return;
    this.#refusedMillis = undefined;
    const state = this.#client.getChannel().getConnectivityState(false);
    if (state !== grpc.connectivityState.TRANSIENT_FAILURE) return;
    this.#client.close();
    this.#client = this.#createClient();
  }

  /**
   * Finds out why there is no connection. grpc-js reports the reason only to a call that fails
   * because of it, so this makes one, which fails at once. If the connection is up after all, the
   * call does no harm.
   */
  #whyNot(): Promise<string> {
    const { path } = services.health.check;
    const settings = { headers: new Map<string, string>(), deadlineMillis: 1_000 };
    return new Promise((resolve) => {
      this.unary(path, new Uint8Array(), settings, (outcome) => {
        resolve(outcome instanceof CallError ? outcome.details : "try again");
      });
    });
  }
}

/** Cancels twice: grpc-js starts a call some microtasks late and loses an earlier cancellation. */
function cancel(call: { cancel(): void }): void {
  call.cancel();
  setImmediate(() => call.cancel());
}

/** The endpoint was closed after its connection was established. grpc-js would throw here. */
function closedError(): CallError {
  return new CallError(grpc.status.UNAVAILABLE, "No connection established: channel is closed");
}

function failLater(onEnd: (error: CallError) => void): BidiCall {
  process.nextTick(() => onEnd(closedError()));
  return { write: () => undefined, cancel: () => undefined };
}

function failedStream(): ServerStreamCall {
  return {
    cancel: () => undefined,
    [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(closedError()) }),
  };
}

async function* messagesOf(
  call: grpc.ClientReadableStream<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  // The stream is in object mode and holds the results of asBytes, which its type does not show.
  const messages: AsyncIterable<Uint8Array> = call;
  try {
    yield* messages;
  } catch (error) {
    throw isServiceError(error) ? toCallError(error) : error;
  }
}

/** Passes bytes to gRPC without copying. */
function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Takes bytes from gRPC as plain arrays, without copying. */
function asBytes(buffer: Buffer): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength);
}

/** Whether a value is gRPC's error with code and details. */
function isServiceError(error: unknown): error is grpc.ServiceError {
  return error instanceof Error && "code" in error && "details" in error;
}

function toCallError(error: unknown): CallError {
  if (isServiceError(error)) return new CallError(error.code, error.details);
  return new CallError(grpc.status.INTERNAL, "Call ended without gRPC status");
}

function toMetadata(headers: ReadonlyMap<string, string>): grpc.Metadata {
  const metadata = new grpc.Metadata();
  for (const [name, value] of headers) metadata.set(name, value);
  return metadata;
}

function toCallOptions(settings: CallSettings): grpc.CallOptions {
  const { deadlineMillis = Infinity } = settings;
  return deadlineMillis > maxDeadlineMillis ? {} : { deadline: Date.now() + deadlineMillis };
}

function stateChange(
  channel: Pick<grpc.Channel, "watchConnectivityState">,
  from: grpc.connectivityState,
  waitMillis: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stopWaiting();
      resolve();
    };
    const stopWaiting = onAbort(signal, done);
    channel.watchConnectivityState(from, Date.now() + waitMillis, done);
  });
}

/**
 * grpc-js keeps one connector for all reconnections, which would outlive a renewed certificate.
 *
 * @param ended - Ends the handshakes that are under way. grpc-js would leave them to a silent
 *   server, and they keep the process alive.
 */
function tlsCredentials(options: ResolvedOptions, ended: AbortSignal): grpc.ChannelCredentials {
  const current = followingTls(options.tls, fixedCredentials);
  // This context trusts nobody, and no connection uses it.
  const credentials = grpc.credentials.createFromSecureContext(createSecureContext({ ca: [] }));
  credentials._createSecureConnector = (...args) =>
    Object.assign(current()._createSecureConnector(...args), {
      connect: (socket: Socket) => {
        const connector = current()._createSecureConnector(...args);
        dropAddressAsName(Reflect.get(connector, "connectionOptions"));
        const handshake = connector.connect(socket);
        if (ended.aborted) socket.destroy();
        return handshake.finally(onAbort(ended, () => socket.destroy()));
      },
    });
  return credentials;
}

function fixedCredentials({ ca, cert, key }: TlsBuffers): grpc.ChannelCredentials {
  const verification = { checkServerIdentity };
  if (ca === undefined) return grpc.credentials.createSsl(null, key, cert, verification);
  const context = createSecureContext({ ...trustOptions(ca), cert, key });
  return grpc.credentials.createFromSecureContext(context, verification);
}

/**
 * An IP address must not be sent as the name of a server (RFC 6066). grpc-js does it all the same,
 * and Node 26 refuses that. The certificate is checked against the address in any case.
 */
function dropAddressAsName(connection: { servername?: string } | undefined): void {
  if (isIP(connection?.servername ?? "") !== 0) delete connection?.servername;
}

function channelOptions(options: ResolvedOptions): grpc.ChannelOptions {
  const serverName = options.tls?.serverName;
  return {
    "grpc.keepalive_time_ms": options.keepaliveTimeMillis,
    "grpc.keepalive_timeout_ms": options.keepaliveTimeoutMillis,
    "grpc.keepalive_permit_without_calls": 0,
    "grpc.max_receive_message_length": options.maxMessageBytes,
    "grpc.max_send_message_length": options.maxMessageBytes,
    "grpc.initial_reconnect_backoff_ms": 100,
    "grpc.max_reconnect_backoff_ms": 2_000,
    // A restarted member may have a new address. By default grpc-js would look it up only after 30
    // s.
    "grpc.dns_min_time_between_resolutions_ms": 1_000,
    // Do not share connections with other clients, so that they close with this one.
    "grpc.use_local_subchannel_pool": 1,
    // Connect directly: a proxy variable meant for web traffic must not apply to the store.
    "grpc.enable_http_proxy": 0,
    // Retries are this client's decision alone: gRPC's own could run a write twice.
    "grpc.service_config_disable_resolution": 1,
    "grpc.enable_channelz": 0,
    ...(serverName === undefined ? {} : { "grpc.ssl_target_name_override": serverName }),
  };
}
