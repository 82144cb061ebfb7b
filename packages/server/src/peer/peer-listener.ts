/**
 * The incoming side of the peer protocol: accepts connections, checks the hello, delivers frames,
 * responds to pings, and receives snapshot streams with back-pressure.
 */
import { once } from "node:events";
import type { Server, Socket } from "node:net";
import { removeAbandonedSocket } from "@quorate/grpc";
import { FrameKind, type PeerHandler } from "@quorate/member";
import { readSocket, type Logger, type Timer, type Timers } from "@quorate/platform";
import type { MemberId } from "@quorate/raft";
import { softwareVersion } from "../version.ts";
import { decodeClusterRequest, encodeClusterDescription } from "./cluster-request.ts";
import { encodeFrame, FrameError, FrameReader } from "./frame.ts";
import {
  decodeHello,
  encodePayload,
  encodeRefusal,
  peerProtocolVersion,
  type Hello,
  type Refusal,
} from "./handshake.ts";
import type { JoinResponder } from "./join-frames.ts";
import type { PeerReports } from "./peer-reports.ts";
import type { PeerSockets } from "./peer-sockets.ts";
import { listenHost, parsePeerUrl } from "./peer-url.ts";
import type { ReleaseCheck } from "./release-check.ts";
import { acceptsCrc, SnapshotFileReceiver } from "./snapshot-file-receiver.ts";

/** The longest frame accepted before the hello. */
export const maxHelloBytes: number = 4 * 1024;

/** How often the receiver of a snapshot sends a pong. */
const pongIntervalMillis = 1_000;

/** Settings of a listener. */
export interface PeerListenerOptions {
  readonly clusterId: bigint;
  readonly memberId: MemberId;
  /** Time for the hello to arrive. @default 5000 */
  readonly handshakeTimeoutMillis: number;
  /**
   * A snapshot without a frame for this long is given up. Another connection is then tested by the
   * kernel, to which the host of a slow peer still responds.
   * @default 10000
   */
  readonly maxSilenceMillis: number;
  /** Further connections are refused. @default 256 */
  readonly maxConnections: number;
}

/** What a listener needs. */
export interface PeerListenerDependencies {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly peerSockets: PeerSockets;
  readonly reports: PeerReports;
  readonly releaseCheck: ReleaseCheck;
  readonly handler: PeerHandler;
  /** @default requests of `--join` are refused */
  readonly respondToJoin?: JoinResponder | undefined;
  readonly onReceived: (from: MemberId, bytes: number) => void;
  /** Called when a peer sent a damaged frame. */
  readonly onReceiveFailure?: (from: MemberId) => void;
}

/** Listens on the peer URLs of a member. */
export class PeerListener {
  readonly #options: PeerListenerOptions;
  readonly #dependencies: PeerListenerDependencies;
  readonly #servers: Server[] = [];
  readonly #connections = new Map<Socket, IncomingConnection>();

