/**
 * Everything a node does as leader of one term. The object is created when the node wins an
 * election and dropped when it steps down, so no state of an earlier leadership can be left over.
 *
 * **The first entry.** A new leader appends an empty entry of its own term. An entry of an earlier
 * term may be on a majority of disks and still be replaced (thesis §3.6.2, figure 3.7;
 * LogCabin#44):
 *
 * ```
 *   A leads term 2, writes entry 2 to A and B, and crashes
 *   E is elected in term 3 by C and D, writes another entry 2 to its own disk, and crashes
 *   A leads term 4 and sends its old entry 2 to C: it is now on A, B and C, a majority of five
 *   A crashes; E can still win with the votes of B, C and D, because its last entry has a later
 *   term, and replaces entry 2
 * ```
 *
 * So A counts entry 2 as committed only when a later entry, of term 4, is on a majority too. Then E
 * cannot win any more.
 *
 * **Configuration changes.** Only one at a time, and none before that first entry is committed
 * (thesis §4.1 and Ongaro's correction of 2015). When the entry of a joint configuration is
 * committed, the leader at that time ends the joint phase.
 *
 * **Removing the leader.** A leader that has appended a configuration without itself continues to
 * lead but does not count itself. When that configuration is committed, it resigns (thesis §4.2.2).
 *
 * **Transfer** (thesis §3.10). The leader accepts no new proposals, brings the target up to date
 * and tells it to campaign at once. It gives the transfer up if either step takes an election
 * timeout, so that a dead target cannot block proposals. A proposal during the campaign would make
 * the target lose.
 */
import { encodeConfigurationEntry } from "./codec-records.ts";
import { changeConfiguration, isJoint, isMember, leaveJoint } from "./configuration-change.ts";
import type { Configuration, ConfigurationChange } from "./configuration.ts";
import { toLogIndex, type Entry, type EntryKind, type LogIndex, type MemberId } from "./entry.ts";
import type { AppendResponseMessage, HeartbeatResponseMessage } from "./message.ts";
import { voteResult } from "./quorum.ts";
import { ReadIndexQueue, type ReadRequest } from "./read-index.ts";
import { Replication, type LeaderContext } from "./replication.ts";
import type {
  ConfigurationOptions,
  ConfigurationResult,
  ProposeResult,
  TransferResult,
} from "./results.ts";

/** One leader, for one term. */
export class Leadership {
  readonly replication: Replication;
  readonly reads: ReadIndexQueue;
  readonly #context: LeaderContext;
  #heartbeatElapsed = 0;
  #electionElapsed = 0;
  #transferTarget: MemberId | undefined;
  #transferTicks = 0;
  #hasToldTarget = false;
  #isOver = false;

  /** Appends the empty first entry of the term. */
  constructor(context: LeaderContext) {
    this.#context = context;
    this.replication = new Replication(context);
    this.reads = new ReadIndexQueue(context.options.maxPendingReads);
    this.#append("normal", new Uint8Array(0));
  }

  /** Whether the leader must step down: no quorum responds, or its removal is committed. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** The member that leadership is being handed to. */
  get transferTarget(): MemberId | undefined {
    return this.#transferTarget;
  }

  /** Whether an entry of this term is committed: only then is the commit index current (§6.4). */
  get isCommitCurrent(): boolean {
    const { log, term } = this.#context;
    return log.termAt(log.commitIndex) === term;
  }

  /** Whether `flush` has something to do. */
  get isDue(): boolean {
    return this.replication.isDue || (this.reads.canStart && this.isCommitCurrent);
  }

