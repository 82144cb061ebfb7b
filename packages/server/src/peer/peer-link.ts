/**
 * The outgoing connection to one peer: dials, performs the handshake, sends frames, measures the
 * round trip, and reconnects with growing pauses when it breaks.
 */
import { isIP, type Socket } from "node:net";
import { FrameKind } from "@quorate/member";
import {
  type Runtime,
  type Timer,
  backoffMillis,
  codeOf,
  messageOf,
  parseFields,
} from "@quorate/platform";
import type { MemberId } from "@quorate/raft";
import { converse } from "./conversation.ts";
import { encodeFrame } from "./frame.ts";
import { decodeRefusal, encodeHello, type Hello, type Refusal, toRelease } from "./handshake.ts";
import { PeerSockets } from "./peer-sockets.ts";
import { parsePeerUrl, type SocketAddress } from "./peer-url.ts";
import type { ReleaseCheck } from "./release-check.ts";

/** Settings of a link. */
export interface PeerLinkOptions {
  /** Pause before the second attempt. It doubles up to the maximum. @default 50 */
  readonly minRetryMillis: number;
  /** Short enough to reconnect to a restarted peer within an election timeout. @default 200 */
  readonly maxRetryMillis: number;
  /** Time between pings. @default 500 */
  readonly pingIntervalMillis: number;
  /**
   * A connection, or an attempt to connect, is considered dead after this long without a response,
   * unless the peer has been slow of late. TCP retransmits at intervals that double, so after a
   * network outage a new connection works sooner than the old one.
   * @default 2000
   */
  readonly maxSilenceMillis: number;
  /** The same while frames are queued, because pings wait behind them. @default 5000 */
  readonly maxBusySilenceMillis: number;
  /** Frames are dropped while more than this is queued. @default 64 MiB */
  readonly maxQueuedBytes: number;
}

export const defaultPeerLinkOptions: PeerLinkOptions = {
  minRetryMillis: 50,
  maxRetryMillis: 200,
  pingIntervalMillis: 500,
  maxSilenceMillis: 2_000,
  maxBusySilenceMillis: 5_000,
  maxQueuedBytes: 64 * 1024 * 1024,
};

/** A peer gets more time: `factor` times the longest of its last `count` silences. */
const slowPeer = { count: 10, factor: 3, maxMillis: 20_000 };

/**
 * The default options, with more patience where a long election timeout says that peers are far.
 */
export function peerLinkOptionsFor(electionTimeoutMillis: number): PeerLinkOptions {
  const { maxSilenceMillis, maxBusySilenceMillis } = defaultPeerLinkOptions;
  return {
    ...defaultPeerLinkOptions,
    maxSilenceMillis: Math.max(maxSilenceMillis, electionTimeoutMillis),
    maxBusySilenceMillis: Math.max(maxBusySilenceMillis, electionTimeoutMillis),
  };
}

/** What a link reports. */
export interface PeerLinkEvents {
  onConnected(url: string): void;
  onDisconnected(): void;
  /** An attempt to connect failed. @param cause - Such as "connection refused" */
  onUnreachable(url: string, cause: string): void;
  onRefused(url: string, refusal: Refusal): void;
  /** The peer accepts this member, but its release is too old. */
  onTooOld(url: string, refusal: Refusal): void;
  onRoundTrip(seconds: number): void;
  onSent(bytes: number): void;
}

/** What a link needs. */
export interface PeerLinkDependencies extends Runtime {
  /** @default without certificates */
  readonly peerSockets?: PeerSockets;
  readonly releaseCheck: Pick<ReleaseCheck, "ask" | "refusalOf">;
}

/** The outgoing connection to one peer. It dials as soon as it is created, until `close`. */
export class PeerLink {
  readonly memberId: MemberId;
  readonly #hello: Hello;
  #urls: readonly string[];
  readonly #options: PeerLinkOptions;
  readonly #dependencies: PeerLinkDependencies;
  readonly #events: PeerLinkEvents;
  #socket: Socket | undefined;
  #connectedSince: number | undefined;
  #url: string | undefined;
  /** Probes since the last response from the peer. */
  #unanswered = 0;
  /** The last silences of the peer, also on earlier connections. */
  #silencesMillis: readonly number[] = [];
  #attempts = 0;
  #timer: Timer | undefined;
  /** Whether the last attempt was refused or ended by this side, so the peer may be reachable. */
  #isAttemptOver = false;
  #isClosed = false;

