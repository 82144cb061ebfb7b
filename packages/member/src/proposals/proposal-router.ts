/**
 * Moves proposals to the log: into an entry when this member leads, else in a frame to the leader.
 *
 * Say B forwards batches 1, 2 and 3 to the leader A, and their connection breaks. TCP loses the end
 * of what was sent, so A may have 1, or 1 and 2. Once B is connected again, it resends 1, 2 and 3
 * under their old numbers before anything newer. A drops those it has seen and takes the others. A
 * broken connection therefore costs a reconnect, not a timeout.
 */
import type { Clock, Random } from "@quorate/platform";
import type { LogIndex, MemberId, RaftNode } from "@quorate/raft";
import type { RequestOutcome, StateMachine } from "@quorate/state-machine";
import { FrameKind } from "../frame-kind.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import type { PeerTransport } from "../peer-transport.ts";
import { EntryPacing } from "./entry-pacing.ts";
import { decodeForwardRefusal, encodeForward } from "./forward.ts";
import { ForwardedBatches } from "./forwarded-batches.ts";
import type { MemberProposal } from "./member-proposal.ts";
import type { ProposalBatch, ProposalQueue } from "./proposal-queue.ts";

/** What the router works with. */
export interface ProposalRouterDependencies extends Pick<
  MemberContext,
  "raft" | "transport" | "limits" | "clock"
> {
  readonly state: Pick<StateMachine, "appliedIndex">;
  readonly random: Pick<Random, "nextInt">;
}

/** Who leads, as this member sees it. */
export interface LeaderView {
  readonly isSelf: boolean;
  /** Another member; undefined for none. */
  readonly other: MemberId | undefined;
}

/** An entry that consensus does not take yet: its backlog is full, or leadership is in transfer. */
interface StuckEntry {
  readonly term: number;
  readonly data: Uint8Array;
  /** This member's batch in it; undefined if all requests were forwarded by others. */
  readonly batchId: number | undefined;
}

export class ProposalRouter implements MemberPart {
  /** What other members have forwarded to this one. */
  readonly forwards: ForwardedBatches;
  readonly #raft: RaftNode;
  readonly #transport: PeerTransport;
  readonly #queue: ProposalQueue<MemberProposal, RequestOutcome>;
  readonly #state: Pick<StateMachine, "appliedIndex">;
  readonly #clock: Clock;
  #pacing = new EntryPacing();
  /** Names the life of this process. */
  readonly #session: number;
  #stuck: StuckEntry | undefined;
  /** Members with clients that wait for an entry, and for which. */
  readonly #clientsWait = new Map<MemberId, LogIndex>();
  #isHeld = false;
  /**
   * Members with a new connection, to which batches must be resent if they lead. Nothing newer is
   * sent to them before.
   */
  readonly #repeatTo = new Set<MemberId>();
  /** Batches up to this number may have been sent more than once. */
  #repeatedThrough = 0;

  constructor(
    { raft, transport, limits, state, clock, random }: ProposalRouterDependencies,
    queue: ProposalQueue<MemberProposal, RequestOutcome>,
  ) {
    this.forwards = new ForwardedBatches(transport, limits);
    this.#raft = raft;
    this.#transport = transport;
    this.#queue = queue;
    this.#state = state;
    this.#clock = clock;
    this.#session = random.nextInt(2 ** 32);
  }

  /** Whether something waits for the next entry, apart from this member's own requests. */
  get hasWaiting(): boolean {
    return this.#stuck !== undefined || this.forwards.hasWaiting;
  }

