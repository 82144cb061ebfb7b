/**
 * Finds out whether members that have applied the same entries have the same state.
 *
 * ```
 * marker in the log ─► each member hashes state and history as of it ─► reports ─► each decides
 * ```
 *
 * A member proposes a marker when it has started and when it has installed a snapshot, unless it
 * joins by that; the leader also does so periodically, and so does a member that can break a tie.
 * The marker is a lease checkpoint without leases, which every release applies without effect, so
 * that a member can be downgraded at any time.
 *
 * A member that differs is *quarantined*: it serves no clients, sends no snapshots and hands over
 * its leadership. It keeps voting, as the cluster may need its vote to raise the CORRUPT alarm and
 * to remove it. The alarm names it, which keeps it quarantined through a restart until a new
 * comparison clears it.
 */
import { AlarmRequestAlarmAction, AlarmType, encodeAlarmRequest } from "@quorate/api";
import { CompactedError, type HistoryHashes } from "@quorate/mvcc";
import { type MemberId, toMemberId, voteResult } from "@quorate/raft";
import type { DecodedRequest, DigestSteps, StateDigest } from "@quorate/state-machine";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import { toProposal, type MemberProposal } from "../proposals/member-proposal.ts";
import { describeDifference } from "./describe-difference.ts";
import { differences, withHistory, type Digest, type MemberDigest } from "./digest.ts";
import { findReference, type Group, type Verdict } from "./find-reference.ts";
import type { ReportExchange } from "./report-exchange.ts";
import { foundersOf } from "./restore-evidence.ts";

/** What the check needs of its member. */
export interface CheckedMember {
  readonly hasJoined: boolean;
  propose(proposal: MemberProposal): void;
  successors(): readonly MemberId[];
}

/** How long a connected peer may take longer than this member to hash. */
const patienceMillis = 60_000;
/** Pause before a marker is proposed again, after a failure or a compaction that came too soon. */
const retryMillis = 1_000;

/** The hashing that a marker began. State and history are hashed side by side. */
interface Hashing {
  readonly steps: DigestSteps;
  state?: StateDigest;
  history?: HistoryHashes | undefined;
}

/** Proposes markers, hashes at them, and quarantines this member if it differs. */
export class CorruptionCheck implements MemberPart {
  readonly #context: MemberContext;
  readonly #member: CheckedMember;
  readonly #reports: ReportExchange;
  readonly #listeners: (() => void)[] = [];
  #hashing: Hashing | undefined;
  /** This member's last digest, and when it was ready. */
  #own: { readonly digest: Digest; readonly atMillis: number } | undefined;
  #isAwaitingReports = false;
  /** When this member should propose a marker; Infinity if it has no reason of its own. */
  #dueMillis: number;
  #isProposing = false;
  #lastCheck: { readonly atMillis: number; readonly compactRevision: number };
  #standing: "open" | "sound" | "differs" = "open";
  /** Members whose alarm is still to be raised. */
  #accused: bigint[] = [];
  #lastLogged = "";
  #isQuarantined = false;
  #isOverruled = false;

  constructor(context: MemberContext, member: CheckedMember, reports: ReportExchange) {
    this.#context = context;
    this.#member = member;
    this.#reports = reports;
    this.#dueMillis = context.timing.corruptionCheck?.isInitial === true ? 0 : Infinity;
    this.#lastCheck = this.#now();
    this.#updateQuarantine();
  }

  /** Whether this member must not serve clients. */
  get isQuarantined(): boolean {
    return this.#isQuarantined;
  }

  /**
   * Whether the last comparison found that a majority of all voters agree on other data than this
   * member has, so that its own may be replaced by theirs. A tie or an alarm alone is not enough.
   */
  get isOverruled(): boolean {
    return this.#isOverruled && this.#standing === "differs";
  }