  /** Appends an entry of the state machine. */
  propose(data: Uint8Array): ProposeResult {
    const { log, options, term } = this.#context;
    if (this.#transferTarget !== undefined) return { kind: "dropped", reason: "transferring" };
    // Entries that wait for the leader's own disk count too: if it hangs, memory must not grow.
    const { unsettledBytes } = log;
    if (unsettledBytes > 0 && unsettledBytes + data.length > options.maxUncommittedBytes) {
      return { kind: "dropped", reason: "too-large-backlog" };
    }
    return { kind: "accepted", index: this.#append("normal", data).index, term };
  }

  /** Appends a change of the configuration. */
  proposeConfiguration(
    changes: readonly ConfigurationChange[],
    context: Uint8Array,
    options: ConfigurationOptions,
  ): ConfigurationResult {
    const { log, term } = this.#context;
    if (this.#transferTarget !== undefined) return { kind: "dropped", reason: "transferring" };
    if (!this.isCommitCurrent) return { kind: "dropped", reason: "not-ready" };
    if (log.configurationIndex > log.commitIndex || isJoint(log.configuration)) {
      return { kind: "dropped", reason: "change-in-progress" };
    }
    const change = changeConfiguration(log.configuration, changes, options.isJointWanted ?? false);
    if (change.kind === "invalid") {
      return { kind: "dropped", reason: "invalid-change", problem: change.problem };
    }
    const { index } = this.#appendConfiguration(change.configuration, context);
    return { kind: "accepted", index, term, configuration: change.configuration };
  }

  /** Queues a read, or responds at once. @returns False when the queue is full. */
  readIndex(request: ReadRequest): boolean {
    const { from, requestId } = request;
    if (from === undefined || !this.#isQuorumWith(from)) return this.reads.add(request);
    const index = this.#context.log.commitIndex;
    this.replication.expectCommit(from, index);
    this.#respondToRead(from, requestId, index);
    return true;
  }

  /** Starts a transfer of leadership. It replaces one to another target. */
  transfer(target: MemberId): TransferResult {
    const { log, options } = this.#context;
    if (target === options.id) return { kind: "dropped", reason: "is-leader-already" };
    if (!log.configuration.voters.includes(target)) {
      return { kind: "dropped", reason: "not-a-voter" };
    }
    if (this.#transferTarget === target) return { kind: "accepted" };
    this.#transferTarget = target;
    this.#transferTicks = 0;
    this.#hasToldTarget = false;
    this.replication.markDue();
    this.#sendTimeoutNowIfCaughtUp(target);
    return { kind: "accepted" };
  }

  /** Handles the response to an append or a snapshot. */
  handleAppendResponse(message: AppendResponseMessage): void {
    this.replication.handleAppendResponse(message);
    this.advanceCommit();
    if (!this.#isOver) this.#sendTimeoutNowIfCaughtUp(message.from);
  }

  /** Handles the response to a heartbeat. */
  handleHeartbeatResponse(message: HeartbeatResponseMessage): void {
    this.replication.handleHeartbeatResponse(message.from);
    this.reads.acknowledge(message.from, message.readRound);
    this.#finishReadsIfConfirmed();
  }

  /** One tick of time. */
  tick(): void {
    const { options } = this.#context;
    this.#electionElapsed += 1;
    this.#heartbeatElapsed += 1;
    if (this.#transferTarget !== undefined) {
      this.#transferTicks += 1;
      if (this.#transferTicks >= options.electionTimeoutTicks) this.#transferTarget = undefined;
    }
    if (this.#electionElapsed >= options.electionTimeoutTicks) {
      this.#electionElapsed = 0;
      if (!this.replication.checkQuorum() && options.checkQuorum) {
        this.#isOver = true;
        return;
      }
    }
    this.replication.tick();
    if (this.#heartbeatElapsed >= options.heartbeatTicks) {
      this.#heartbeatElapsed = 0;
      this.replication.sendHeartbeats(this.reads.currentRound, false);
    }
  }

  /** Commits what a quorum holds, and takes the steps that had to wait for that commit. */
  advanceCommit(): void {
    const { log, term } = this.#context;
    const index = Math.min(this.replication.committedIndex(), log.lastIndex);
    // An entry of an earlier term is committed only together with a later one of this term
    // (§3.6.2).
    if (index <= log.commitIndex || log.termAt(index) !== term) return;
    log.commitTo(index);
    this.replication.markDue();
    if (log.configurationIndex > log.commitIndex) return;
    if (isJoint(log.configuration)) {
      this.#appendConfiguration(leaveJoint(log.configuration), new Uint8Array(0));
      return;
    }
    this.replication.startDepartures();
    if (!log.configuration.voters.includes(this.#context.options.id)) this.#resign();
  }

  /** Sends what has become possible since the last Ready. */
  flush(): void {
    if (this.reads.canStart && this.isCommitCurrent) {
      const round = this.reads.start(this.#context.log.commitIndex);
      if (!this.#finishReadsIfConfirmed()) this.replication.sendHeartbeats(round, true);
    }
    this.replication.flush();
  }

  /**
   * Whether a read request from `from` already confirms this leader, without a round of heartbeats.
   *
   * With A, B and C, leader A and follower B are a quorum. B sent the request in A's term, after
   * its clients' reads had arrived. So until then B had not voted for a later leader, nor has A. No
   * later leader can have been elected without one of them, so A knows everything that was
   * committed before the reads arrived. Late and repeated requests do no harm: a response counts
   * only for the request whose number it carries.
   */
  #isQuorumWith(from: MemberId): boolean {
    const { log, options } = this.#context;
    if (!this.isCommitCurrent) return false;
    const result = voteResult(
      log.configuration,
      (member) => member === options.id || member === from,
    );
    return result === "won";
  }

  #append(kind: EntryKind, data: Uint8Array): Entry {
    const { log, term } = this.#context;
    const entry: Entry = { index: toLogIndex(log.lastIndex + 1), term, kind, data };
    log.append([entry]);
    this.replication.markDue();
    return entry;
  }

  #appendConfiguration(configuration: Configuration, context: Uint8Array): Entry {
    const entry = this.#append(
      "configuration",
      encodeConfigurationEntry({ configuration, context }),
    );
    this.replication.reconfigure();
    const target = this.#transferTarget;
    if (target !== undefined && !configuration.voters.includes(target)) {
      this.#transferTarget = undefined;
    }
    return entry;
  }

  #finishReadsIfConfirmed(): boolean {
    const { log, options, outbox } = this.#context;
    if (this.reads.currentRound === 0) return false;
    const result = voteResult(
      log.configuration,
      (member) => member === options.id || this.reads.hasAcknowledged(member),
    );
    if (result !== "won") return false;
    const reads = this.reads.finish();
    if (reads === undefined) return false;
    const { index } = reads;
    for (const { from, requestId } of reads.requests) {
      if (from === undefined) {
        outbox.confirmRead({ requestId, index });
        continue;
      }
      this.#respondToRead(from, requestId, index);
    }
    return true;
  }

  #respondToRead(to: MemberId, requestId: number, index: LogIndex): void {
    const { options, outbox, term } = this.#context;
    const kind = "read-index-response";
    outbox.send({ kind, from: options.id, to, term, requestId, index });
  }

  #sendTimeoutNowIfCaughtUp(member: MemberId): void {
    if (member !== this.#transferTarget) return;
    const { log, options, outbox, term } = this.#context;
    if (this.replication.followers.get(member)?.match !== log.lastIndex) return;
    if (!this.#hasToldTarget) {
      this.#transferTicks = 0;
      this.#hasToldTarget = true;
    }
    outbox.send({ kind: "timeout-now", from: options.id, to: member, term });
  }

  /**
   * This leader's removal is committed: sends the commit to all, and has the best voter campaign.
   */
  #resign(): void {
    const { log, options, outbox, term } = this.#context;
    this.replication.flush();
    this.replication.flushCommit();
    this.replication.flush();
    const { configuration } = log;
    let successor: MemberId | undefined;
    let newest = -1;
    for (const [member, progress] of this.replication.followers) {
      if (!isMember(configuration, member) || !configuration.voters.includes(member)) continue;
      if (progress.match <= newest) continue;
      newest = progress.match;
      successor = member;
    }
    if (successor !== undefined) {
      outbox.send({ kind: "timeout-now", from: options.id, to: successor, term });
    }
    this.#isOver = true;
  }
}
