/**
 * {@link Channel} on `node:http2`. Hot: test/bench/discovery.
 */
import { isIP, connect as connectTcp, type Socket } from "node:net";
import { connect as connectTls, createSecureContext, type SecureContext } from "node:tls";
import { checkServerIdentity, trustOptions, within } from "@quorate/platform";

import {
  CallError,
  type BidiCall,
  type BidiListener,
  type CallSettings,
  type Channel,
  type ChannelCall,
  type ServerStreamCall,
} from "../endpoints/channel.ts";
import { restMillis } from "../endpoints/connect-failure.ts";
import { parseEndpoint, type EndpointAddress } from "../endpoints/endpoint-address.ts";
import { followingTls } from "../endpoints/following-tls.ts";
import type { ResolvedOptions } from "../resolved-options.ts";
import type { Runtime } from "../runtime.ts";
import { statusCode } from "../calls/status-code.ts";
import { Http2Call } from "./http2-call.ts";
import { Http2Connection } from "./http2-connection.ts";

/** Makes the channel of an endpoint on real sockets. */
export function createHttp2Channel(
  endpoint: string,
  options: ResolvedOptions,
  runtime: Runtime,
): Channel {
  const address = parseEndpoint(endpoint);
  if (address === undefined) throw new Error(`Cannot use endpoint "${endpoint}": malformed`);
  return new Http2Channel(dialerOf(address, options), options, runtime);
}

interface Dialer {
  readonly origin: string;
  readonly dial: () => Socket;
}

class Http2Channel implements Channel {
  connectFailure: string | undefined;
  connections = 0;
  readonly #dialer: Dialer;
  readonly #options: ResolvedOptions;
  readonly #runtime: Runtime;
  #connection: Http2Connection | undefined;
  #connecting: Promise<boolean> | undefined;
  #restUntilMillis = 0;
  #isClosed = false;

  constructor(dialer: Dialer, options: ResolvedOptions, runtime: Runtime) {
    this.#dialer = dialer;
    this.#options = options;
    this.#runtime = runtime;
  }

  get isShakingHands(): boolean {
    return this.#connection?.isShakingHands === true;
  }

  async connect(waitMillis: number, signal: AbortSignal | undefined): Promise<boolean> {
    if (this.#connection?.isUsable === true) return true;
    const { clock, timers } = this.#runtime;
    if (this.#isClosed || clock.monotonicMillis() < this.#restUntilMillis) return false;
    this.#connecting ??= this.#open().finally(() => (this.#connecting = undefined));
    const isUp = await within(timers, waitMillis, this.#connecting, signal);
    if (isUp === undefined) this.connectFailure = `no response within ${Math.ceil(waitMillis)} ms`;
    return isUp === true;
  }

  unary(
    path: string,
    request: Uint8Array,
    settings: CallSettings,
    onOutcome: (outcome: CallError | Uint8Array) => void,
  ): ChannelCall {
    let response: Uint8Array | undefined;
    const call = this.bidiStream(path, settings, {
      onMessage: (message) => (response ??= message),
      onEnd: (error) =>
        onOutcome(error ?? response ?? new CallError(statusCode.internal, "No message received")),
    });
    call.writeLast(request);
    return call;
  }

  serverStream(path: string, request: Uint8Array, settings: CallSettings): ServerStreamCall {
    const unread: Uint8Array[] = [];
    let end: { readonly error: CallError | undefined } | undefined;
    let arrival = Promise.withResolvers<void>();
    const call = this.bidiStream(path, settings, {
      onMessage: (message) => {
        unread.push(message);
        call.pause();
        arrival.resolve();
      },
      onEnd: (error) => {
        end = { error };
        arrival.resolve();
      },
    });
    call.writeLast(request);
    return {
      cancel: () => call.cancel(),
      async *[Symbol.asyncIterator]() {
        for (;;) {
          while (unread.length > 0) yield* unread.splice(0);
          if (end?.error !== undefined) throw end.error;
          if (end !== undefined) return;
          arrival = Promise.withResolvers();
          call.resume();
          await arrival.promise;
        }
      },
    };
  }

  bidiStream(path: string, settings: CallSettings, listener: BidiListener): BidiCall & Http2Call {
    const connection = this.#connection?.isUsable === true ? this.#connection : undefined;
    return new Http2Call(connection?.request(path, settings), listener, {
      timers: this.#runtime.timers,
      deadlineMillis: settings.deadlineMillis ?? Infinity,
      maxMessageBytes: this.#options.maxMessageBytes,
      onEnd: () => connection?.release(),
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.retire();
  }

  async #open(): Promise<boolean> {
    this.connections += 1;
    const { origin, dial } = this.#dialer;
    this.#connection?.retire();
    this.#connection = new Http2Connection(origin, dial(), this.#options, this.#runtime);
    const failure = await this.#connection.opened;
    if (failure === undefined) return !this.#isClosed;
    this.connectFailure = failure;
    this.#restUntilMillis = this.#runtime.clock.monotonicMillis() + restMillis;
    return false;
  }
}

/** The channels of a client share a context, which takes milliseconds to make. */
const contexts = new WeakMap<ResolvedOptions, () => SecureContext>();

function dialerOf({ target, host, secure }: EndpointAddress, options: ResolvedOptions): Dialer {
  const { tls } = options;
  const isUnix = target === `unix:${host}`;
  const where = isUnix ? { path: host } : { host, port: Number(/\d+$/.exec(target)?.[0]) };
  const authority = isUnix ? "localhost" : target;
  if (!(secure ?? tls !== undefined))
    return { origin: `http://${authority}`, dial: () => connectTcp(where) };
  const contextOf = contexts.getOrInsertComputed(options, () =>
    followingTls(tls, ({ ca, cert, key }) =>
      createSecureContext({ ...trustOptions(ca), cert, key }),
    ),
  );
  const name = tls?.serverName ?? (isUnix ? "localhost" : host);
  return {
    origin: `https://${authority}`,
    dial: () =>
      connectTls({
        ...where,
        secureContext: contextOf(),
        ALPNProtocols: ["h2"],
        rejectUnauthorized: true,
        // An IP address must not be sent as the name of a server (RFC 6066).
        ...(isIP(name) === 0 && { servername: name }),
        checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate),
      }),
  };
}