  constructor(
    hello: Hello,
    urls: readonly string[],
    options: PeerLinkOptions,
    dependencies: PeerLinkDependencies,
    events: PeerLinkEvents,
  ) {
    this.memberId = hello.to;
    this.#hello = hello;
    this.#urls = urls;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#events = events;
    this.#dial();
  }

  /** Monotonic time of the handshake; undefined while not connected. */
  get connectedSince(): number | undefined {
    return this.#connectedSince;
  }

  /** The URL that was dialled last. */
  get url(): string | undefined {
    return this.#url;
  }

  /** Queues a frame. Returns false if it was dropped. */
  send(kind: FrameKind, chunks: readonly Uint8Array[]): boolean {
    const socket = this.#socket;
    if (socket === undefined || this.#connectedSince === undefined) return false;
    if (socket.writableLength > this.#options.maxQueuedBytes) return false;
    let bytes = 0;
    // Written at once: the peer can work on it while this member applies what is committed.
    const frame = encodeFrame(kind, chunks);
    if (frame.length > 1) socket.cork();
    for (const chunk of frame) {
      bytes += chunk.length;
      socket.write(chunk);
    }
    if (frame.length > 1) socket.uncork();
    this.#events.onSent(bytes);
    return true;
  }

  /** Dials the new URLs of a peer that has moved. A connection to the first of them is kept. */
  moveTo(urls: readonly string[]): void {
    this.#urls = urls;
    if (this.#isClosed || (this.#connectedSince !== undefined && this.#url === urls[0])) return;
    this.#attempts = 0;
    this.#isAttemptOver = true;
    if (this.#socket === undefined) this.#dialLater();
    else this.#socket.destroy();
  }

  /** Closes the connection and stops reconnecting. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#isAttemptOver = true;
    this.#timer?.cancel();
    this.#socket?.destroy();
  }

  #dial(): void {
    const url = this.#urls[this.#attempts % this.#urls.length];
    if (url === undefined || this.#isClosed) return;
    this.#attempts += 1;
    const address = this.#addressOf(url);
    if (address === undefined) {
      this.#dialLater();
      return;
    }
    this.#url = url;
    this.#isAttemptOver = false;
    const { peerSockets = new PeerSockets() } = this.#dependencies;
    const socket = peerSockets.connect(url);
    this.#socket = socket;
    socket.setNoDelay(true);
    converse(socket, [FrameKind.hello, encodeHello(this.#hello)], (kind, payload) => {
      this.#handle(socket, kind, payload);
    });
    let cause: string | undefined;
    socket.on("error", (error) => {
      cause = describeFailure(error);
      this.#dependencies.logger.debug("peer connection failed", {
        peer: this.memberId.toString(16),
        url,
        error: error.message,
      });
    });
    socket.on("close", () => {
      if (socket === this.#socket && this.#connectedSince === undefined && !this.#isAttemptOver) {
        this.#events.onUnreachable(url, cause ?? "it closes the connection without a response");
      }
      this.#handleClose(socket);
    });
    this.#unanswered = 0;
    // The time starts after the name is resolved. That may take seconds if the first of two name
    // servers is down, and giving up earlier would start the lookup again each time, so it would
    // never connect.
    if ("path" in address || isIP(address.host) > 0) this.#probe(socket);
    else socket.once("lookup", () => this.#probe(socket));
    socket.once("connect", () => (this.#unanswered = 0));
    socket.once("secureConnect", () => this.#endSilence());
  }

  /** An invalid URL is a mistake of another member, so it must not end this process. */
  #addressOf(url: string): SocketAddress | undefined {
    try {
      return parsePeerUrl(url);
    } catch (error) {
      const peer = this.memberId.toString(16);
      this.#dependencies.logger.warn("cannot dial peer", { peer, error: String(error) });
      return undefined;
    }
  }

  #handle(socket: Socket, kind: number, payload: Uint8Array): void {
    const now = this.#dependencies.clock.monotonicMillis();
    this.#endSilence();
    if (kind === FrameKind.welcome && this.#connectedSince === undefined) {
      this.#timer?.cancel();
      const release = toRelease(parseFields(payload)["release"]);
      if (release !== undefined) this.#admit(socket, release);
      else {
        const asked = this.#dependencies.releaseCheck.ask(this.#hello, this.#url ?? "");
        void asked.then(() => this.#admit(socket, undefined));
      }
    } else if (kind === FrameKind.refusal) {
      this.#isAttemptOver = true;
      this.#events.onRefused(this.#url ?? "", decodeRefusal(payload));
      socket.destroy();
    } else if (kind === FrameKind.pong && payload.length === 8) {
      const sentAt = Buffer.from(payload).readDoubleLE(0);
      this.#events.onRoundTrip((now - sentAt) / 1000);
    }
  }

  /** Uses a connection whose peer has welcomed this member, unless the peer is too old. */
  #admit(socket: Socket, release: string | undefined): void {
    if (socket.destroyed) return;
    const refusal = this.#dependencies.releaseCheck.refusalOf(this.memberId, release);
    if (refusal !== undefined) {
      this.#isAttemptOver = true;
      this.#events.onTooOld(this.#url ?? "", refusal);
      socket.destroy();
      return;
    }
    this.#connectedSince = this.#dependencies.clock.monotonicMillis();
    this.#attempts = 0;
    this.#events.onConnected(this.#url ?? "");
    this.#probe(socket);
  }

  /**
   * Closes the connection if the peer does not respond: to TCP a half-open connection looks alive
   * for many minutes. Counts probes instead of time, because a process that is slow, or was
   * suspended, would otherwise close connections whose responses it has not read yet.
   */
  #probe(socket: Socket): void {
    if (socket.destroyed) return;
    const { pingIntervalMillis } = this.#options;
    if (this.#unanswered * pingIntervalMillis >= this.#patienceMillis(socket)) {
      // If the peer is only slow, the next connection has to wait longer.
      if (!socket.connecting) this.#endSilence();
      socket.destroy(new Error("no response"));
      return;
    }
    this.#unanswered += 1;
    const stamp = Buffer.allocUnsafe(8);
    stamp.writeDoubleLE(this.#dependencies.clock.monotonicMillis(), 0);
    this.send(FrameKind.ping, [stamp]);
    this.#setTimer(pingIntervalMillis, () => {
      this.#probe(socket);
    });
  }

