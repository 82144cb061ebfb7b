import { existsSync } from "node:fs";
import { createServer as createPlainServer, type Server, type Socket } from "node:net";
import type { Server as HttpServer } from "node:http";
import { dirname } from "node:path";
import type { DetailedPeerCertificate, PeerCertificate, TlsOptions } from "node:tls";
import { Alert, TlsAcceptor, type TlsRefusal } from "@quorate/platform";
import { removeAbandonedSocket } from "./abandoned-socket.ts";
import { ListenError } from "./errors.ts";
import { firstSpeaker } from "./first-bytes.ts";
import { HandshakeQueue, type WaitingHandshake } from "./handshake-queue.ts";
import type { RpcServer } from "./rpc-server.ts";
import { peerOf } from "./socket-peer.ts";

/** Where a {@link PortServer} listens. */
export type ListenAddress =
  | {
      readonly kind: "tcp";
      /** Name or address of an interface; empty means all. */
      readonly host: string;
      /** 0 chooses a free port. */
      readonly port: number;
    }
  | { readonly kind: "unix"; readonly path: string };

/** Settings of a {@link PortServer}. */
export interface PortServerOptions {
  readonly address: ListenAddress;
  /**
   * How long a connection may take to send its first bytes, TLS handshake included. @default 10000
   */
  readonly firstBytesTimeoutMillis?: number;
  /** Maximum number of connections. Further ones are closed immediately. @default 16384 */
  readonly maxConnections?: number;
  /** Idle time after which TCP checks whether the peer still exists. @default 30000 */
  readonly tcpKeepaliveMillis?: number;
  /**
   * Certificates and client verification, as options of `node:tls`; undefined disables TLS. To
   * require client certificates, set `requestCert` and `rejectUnauthorized`.
   */
  readonly tls?: TlsOptions;
  /** Whether a client may stay whose certificate was verified. @default all */
  readonly isClientAllowed?: (certificate: PeerCertificate) => boolean;
  /** The same with a reason, which the client and `onRefused` are told. @default all may stay */
  readonly checkClient?: (certificate: DetailedPeerCertificate) => TlsRefusal | undefined;
  /** Whether connections without TLS are served. @default true without `tls`, false with it */
  readonly allowPlain?: boolean;
}

/** The servers to which a {@link PortServer} passes its connections. */
export interface PortServerDependencies {
  /** Receives HTTP/2 connections. Without it they are closed. */
  readonly rpc?: Pick<RpcServer, "accept">;
  /**
   * Receives HTTP/1 connections. Without it they are closed. The server must not listen itself. Its
   * time-outs for headers and requests still work.
   */
  readonly http?: HttpServer;
  /**
   * A connection was refused or lost before it was passed on. For logs and metrics.
   *
   * @param tlsProblem - What was wrong with the client's TLS, unless it just hung up.
   */
  onRefused?(reason: RefusedReason, peer: string, tlsProblem?: string): void;
  /** Called with the time that a TLS handshake has waited in the queue, if it has succeeded. */
  onDelay?(millis: number): void;
}

/** Why a connection was refused or lost before it was passed on. */
export type RefusedReason =
  | "connection-cap"
  | "first-bytes-timeout"
  | "tls-error"
  | "protocol"
  | "socket-error";

const defaultFirstBytesTimeoutMillis = 10_000;
const defaultMaxConnections = 16_384;
/**
 * The listen backlog. With Node's default of 511, a fleet that connects at once loses its first
 * packets.
 */
const backlog = 4_096;
const defaultTcpKeepaliveMillis = 30_000;
/** A client sends no more than this before the server has responded to its hello. */
const maxHelloBytes = 65_536;

/**
 * One port for all protocols: the first bytes of a connection decide which server gets it.
 *
 * HTTP/2 with prior knowledge, and TLS with `h2` as the only protocol, go to the RPC server.
 * Clients that offer HTTP/1 as well, as curl, browsers and Prometheus do, want no RPC. Everything
 * else counts as HTTP/1, whose server responds to garbage with 400.
 */
export class PortServer {
  readonly #options: PortServerOptions;
  readonly #dependencies: PortServerDependencies;
  readonly #allowPlain: boolean;
  readonly #server: Server;
  readonly #tlsServer: TlsAcceptor | undefined;
  readonly #handshakes = new HandshakeQueue();
  /** How long each connection has waited for its handshake, by its peer. */
  readonly #waitedMillis = new Map<string, number>();
  readonly #sockets = new Set<Socket>();
  /** Created at the start, because listening for the event later could miss it. */
  readonly #serverClosed: Promise<void>;
  #hasListened = false;
  #closing: Promise<void> | undefined;

