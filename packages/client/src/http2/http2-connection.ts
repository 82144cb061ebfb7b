import { connect, type ClientHttp2Session, type ClientHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { type Timer } from "@quorate/platform";

import type { CallSettings } from "../endpoints/channel.ts";
import { maxDialMillis } from "../endpoints/endpoint.ts";
import type { ResolvedOptions } from "../resolved-options.ts";
import type { Runtime } from "../runtime.ts";

/** How much a server may send ahead of the reader, on one stream and on all. */
const windowBytes = 2 ** 20;
/** A connection has 2^31 ids for its streams. It is replaced long before they run out. */
const lastStreamId = 2 ** 30;
/** `grpc-timeout` has eight digits. */
const maxTimeoutSeconds = 99_999_999;

/** One HTTP/2 connection. While it has calls, it keeps the process alive and is tested by pings. */
export class Http2Connection {
  /** Resolves when the server has sent its settings, or with the reason why it never will. */
  readonly opened: Promise<string | undefined>;
  readonly #socket: Socket;
  readonly #session: ClientHttp2Session;
  readonly #options: ResolvedOptions;
  readonly #runtime: Runtime;
  #state: "opening" | "open" | "retired" = "opening";
  #callCount = 0;
  #timer: Timer;

  constructor(origin: string, socket: Socket, options: ResolvedOptions, runtime: Runtime) {
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    const session = connect(origin, {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: windowBytes },
      // The windows bound what is received. Node would also count what waits to be sent.
      maxSessionMemory: 2 ** 20,
    });
    this.opened = promise;
    this.#socket = socket;
    this.#session = session;
    this.#options = options;
    this.#runtime = runtime;
    const limitMillis = Math.max(options.connectMillis, maxDialMillis);
    this.#timer = runtime.timers.setTimer(limitMillis, () => {
      resolve(`no response within ${limitMillis} ms`);
      this.#destroy();
    });
    session.once("remoteSettings", () => {
      if (session.destroyed) return;
      this.#timer.cancel();
      this.#state = "open";
      session.setLocalWindowSize(windowBytes);
      session.unref();
      resolve(undefined);
    });
    for (const source of [socket, session])
      source.on("error", (error: NodeJS.ErrnoException) =>
        // The error for a name with several addresses has only a code.
        resolve(error.message || (error.code ?? "Failed to connect")),
      );
    session.on("close", () => {
      resolve("Socket closed");
      this.#destroy();
    });
  }

  /** Whether the server has accepted the socket, and has not sent its settings yet. */
  get isShakingHands(): boolean {
    return this.#state === "opening" && !this.#socket.connecting && !this.#socket.destroyed;
  }

  /** Whether it takes calls. */
  get isUsable(): boolean {
    return this.#state === "open" && !this.#session.closed && !this.#session.destroyed;
  }

  /** Begins a call, for which {@link Http2Connection.release} must be called once. */
  request(path: string, { headers, deadlineMillis = Infinity }: CallSettings): ClientHttp2Stream {
    const fields: Record<string, string> = {
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
    };
    // The call is cancelled on time; a coarse value stays in the table of header compression.
    const seconds = Math.ceil(deadlineMillis / 1_000);
    if (seconds <= maxTimeoutSeconds) fields["grpc-timeout"] = `${seconds}S`;
    for (const [name, value] of headers) fields[name] = value;
    const stream = this.#session.request(fields);
    if (this.#callCount++ === 0) {
      this.#session.ref();
      this.#watch();
    }
    if ((stream.id ?? 0) > lastStreamId) this.retire();
    return stream;
  }

  /** A call has ended. */
  release(): void {
    if (--this.#callCount > 0) return;
    this.#timer.cancel();
    if (this.isUsable) this.#session.unref();
    else this.#destroy();
  }

  /** Takes no more calls, and closes when the last has ended. */
  retire(): void {
    this.#state = "retired";
    if (this.#callCount === 0) this.#destroy();
  }

  /**
   * Pings a silent server, and closes the connection if the ping gets no response, unless the whole
   * store is slow.
   */
  #watch(isPinged = false): void {
    const { keepaliveTimeMillis, keepaliveTimeoutMillis } = this.#options;
    const { bytesRead } = this.#socket;
    const waitMillis = isPinged ? keepaliveTimeoutMillis : keepaliveTimeMillis;
    this.#timer = this.#runtime.timers.setTimer(waitMillis, () => {
      if (this.#socket.bytesRead !== bytesRead) return this.#watch();
      const isDead = isPinged && this.#runtime.isStoreSlow?.() !== true;
      if (isDead || this.#session.destroyed) return this.#destroy();
      if (!isPinged) this.#session.ping(() => undefined);
      this.#watch(true);
    });
  }

  #destroy(): void {
    this.#timer.cancel();
    this.#session.destroy();
    // A session only ends its side of a socket, and a silent server would never end the other.
    this.#socket.destroy();
  }
}