  constructor(options: PeerListenerOptions, dependencies: PeerListenerDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Starts to listen on a URL. Returns the port in use, 0 for a unix socket. */
  async listen(url: string): Promise<number> {
    const { peerSockets, logger, reports } = this.#dependencies;
    const server = peerSockets.createServer(url, reports, (socket) => this.#accept(socket));
    server.maxConnections = this.#options.maxConnections;
    await listenOnPeerUrl(server, url, logger);
    this.#servers.push(server);
    const bound = server.address();
    return typeof bound === "object" && bound !== null ? bound.port : 0;
  }

  /** Stops listening and closes all connections. */
  async close(): Promise<void> {
    const closed = this.#servers.map(
      (server) => new Promise<void>((resolve) => server.close(() => resolve())),
    );
    for (const socket of this.#connections.keys()) socket.destroy();
    await Promise.all(closed);
  }

  /** Refuses connected peers that were removed or found to be too old, so that they notice. */
  refuseUnwanted(): void {
    for (const connection of this.#connections.values()) connection.refuseIfUnwanted();
  }

  #accept(socket: Socket): void {
    const connection = new IncomingConnection(socket, this.#options, this.#dependencies);
    this.#connections.set(socket, connection);
    socket.on("close", () => {
      this.#connections.delete(socket);
      connection.handleClose();
    });
  }
}

/** Binds a server to the address of a peer URL. */
export async function listenOnPeerUrl(server: Server, url: string, logger: Logger): Promise<void> {
  const address = parsePeerUrl(url);
  const isPath = "path" in address;
  if (isPath) await removeAbandonedSocket(address.path);
  const place = isPath ? address : { port: address.port, host: listenHost(address.host) };
  await once(server.listen(place), "listening");
  // For example, no file descriptor is left for the next connection. Existing ones are unaffected.
  server.on("error", (error) => logger.error("cannot accept peers", { error: error.message }));
}

/** One accepted connection. */
class IncomingConnection {
  readonly #socket: Socket;
  readonly #options: PeerListenerOptions;
  readonly #dependencies: PeerListenerDependencies;
  readonly #timers: Timers;
  readonly #reader: FrameReader;
  /** The host that the connection came from. */
  readonly #caller: string;
  #timer: Timer | undefined;
  #pongTimer: Timer | undefined;
  /** Whether anything arrived since the timer was set. */
  #hasHeard = false;
  #isSuspect = false;
  #hello: Hello | undefined;
  #snapshotReceiver: SnapshotFileReceiver | undefined;

  constructor(
    socket: Socket,
    options: PeerListenerOptions,
    dependencies: PeerListenerDependencies,
  ) {
    this.#socket = socket;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#timers = dependencies.timers;
    this.#caller = socket.remoteAddress ?? "unknown";
    this.#reader = new FrameReader((kind, payload) => {
      this.#handle(kind, payload);
    }, maxHelloBytes);
    readSocket(socket, (chunk) => {
      this.#hasHeard = true;
      try {
        if (this.#hello !== undefined) dependencies.onReceived(this.#hello.from, chunk.length);
        this.#reader.push(chunk);
      } catch (error) {
        // Any other error is a bug in a handler: rethrow, so that the process ends.
        if (!(error instanceof FrameError)) throw error;
        if (this.#hello === undefined) {
          dependencies.reports.foreign(this.#caller, chunk, error.message);
        } else {
          const peer = this.#hello.from.toString(16);
          dependencies.onReceiveFailure?.(this.#hello.from);
          dependencies.logger.warn("closed the connection of a peer", {
            peer,
            error: error.message,
          });
        }
        socket.destroy();
      }
    });
    socket.on("error", () => socket.destroy());
    this.#timer = this.#timers.setTimer(options.handshakeTimeoutMillis, () => socket.destroy());
  }

  handleClose(): void {
    this.#timer?.cancel();
    this.#pongTimer?.cancel();
    this.#snapshotReceiver?.abort();
  }

  #handle(kind: number, payload: Uint8Array): void {
    if (this.#socket.destroyed) return;
    const hello = this.#hello;
    if (hello === undefined) {
      if (kind === FrameKind.clusterRequest) this.#describe(payload);
      else if (kind === FrameKind.joinRequest) this.#respondToJoin(payload);
      else this.#shakeHands(kind, payload);
      return;
    }
    if (kind === FrameKind.ping) {
      this.#write(FrameKind.pong, payload);
    } else if (this.#snapshotReceiver !== undefined) {
      this.#snapshotReceiver.handle(kind, payload);
    } else {
      this.#dependencies.handler.onFrame(hello.from, kind, payload);
    }
  }

  #describe(payload: Uint8Array): void {
    const request = decodeClusterRequest(payload);
    if (request === undefined) {
      this.#socket.destroy();
      return;
    }
    // The handshake timeout applies. A cluster without a quorum responds before that.
    this.#dependencies.handler.describe(request.isFreshWanted).then(
      (description) => {
        this.#write(FrameKind.clusterDescription, encodeClusterDescription(description));
        this.#socket.end();
      },
      () => this.#socket.destroy(),
    );
  }

  #respondToJoin(payload: Uint8Array): void {
    if (this.#socket.writableEnded) return;
    const refusal = encodeRefusal({ reason: "malformed", message: "Expected a hello frame" });
    const { respondToJoin = () => [FrameKind.refusal, refusal] as const } = this.#dependencies;
    const response = respondToJoin(payload);
    if (response !== undefined) this.#write(...response);
    this.#socket.end();
  }

  #shakeHands(kind: number, payload: Uint8Array): void {
    const hello = kind === FrameKind.hello ? decodeHello(payload) : undefined;
    const refusal = this.#check(hello);
    if (refusal !== undefined || hello === undefined) {
      const response = refusal ?? { reason: "malformed", message: "Expected a hello frame" };
      this.#dependencies.reports.refused(this.#caller, hello, response);
      this.#write(FrameKind.refusal, encodeRefusal(response));
      this.#socket.end();
      return;
    }
    if (hello.purpose === "snapshot") {
      const sink = this.#dependencies.handler.openSnapshot(hello.from);
      if (sink === undefined) {
        const message = "Another snapshot is being received";
        this.#write(FrameKind.refusal, encodeRefusal({ reason: "busy", message }));
        this.#socket.end();
        return;
      }
      this.#snapshotReceiver = new SnapshotFileReceiver(
        this.#socket,
        sink,
        this.#dependencies.logger,
      );
    }
    this.#hello = hello;
    this.#dependencies.reports.admitted(this.#caller, hello);
    this.#reader.trust();
    const welcome =
      hello.purpose === "snapshot"
        ? Uint8Array.of(acceptsCrc)
        : encodePayload({ release: softwareVersion });
    this.#write(FrameKind.welcome, welcome);
    if (this.#snapshotReceiver === undefined) {
      this.#timer?.cancel();
      this.#socket.setKeepAlive(true, this.#options.maxSilenceMillis);
      return;
    }
    this.#closeWhenSilent();
    this.#sendPongs();
  }

