import { FrameKind } from "@quorate/server";
import { drawDelay } from "./link-faults.ts";
import type { NetworkPath, NetworkProcess, PeerNetwork } from "./peer-network.ts";

/** How often an idle connection is probed, and how many probes may stay unanswered (B10). */
const pingMillis = 500;
const unansweredMax = 4;
/** The same while frames wait, and pings behind them. */
const unansweredBusyMax = 10;
/** Pauses between attempts to connect. */
const redialMinMillis = 25;
const redialMaxMillis = 200;

/**
 * One process's outgoing connection to a peer: dials until it is closed, delivers frames, notices
 * silence, and dials again.
 *
 * Messages of consensus may be lost, doubled and overtaken, because it asks nothing of its links;
 * frames of other kinds arrive in order or the connection is lost, as on TCP; and nothing arrives
 * before the promises that a connection begins with (B16). What a process sent arrives also after
 * its death.
 */
export class PeerLink {
  /**
   * The time of connecting, by the sender's clock; undefined when the link is down or known to be
   * down.
   */
  connectedSince: number | undefined;
  /** Whether something on the way, or the other end, has forgotten the connection. */
  isForgotten = false;
  /** When the last of what was sent by now has arrived. */
  quietAtMillis = 0;
  /** Where it looks for the peer. */
  readonly peerUrls: readonly string[];
  readonly #network: PeerNetwork;
  readonly #process: NetworkProcess;
  readonly #path: NetworkPath;
  /** The process at the other end while connected; frames reach no other. */
  #peer: NetworkProcess | undefined;
  /** Frames of an older connection are lost. */
  #generation = 0;
  #lastArrivalMillis = 0;
  /** When the promises arrive that the connection begins with; until then nothing overtakes. */
  #promisedAtMillis = 0;
  #unanswered = 0;
  #isClosed = false;

  constructor(
    network: PeerNetwork,
    process: NetworkProcess,
    path: NetworkPath,
    peerUrls: readonly string[],
  ) {
    this.peerUrls = peerUrls;
    this.#network = network;
    this.#process = process;
    this.#path = path;
    this.#dialLater();
  }

  /** Takes a frame; false when there is no connection to put it on. */
  send(kind: FrameKind, chunks: readonly Uint8Array[]): boolean {
    if (this.connectedSince === undefined) return false;
    const payload = Buffer.concat(chunks);
    const { to, random, faults } = this.#path;
    this.#process.frameLeaves(to, kind, payload);
    if (kind === FrameKind.raft) {
      const { dropProbability, duplicateProbability } = faults;
      if (dropProbability > 0 && random.chance(dropProbability)) return true;
      if (duplicateProbability > 0 && random.chance(duplicateProbability)) {
        this.#deliver(kind, payload);
      }
    }
    this.#deliver(kind, payload);
    return true;
  }

  /** The connection breaks and the sender hears of it. */
  reset(): void {
    if (this.connectedSince === undefined) return;
    this.#generation += 1;
    this.connectedSince = undefined;
    this.#peer = undefined;
    this.isForgotten = false;
    const { handler, deliver } = this.#process;
    // In a turn of its own: never inside a call of the process.
    this.#later(0, () => deliver(() => handler.onDisconnected(this.#path.to)));
    this.#dialLater();
  }