  /** The peer's kernel accepts a connection, so that step does not wait for a slow peer. */
  #patienceMillis(socket: Socket): number {
    const { maxSilenceMillis, maxBusySilenceMillis } = this.#options;
    if (socket.connecting) return maxSilenceMillis;
    const isBusy = this.#connectedSince !== undefined && socket.writableLength > 0;
    const slowMillis = slowPeer.factor * Math.max(0, ...this.#silencesMillis);
    return (
      (isBusy ? maxBusySilenceMillis : maxSilenceMillis) + Math.min(slowMillis, slowPeer.maxMillis)
    );
  }

  #endSilence(): void {
    if (this.#unanswered === 0) return;
    const millis = (this.#unanswered - 1) * this.#options.pingIntervalMillis;
    this.#silencesMillis = [...this.#silencesMillis, millis].slice(-slowPeer.count);
    this.#unanswered = 0;
  }

  #handleClose(socket: Socket): void {
    if (socket !== this.#socket) return;
    this.#timer?.cancel();
    this.#socket = undefined;
    const wasConnected = this.#connectedSince !== undefined;
    this.#connectedSince = undefined;
    if (wasConnected) this.#events.onDisconnected();
    this.#dialLater();
  }

  #dialLater(): void {
    if (this.#isClosed) return;
    const { minRetryMillis: firstMillis, maxRetryMillis: lastMillis } = this.#options;
    const { random } = this.#dependencies;
    this.#setTimer(backoffMillis(this.#attempts, { firstMillis, lastMillis }, random), () => {
      this.#dial();
    });
  }

  #setTimer(delayMillis: number, callback: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#dependencies.timers.setTimer(delayMillis, callback);
  }
}

/** Why a connection to a peer failed, in a few words. */
export function describeFailure(error: unknown): string {
  return causes.get(codeOf(error)) ?? messageOf(error);
}

/** Why an attempt failed, by code. Equal causes have equal texts, so each is logged only once. */
const causes: ReadonlyMap<unknown, string> = new Map([
  ["ECONNREFUSED", "connection refused"],
  ["ECONNRESET", "connection reset"],
  ["EPIPE", "connection reset"],
  ["ENOTFOUND", "its name does not resolve"],
  ["EAI_AGAIN", "its name does not resolve"],
  ["EHOSTUNREACH", "no route to the host"],
  ["ENETUNREACH", "no route to the host"],
  ["ETIMEDOUT", "no response"],
  ["malformed-frame", "the response is not from a member"],
]);