  /** @param listener - Called whenever the quarantine begins. */
  onQuarantine(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** The entry that was just applied has a marker. It supersedes any earlier one. */
  handleMarker(): void {
    const { state, timers, onFatal } = this.#context;
    const hashing: Hashing = { steps: state.beginDigest() };
    this.#hashing = hashing;
    this.#own = undefined;
    this.#isAwaitingReports = false;
    this.#lastCheck = this.#now();
    timers.setImmediate(() => this.#hashState(hashing));
    state.store
      .hashHistory(() => this.#isCurrent(hashing))
      .then((history) => {
        hashing.history = history;
        this.#publishIfDone(hashing);
      })
      .catch(onFatal);
  }

  /** A peer has sent a report. */
  handleReport(): void {
    this.#compare();
  }

  handleRestored(): void {
    this.#hashing = undefined;
    this.#own = undefined;
    this.#isAwaitingReports = false;
    this.#isOverruled = false;
    if (this.#context.timing.corruptionCheck?.isInitial !== true) return;
    // All that a new member has is this snapshot, whose hash and rows it has checked. A comparison
    // would make every member read its data twice more. Only that lifts a quarantine, though.
    const isSuspect = this.#isQuarantined || this.#isAlarmed(this.#context.memberId);
    this.#dueMillis = this.#member.hasJoined || isSuspect ? 0 : Infinity;
  }

  tick(nowMillis: number, hasLeader: boolean): void {
    if (this.#context.isRestoring()) return;
    if (this.#isAwaitingReports) this.#compare();
    this.#updateQuarantine();
    if (this.#isQuarantined) this.#handOverLeadership();
    if (this.#isProposing || !hasLeader) return;
    const [accused] = this.#accused;
    if (accused !== undefined) this.#raiseAlarm(accused);
    else if (this.#isMarkerDue(nowMillis)) this.#proposeMarker();
  }

  close(): void {
    this.#hashing = undefined;
    this.#own = undefined;
  }

  #isMarkerDue(nowMillis: number): boolean {
    const { state, timing, leadingTerm } = this.#context;
    if (!this.#member.hasJoined) return false;
    if (state.members.members.length < 2) {
      // A member that is added later gets a checked snapshot, or proposes a marker itself.
      if (!this.#isQuarantined) this.#dueMillis = Infinity;
      return false;
    }
    if (nowMillis >= this.#dueMillis) return true;
    const isRunning = this.#hashing !== undefined || this.#isAwaitingReports;
    if (this.#hashing === undefined && this.#hasMissedDispute()) return true;
    if (isRunning || leadingTerm() === undefined) return false;
    const { periodMillis = 0, afterCompactionMillis = 0 } = timing.corruptionCheck ?? {};
    const hasPassed = (millis: number): boolean =>
      millis > 0 && nowMillis - this.#lastCheck.atMillis >= millis;
    const isCompacted = state.store.compactRevision !== this.#lastCheck.compactRevision;
    return hasPassed(periodMillis) || (isCompacted && hasPassed(afterCompactionMillis));
  }

  /**
   * Whether peers differ at a marker that this member has passed without hashing, in a snapshot or
   * before a restart. Without its digest they may be tied, so it has all members compared again.
   */
  #hasMissedDispute(): boolean {
    const { state } = this.#context;
    const ownIndex = this.#own?.digest.index ?? 0;
    const missed = state.members.members
      .flatMap(({ id }) => this.#reports.of(toMemberId(id))?.digest ?? [])
      .filter(({ index }) => index > ownIndex && index <= state.appliedIndex);
    return missed.some((a) =>
      missed.some((b) => a.index === b.index && differences(a, b).length > 0),
    );
  }

  #proposeMarker(): void {
    this.#isProposing = true;
    this.#dueMillis = Infinity;
    const marker: DecodedRequest = { kind: "lease-checkpoint", message: { checkpoints: [] } };
    this.#member.propose(
      toProposal(marker, new Uint8Array(0), (outcome) => {
        this.#isProposing = false;
        if (outcome === undefined) this.#retry();
      }),
    );
  }

  #retry(): void {
    this.#dueMillis = this.#context.clock.monotonicMillis() + retryMillis;
  }

  #isCurrent(hashing: Hashing): boolean {
    return hashing === this.#hashing && !this.#context.isRestoring();
  }

  #hashState(hashing: Hashing): void {
    const { timers, onFatal } = this.#context;
    if (!this.#isCurrent(hashing)) return;
    try {
      const step = hashing.steps.next();
      if (step.done === true) hashing.state = step.value;
      else timers.setImmediate(() => this.#hashState(hashing));
    } catch (error) {
      this.#hashing = undefined;
      if (error instanceof CompactedError) this.#retry();
      else onFatal(error);
    }
    this.#publishIfDone(hashing);
  }

  #publishIfDone(hashing: Hashing): void {
    const { state, history } = hashing;
    if (state === undefined || history === undefined || !this.#isCurrent(hashing)) return;
    const digest = withHistory(state, history);
    this.#hashing = undefined;
    this.#own = { digest, atMillis: this.#context.clock.monotonicMillis() };
    this.#isAwaitingReports = true;
    this.#reports.publish(digest);
    this.#compare();
  }

  /** Decides once no further report is to be expected, and again if one comes after all. */
  #compare(): void {
    const { state, memberId, clock, storage } = this.#context;
    if (this.#own === undefined) return;
    const { digest, atMillis } = this.#own;
    const digests: MemberDigest[] = [{ id: memberId, digest }];
    for (const { id } of state.members.members) {
      if (id === memberId) continue;
      const theirs = this.#reports.of(toMemberId(id))?.digest;
      if (theirs?.index === digest.index) digests.push({ id, digest: theirs });
      else if (clock.monotonicMillis() - atMillis < this.#patienceFor(id)) return;
    }
    if (this.#isAwaitingReports) this.#lastCheck = { ...this.#lastCheck, atMillis };
    this.#isAwaitingReports = false;
    const { members, removedIds } = state.members;
    const verdict = findReference(digests, {
      findFounders: () =>
        foundersOf(storage.clusterId, [...members.map(({ id }) => id), ...removedIds]),
      isQuorum: (group) => this.#isQuorum(group),
    });
    if (verdict.differing.length > 0) this.#handleDifference(verdict, digest);
    else this.#handleAgreement(digests.length, digest);
    this.#updateQuarantine();
  }

  /** A member that is only starting gets a moment to connect, so that it can break a tie. */
  #patienceFor(id: bigint): number {
    const { transport, timing } = this.#context;
    const peer = toMemberId(id);
    const isConnected = transport.connectedSince(peer) !== undefined;
    return isConnected ? patienceMillis : timing.requestTimeoutMillis;
  }

  #handleAgreement(count: number, { index, revision }: StateDigest): void {
    const { state, logger } = this.#context;
    // Those that are missing may be the ones with the right data.
    if (count === state.members.members.length) this.#standing = "sound";
    else if (this.#standing === "differs") this.#standing = "open";
    this.#accused = [];
    if (count < 2 || !this.#isNews(`${index} ${count}`)) return;
    logger.info("members have the same data", { members: count, index, revision });
  }

  #handleDifference(verdict: Verdict, { index }: StateDigest): void {
    const { state, memberId, logger } = this.#context;
    this.#accused = verdict.differing.map(({ id }) => id);
    this.#standing = this.#accused.includes(memberId) ? "differs" : "sound";
    this.#isOverruled = this.#isQuorum(verdict.reference);
    if (!this.#isNews(`${index} ${this.#accused.join()}`)) return;
    const { message, fields } = describeDifference(verdict, state.members);
    logger.error(message, fields);
  }

  #isQuorum(group: Group): boolean {
    const { configuration } = this.#context.raft.status();
    return voteResult(configuration, (voter) => group.some(({ id }) => id === voter)) === "won";
  }

  #isNews(finding: string): boolean {
    const isNews = finding !== this.#lastLogged;
    this.#lastLogged = finding;
    return isNews;
  }

  #raiseAlarm(memberId: bigint): void {
    this.#isProposing = true;
    const { ACTIVATE } = AlarmRequestAlarmAction;
    const message = { action: ACTIVATE, memberId, alarm: AlarmType.CORRUPT };
    this.#member.propose(
      toProposal({ kind: "alarm", message }, encodeAlarmRequest(message), (outcome) => {
        this.#isProposing = false;
        if (outcome !== undefined) this.#accused = this.#accused.filter((id) => id !== memberId);
      }),
    );
  }

  #updateQuarantine(): void {
    const { state, memberId } = this.#context;
    const { members } = state.members;
    // The only member is right by definition: this is how an operator decides a tie.
    if (members.length === 1 && members[0]?.id === memberId) this.#standing = "sound";
    const wasQuarantined = this.#isQuarantined;
    this.#isQuarantined =
      this.#standing === "differs" || (this.#standing === "open" && this.#isAlarmed(memberId));
    if (this.#isQuarantined && !wasQuarantined) for (const listener of this.#listeners) listener();
  }

  #isAlarmed(id: bigint): boolean {
    const { alarms } = this.#context.state;
    return alarms.list(AlarmType.CORRUPT).some(({ memberId }) => memberId === id);
  }

  #handOverLeadership(): void {
    const { raft } = this.#context;
    if (raft.status().leadership?.transferTarget !== undefined) return;
    const target = this.#member
      .successors()
      .find((id) => !this.#accused.includes(id) && !this.#isAlarmed(id));
    if (target !== undefined) raft.transferLeadership(target);
  }

  #now(): { readonly atMillis: number; readonly compactRevision: number } {
    const { clock, state } = this.#context;
    return { atMillis: clock.monotonicMillis(), compactRevision: state.store.compactRevision };
  }
}
