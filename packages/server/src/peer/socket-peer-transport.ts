import type {
  FrameKind,
  OutgoingSnapshot,
  PeerAddress,
  PeerHandler,
  PeerTransport,
} from "@quorate/member";
import type { Runtime } from "@quorate/platform";
import type { MemberId } from "@quorate/raft";
import { softwareVersion } from "../version.ts";
import { peerProtocolVersion, type Hello } from "./handshake.ts";
import type { JoinResponder } from "./join-frames.ts";
import { PeerLink, peerLinkOptionsFor, type PeerLinkOptions } from "./peer-link.ts";
import { PeerListener } from "./peer-listener.ts";
import { PeerReports } from "./peer-reports.ts";
import { PeerSockets } from "./peer-sockets.ts";
import { ReleaseCheck } from "./release-check.ts";
import { streamSnapshot } from "./snapshot-sender.ts";

/** The identity of this member and the settings of its connections. */
export interface SocketPeerTransportOptions {
  readonly clusterId: bigint;
  readonly memberId: MemberId;
  /** Where other members can reach this one. */
  readonly peerUrls: () => readonly string[];
  /** The name that operators know; undefined for a removed member. @default its id */
  readonly nameOf?: (memberId: MemberId) => string | undefined;
  /**
   * Links wait at least this long, and round trips that are too long for it are logged.
   * @default 1000
   */
  readonly electionTimeoutMillis?: number;
  readonly link?: Partial<PeerLinkOptions>;
}

/** Counts the traffic between members. The metrics are in the catalogue of `telemetry`. */
export interface PeerTransportMeter {
  sentBytes(to: MemberId, bytes: number): void;
  receivedBytes(from: MemberId, bytes: number): void;
  sendFailure(to: MemberId): void;
  receiveFailure?(from: MemberId): void;
  roundTrip(to: MemberId, seconds: number): void;
  connection(peer: MemberId, isUp: boolean): void;
}

/** What the transport needs. */
export interface SocketPeerTransportDependencies extends Runtime {
  readonly handler: PeerHandler;
  readonly meter: PeerTransportMeter;
  /** @default requests of `--join` are refused */
  readonly respondToJoin?: JoinResponder | undefined;
  /** @default without certificates */
  readonly peerSockets?: PeerSockets;
}

/**
 * Connects members over TCP. Each member dials every other one and sends on its own connection, so
 * there are two connections between any two members.
 */
export class SocketPeerTransport implements PeerTransport {
  readonly #options: SocketPeerTransportOptions;
  readonly #dependencies: SocketPeerTransportDependencies;
  readonly #listener: PeerListener;
  readonly #reports: PeerReports;
  readonly #releaseCheck: ReleaseCheck;
  readonly #links = new Map<MemberId, { readonly link: PeerLink; readonly address: PeerAddress }>();

