/**
 * Finds out whether members that have applied the same entries have the same state.
 *
 * ```
 * marker in the log ─► each member hashes its state as of that entry ─► reports ─► each decides
 * ```
 *
 * A member proposes a marker when it has started and when it has installed a snapshot; the leader
 * also does so periodically. The marker is a lease checkpoint without leases, which every release
 * applies without effect, so that a member can be downgraded at any time.
 *
 * A member that differs is *quarantined*: it serves no clients, sends no snapshots and hands over
 * its leadership. It keeps voting, as the cluster may need its vote to raise the CORRUPT alarm and
 * to remove it. The alarm names it, which keeps it quarantined through a restart until a new
 * comparison clears it.
 */
import { AlarmRequestAlarmAction, AlarmType, encodeAlarmRequest } from "@quorate/api";
import { CompactedError } from "@quorate/mvcc";
import { toMemberId, voteResult } from "@quorate/raft";
import type { DecodedRequest, DigestSteps, StateDigest } from "@quorate/state-machine";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import { toProposal, type MemberProposal } from "../proposals/member-proposal.ts";
import { describeDifference } from "./describe-difference.ts";
import { findReference, foundersOf, type MemberDigest } from "./find-reference.ts";
import type { ReportExchange } from "./report-exchange.ts";

/** What the check needs of its member. */
export interface CheckedMember {
  readonly hasJoined: boolean;
  propose(proposal: MemberProposal): void;
}

/** How long a connected peer may take longer than this member to hash. */
const patienceMillis = 60_000;
/** Pause before a marker is proposed again, after a failure or a compaction that came too soon. */
const retryMillis = 1_000;

/** See the head of the file. */
export class CorruptionCheck implements MemberPart {
  readonly #context: MemberContext;
  readonly #member: CheckedMember;
  readonly #reports: ReportExchange;
  readonly #listeners: (() => void)[] = [];
  #steps: DigestSteps | undefined;
  /** This member's last digest, and when it was ready. */
  #own: { readonly digest: StateDigest; readonly atMillis: number } | undefined;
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
    const steps = this.#context.state.beginDigest();
    this.#steps = steps;
    this.#own = undefined;
    this.#isAwaitingReports = false;
    this.#lastCheck = this.#now();
    this.#context.timers.setImmediate(() => this.#hash(steps));
  }

  /** A peer has sent a report. */
  handleReport(): void {
    this.#compare();
  }

  handleRestored(): void {
    this.#steps = undefined;
    this.#own = undefined;
    this.#isAwaitingReports = false;
    this.#isOverruled = false;
    if (this.#context.timing.corruptionCheck?.isInitial === true) this.#dueMillis = 0;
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
    this.#steps = undefined;
    this.#own = undefined;
  }

  #isMarkerDue(nowMillis: number): boolean {
    const { state, timing, leadingTerm } = this.#context;
    if (!this.#member.hasJoined || state.members.members.length < 2) return false;
    if (nowMillis >= this.#dueMillis) return true;
    const isRunning = this.#steps !== undefined || this.#isAwaitingReports;
    if (isRunning || leadingTerm() === undefined) return false;
    const { periodMillis = 0, afterCompactionMillis = 0 } = timing.corruptionCheck ?? {};
    const hasPassed = (millis: number): boolean =>
      millis > 0 && nowMillis - this.#lastCheck.atMillis >= millis;
    const isCompacted = state.store.compactRevision !== this.#lastCheck.compactRevision;
    return hasPassed(periodMillis) || (isCompacted && hasPassed(afterCompactionMillis));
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

  #hash(steps: DigestSteps): void {
    const { clock, timers, isRestoring, onFatal } = this.#context;
    if (steps !== this.#steps || isRestoring()) return;
    try {
      const step = steps.next();
      if (step.done !== true) {
        timers.setImmediate(() => this.#hash(steps));
        return;
      }
      this.#own = { digest: step.value, atMillis: clock.monotonicMillis() };
      this.#isAwaitingReports = true;
      this.#reports.publish(step.value);
    } catch (error) {
      if (error instanceof CompactedError) this.#retry();
      else onFatal(error);
    }
    this.#steps = undefined;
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
    const reference = findReference(digests, () =>
      foundersOf(storage.clusterId, [...members.map(({ id }) => id), ...removedIds]),
    );
    if (reference.length < digests.length) this.#handleDifference(digests, reference);
    else this.#handleAgreement(digests.length, digest);
    this.#updateQuarantine();
  }

  /** A member that is only starting gets a moment to connect, so that it can break a tie. */
  #patienceFor(id: bigint): number {
    const { transport, timing } = this.#context;
    const peer = toMemberId(id);
    if (this.#reports.of(peer)?.features.includes("digest-1") === false) return 0;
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

  #handleDifference(digests: readonly MemberDigest[], reference: readonly MemberDigest[]): void {
    const { state, memberId, logger, raft } = this.#context;
    const differing = digests.filter((each) => !reference.includes(each));
    this.#accused = differing.map(({ id }) => id);
    this.#standing = this.#accused.includes(memberId) ? "differs" : "sound";
    const isInReference = (voter: bigint): boolean => reference.some(({ id }) => id === voter);
    this.#isOverruled = voteResult(raft.status().configuration, isInReference) === "won";
    if (!this.#isNews(`${digests[0]?.digest.index} ${this.#accused.join()}`)) return;
    const { message, fields } = describeDifference(differing, reference, state.members);
    logger.error(message, fields);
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
    const { configuration, leadership } = raft.status();
    if (leadership === undefined || leadership.transferTarget !== undefined) return;
    const target = leadership.followers.find(
      ({ id, isRecentlyActive }) =>
        isRecentlyActive &&
        configuration.voters.includes(id) &&
        !this.#accused.includes(id) &&
        !this.#isAlarmed(id),
    );
    if (target !== undefined) raft.transferLeadership(target.id);
  }

  #now(): { readonly atMillis: number; readonly compactRevision: number } {
    const { clock, state } = this.#context;
    return { atMillis: clock.monotonicMillis(), compactRevision: state.store.compactRevision };
  }
}
