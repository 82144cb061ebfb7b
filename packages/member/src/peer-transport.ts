/**
 * The network between members, as a member sees it. The real one is the server's
 * `SocketPeerTransport`; simulators have their own. On each connection frames arrive in order and
 * at most once. Any frame may be lost; consensus copes with that.
 */
import type { MemberId } from "@quorate/raft";
import type { FrameKind } from "./frame-kind.ts";

/** The cluster as one of its members sees it. */
export interface ClusterDescription {
  readonly clusterId: bigint;
  /** Whether a quorum has confirmed it since the request arrived. */
  readonly isFresh: boolean;
  /** The log entry up to which it is true. */
  readonly appliedIndex: number;
  /** The cluster's members; empty if the responding member is new itself. */
  readonly members: readonly DescribedMember[];
  readonly removedIds: readonly bigint[];
}

/** One member of a description. */
export interface DescribedMember {
  readonly id: bigint;
  /** The member's name; empty until it has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** Another member and where it listens for members. */
export interface PeerAddress {
  readonly memberId: MemberId;
  /** `http://host:port`, tried in order. */
  readonly peerUrls: readonly string[];
}

/** The sending side. */
export interface PeerTransport {
  /**
   * Queues a frame to a connected peer.
   *
   * @returns false when it was dropped: the peer is unknown, not connected, or its queue is full.
   */
  send(to: MemberId, kind: FrameKind, chunks: readonly Uint8Array[]): boolean;
  /** Connects to new peers and disconnects from those no longer listed. */
  setPeers(peers: readonly PeerAddress[]): void;
  /**
   * The time since which a peer has been connected, in monotonic milliseconds; undefined when it is
   * not.
   */
  connectedSince(memberId: MemberId): number | undefined;
  /**
   * Streams a snapshot to a peer on a connection of its own, with back-pressure.
   *
   * @throws when the peer refuses or the connection breaks; the peer then keeps nothing of it.
   */
  sendSnapshot(to: MemberId, snapshot: OutgoingSnapshot, signal: AbortSignal): Promise<void>;
  close(): Promise<void>;
}

/** A snapshot to send: its raft message and the bytes of the state. */
export interface OutgoingSnapshot {
  /** The encoded raft message. The receiver's consensus gets it when the state is complete. */
  readonly message: Uint8Array;
  readonly sizeBytes: number;
  /** Chunks of the state, in order. Each is borrowed until the next is asked for. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** The receiving side, implemented by the member. */
export interface PeerHandler {
  /**
   * Whether a peer that dials may talk to this member.
   *
   * @param peerUrls - Where the peer can be dialled, as it announces.
   */
  admit(from: MemberId, peerUrls?: readonly string[]): "known" | "unknown" | "removed";
  /**
   * Describes the cluster, to a process that may not be a member yet.
   *
   * @param isFreshWanted - Ask a quorum first, if there is one.
   */
  describe(isFreshWanted: boolean): Promise<ClusterDescription>;
  onFrame(from: MemberId, kind: number, payload: Uint8Array): void;
  /** The outgoing connection to a peer came up. */
  onConnected(memberId: MemberId): void;
  /** The outgoing connection to a peer was lost; what was queued may not have arrived. */
  onDisconnected(memberId: MemberId): void;
  /** A peer says that this member was removed from the cluster. */
  onRemoved(message: string): void;
  /** A snapshot arrives. Returns undefined to refuse it, as while another one arrives. */
  openSnapshot(from: MemberId): IncomingSnapshot | undefined;
}

/** Receives the bytes of a snapshot. Each call must wait for the one before. */
export interface IncomingSnapshot {
  /** The encoded raft message that the state belongs to. */
  begin(message: Uint8Array): Promise<void>;
  /** Receives the next bytes; resolves when it is ready for more. */
  write(chunk: Uint8Array): Promise<void>;
  /** All bytes have arrived intact: makes them durable and passes the message to consensus. */
  finish(): Promise<void>;
  /** The stream broke: removes what has arrived. */
  abort(): Promise<void>;
}
