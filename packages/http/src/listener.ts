import { once } from "node:events";
import type { RequestListener, Server } from "node:http";
import type { AddressInfo, Server as NetServer, Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import {
  canUseInternals,
  Certificates,
  type Logger,
  NodeClock,
  noopLogger,
  RefusalLog,
  TlsAcceptor,
} from "@quorate/platform";
import { BoundedConnections, type ConnectionLimits } from "./connection-limits.ts";
import type { Router } from "./router-types.ts";
import { addShortcut } from "./shortcut.ts";

// An import of this module would load all of `fetch` too, in Node 22 and later.
const { createServer } = process.getBuiltinModule("node:http");

/** The PEM files of a listener. They are read again when they change. */
export interface ListenTls {
  readonly certFile: string;
  readonly keyFile: string;
  /** Clients must have a certificate of one of these CAs. @default clients need none */
  readonly clientCaFile?: string | undefined;
}

const refusal = "Too many connections wait for a response; try again later\n";

/** The HTTP port of a program. */
export class HttpListener {
  /** `https` if it has a certificate. */
  readonly scheme: "http" | "https";
  readonly #http: Server;
  readonly #port: NetServer;
  readonly #logger: Logger;
  readonly #certificates: Certificates | undefined;

  /** @throws CertificateError for files that cannot be used. */
  constructor(
    handler: RequestListener & Pick<Router, "shortcut">,
    logger: Logger = noopLogger,
    tls?: ListenTls,
  ) {
    // With Node's five seconds, a client that calls at that interval would often find its
    // connection reset. Node's limit for a head, 16 KiB, would refuse a heartbeat with a stack
    // trace as its note.
    const http = createServer({ keepAliveTimeout: 600_000, maxHeaderSize: 128 * 1024 }, handler);
    this.scheme = tls === undefined ? "http" : "https";
    this.#http = http;
    this.#port = http;
    this.#logger = logger;
    if (tls === undefined) {
      if (handler.shortcut !== undefined && canUseInternals) addShortcut(http, handler.shortcut);
      return;
    }
    const { clientCaFile: trustedCaFile } = tls;
    const isCertificateRequired = trustedCaFile !== undefined;
    this.#certificates = new Certificates({ ...tls, trustedCaFile, isCertificateRequired }, logger);
    const refusals = new RefusalLog({ clock: new NodeClock(), logger });
    const acceptor = new TlsAcceptor(this.#certificates.server, {
      // A handshake can end after `close`.
      onAccepted: (socket) =>
        this.#port.listening ? http.emit("connection", socket) : socket.destroy(),
      onRefused: ({ remoteAddress, remotePort }, reason) => {
        if (reason !== undefined) refusals.add(`${remoteAddress}:${remotePort}`, reason);
      },
    });
    this.#certificates.onChange((changed) => acceptor.setSecureContext(changed));
    this.#port = acceptor.server;
    // A server tracks its connections, for timeouts and for closing, only from this event on.
    this.#port.once("listening", () => http.emit("listening"));
  }

  /**
   * TLS options for calls to other instances with the same settings: this certificate, and these
   * CAs.
   */
  get peerTls(): ConnectionOptions | undefined {
    return this.#certificates?.client;
  }

  /** Bounds its connections; call it before it listens. @returns How many are open, at any time. */
  limitConnections(limits: ConnectionLimits): { readonly count: number } {
    const connections = new BoundedConnections(limits);
    this.#port.on("connection", (socket: Socket) => {
      if (connections.admit(socket)) return;
      const head = `HTTP/1.1 429 Too Many Requests\r\nRetry-After: 1\r\nContent-Length: ${refusal.length}`;
      if (this.scheme === "http") socket.write(`${head}\r\nConnection: close\r\n\r\n${refusal}`);
      socket.destroy();
    });
    this.#http.on("request", ({ socket }, response) => connections.handleRequest(socket, response));
    return connections;
  }

  /**
   * Starts to listen.
   *
   * @param host - Empty for all interfaces. An IPv6 address may be in brackets.
   * @param port - 0 takes a free one.
   * @throws The system's error, such as EADDRINUSE.
   */
  async listen(host: string, port: number): Promise<AddressInfo> {
    const server = this.#port;
    server.listen({ port, ...(host !== "" && { host: host.replace(/^\[|\]$/g, "") }) });
    await once(server, "listening");
    // For example, no file descriptor is left for another connection. Existing ones are unaffected.
    server.on("error", (error) => {
      this.#logger.warn("cannot accept a connection", { error: error.message });
    });
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error("Not listening on a port");
    return address;
  }

  /** Stops listening and ends all connections. Idempotent. */
  async close(): Promise<void> {
    this.#certificates?.close();
    // Not waited for: a handshake that never ends would hold it up.
    if (this.#port !== this.#http) this.#port.close();
    await new Promise<void>((resolve) => {
      this.#http.close(() => resolve());
      this.#http.closeAllConnections();
    });
  }
}
