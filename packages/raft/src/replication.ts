/**
 * A leader's side of log replication (thesis §3.5, §10.2.1).
 *
 * Events only mark what can be sent; `flush`, called once per Ready, sends it. So everything that
 * happens in one turn of the event loop (proposals, acknowledgements, a new commit index) goes to
 * each follower in one append message.
 *
 * A follower rejects an append if it lacks the entry before it. The leader then does not go back
 * one entry at a time. The response names the newest position where the follower's log could agree,
 * and from there the leader skips its own entries of newer terms. Each round trip skips a whole
 * term on both sides:
 *
 * ```
 *   index      1 2 3 4 5 6 7 8 9
 *   leader     1 1 1 3 3 5 5 5 5     probes at 9 (term 5)
 *   follower   1 1 1 2 2 4 4         rejects: ends at 7, newest term <= 5 is 4: hint (7, 4)
 *   leader     newest <= 7 with term <= 4 is 5 (term 3): probes there
 *   follower   rejects: newest <= 5 with term <= 3 is 5 (term 2): hint (5, 2)
 *   leader     newest <= 5 with term <= 2 is 3 (term 1): probes there, accepted
 * ```
 */
import { assert } from "@quorate/encoding";
import { isMember, membersOf } from "./configuration-change.ts";
import type { Configuration } from "./configuration.ts";
import { toLogIndex, type MemberId, type Term } from "./entry.ts";
import type { RaftLog } from "./log.ts";
import type { AppendResponseMessage } from "./message.ts";
import type { ResolvedRaftOptions } from "./options.ts";
import type { Outbox } from "./outbox.ts";
import { Progress } from "./progress.ts";
import { committedIndex, voteResult } from "./quorum.ts";

/** What the parts of a leader share. */
export interface LeaderContext {
  readonly options: ResolvedRaftOptions;
  readonly term: Term;
  readonly log: RaftLog;
  readonly outbox: Outbox;
}

/** The followers of one leader, for one term. */
export class Replication {
  readonly #context: LeaderContext;
  readonly #progress = new Map<MemberId, Progress>();
  #isDue = false;
  /** The next `flush` sends commit indexes even where `deferCommits` would hold them back. */
  #isCommitDue = false;
  #deferredCommit = 0;
  /** The lowest commit index sent to any follower for which a newer one is deferred. */
  #lowestSentCommit = Infinity;

  constructor(context: LeaderContext) {
    this.#context = context;
    const { log } = context;
    // If an earlier leader began a removal, this one must let the removed member know.
    if (log.configurationIndex > log.commitIndex) this.#follow(log.previousConfiguration);
    this.reconfigure();
  }

  /** Whether `flush` may have something to send. */
  get isDue(): boolean {
    return this.#isDue;
  }

  /** The newest commit index that `deferCommits` has not sent to some follower yet; 0 for none. */
  get deferredCommit(): number {
    return this.#deferredCommit;
  }

  /** Whether some follower was not sent a commit index up to `index` because of `deferCommits`. */
  holdsCommit(index: number): boolean {
    return this.#lowestSentCommit < index;
  }

  /** Every follower, including removed ones that may not know of their removal yet. */
  get followers(): ReadonlyMap<MemberId, Progress> {
    return this.#progress;
  }

  /** Call when the log has grown or its commit index has moved. */
  markDue(): void {
    this.#isDue = true;
  }