  /**
   * Moves what waits.
   *
   * @param isLogBusy - Whether this member's disk is writing. Meanwhile the next entry keeps
   *   filling, and often for longer, see {@link EntryPacing}.
   */
  run(leader: LeaderView, isLogBusy: boolean): void {
    if (leader.isSelf) {
      if (!this.#queue.hasWaiting && !this.hasWaiting) this.#expectCommits();
      if (isLogBusy) return;
      const { appliedIndex } = this.#state;
      if (!this.#pacing.mustWait(appliedIndex, this.#clock.monotonicMillis())) this.#propose();
      return;
    }
    this.#unstick();
    this.forwards.refuse();
    if (leader.other !== undefined && !this.#isHeld) this.#forward(leader.other);
  }

  /**
   * The leader refused a batch. It is sent again after a tick: at once would keep both sides busy.
   */
  handleRefusal(payload: Uint8Array): void {
    const refusal = decodeForwardRefusal(payload);
    if (refusal?.session !== this.#session) return;
    this.#isHeld = true;
    // Of a batch that was sent twice only one frame was refused; the other may be in the log, even
    // if the leader has stepped down or restarted since and no longer knows.
    if (!refusal.isCertain && refusal.forwardId <= this.#repeatedThrough) return;
    this.#queue.giveBack(refusal.forwardId);
  }

  /** Handles a new connection to a peer: what the last connection lost must be resent. */
  handleConnected(member: MemberId): void {
    this.#isHeld = false;
    this.#repeatTo.add(member);
  }

  /** Refused batches may be forwarded again. */
  tick(): void {
    this.#isHeld = false;
    this.#pacing.tick();
  }

  handleLeader(): void {
    this.#isHeld = false;
    // The last entry may have been lost with the leadership, and would be waited for in vain.
    this.#pacing = new EntryPacing();
    this.#clientsWait.clear();
  }

  #propose(): void {
    if (this.#stuck?.term !== this.#raft.term) this.#unstick();
    const entry = this.#stuck ?? this.#nextEntry();
    if (entry === undefined) return;
    const result = this.#raft.propose(entry.data);
    if (result.kind === "accepted") {
      this.#stuck = undefined;
      this.#pacing.handleProposed(result.index);
      this.forwards.clear((from) => this.#clientsWait.set(from, result.index));
    } else {
      this.#stuck = entry;
    }
  }

  /**
   * Has followers told of a commit as soon as there is one. Not called while more requests wait:
   * the next entry follows at once, and tells them as well.
   */
  #expectCommits(): void {
    for (const [member, index] of this.#clientsWait) this.#raft.expectCommit(member, index);
    this.#clientsWait.clear();
  }

  #nextEntry(): StuckEntry | undefined {
    const taken = this.#queue.takeBatch(this.#raft.term);
    const data = this.forwards.join(taken?.data, this.#raft.term);
    return data === undefined
      ? undefined
      : { term: this.#raft.term, data, batchId: taken?.batchId };
  }

  #unstick(): void {
    const batchId = this.#stuck?.batchId;
    this.#stuck = undefined;
    if (batchId !== undefined) this.#queue.giveBack(batchId);
  }

  #forward(leader: MemberId): void {
    // In the turn in which the term rises, the caller may still know the leader of the last term.
    if (this.#raft.leader !== leader) return;
    if (this.#transport.connectedSince(leader) === undefined) return;
    if (this.#repeatTo.has(leader)) {
      for (const batch of this.#queue.inFlight(this.#raft.term)) {
        this.#repeatedThrough = Math.max(this.#repeatedThrough, batch.batchId);
        if (!this.#send(leader, batch)) return;
      }
      this.#repeatTo.delete(leader);
    }
    for (;;) {
      const taken = this.#queue.takeBatch(this.#raft.term);
      if (taken === undefined) return;
      if (this.#send(leader, taken)) continue;
      this.#queue.giveBack(taken.batchId);
      return;
    }
  }

  #send(leader: MemberId, { term, batchId, data }: ProposalBatch<MemberProposal>): boolean {
    const frame = encodeForward({ term, session: this.#session, forwardId: batchId, batch: data });
    if (this.#transport.send(leader, FrameKind.forward, frame)) return true;
    this.#isHeld = true;
    return false;
  }
}
