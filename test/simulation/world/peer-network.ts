/**
 * The network between the members of a simulated cluster (D4), behind the interface that the real
 * one has, too.
 *
 * A path is one direction between two machines; its faults outlive processes. A link is one
 * process's outgoing connection on a path.
 */
import type { MemberId } from "@quorate/raft";
import { FrameKind, type PeerAddress, type PeerHandler, type PeerTransport } from "@quorate/server";
import type { SeededRandom, SimScheduler } from "../../support/sim/index.ts";
import type { Coverage } from "../coverage.ts";
import { calmFaults, type LinkFaults } from "./link-faults.ts";
import { PeerLink } from "./peer-link.ts";
import { StateStream } from "./state-stream.ts";

/** A directed path between two members. */
export interface Path {
  readonly from: MemberId;
  readonly to: MemberId;
}

/** Every path between two different members. */
export function allPaths(members: readonly MemberId[]): readonly Path[] {
  return members.flatMap((from) => members.flatMap((to) => (from === to ? [] : [{ from, to }])));
}

/** Both directions between two groups. */
export function between(some: readonly MemberId[], others: readonly MemberId[]): readonly Path[] {
  return allPaths([...some, ...others]).filter(({ from, to }) => {
    return some.includes(from) !== some.includes(to);
  });
}

/** One direction between two machines, and what is wrong with it. */
export interface NetworkPath extends Path {
  readonly random: SeededRandom;
  faults: LinkFaults;
  /** Why nothing arrives, and why what is sent waits: it works when no reason is left. */
  readonly cuts: Set<symbol>;
  readonly clogs: Set<symbol>;
  /** Sends on what waits because the path is clogged. */
  readonly held: (() => void)[];
  /** The time since which nothing new arrives; undefined while the path works. */
  brokenSince: number | undefined;
}

/** A process that takes part. */
export interface NetworkProcess extends PeerProcessHooks {
  readonly memberId: MemberId;
  readonly handler: PeerHandler;
  readonly links: Map<MemberId, PeerLink>;
}

/** How a process takes part. */
export interface PeerProcessHooks {
  /** Where it listens for members, and says so to those that it dials. */
  readonly peerUrl: string;
  /** Runs something in the process: now, when it goes on, or never (`ProcessTimers.run`). */
  deliver(callback: () => void): void;
  /** Whether it stands still: it answers no pings. */
  isPaused(): boolean;
  /** Time of its machine, for `connectedSince`. */
  monotonicMillis(): number;
  /** A frame leaves, before any fault. */
  frameLeaves(to: MemberId, kind: FrameKind, payload: Uint8Array): void;
}

/** What a {@link PeerNetwork} is made of. */
export interface PeerNetworkOptions {
  readonly scheduler: SimScheduler;
  /** The network's own stream. */
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  /** Something was accepted that had to be refused: the run has failed. */
  readonly onFailure: (error: Error) => void;
}

export class PeerNetwork {
  readonly options: PeerNetworkOptions;
  readonly #paths = new Map<string, NetworkPath>();
  readonly #processes = new Map<MemberId, NetworkProcess>();
  readonly #streams = new Set<StateStream>();
  #faults: LinkFaults = calmFaults;

  constructor(options: PeerNetworkOptions) {
    this.options = options;
  }

