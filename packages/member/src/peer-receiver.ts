import type { MemberId } from "@quorate/raft";
import type { Applier } from "./apply/applier.ts";
import type { DivergenceCheck } from "./consensus/divergence-check.ts";
import type { RaftDriver } from "./consensus/raft-driver.ts";
import { acknowledgedStateBytes, type StaleDataCheck } from "./consensus/stale-data-check.ts";
import { FrameKind } from "./frame-kind.ts";
import type { LeaderRequests } from "./leader-requests.ts";
import type { LogCompactor } from "./log/log-compactor.ts";
import type { MemberContext } from "./member-context.ts";
import type { MemberPart } from "./member-part.ts";
import { describeCluster } from "./membership/describe-cluster.ts";
import type { PeerDirectory } from "./membership/peer-directory.ts";
import type { ClusterDescription, IncomingSnapshot, PeerHandler } from "./peer-transport.ts";
import type { ProposalRouter } from "./proposals/proposal-router.ts";

/** The parts of a member that peers reach. */
export interface ReceivingParts {
  readonly context: MemberContext;
  readonly all: readonly MemberPart[];
  readonly applier: Applier;
  readonly directory: PeerDirectory;
  readonly divergenceCheck: DivergenceCheck;
  readonly driver: RaftDriver;
  readonly leaderRequests: LeaderRequests;
  readonly logCompactor: LogCompactor;
  readonly router: ProposalRouter;
  readonly staleDataCheck: StaleDataCheck;
}

/**
 * Hands what peers send to the part that it is for.
 *
 * The transport needs its handler when it is made, and the parts need the transport. So the
 * receiver comes first, and gets the parts from `open` before the event loop can bring anything.
 */
export class PeerReceiver implements PeerHandler, MemberPart {
  #parts: ReceivingParts | undefined;
  #isClosed = false;
  /** This member has found out that its disk lost something: it does no more harm until it ends. */
  #isStale = false;
  /**
   * Peer events that are deferred while the term history is being read, since no peer can be
   * checked without it.
   */
  #held: (() => void)[] | undefined;

  /** Starts to receive. */
  open(parts: ReceivingParts): void {
    this.#parts = parts;
    const { loading } = parts.divergenceCheck;
    if (loading === undefined) return;
    const held: (() => void)[] = (this.#held = []);
    const release = (): void => {
      this.#held = undefined;
      for (const handle of held) handle();
    };
    loading.then(release).catch(parts.context.onFatal);
  }

  close(): void {
    this.#isClosed = true;
  }

  admit(from: MemberId, peerUrls: readonly string[] = []): "known" | "unknown" | "removed" {
    return this.#openParts()?.directory.admit(from, peerUrls) ?? "unknown";
  }

  describe(isFreshWanted: boolean): Promise<ClusterDescription> {
    if (this.#parts === undefined) throw new Error("Cannot describe the cluster: not started");
    return describeCluster(this.#parts.context, isFreshWanted);
  }

  onFrame(from: MemberId, kind: number, payload: Uint8Array): void {
    if (this.#held !== undefined) {
      this.#held.push(this.onFrame.bind(this, from, kind, Buffer.from(payload)));
      return;
    }
    const parts = this.#openParts();
    if (this.#isStale || parts?.directory.accepts(from) !== true) return;
    const { context, divergenceCheck, staleDataCheck } = parts;
    if (kind === FrameKind.acknowledgedState && payload.length !== acknowledgedStateBytes) {
      divergenceCheck.handleHistory(from, payload);
      return;
    }
    if (divergenceCheck.ignores(from)) return;
    try {
      dispatchFrame(parts, from, kind, payload);
    } catch (error) {
      if (divergenceCheck.stopsFor(from, error)) return;
      const stale = staleDataCheck.toStale(from, error);
      if (stale === undefined) throw error;
      this.#isStale = true;
      context.onFatal(stale);
      return;
    }
    context.schedule();
  }

  onConnected(peer: MemberId): void {
    if (this.#held !== undefined) {
      this.#held.push(() => this.onConnected(peer));
      return;
    }
    const parts = this.#openParts();
    if (parts === undefined) return;
    for (const part of parts.all) part.handleConnected?.(peer);
    parts.context.schedule();
  }

  onDisconnected(peer: MemberId): void {
    if (this.#held !== undefined) {
      this.#held.push(() => this.onDisconnected(peer));
      return;
    }
    for (const part of this.#openParts()?.all ?? []) part.handleDisconnected?.(peer);
  }

  onRemoved(): void {
    this.#parts?.context.onRemoved();
  }

  openSnapshot(from: MemberId): IncomingSnapshot | undefined {
    const parts = this.#openParts();
    // The file of a snapshot that waits to be installed would be removed with the next one's.
    if (parts === undefined || parts.applier.hasSnapshot) return undefined;
    if (this.#held !== undefined || parts.divergenceCheck.ignores(from)) return undefined;
    return parts.logCompactor.openIncoming(from);
  }

  #openParts(): ReceivingParts | undefined {
    return this.#isClosed ? undefined : this.#parts;
  }
}

// Hot: direct calls, the most frequent kind first.
function dispatchFrame(
  parts: ReceivingParts,
  from: MemberId,
  kind: number,
  payload: Uint8Array,
): void {
  switch (kind) {
    case FrameKind.raft:
      parts.driver.handleFrame(from, payload);
      return;
    case FrameKind.forward:
      parts.router.forwards.handleForward(from, payload, parts.context.leadingTerm());
      return;
    case FrameKind.forwardRefused:
      parts.router.handleRefusal(payload);
      return;
    case FrameKind.request:
      parts.leaderRequests.handleRequest(from, payload);
      return;
    case FrameKind.response:
      parts.leaderRequests.handleResponse(payload);
      return;
    case FrameKind.acknowledgedState:
      parts.staleDataCheck.handleAcknowledgedState(from, payload);
      return;
    default:
      parts.context.logger.warn("peer sent a frame of unknown kind", { kind });
  }
}
