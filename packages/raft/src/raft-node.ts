/**
 * One member of a Raft group, as a state machine without clock, disk or network.
 *
 * ```
 *   tick() ─┐                          ┌─► messages              send at once
 *   step() ─┼─► RaftNode ─► ready() ───┼─► entries, hard state   write, then persisted(ready)
 *   propose ┘                          ├─► messagesAfterPersist  send when written
 *                                      └─► committedEntries      apply, then applied(index)
 * ```
 *
 * A write in a group of A (leader), B and C:
 * 1. The caller of A calls `propose(data)`. A's next Ready holds the new entry and an append
 *    message for B and for C. The caller sends the messages at once and writes the entry meanwhile.
 * 2. The caller of B calls `step(message)`. B's Ready holds the entry and, in
 *    `messagesAfterPersist`, the acknowledgement, which leaves when the entry is on B's disk.
 * 3. When A has the acknowledgement and the entry is on its own disk too, two of three hold it: it
 *    is committed and appears in A's `committedEntries`. B and C learn this from A's next message.
 *
 * This file dispatches messages and handles roles, terms, elections and the duties of a follower.
 * What only a leader does is in `leadership.ts`. Section numbers (§) refer to Ongaro's thesis.
 */
import { assert, assertNever } from "@quorate/encoding";
import { TwinLeaderError } from "./twin-leader-error.ts";
import { isMember, isVoter } from "./configuration-change.ts";
import type { ConfigurationChange, SnapshotMark } from "./configuration.ts";
import { Election } from "./election.ts";
import { toLogIndex, toTerm } from "./entry.ts";
import type { HardState, LogIndex, MemberId, Term } from "./entry.ts";
import { RaftDivergedError, RaftForgottenError } from "./errors.ts";
import { initialLog, type RaftInitialState } from "./initial-state.ts";
import { Leadership } from "./leadership.ts";
import type { RaftLog } from "./log.ts";
import type {
  AppendMessage,
  HeartbeatMessage,
  Message,
  MessageHead,
  SnapshotMessage,
  VoteMessage,
  VoteResponseMessage,
} from "./message.ts";
import { appendResponse, voteResponse } from "./responses.ts";
import { resolveRaftOptions, type RaftOptions, type ResolvedRaftOptions } from "./options.ts";
import { Outbox } from "./outbox.ts";
import { RestartRecovery } from "./restart-recovery.ts";
import {
  describeLostState,
  PeerAcknowledgements,
  type AcknowledgedState,
} from "./peer-acknowledgements.ts";
import { ForwardedReads } from "./read-index.ts";
import type { Ready, Role, SoftState } from "./ready.ts";
import type {
  ConfigurationOptions,
  ConfigurationResult,
  DropReason,
  ProposeResult,
  ReadIndexResult,
  TransferResult,
} from "./results.ts";
import { describeLeadership, describeLog, type RaftStatus } from "./status.ts";
import type { PendingReady } from "./write-tracker.ts";

/**
 * One member of a Raft group. See {@link Ready} for what the caller has to do.
 *
 * All methods are synchronous and none calls back. If one of them throws an `AssertionError` or
 * a `RaftForgottenError`, continuing could lose data: the process must stop.
 */
export class RaftNode {
  readonly #options: ResolvedRaftOptions;
  readonly #log: RaftLog;
  readonly #outbox: Outbox;
  readonly #forwardedReads: ForwardedReads;
  readonly #acknowledgements = new PeerAcknowledgements();
  /** Set when this member has taken part before and was restarted. */
  readonly #recovery: RestartRecovery | undefined;
  #term: Term;
  #votedFor: MemberId | undefined;
  #leader: MemberId | undefined;
  /** Set while this node leads. */
  #leadership: Leadership | undefined;
  /** Set while this node campaigns. */
  #election: Election | undefined;
  /** Ticks since this node heard from a leader, granted a vote, or changed its role. */
  #electionElapsed = 0;
  #electionTimeout = 0;
  /** What the last Ready contained. */
  #reportedHardState: HardState;
  #reportedSoftState: SoftState;
  /** The newest hard state known durable. */
  #persistedHardState: HardState;
  readonly #pending: PendingReady[] = [];