  constructor(options: SocketPeerTransportOptions, dependencies: SocketPeerTransportDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    const { clusterId, memberId, nameOf = (id) => id.toString(16) } = options;
    const { clock, logger, peerSockets = new PeerSockets() } = dependencies;
    this.#reports = new PeerReports({ clock, logger, nameOf });
    this.#releaseCheck = new ReleaseCheck(peerSockets, dependencies);
    this.#listener = new PeerListener(
      {
        clusterId,
        memberId,
        handshakeTimeoutMillis: 5_000,
        maxSilenceMillis: 10_000,
        maxConnections: 256,
      },
      {
        timers: dependencies.timers,
        logger,
        peerSockets,
        reports: this.#reports,
        releaseCheck: this.#releaseCheck,
        handler: dependencies.handler,
        respondToJoin: dependencies.respondToJoin,
        onReceived: (from, bytes) => {
          dependencies.meter.receivedBytes(from, bytes);
        },
        onReceiveFailure: (from) => {
          dependencies.meter.receiveFailure?.(from);
        },
      },
    );
  }

  /** Listens on a URL such as `http://host:port`. Returns the port in use. */
  listen(url: string): Promise<number> {
    return this.#listener.listen(url);
  }

  send(to: MemberId, kind: FrameKind, chunks: readonly Uint8Array[]): boolean {
    const isQueued = this.#links.get(to)?.link.send(kind, chunks) ?? false;
    if (!isQueued) this.#dependencies.meter.sendFailure(to);
    return isQueued;
  }

  setPeers(peers: readonly PeerAddress[]): void {
    const wanted = new Map(peers.map((peer) => [peer.memberId, peer]));
    wanted.delete(this.#options.memberId);
    for (const [memberId, { link, address }] of this.#links) {
      const next = wanted.get(memberId);
      if (next?.peerUrls.join() === address.peerUrls.join()) continue;
      if (next !== undefined) {
        this.#links.set(memberId, { link, address: next });
        link.moveTo(next.peerUrls);
        continue;
      }
      link.close();
      this.#links.delete(memberId);
      this.#dependencies.meter.connection(memberId, false);
    }
    for (const [memberId, address] of wanted) {
      if (this.#links.has(memberId)) continue;
      this.#links.set(memberId, { link: this.#dial(address), address });
    }
    this.#listener.refuseUnwanted();
  }

  connectedSince(memberId: MemberId): number | undefined {
    return this.#links.get(memberId)?.link.connectedSince;
  }

  async sendSnapshot(to: MemberId, snapshot: OutgoingSnapshot, signal: AbortSignal): Promise<void> {
    const known = this.#links.get(to);
    const url = known?.link.url ?? known?.address.peerUrls[0];
    if (url === undefined) throw new Error(`Cannot send snapshot: no peer ${to.toString(16)}`);
    const { meter } = this.#dependencies;
    const onSent = (bytes: number): void => meter.sentBytes(to, bytes);
    const { peerSockets: sockets = new PeerSockets() } = this.#dependencies;
    await streamSnapshot(this.#hello(to, "snapshot"), url, snapshot, { signal, onSent, sockets });
  }

  async close(): Promise<void> {
    for (const { link } of this.#links.values()) link.close();
    this.#links.clear();
    await this.#listener.close();
  }

  #hello(to: MemberId, purpose: Hello["purpose"]): Hello {
    const { clusterId, memberId, peerUrls } = this.#options;
    const versions = { protocol: peerProtocolVersion, release: softwareVersion };
    return { ...versions, clusterId, from: memberId, to, purpose, peerUrls: peerUrls() };
  }

  #dial({ memberId, peerUrls }: PeerAddress): PeerLink {
    const { handler, meter } = this.#dependencies;
    const { electionTimeoutMillis = 1_000, link } = this.#options;
    const options = { ...peerLinkOptionsFor(electionTimeoutMillis), ...link };
    const dependencies = { ...this.#dependencies, releaseCheck: this.#releaseCheck };
    return new PeerLink(this.#hello(memberId, "messages"), peerUrls, options, dependencies, {
      onConnected: (url) => {
        this.#reports.connected(memberId, url);
        meter.connection(memberId, true);
        handler.onConnected(memberId);
      },
      onDisconnected: () => {
        meter.connection(memberId, false);
        handler.onDisconnected(memberId);
      },
      onUnreachable: (url, cause) => {
        this.#reports.unreachable(memberId, url, cause);
      },
      onRefused: (url, refusal) => {
        this.#reports.refusedBy(memberId, url, refusal);
        if (refusal.reason === "removed") handler.onRemoved(refusal.message);
      },
      onTooOld: (url, refusal) => {
        this.#reports.tooOld(memberId, url, refusal);
        this.#listener.refuseUnwanted();
      },
      onRoundTrip: (seconds) => {
        meter.roundTrip(memberId, seconds);
        this.#reports.roundTrip(memberId, seconds * 1000, electionTimeoutMillis);
      },
      onSent: (bytes) => {
        meter.sentBytes(memberId, bytes);
      },
    });
  }
}