  /**
   * The members at the other end have changed: a member that was removed is told and cut off. Where
   * it cannot be told, it finds that the other end has forgotten the connection.
   */
  refuseIfRemoved(): void {
    const { from, to } = this.#path;
    const peer = this.#peer;
    if (this.connectedSince === undefined || peer === undefined || this.isForgotten) return;
    if (peer.handler.admit(from, [this.#process.peerUrl]) !== "removed") return;
    this.isForgotten = true;
    if (!this.#network.isOpen(to, from)) return;
    const generation = this.#generation;
    this.#later(this.#drawWayBack(), () => {
      if (this.#generation !== generation || this.#isClosed) return;
      this.#tellRemoved();
      this.reset();
    });
  }

  /** Ends it for good; what is on the way may still arrive. */
  close(): void {
    this.#isClosed = true;
    this.connectedSince = undefined;
  }

  #dialLater(): void {
    this.#later(this.#path.random.between(redialMinMillis, redialMaxMillis), () => this.#dial());
  }

  /** TCP and the hello: there, back, and only between processes that both run. */
  #dial(): void {
    if (this.#isClosed) return;
    if (!this.#isOpen() || this.#process.isPaused()) {
      this.#dialLater();
      return;
    }
    const { from, to, faults, random } = this.#path;
    this.#later(drawDelay(faults, random) + this.#drawWayBack(), () => {
      if (this.#isClosed) return;
      const peer = this.#network.reach(from, to);
      const isThere = peer?.isPaused() === false && this.#isOpen();
      const admission = isThere ? peer.handler.admit(from, [this.#process.peerUrl]) : undefined;
      if (admission === "removed") this.#tellRemoved();
      if (admission === "known") this.#connect(peer);
      else this.#dialLater();
    });
  }

  #connect(peer: NetworkProcess | undefined): void {
    const { deliver, monotonicMillis, handler } = this.#process;
    this.#generation += 1;
    const generation = this.#generation;
    this.#peer = peer;
    this.#unanswered = 0;
    this.#lastArrivalMillis = this.#network.options.scheduler.nowMillis;
    deliver(() => {
      if (this.#isClosed || this.#generation !== generation) return;
      this.connectedSince = monotonicMillis();
      handler.onConnected(this.#path.to);
      this.#pingLater(generation);
    });
  }

  #tellRemoved(): void {
    const { deliver, handler, memberId } = this.#process;
    const message = `Member ${memberId.toString(16)} was removed from the cluster`;
    deliver(() => handler.onRemoved(message));
  }

  #pingLater(generation: number): void {
    this.#later(pingMillis, () => {
      if (this.#isClosed || this.#generation !== generation) return;
      this.#ping();
      if (this.#generation === generation) this.#pingLater(generation);
    });
  }

  /** Pings are counted, not time: a process that was paused does not blame its peer for that. */
  #ping(): void {
    if (this.#process.isPaused()) return;
    const peer = this.#network.processOf(this.#path.to);
    const isOpen = this.#isOpen();
    if (isOpen && peer !== undefined && peer !== this.#peer) {
      // A machine that came back knows nothing of the connection and says so.
      this.reset();
      return;
    }
    const isAnswered = isOpen && !this.isForgotten && peer?.isPaused() === false;
    this.#unanswered = isAnswered ? 0 : this.#unanswered + 1;
    const patience = this.#path.held.length > 0 ? unansweredBusyMax : unansweredMax;
    if (this.#unanswered < patience) return;
    this.#network.options.coverage.sometimes("a silent connection was noticed", true);
    this.reset();
  }

  #deliver(kind: FrameKind, payload: Uint8Array): void {
    const { random, faults } = this.#path;
    const { nowMillis } = this.#network.options.scheduler;
    const { reorderProbability } = faults;
    const mayOvertake = kind === FrameKind.raft && nowMillis > this.#promisedAtMillis;
    if (mayOvertake && reorderProbability > 0 && random.chance(reorderProbability)) {
      const millis = drawDelay(faults, random) * (1 + 3 * random.nextFloat());
      this.#deliverAt(nowMillis + millis, kind, payload);
    } else this.#deliverInOrder(drawDelay(faults, random), kind, payload);
  }

  #deliverInOrder(delayMillis: number, kind: FrameKind, payload: Uint8Array): void {
    const atMillis = this.#network.options.scheduler.nowMillis + delayMillis;
    this.#lastArrivalMillis = Math.max(this.#lastArrivalMillis, atMillis);
    if (kind === FrameKind.acknowledgedState) this.#promisedAtMillis = this.#lastArrivalMillis;
    this.#deliverAt(this.#lastArrivalMillis, kind, payload);
  }

  #deliverAt(atMillis: number, kind: FrameKind, payload: Uint8Array): void {
    const generation = this.#generation;
    this.quietAtMillis = Math.max(this.quietAtMillis, atMillis);
    this.#later(atMillis - this.#network.options.scheduler.nowMillis, () => {
      if (this.#generation === generation) this.#arrive(kind, payload);
    });
  }

  #arrive(kind: FrameKind, payload: Uint8Array): void {
    const { cuts, clogs, held, from, to } = this.#path;
    if (clogs.size > 0) {
      const generation = this.#generation;
      held.push(() => {
        if (this.#generation === generation) this.#deliverInOrder(0, kind, payload);
      });
      return;
    }
    // A stream with a hole delivers nothing behind it: for ordered kinds the connection is lost.
    if (cuts.size > 0 || this.isForgotten) {
      if (kind !== FrameKind.raft) this.isForgotten = true;
      return;
    }
    const peer = this.#peer;
    if (peer === undefined || this.#network.processOf(to) !== peer) return;
    peer.deliver(() => peer.handler.onFrame(from, kind, payload));
  }

  #isOpen(): boolean {
    const { from, to } = this.#path;
    return this.#network.isOpen(from, to) && this.#network.isOpen(to, from);
  }

  #drawWayBack(): number {
    const { faults, random } = this.#network.path(this.#path.to, this.#path.from);
    return drawDelay(faults, random);
  }

  #later(millis: number, work: () => void): void {
    this.#network.options.scheduler.schedule(millis, work);
  }
}