  /** Makes the next `flush` send the deferred commit index. */
  flushCommit(): void {
    if (this.#deferredCommit === 0) return;
    this.#isCommitDue = true;
    this.#isDue = true;
  }

  /** Makes sure that the follower is informed at once when `index` is committed. */
  expectCommit(member: MemberId, index: number): void {
    const progress = this.#progress.get(member);
    if (progress === undefined || index <= progress.sentCommit) return;
    progress.expectedCommit = Math.max(progress.expectedCommit, index);
    if (index <= this.#context.log.commitIndex) this.#isDue = true;
  }

  /**
   * Adopts the configuration in force. A member that is no longer in it still gets the log until
   * its removal is committed and sent to it. Otherwise it would miss the leader and campaign, and
   * disturb the others (thesis §4.2.3).
   */
  reconfigure(): void {
    const { log } = this.#context;
    this.#follow(log.configuration);
    for (const [member, progress] of this.#progress) {
      if (!isMember(log.configuration, member)) progress.departingTicks ??= Infinity;
    }
    this.#isDue = true;
  }

  /** The configuration in force is committed: drops removed members one election timeout later. */
  startDepartures(): void {
    for (const progress of this.#progress.values()) {
      if (progress.departingTicks === Infinity) {
        progress.departingTicks = this.#context.options.electionTimeoutTicks;
      }
    }
  }

  /** One tick has passed. */
  tick(): void {
    for (const [member, progress] of this.#progress) {
      if (progress.departingTicks === undefined) continue;
      progress.departingTicks -= 1;
      if (progress.departingTicks <= 0) this.#progress.delete(member);
    }
  }

  /**
   * The highest index that a quorum has on disk. The leader too counts only what is on its own
   * disk, not what it has appended in memory.
   */
  committedIndex(): number {
    const { log, options } = this.#context;
    const index = committedIndex(log.configuration, (member) =>
      member === options.id ? log.persistedIndex : (this.#progress.get(member)?.match ?? 0),
    );
    return Math.max(index, Math.min(log.loneGrowthIndex(options.id), log.persistedIndex));
  }

  /** Whether a quorum has responded since the last call (thesis §6.2). */
  checkQuorum(): boolean {
    const { log, options } = this.#context;
    const result = voteResult(
      log.configuration,
      (member) => member === options.id || (this.#progress.get(member)?.isRecentlyActive ?? false),
    );
    for (const progress of this.#progress.values()) progress.isRecentlyActive = false;
    return result === "won";
  }

  /** Handles the response to an append or a snapshot. */
  handleAppendResponse(message: AppendResponseMessage): void {
    const progress = this.#progress.get(message.from);
    if (progress === undefined) return;
    progress.isRecentlyActive = true;
    const { log } = this.#context;
    if (message.isRejected) {
      const { hintIndex, hintTerm } = message;
      const hint = hintTerm > 0 ? log.findAgreement(hintIndex, hintTerm).index : hintIndex;
      if (progress.rejected(message.index, hint)) this.#isDue = true;
      return;
    }
    assert(message.index <= log.lastIndex, "a follower acknowledges what was never sent");
    const isNews = progress.accepted(message.index);
    if (progress.state === "replicate") {
      if (isNews) progress.inflights.freeThrough(message.index);
      // The usual case: everything has been sent already, so there is nothing more to do.
      if (progress.next > log.lastIndex) return;
    } else if (progress.state === "probe") {
      if (isNews || message.index === progress.match) progress.becomeReplicate();
    } else if (progress.match >= log.compactedIndex) {
      progress.becomeReplicate();
    }
    this.#isDue = true;
  }

  /**
   * Handles a heartbeat response: the follower is alive, but may have lost earlier appends. That is
   * checked once in a heartbeat interval, however many read rounds there are.
   */
  handleHeartbeatResponse(from: MemberId): void {
    const progress = this.#progress.get(from);
    if (progress === undefined) return;
    progress.isRecentlyActive = true;
    progress.isPaused = false;
    const isChecked = progress.hasEchoed || progress.match >= this.#context.log.lastIndex;
    progress.hasEchoed = true;
    if (progress.state === "replicate" && isChecked) return;
    progress.isEmptyAppendDue = true;
    this.#isDue = true;
  }

  /** The transport could not deliver: sends one message at a time until the follower responds. */
  reportUnreachable(member: MemberId): void {
    const progress = this.#progress.get(member);
    if (progress?.state === "replicate") progress.becomeProbe();
  }

  /** The state was delivered, or could not be. The next heartbeat response resumes replication. */
  reportSnapshot(member: MemberId, isOk: boolean): void {
    const progress = this.#progress.get(member);
    if (progress?.state !== "snapshot") return;
    if (!isOk) progress.pendingSnapshot = 0;
    progress.becomeProbe();
    progress.isPaused = true;
  }

  /** Sends the periodic heartbeat to every follower, or that of a read round to voters only. */
  sendHeartbeats(readRound: number, isForVotersOnly: boolean): void {
    const { log, options, outbox, term } = this.#context;
    const { voters, votersOutgoing } = log.configuration;
    for (const [member, progress] of this.#progress) {
      if (isForVotersOnly && !voters.includes(member) && !votersOutgoing.includes(member)) continue;
      if (!isForVotersOnly) progress.hasEchoed = false;
      const commit = toLogIndex(Math.min(progress.match, log.commitIndex));
      progress.sentCommit = Math.max(progress.sentCommit, commit);
      outbox.send({ kind: "heartbeat", from: options.id, to: member, term, commit, readRound });
    }
  }

  /** Sends to every follower what its progress allows. */
  flush(): void {
    if (!this.#isDue) return;
    this.#isDue = false;
    this.#deferredCommit = 0;
    this.#lowestSentCommit = Infinity;
    for (const [member, progress] of this.#progress) this.#flushOne(member, progress);
    this.#isCommitDue = false;
  }

  #follow(configuration: Configuration): void {
    const { log, options } = this.#context;
    const limits = { maxCount: options.maxInflightAppends, maxBytes: options.maxInflightBytes };
    for (const member of membersOf(configuration)) {
      if (member === options.id) continue;
      const progress = this.#progress.get(member);
      if (progress !== undefined) progress.departingTicks = undefined;
      else this.#progress.set(member, new Progress(log.lastIndex + 1, limits));
    }
  }

  #flushOne(member: MemberId, progress: Progress): void {
    const { lastIndex } = this.#context.log;
    if (progress.state === "probe" && !progress.isPaused) {
      progress.isPaused = this.#sendAppend(member, progress, false);
    } else if (progress.state === "replicate") {
      let isSent = false;
      while (!progress.inflights.isFull && progress.next <= lastIndex) {
        if (!this.#sendAppend(member, progress, false)) return;
        isSent = true;
      }
      if (!isSent && progress.isEmptyAppendDue) this.#sendAppend(member, progress, true);
      else this.#sendCommit(member, progress);
    }
    progress.isEmptyAppendDue = false;
  }

  /** Sends the commit index, unless the follower has it or it can go with the next append. */
  #sendCommit(member: MemberId, progress: Progress): void {
    const { log, options, outbox, term } = this.#context;
    const { sentCommit } = progress;
    const commit = toLogIndex(Math.min(log.commitIndex, progress.next - 1));
    if (commit <= sentCommit) return;
    if (options.deferCommits && !this.#isCommitDue && progress.expectedCommit <= sentCommit) {
      this.#deferredCommit = Math.max(this.#deferredCommit, commit);
      this.#lowestSentCommit = Math.min(this.#lowestSentCommit, sentCommit);
      return;
    }
    const commitTerm = log.termAt(commit);
    // Already compacted: the append or snapshot that must follow will carry it.
    if (commitTerm === undefined) return;
    progress.sentCommit = commit;
    outbox.send({ kind: "commit", from: options.id, to: member, term, commit, commitTerm });
  }

  /** @returns False when a snapshot had to be sent instead. */
  #sendAppend(member: MemberId, progress: Progress, isEmpty: boolean): boolean {
    const { log, options, outbox, term } = this.#context;
    const previousIndex = progress.next - 1;
    const previousTerm = log.termAt(previousIndex);
    if (previousTerm === undefined) {
      this.#sendSnapshot(member, progress);
      return false;
    }
    const entries = isEmpty ? [] : log.slice(progress.next, log.lastIndex, options.maxAppendBytes);
    const last = previousIndex + entries.length;
    outbox.send({
      kind: "append",
      from: options.id,
      to: member,
      term,
      previousIndex: toLogIndex(previousIndex),
      previousTerm,
      entries,
      commit: log.commitIndex,
    });
    if (progress.state === "replicate" && entries.length > 0) {
      progress.next = last + 1;
      progress.inflights.add(last, log.bytesBetween(previousIndex, last));
    }
    progress.sentCommit = Math.max(progress.sentCommit, Math.min(log.commitIndex, last));
    return true;
  }

  #sendSnapshot(member: MemberId, progress: Progress): void {
    // A member that does not respond would be sent the state again and again; wait for a response.
    if (!progress.isRecentlyActive) return;
    const { log, options, outbox, term } = this.#context;
    const snapshot = log.markAt(log.appliedIndex);
    progress.becomeSnapshot(snapshot.index);
    outbox.send({ kind: "snapshot", from: options.id, to: member, term, snapshot });
  }
}