  /** The transport of a process that begins to live. One process a member at a time. */
  join(memberId: MemberId, handler: PeerHandler, hooks: PeerProcessHooks): PeerTransport {
    const links = new Map<MemberId, PeerLink>();
    const process: NetworkProcess = { ...hooks, memberId, handler, links };
    this.#breakStreams(({ to }) => to === memberId);
    this.#processes.set(memberId, process);
    const isCurrent = (): boolean => this.#processes.get(memberId) === process;
    return {
      send: (to, kind, chunks) => isCurrent() && links.get(to)?.send(kind, chunks) === true,
      setPeers: (peers) => {
        if (isCurrent()) this.#setPeers(process, peers);
      },
      connectedSince: (to) => links.get(to)?.connectedSince,
      sendSnapshot: async (to, snapshot, signal) => {
        const stream = new StateStream(this, process, this.path(memberId, to));
        this.#streams.add(stream);
        await stream.send(snapshot, signal).finally(() => this.#streams.delete(stream));
      },
      close: () => {
        if (isCurrent()) this.leave(memberId, false);
        return Promise.resolve();
      },
    };
  }

  /**
   * The process is no more.
   *
   * @param isSilent - The machine has lost power: nobody tells its peers, their connections look
   *   alive until pings stay unanswered.
   */
  leave(memberId: MemberId, isSilent: boolean): void {
    const process = this.#processes.get(memberId);
    if (process === undefined) return;
    this.#processes.delete(memberId);
    for (const link of process.links.values()) link.close();
    this.#breakStreams(({ from, to }) => from === memberId || (to === memberId && !isSilent));
    if (isSilent) return;
    for (const { links } of this.#inOrder()) links.get(memberId)?.reset();
  }

  /** What all paths do that are not worse. */
  setFaults(faults: LinkFaults): void {
    this.#faults = faults;
    for (const path of this.#paths.values()) path.faults = faults;
  }

  /** Makes paths worse. @returns Ends it; of several such faults the last one counts */
  worsen(faults: LinkFaults, isMeant: (path: Path) => boolean): () => void {
    const worse = [...this.#paths.values()].filter(isMeant);
    for (const path of worse) path.faults = faults;
    return () => {
      for (const path of worse) if (path.faults === faults) path.faults = this.#faults;
    };
  }

  /**
   * Nothing sent on the paths arrives, and senders are not told.
   *
   * @returns Ends this cut; a path that something else has cut stays so.
   */
  cut(paths: readonly Path[]): () => void {
    return this.#break("cuts", paths);
  }

  /** What is sent on the paths waits. @returns As {@link PeerNetwork.cut} */
  clog(paths: readonly Path[]): () => void {
    return this.#break("clogs", paths);
  }

  /** Ends all cuts and clogs between members. */
  heal(members: readonly MemberId[]): void {
    for (const { from, to } of allPaths(members)) {
      const path = this.path(from, to);
      path.cuts.clear();
      path.clogs.clear();
      path.brokenSince = undefined;
      release(path);
    }
  }

  /**
   * Breaks the connection on a path: what is on the way is lost, the sender is told.
   *
   * @returns Whether there was a connection.
   */
  reset(from: MemberId, to: MemberId): boolean {
    const link = this.#processes.get(from)?.links.get(to);
    if (link?.connectedSince === undefined) return false;
    link.reset();
    this.#breakStreams((path) => path.from === from && path.to === to);
    return true;
  }

  /**
   * Something on the way has forgotten the connection, and the stream of a state beside it, and
   * tells nobody: nothing arrives any more (B10).
   *
   * @returns Whether there was a connection.
   */
  halfOpen(from: MemberId, to: MemberId): boolean {
    const link = this.#processes.get(from)?.links.get(to);
    if (link?.connectedSince === undefined) return false;
    link.isForgotten = true;
    for (const stream of this.#streams) {
      if (stream.path.from === from && stream.path.to === to) stream.isForgotten = true;
    }
    return true;
  }

  /** Brings a process a message of consensus that nobody has sent. */
  forge(from: MemberId, to: MemberId, payload: Uint8Array): void {
    const process = this.#processes.get(to);
    process?.deliver(() => process.handler.onFrame(from, FrameKind.raft, payload));
  }

  /** When the last frame has arrived that is on its way between some members by now. */
  quietAtMillis(members: readonly MemberId[]): number {
    const links = allPaths(members).map(({ from, to }) => this.#processes.get(from)?.links.get(to));
    return Math.max(0, ...links.map((link) => link?.quietAtMillis ?? 0));
  }

  /** Whether frames sent on a path arrive. */
  isOpen(from: MemberId, to: MemberId): boolean {
    const { cuts, clogs } = this.path(from, to);
    return cuts.size === 0 && clogs.size === 0;
  }

  /** Whether anything sent on a path may have arrived at a moment or later. */
  wasOpenSince(from: MemberId, to: MemberId, atMillis: number): boolean {
    const { brokenSince } = this.path(from, to);
    return brokenSince === undefined || brokenSince > atMillis;
  }

  /** The process of a member, if another one looks for it where it listens. */
  reach(from: MemberId, to: MemberId): NetworkProcess | undefined {
    const peer = this.#processes.get(to);
    const peerUrls = this.#processes.get(from)?.links.get(to)?.peerUrls;
    return peer !== undefined && peerUrls?.includes(peer.peerUrl) === true ? peer : undefined;
  }

  /** The process of a member now. */
  processOf(memberId: MemberId): NetworkProcess | undefined {
    return this.#processes.get(memberId);
  }

  path(from: MemberId, to: MemberId): NetworkPath {
    const name = `${from}>${to}`;
    let path = this.#paths.get(name);
    if (path === undefined) {
      const random = this.options.random.split(name);
      const state = { cuts: new Set<symbol>(), clogs: new Set<symbol>(), held: [] };
      path = { from, to, random, faults: this.#faults, ...state, brokenSince: undefined };
      this.#paths.set(name, path);
    }
    return path;
  }

  #break(how: "cuts" | "clogs", paths: readonly Path[]): () => void {
    const reason = Symbol(how);
    const { scheduler } = this.options;
    const broken = paths.map(({ from, to }) => this.path(from, to));
    for (const path of broken) {
      path[how].add(reason);
      path.brokenSince ??= scheduler.nowMillis;
    }
    return () => {
      for (const path of broken) {
        if (!path[how].delete(reason)) continue;
        // What has waited arrives now, whatever else is wrong.
        path.brokenSince = this.isOpen(path.from, path.to) ? undefined : scheduler.nowMillis;
        release(path);
      }
    };
  }

  #breakStreams(isMeant: (path: Path) => boolean): void {
    for (const stream of [...this.#streams]) if (isMeant(stream.path)) stream.fail("it broke");
  }

  #setPeers(process: NetworkProcess, peers: readonly PeerAddress[]): void {
    const { memberId, links } = process;
    const wanted = new Map(peers.map((peer) => [peer.memberId, peer.peerUrls]));
    wanted.delete(memberId);
    for (const [to, link] of [...links]) {
      if (wanted.get(to)?.join() === link.peerUrls.join()) continue;
      links.delete(to);
      link.reset();
      link.close();
    }
    for (const other of this.#inOrder()) other.links.get(memberId)?.refuseIfRemoved();
    for (const [to, peerUrls] of wanted) {
      if (links.has(to)) continue;
      links.set(to, new PeerLink(this, process, this.path(memberId, to), peerUrls));
    }
  }

  #inOrder(): readonly NetworkProcess[] {
    return [...this.#processes.values()].sort((a, b) => (a.memberId < b.memberId ? -1 : 1));
  }
}

function release({ clogs, held }: NetworkPath): void {
  if (clogs.size > 0) return;
  for (const send of held.splice(0)) send();
}