  constructor(options: PortServerOptions, dependencies: PortServerDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#allowPlain = options.allowPlain ?? options.tls === undefined;
    this.#server = createPlainServer(
      {
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: options.tcpKeepaliveMillis ?? defaultTcpKeepaliveMillis,
      },
      (socket) => this.#onConnection(socket),
    );
    this.#serverClosed = new Promise((resolve) => this.#server.once("close", resolve));
    this.#server.maxConnections = options.maxConnections ?? defaultMaxConnections;
    this.#server.on("drop", (dropped) => {
      const peer =
        dropped === undefined ? "unknown" : `${dropped.remoteAddress}:${dropped.remotePort}`;
      this.#refuse("connection-cap", peer);
    });
    if (options.tls !== undefined) this.#tlsServer = this.#createTlsServer(options.tls);
    // A node:http server enforces its header time-out only after it has started to listen. Make it
    // believe so.
    dependencies.http?.emit("listening");
  }

  /**
   * Starts listening.
   *
   * @param reserved - A server that listens at the address already, and its connections, which
   *   nobody has read.
   * @returns The address, with the port that was chosen for 0.
   * @throws {@link ListenError} with one sentence that explains the problem.
   */
  async listen(reserved?: {
    readonly server: Server;
    readonly sockets: Iterable<Socket>;
  }): Promise<ListenAddress> {
    const { address } = this.#options;
    if (address.kind === "unix") await removeAbandonedSocket(address.path);
    return new Promise((resolve, reject) => {
      const onError = (error: NodeJS.ErrnoException): void => {
        reject(new ListenError(describe(address), reasonOf(error, address), error));
      };
      this.#server.once("error", onError);
      const onListening = (): void => {
        this.#hasListened = true;
        this.#server.off("error", onError);
        // Errors of accept, such as EMFILE, only affect connections that do not exist yet.
        this.#server.on("error", () => this.#refuse("socket-error", "unknown"));
        for (const socket of reserved?.sockets ?? []) this.#onConnection(socket.resume());
        resolve(this.#boundAddress());
      };
      if (reserved !== undefined) this.#server.listen(reserved.server, backlog, onListening);
      else if (address.kind === "unix") this.#server.listen({ path: address.path }, onListening);
      else {
        const host = address.host === "" ? {} : { host: address.host };
        this.#server.listen({ port: address.port, backlog, ...host }, onListening);
      }
    });
  }

  /** Number of open connections, including those that were passed on. */
  get connectionCount(): number {
    return this.#sockets.size;
  }

  /**
   * Uses new certificates for all further handshakes.
   *
   * @throws Error of `node:tls` if they are unusable. The old ones then stay in use.
   */
  setSecureContext(tls: TlsOptions): void {
    this.#tlsServer?.setSecureContext(tls);
  }

  /**
   * @internal How long a connection has waited for its TLS handshake; 0 from the second call on.
   */
  takeWaitedMillis(peer: string): number {
    const millis = this.#waitedMillis.get(peer) ?? 0;
    this.#waitedMillis.delete(peer);
    return millis;
  }

  /** Stops listening. Existing connections stay with the servers that they were passed to. */
  stopListening(): void {
    if (this.#server.listening) this.#server.close();
  }

  /** Stops listening and closes all connections. Close the RPC and HTTP servers first. */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      if (this.#server.listening) this.#server.close();
      if (this.#hasListened) void this.#serverClosed.then(resolve);
      else resolve();
      for (const socket of this.#sockets) socket.destroy();
    });
    return this.#closing;
  }

  #boundAddress(): ListenAddress {
    const bound = this.#server.address();
    if (bound === null || typeof bound === "string") return this.#options.address;
    const { address } = this.#options;
    return { kind: "tcp", host: address.kind === "tcp" ? address.host : "", port: bound.port };
  }

  #onConnection(socket: Socket): void {
    const peer = `${socket.remoteAddress ?? "unknown"}:${socket.remotePort ?? 0}`;
    this.#sockets.add(socket);
    this.#handshakes.noteAccepted();
    let isHandedOver = false;
    const timer = setTimeout(() => {
      this.#refuse("first-bytes-timeout", peer);
      socket.destroy();
    }, this.#options.firstBytesTimeoutMillis ?? defaultFirstBytesTimeoutMillis);
    socket.once("close", () => {
      this.#sockets.delete(socket);
      this.#handshakes.delete(handshake);
      clearTimeout(timer);
    });
    const onError = (): void => {
      if (!isHandedOver) this.#refuse("socket-error", peer);
    };
    socket.on("error", onError);
    let seen: Buffer = Buffer.alloc(0);
    const stopReading = (): void => {
      socket.off("data", onData);
      socket.pause();
      socket.unshift(seen);
      isHandedOver = true;
      clearTimeout(timer);
    };
    // The socket is read while it is queued, so that it closes without a handshake if the client
    // gives up.
    const handshake: WaitingHandshake = {
      host: socket.remoteAddress ?? "",
      begin: (waitedMillis) => {
        if (socket.readableEnded || socket.destroyed) return;
        const key = peerOf(socket);
        this.#waitedMillis.set(key, waitedMillis);
        socket.once("close", () => this.#waitedMillis.delete(key));
        stopReading();
        this.#tlsServer?.server.emit("connection", socket); // Has its own time-out for the handshake.
      },
    };
    const onData = (chunk: Buffer): void => {
      seen = seen.length === 0 ? chunk : Buffer.concat([seen, chunk]);
      const speaker = firstSpeaker(seen);
      if (speaker === "undecided") return;
      if (speaker === "tls" && this.#tlsServer !== undefined) {
        if (seen.length > maxHelloBytes) socket.pause();
        return this.#handshakes.add(handshake);
      }
      stopReading();
      if (this.#allowPlain) this.#handOver(socket, speaker === "http2", peer);
      else this.#refuseProtocol(socket, peer, "it does not use TLS, expected an https URL");
    };
    socket.on("data", onData);
  }

  #createTlsServer(tls: TlsOptions): TlsAcceptor {
    const { rpc, http } = this.#dependencies;
    const wanted = [
      ...(http === undefined ? [] : ["http/1.1"]),
      ...(rpc === undefined ? [] : ["h2"]),
    ];
    const { isClientAllowed, checkClient, firstBytesTimeoutMillis } = this.#options;
    return new TlsAcceptor(
      {
        ...tls,
        ALPNCallback: ({ protocols }) => wanted.find((name) => protocols.includes(name)),
        handshakeTimeout: firstBytesTimeoutMillis ?? defaultFirstBytesTimeoutMillis,
      },
      {
        check: (certificate) =>
          isClientAllowed?.(certificate) === false ? notAllowed : checkClient?.(certificate),
        onAccepted: (socket) => {
          const peer = peerOf(socket);
          this.#dependencies.onDelay?.(this.#waitedMillis.get(peer) ?? 0);
          this.#handOver(socket, socket.alpnProtocol === "h2", peer);
        },
        onRefused: (caller, problem) => this.#refuse("tls-error", peerOf(caller), problem),
      },
    );
  }

  #handOver(socket: Socket, isHttp2: boolean, peer: string): void {
    const { rpc, http } = this.#dependencies;
    if (isHttp2 && rpc !== undefined) {
      rpc.accept(socket);
    } else if (!isHttp2 && http !== undefined) {
      http.emit("connection", socket);
      // From here on Node's parser reads the handle directly, but the bytes we put back must flow
      // first.
      process.nextTick(() => socket.resume());
    } else {
      this.#refuseProtocol(socket, peer);
    }
  }

  #refuseProtocol(socket: Socket, peer: string, tlsProblem?: string): void {
    this.#refuse("protocol", peer, tlsProblem);
    socket.destroy();
  }

  #refuse(reason: RefusedReason, peer: string, tlsProblem?: string): void {
    this.#dependencies.onRefused?.(reason, peer, tlsProblem);
  }
}

const notAllowed: TlsRefusal = {
  alert: Alert.badCertificate,
  reason: "its certificate is not allowed",
};

/** Node also reports EACCES if the folder of a socket does not exist. */
function reasonOf(error: NodeJS.ErrnoException, address: ListenAddress): string {
  const isFolderMissing = address.kind === "unix" && !existsSync(dirname(address.path));
  return isFolderMissing ? "ENOENT" : (error.code ?? error.message);
}

function describe(address: ListenAddress): string {
  if (address.kind === "unix") return address.path;
  const host = address.host.includes(":") ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}