  /**
   * @throws {@link RaftOptionsError} with all problems of the options.
   * @throws {@link RaftStateError} when the state contradicts itself.
   */
  constructor(options: RaftOptions, state: RaftInitialState) {
    this.#options = resolveRaftOptions(options);
    this.#log = initialLog(state);
    this.#log.commitTo(this.#log.loneGrowthIndex(options.id));
    this.#outbox = new Outbox();
    this.#forwardedReads = new ForwardedReads(this.#options.maxPendingReads, (bound) =>
      this.#options.random.nextInt(bound),
    );
    const { id, recoveryTicks } = this.#options;
    this.#recovery = recoveryTicks > 0 ? new RestartRecovery(id, recoveryTicks) : undefined;
    this.#term = state.hardState.term;
    this.#votedFor = state.hardState.votedFor;
    this.#persistedHardState = state.hardState;
    this.#reportedHardState = this.#hardState();
    this.#reportedSoftState = this.#softState();
    this.#resetElectionTimer();
  }

  /** The current term; cheaper than {@link RaftNode.status}. */
  get term(): Term {
    return this.#term;
  }

  /** The leader of the current term, as far as this node knows; cheaper than the status. */
  get leader(): MemberId | undefined {
    return this.#leader;
  }

  /** One unit of time has passed. */
  tick(): void {
    for (const requestId of this.#forwardedReads.tick()) this.#outbox.abandonRead(requestId);
    this.#recovery?.tick();
    this.#continueRecovery();
    if (this.#leadership !== undefined) {
      this.#leadership.tick();
      this.#stepDownIfOver();
      return;
    }
    if (this.#leader === undefined && this.#pending.length > 0) return;
    this.#electionElapsed += 1;
    if (this.#electionElapsed < this.#electionTimeout || this.#mustYield()) return;
    if (this.#canCampaign()) this.#campaign(this.#options.preVote, false);
    else this.#forgetLeader();
  }

  /**
   * Takes a message from another member. Late, repeated and reordered ones are harmless.
   *
   * A `snapshot` message is stepped once the state that belongs to it has been received.
   */
  step(message: Message): void {
    if (message.to !== this.#options.id || message.from === this.#options.id) return;
    this.#recordAcknowledgement(message);
    if (this.#isResponseOfNonMember(message)) return;
    if (message.kind === "vote" && (message.isLeaderTransfer || !this.#isLeaseHeld())) {
      this.#assumeForgottenVotes();
    }
    if (message.term < this.#term) {
      this.#answerLowerTerm(message);
      return;
    }
    if (message.term > this.#term && !this.#enterTermOf(message)) return;
    switch (message.kind) {
      case "append":
        this.#followLeader(message.from);
        return this.#handleAppend(message);
      case "heartbeat":
        this.#followLeader(message.from);
        return this.#handleHeartbeat(message);
      case "snapshot":
        this.#followLeader(message.from);
        return this.#handleSnapshot(message);
      case "commit":
        this.#followLeader(message.from);
        // If we lack the entry, an append was lost; the next heartbeat will reveal it.
        if (this.#log.termAt(message.commit) === message.commitTerm) {
          this.#log.commitTo(message.commit);
        }
        return;
      case "append-response":
        if (this.#leadership === undefined) return;
        if (!message.isRejected) {
          this.#acknowledgements.recordEntries(message.from, message.term, message.index);
        }
        this.#leadership.handleAppendResponse(message);
        return this.#stepDownIfOver();
      case "heartbeat-response":
        return this.#leadership?.handleHeartbeatResponse(message);
      case "vote":
        return this.#handleVote(message);
      case "vote-response":
        return this.#handleVoteResponse(message);
      case "timeout-now":
        if (this.#role() !== "leader" && this.#canCampaign()) this.#campaign(false, true);
        return;
      case "read-index": {
        const { from, requestId } = message;
        this.#leadership?.readIndex({ from, requestId });
        return;
      }
      case "read-index-response": {
        const requestId = this.#forwardedReads.answered(message.requestId);
        if (requestId !== undefined) {
          this.#outbox.confirmRead({ requestId, index: message.index });
        }
        return;
      }
      default:
        assertNever(message);
    }
  }

  /** Appends an entry, on the leader. The log keeps `data`: do not write to it afterwards. */
  propose(data: Uint8Array): ProposeResult {
    return this.#leadership?.propose(data) ?? { kind: "dropped", reason: this.#whyNotLeader() };
  }

  /**
   * Changes the configuration, on the leader (§4). Without changes the entry only carries
   * `context`.
   *
   * @param context - Opaque bytes for the state machine, in the entry that begins the change.
   */
  proposeConfiguration(
    changes: readonly ConfigurationChange[],
    context: Uint8Array,
    options: ConfigurationOptions = {},
  ): ConfigurationResult {
    const result = this.#leadership?.proposeConfiguration(changes, context, options);
    return result ?? { kind: "dropped", reason: this.#whyNotLeader() };
  }

  /**
   * Asks for an index that a linearizable read must wait for (§6.4); a follower asks its leader.
   *
   * @param requestId - Comes back in `readStates` or `abandonedReads`; unique among open requests.
   */
  readIndex(requestId: number): ReadIndexResult {
    if (this.#leadership !== undefined) {
      if (this.#leadership.readIndex({ from: undefined, requestId })) return { kind: "accepted" };
      return { kind: "dropped", reason: "too-many-reads" };
    }
    // A read request confirms the leader, so a recovering node must not send one.
    if (this.#leader === undefined || this.#recovery?.isRecovering === true) {
      return { kind: "dropped", reason: "no-leader" };
    }
    const number = this.#forwardedReads.add(requestId, this.#options.readTimeoutTicks);
    if (number === undefined) return { kind: "dropped", reason: "too-many-reads" };
    this.#outbox.send({
      kind: "read-index",
      from: this.#options.id,
      to: this.#leader,
      term: this.#term,
      requestId: number,
    });
    return { kind: "accepted" };
  }

  /** Hands leadership to `target`, on the leader (§3.10). Given up after an election timeout. */
  transferLeadership(target: MemberId): TransferResult {
    const result = this.#leadership?.transfer(target);
    if (result !== undefined) return result;
    return { kind: "dropped", reason: this.#leader === undefined ? "no-leader" : "not-leader" };
  }

  /** Campaigns now, as if the election timer had run out. Does nothing on a leader or non-voter. */
  campaign(): void {
    this.#continueRecovery();
    if (this.#leadership === undefined && this.#canCampaign()) {
      this.#campaign(this.#options.preVote, false);
    }
  }

  /** Continues as if all but one tick of the election timeout had passed without a leader. */
  expediteElection(): void {
    this.#electionElapsed = this.#options.electionTimeoutTicks - 1;
  }

  /** The newest commit index that `deferCommits` has not sent to some follower yet; 0 for none. */
  get deferredCommit(): number {
    return this.#leadership?.replication.deferredCommit ?? 0;
  }

  /**
   * Whether some follower has not been sent a commit index up to `index` because of `deferCommits`.
   *
   * Call it with an earlier `deferredCommit` to bound the wait of each follower: it stays true
   * while one of them has received no newer commit index since, even if others have.
   */
  holdsCommit(index: number): boolean {
    return this.#leadership?.replication.holdsCommit(index) ?? false;
  }

  /** Sends the followers every commit index that `deferCommits` has held back. */
  flushCommit(): void {
    this.#leadership?.replication.flushCommit();
  }

  /** A client of `member` waits for the entry at `index`: do not defer its commit for `member`. */
  expectCommit(member: MemberId, index: LogIndex): void {
    this.#leadership?.replication.expectCommit(member, index);
  }

  /** The transport could not deliver to `member`. */
  reportUnreachable(member: MemberId): void {
    this.#leadership?.replication.reportUnreachable(member);
  }

  /** The state of a snapshot message was delivered to `member`, or could not be. */
  reportSnapshot(member: MemberId, isOk: boolean): void {
    this.#leadership?.replication.reportSnapshot(member, isOk);
  }

  /**
   * What `member` has acknowledged to this one. Send it to `member` on every new connection: it is
   * how a member finds out that its disk has gone back in time.
   */
  acknowledgedStateOf(member: MemberId): AcknowledgedState {
    const witness = { term: this.#term, last: this.#log.last };
    const leaderCommit = this.#leadership === undefined ? undefined : this.#log.commitIndex;
    return this.#acknowledgements.stateOf(member, witness, leaderCommit);
  }

  /**
   * Takes the report of `witness` about what this node has acknowledged to it.
   *
   * @returns Half a sentence about what this node has lost: its disk has gone back in time and it
   *   must stop. undefined when nothing is missing.
   */
  handleAcknowledgedState(witness: MemberId, state: AcknowledgedState): string | undefined {
    const own = { term: this.#term, votedFor: this.#votedFor, lastIndex: this.#log.lastIndex };
    const lost = describeLostState(own, witness, state);
    if (lost !== undefined) return lost;
    const canLead = isVoter(this.#log.configuration, witness);
    this.#recovery?.recordReport(witness, state.witness, canLead);
    this.#continueRecovery();
    return undefined;
  }

  /** `ready()` has something to hand out. */
  hasReady(): boolean {
    return (
      this.#leadership?.isDue === true ||
      !this.#outbox.isEmpty ||
      this.#log.hasWrite ||
      this.#log.hasCommitted ||
      this.#isHardStateNew() ||
      this.#isSoftStateNew()
    );
  }

  /** Returns what the caller has to do next. Everything is handed out exactly once. */
  ready(): Ready {
    this.#leadership?.flush();
    const softState = this.#isSoftStateNew() ? this.#softState() : undefined;
    const hardState = this.#isHardStateNew() ? this.#hardState() : undefined;
    const isVoteOrTermNew =
      this.#term !== this.#reportedHardState.term ||
      this.#votedFor !== this.#reportedHardState.votedFor;
    const { write, snapshot, entries } = this.#log.takeWrite();
    const { messages, messagesAfterPersist, readStates, abandonedReads } = this.#outbox.take();
    const ready: Ready = {
      softState,
      hardState,
      snapshot,
      entries,
      isSyncRequired: isVoteOrTermNew || snapshot !== undefined || entries.length > 0,
      messages,
      messagesAfterPersist,
      committedEntries: this.#log.takeCommitted(this.#options.maxCommittedBytes),
      readStates,
      abandonedReads,
    };
    this.#reportedSoftState = softState ?? this.#reportedSoftState;
    this.#reportedHardState = hardState ?? this.#reportedHardState;
    this.#pending.push({ ready, write });
    return ready;
  }

  /** Everything in `ready` is durable. Call it once for every Ready, in the order of the Readys. */
  persisted(ready: Ready): void {
    const pending = this.#pending.shift();
    assert(pending?.ready === ready, "Readys are persisted in their order, each once");
    this.#log.completeWrite(pending.write);
    if (ready.hardState !== undefined) this.#persistedHardState = ready.hardState;
    this.#countOwnVote();
    this.#leadership?.advanceCommit();
    this.#stepDownIfOver();
  }

  /** The state machine has applied everything through `index`. */
  applied(index: LogIndex): void {
    this.#log.applied(index);
  }

  /** Forgets the log through `index`, at most the applied index. O(entries that remain). */
  compact(index: LogIndex): void {
    this.#log.compact(index);
  }

  /** The mark of a snapshot of the state at `index`, which lies between compacted and commit. */
  markAt(index: LogIndex): SnapshotMark {
    return this.#log.markAt(index);
  }

  /** A copy of what the node knows. O(members). */
  status(): RaftStatus {
    return {
      id: this.#options.id,
      term: this.#term,
      role: this.#role(),
      leader: this.#leader,
      votedFor: this.#votedFor,
      configuration: this.#log.configuration,
      configurationIndex: toLogIndex(this.#log.configurationIndex),
      isConfigurationCommitted: this.#log.configurationIndex <= this.#log.commitIndex,
      log: describeLog(this.#log),
      isInstallingSnapshot: this.#log.isInstalling,
      isYielding: this.#recovery?.isRecovering === false && this.#mustYield(),
      pendingReads: this.#forwardedReads.count + (this.#leadership?.reads.count ?? 0),
      leadership: describeLeadership(this.#leadership, this.#log.configuration),
    };
  }

  /** Ends the recovering phase when it is time, and answers pre-votes that had to wait for it. */
  #continueRecovery(): void {
    this.#recovery?.advance(this.#log.configuration);
    for (const deferred of this.#recovery?.takeAnswerable() ?? []) this.step(deferred);
  }

  /**
   * Called before the first election after a restart.
   *
   * The disk may have lost a vote that a silent candidate still counts, in any term that the other
   * members have reported. So this node counts as having voted in all of them, for itself unless it
   * knows better, and takes part from the next term on. It does not do so while it has a leader,
   * because a higher term would depose that leader.
   */
  #assumeForgottenVotes(): void {
    const term = this.#recovery?.takeReportedTerm();
    if (term === undefined) return;
    if (term > this.#term) this.#becomeFollower(term, undefined);
    this.#votedFor ??= this.#options.id;
  }

  /** Records what the sender has acknowledged: only messages that waited for its disk count. */
  #recordAcknowledgement(message: Message): void {
    const { from, term } = message;
    switch (message.kind) {
      case "vote":
        if (!message.isPreVote) this.#acknowledgements.recordTerm(from, term);
        return;
      case "vote-response":
        if (message.isPreVote || message.isRejected) return;
        this.#acknowledgements.recordTerm(from, term);
        this.#acknowledgements.recordVote(from, term);
        return;
      case "append":
      case "append-response":
        this.#acknowledgements.recordTerm(from, term);
        return;
      default:
    }
  }

  // Terms and roles.

  #role(): Role {
    if (this.#leadership !== undefined) return "leader";
    if (this.#election === undefined) return "follower";
    return this.#election.isPreVote ? "pre-candidate" : "candidate";
  }

  #whyNotLeader(): Extract<DropReason, "no-leader" | "not-leader"> {
    return this.#leader === undefined ? "no-leader" : "not-leader";
  }

  /**
   * Responses from a member outside the configuration are dropped, whatever their term: a removed
   * member must not depose a leader. Requests are not dropped: a member must vote for and follow
   * one that is not in its own configuration yet (§4.1).
   */
  #isResponseOfNonMember(message: Message): boolean {
    switch (message.kind) {
      case "append-response":
      case "heartbeat-response":
      case "vote-response":
        if (isMember(this.#log.configuration, message.from)) return false;
        return message.term > this.#term || this.#leadership === undefined;
      default:
        return false;
    }
  }

  /** @returns False when the message is to be dropped. */
  #enterTermOf(message: Message): boolean {
    if (message.kind === "vote") {
      if (!message.isLeaderTransfer && this.#isLeaseHeld()) return false;
      if (message.isPreVote) return true;
    }
    // A pre-vote is granted in the term it asks about, which no member has entered yet.
    if (message.kind === "vote-response" && message.isPreVote && !message.isRejected) return true;
    this.#becomeFollower(message.term, undefined);
    return true;
  }

  /** Whether a leader is alive as far as this node knows: then it ignores candidates (§4.2.3). */
  #isLeaseHeld(): boolean {
    if (!this.#options.checkQuorum || this.#leader === undefined) return false;
    return (
      this.#leadership !== undefined || this.#electionElapsed < this.#options.electionTimeoutTicks
    );
  }

  /**
   * Answers messages of a lower term where dropping them would leave the sender stuck.
   *
   * Say A leads term 5, and C, cut off for a while, is in term 7. With pre-vote or check-quorum A
   * and B ignore C's vote requests, and C ignores A's messages because their term is lower. So C
   * answers A with its own term: A steps down, and the next election includes C. A pre-candidate
   * of a lower term gets an answer too, from which it learns the current term.
   */
  #answerLowerTerm(message: Message): void {
    const { preVote, checkQuorum } = this.#options;
    switch (message.kind) {
      case "append":
      case "heartbeat":
      case "snapshot":
        if (preVote || checkQuorum) this.#rejectAppend(message.from, toLogIndex(0), 0, 0);
        return;
      case "vote":
        if (!message.isPreVote) return;
        this.#outbox.send(voteResponse(this.#headTo(message.from), true, true));
        return;
      default:
    }
  }

  #becomeFollower(term: Term, leader: MemberId | undefined): void {
    // Entering a higher term does not reset a follower's timer; only a leader or a granted vote
    // does (§3.4). Otherwise a member that cannot win but campaigns often would keep the others
    // waiting.
    const isNewStart = this.#role() !== "follower" || leader !== undefined;
    if (this.#leadership !== undefined) {
      this.#acknowledgements.endLeadership(this.#term, this.#log.commitIndex);
    }
    if (term !== this.#term) {
      this.#term = term;
      this.#votedFor = undefined;
    }
    for (const requestId of this.#leadership?.reads.abandon() ?? []) {
      this.#outbox.abandonRead(requestId);
    }
    this.#leadership = undefined;
    if (this.#election !== undefined) this.#outbox.withdrawCampaign();
    this.#election = undefined;
    this.#setLeader(leader);
    if (isNewStart) this.#resetElectionTimer();
  }

  #setLeader(leader: MemberId | undefined): void {
    if (leader === this.#leader) return;
    this.#leader = leader;
    for (const requestId of this.#forwardedReads.abandon()) this.#outbox.abandonRead(requestId);
  }

  /** The leader has gone silent, but this member cannot campaign: it only notes that. */
  #forgetLeader(): void {
    this.#setLeader(undefined);
    this.#resetElectionTimer();
  }

  #followLeader(leader: MemberId): void {
    if (this.#leadership !== undefined) throw new TwinLeaderError(leader, this.#term);
    if (this.#election !== undefined || this.#leader !== leader) {
      this.#becomeFollower(this.#term, leader);
    }
    this.#electionElapsed = 0;
  }

  #stepDownIfOver(): void {
    if (this.#leadership?.isOver === true) this.#becomeFollower(this.#term, undefined);
  }

  #resetElectionTimer(): void {
    const { electionTimeoutTicks, random } = this.#options;
    this.#electionElapsed = 0;
    this.#electionTimeout = electionTimeoutTicks + random.nextInt(electionTimeoutTicks);
  }

  // Elections.

  /**
   * Voters can campaign. So can a member whose removal is in its log but not known to be committed:
   * it may be the only one that can still win, and would then commit its own removal (§4.2.2).
   */
  #canCampaign(): boolean {
    const { id } = this.#options;
    if (this.#log.isInstalling || this.#mustYield()) return false;
    if (isVoter(this.#log.configuration, id)) return true;
    const isCommitted = this.#log.configurationIndex <= this.#log.commitIndex;
    return !isCommitted && isVoter(this.#log.previousConfiguration, id);
  }

  /** Whether, after a restart, another member may have a more complete log than this one. */
  #mustYield(): boolean {
    return this.#recovery?.allowsLeader(this.#log.last) === false;
  }

  #campaign(isPreVote: boolean, isLeaderTransfer: boolean): void {
    this.#assumeForgottenVotes();
    const nextTerm = toTerm(this.#term + 1);
    this.#becomeFollower(isPreVote ? this.#term : nextTerm, undefined);
    this.#resetElectionTimer();
    this.#election = new Election({ isPreVote, isLeaderTransfer });
    if (isPreVote) this.#election.record(this.#options.id, true);
    else this.#votedFor = this.#options.id;
    const { voters, votersOutgoing } = this.#log.configuration;
    for (const voter of new Set([...voters, ...votersOutgoing])) {
      if (voter === this.#options.id) continue;
      this.#outbox.send({
        kind: "vote",
        ...this.#headTo(voter, nextTerm),
        isPreVote,
        lastIndex: this.#log.lastIndex,
        lastTerm: this.#log.lastTerm,
        isLeaderTransfer,
      });
    }
    this.#decideElection();
  }

  #handleVote(message: VoteMessage): void {
    if (this.#recovery?.defersVote(message) === true) return;
    const { from, isPreVote } = message;
    const last = { index: message.lastIndex, term: message.lastTerm };
    const isFree =
      this.#votedFor === from ||
      (this.#votedFor === undefined && this.#leader === undefined) ||
      (isPreVote && message.term > this.#term);
    const isComplete = this.#log.isUpToDate(last) && this.#recovery?.allowsLeader(last) !== false;
    const isGranted = isFree && isComplete;
    if (isGranted && !isPreVote) {
      this.#votedFor = from;
      this.#electionElapsed = 0;
    }
    const head = this.#headTo(from, isGranted ? message.term : this.#term);
    this.#outbox.send(voteResponse(head, isPreVote, !isGranted));
  }

  #handleVoteResponse(message: VoteResponseMessage): void {
    if (this.#election?.isPreVote !== message.isPreVote) return;
    if (message.isPreVote && !message.isRejected && message.term !== this.#term + 1) return;
    this.#election.record(message.from, !message.isRejected);
    this.#decideElection();
  }

  /** A candidate's vote for itself counts once it is durable, like any other vote (§3.4). */
  #countOwnVote(): void {
    if (this.#election === undefined || this.#election.isPreVote) return;
    const { term, votedFor } = this.#persistedHardState;
    if (term !== this.#term || votedFor !== this.#options.id) return;
    this.#election.record(this.#options.id, true);
    this.#decideElection();
  }

  #decideElection(): void {
    const election = this.#election;
    switch (election?.result(this.#log.configuration)) {
      case "won":
        if (election.isPreVote) this.#campaign(false, false);
        else this.#becomeLeader();
        return;
      case "lost":
        return this.#becomeFollower(this.#term, undefined);
      default:
    }
  }

  #becomeLeader(): void {
    this.#election = undefined;
    this.#setLeader(this.#options.id);
    this.#leadership = new Leadership({
      options: this.#options,
      term: this.#term,
      log: this.#log,
      outbox: this.#outbox,
    });
  }

  // A follower's duties.

  #handleAppend(message: AppendMessage): void {
    const { from, previousIndex, previousTerm, entries } = message;
    const previous = { index: previousIndex, term: previousTerm };
    if (previousIndex < this.#log.compactedIndex) {
      // The message is late or a duplicate, unless the leader has lost entries that are committed
      // here.
      for (const position of [previous, ...entries]) this.#log.checkTerm(position);
      this.#acceptAppend(from, this.#log.commitIndex);
      return;
    }
    const outcome = this.#log.appendFromLeader(previous, entries);
    if (outcome.kind === "appended") {
      this.#log.commitTo(Math.min(message.commit, outcome.lastIndex));
      this.#acceptAppend(from, toLogIndex(Math.max(outcome.lastIndex, this.#log.commitIndex)));
      return;
    }
    if (previousIndex <= this.#log.commitIndex) {
      throw new RaftDivergedError("the leader's log lacks a committed entry");
    }
    const hint = this.#log.findAgreement(previousIndex, previousTerm);
    this.#rejectAppend(from, previousIndex, hint.index, hint.term);
  }

  #handleHeartbeat(message: HeartbeatMessage): void {
    // A heartbeat's commit index never exceeds what this node has acknowledged in the leader's
    // term. If it lies beyond the log, the disk has lost acknowledged entries. The report on a new
    // connection can miss this: an acknowledgement sent before the restart may arrive after it.
    const { lastIndex } = this.#log;
    if (message.commit > lastIndex) {
      const lost = `it has acknowledged ${message.commit}: entries were lost`;
      throw new RaftForgottenError(`its log ends at ${lastIndex} and ${lost}`);
    }
    this.#log.commitTo(message.commit);
    const readRound = this.#recovery?.isRecovering === true ? 0 : message.readRound;
    const { from, to, term } = this.#headTo(message.from);
    this.#outbox.send({ kind: "heartbeat-response", from, to, term, readRound });
  }

  /**
   * Takes a snapshot (§5.1). One that is older than the log, or agrees with it, removes nothing.
   */
  #handleSnapshot(message: SnapshotMessage): void {
    const { snapshot, from } = message;
    if (snapshot.index > this.#log.commitIndex) {
      if (this.#log.termAt(snapshot.index) === snapshot.term) this.#log.commitTo(snapshot.index);
      else this.#log.restore(snapshot);
    }
    this.#acceptAppend(from, this.#log.commitIndex);
  }

  /** Sends nothing while recovering: the leader asks again with its next heartbeat. */
  #acceptAppend(to: MemberId, index: LogIndex): void {
    if (this.#recovery?.isRecovering === true) return;
    this.#outbox.send(appendResponse(this.#headTo(to), index, false, 0, 0));
  }

  #rejectAppend(to: MemberId, index: LogIndex, hintIndex: number, hintTerm: number): void {
    this.#outbox.send(appendResponse(this.#headTo(to), index, true, hintIndex, hintTerm));
  }

  #headTo(to: MemberId, term: Term = this.#term): MessageHead {
    return { from: this.#options.id, to, term };
  }

  // What the next Ready reports.

  #hardState(): HardState {
    return { term: this.#term, votedFor: this.#votedFor, commit: this.#log.commitIndex };
  }

  #softState(): SoftState {
    return { role: this.#role(), leader: this.#leader };
  }

  #isHardStateNew(): boolean {
    const reported = this.#reportedHardState;
    return (
      this.#log.commitIndex !== reported.commit ||
      this.#term !== reported.term ||
      this.#votedFor !== reported.votedFor
    );
  }

  #isSoftStateNew(): boolean {
    return (
      this.#leader !== this.#reportedSoftState.leader ||
      this.#role() !== this.#reportedSoftState.role
    );
  }
}
