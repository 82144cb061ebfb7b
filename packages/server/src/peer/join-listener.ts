/** Listens on the peer URLs of a process that runs no member. Each connection gets one response. */
import type { Server, Socket } from "node:net";
import { FrameKind } from "@quorate/member";
import type { Runtime } from "@quorate/platform";
import { encodeFrame, FrameError, FrameReader } from "./frame.ts";
import { decodeHello, encodeRefusal } from "./handshake.ts";
import { type JoinResponder, toPeerUrls } from "./join-frames.ts";
import { listenOnPeerUrl, maxHelloBytes } from "./peer-listener.ts";
import { PeerReports } from "./peer-reports.ts";
import type { PeerSockets } from "./peer-sockets.ts";

/** What a {@link JoinListener} needs. */
export interface JoinListenerDependencies extends Pick<Runtime, "clock" | "timers" | "logger"> {
  readonly peerSockets: PeerSockets;
  readonly respondToJoin: JoinResponder;
  /** A member has dialled this address. @param peerUrls - Where that member can be dialled */
  readonly onDialled: (peerUrls: readonly string[]) => void;
}

const connectionMillis = 5_000;
const maxConnections = 256;

/**
 * Responds to the requests of `--join`, and refuses members that look for an earlier process here.
 */
export class JoinListener {
  readonly #dependencies: JoinListenerDependencies;
  readonly #reports: PeerReports;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();

  private constructor(dependencies: JoinListenerDependencies) {
    this.#dependencies = dependencies;
    this.#reports = new PeerReports({ ...dependencies, nameOf: () => undefined });
  }

  /** Listens on all URLs. */
  static async open(
    urls: readonly string[],
    dependencies: JoinListenerDependencies,
  ): Promise<JoinListener> {
    const listener = new JoinListener(dependencies);
    try {
      for (const url of urls) await listener.#listen(url);
      return listener;
    } catch (error) {
      listener[Symbol.dispose]();
      throw error;
    }
  }

  async #listen(url: string): Promise<void> {
    const { peerSockets, logger } = this.#dependencies;
    const server = peerSockets.createServer(url, this.#reports, (socket) => this.#accept(socket));
    server.maxConnections = maxConnections;
    await listenOnPeerUrl(server, url, logger);
    this.#servers.push(server);
  }

  /** Frees the addresses at once, without waiting for handshakes that are under way. */
  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(socket: Socket): void {
    const timer = this.#dependencies.timers.setTimer(connectionMillis, () => socket.destroy());
    const reader = new FrameReader((kind, payload) => {
      if (socket.writableEnded) return;
      const response = this.#respond(kind, payload);
      socket.end(
        Buffer.concat(response === undefined ? [] : encodeFrame(response[0], [response[1]])),
      );
    }, maxHelloBytes);
    this.#sockets.add(socket);
    socket.on("data", (chunk: Buffer) => {
      try {
        reader.push(chunk);
      } catch (error) {
        if (!(error instanceof FrameError)) throw error;
        this.#reports.foreign(socket.remoteAddress ?? "unknown", chunk, error.message);
        socket.destroy();
      }
    });
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      timer.cancel();
      this.#sockets.delete(socket);
    });
  }

  #respond(kind: number, payload: Uint8Array): ReturnType<JoinResponder> {
    if (kind === FrameKind.joinRequest) return this.#dependencies.respondToJoin(payload);
    const hello = kind === FrameKind.hello ? decodeHello(payload) : undefined;
    if (hello === undefined) return undefined;
    this.#dependencies.onDialled(toPeerUrls(hello.peerUrls));
    const message = "The process here runs no member: it stands by, or waits to join";
    return [FrameKind.refusal, encodeRefusal({ reason: "unknown-member", message })];
  }
}