  /** Sends pongs without pings: a receiver that waits for its disk does not read the pings. */
  #sendPongs(): void {
    this.#pongTimer = this.#timers.setTimer(pongIntervalMillis, () => {
      if (this.#socket.writableEnded) return;
      this.#write(FrameKind.pong, new Uint8Array(0));
      this.#sendPongs();
    });
  }

  #check(hello: Hello | undefined): Refusal | undefined {
    if (hello === undefined) return { reason: "malformed", message: "Expected a hello frame" };
    const { clusterId, memberId } = this.#options;
    if (hello.protocol !== peerProtocolVersion) {
      const message = `Peer protocol is ${hello.protocol}, expected ${peerProtocolVersion}`;
      return { reason: "protocol-mismatch", message };
    }
    if (hello.clusterId !== clusterId) {
      const theirs = hello.clusterId.toString(16);
      const message = `Cluster id is ${theirs}, expected ${clusterId.toString(16)}`;
      return { reason: "cluster-mismatch", message };
    }
    if (hello.to !== memberId) {
      const message = `Member here is ${memberId.toString(16)}, not ${hello.to.toString(16)}`;
      return { reason: "wrong-member", message };
    }
    const tooOld = this.#dependencies.releaseCheck.refusalOf(hello.from, hello.release);
    if (tooOld !== undefined) return tooOld;
    const admission = this.#dependencies.handler.admit(hello.from, hello.peerUrls);
    if (admission === "known") return undefined;
    const name = hello.from.toString(16);
    return admission === "removed"
      ? removedRefusal(hello.from)
      : { reason: "unknown-member", message: `Member ${name} is not known here yet` };
  }

  /** Ends the connection if its member was removed or found to be too old since it connected. */
  refuseIfUnwanted(): void {
    const hello = this.#hello;
    if (hello === undefined || this.#socket.destroyed) return;
    if (this.#socket.writableEnded) return;
    const refusal = this.#check(hello);
    if (refusal === undefined || refusal.reason === "unknown-member") return;
    this.#write(FrameKind.refusal, encodeRefusal(refusal));
    this.#socket.end();
  }

  #write(kind: FrameKind, payload: Uint8Array): void {
    for (const chunk of encodeFrame(kind, [payload])) this.#socket.write(chunk);
  }

  /**
   * Closes the connection if nothing arrives for two half periods in a row. One full period would
   * not do: when a suspended process continues, its timers fire before it reads what has arrived
   * meanwhile.
   */
  #closeWhenSilent(): void {
    this.#timer?.cancel();
    this.#timer = this.#timers.setTimer(this.#options.maxSilenceMillis / 2, () => {
      // While the disk is busy, the receiver of a snapshot pauses its socket, so nothing arrives.
      const isAlive = this.#hasHeard || this.#snapshotReceiver?.isBusy === true;
      if (!isAlive && this.#isSuspect) {
        this.#socket.destroy();
        return;
      }
      this.#isSuspect = !isAlive;
      this.#hasHeard = false;
      this.#closeWhenSilent();
    });
  }
}

function removedRefusal(member: MemberId): Refusal {
  const name = member.toString(16);
  return { reason: "removed", message: `Member ${name} was removed from the cluster` };
}
