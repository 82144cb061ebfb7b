/**
 * Changes of the cluster's members, on the member that was asked for them.
 *
 * ```
 * change ─► this member leads ─► read round ─► checks ─► raft ─┐
 *     └──► another leads ──────► the same there ─► response    ├─► entry applied here: settled
 *              ▲                       │                       │
 *              └── next tick ◄─ later ─┴── lost with its term ─┘
 * ```
 *
 * Only the leader can decide, as its log has the configuration in force. It checks a change against
 * a state that a quorum has confirmed since the request arrived, and takes requests of its own term
 * only. Say B asks the leader A of term 3 to remove C, and A crashes. Once B has applied an entry
 * of a later term, the request has either taken effect or never will, so B may ask the next leader.
 * As with proposals, the caller sees a pause and not an error. A change that times out while a
 * leader may have it has an unknown outcome.
 *
 * A new voter starts as a learner. The leader promotes it by an entry of its own once it has
 * answered at its address and caught up. So a mistyped address never costs the cluster its
 * majority, and can be removed like any other member.
 */
import type { ConfigurationChange, RaftStatus } from "@quorate/raft";
import { toMemberId } from "@quorate/raft";
import {
  checkLearnerReady,
  checkMemberChange,
  checkQuorumAfter,
  computeMemberId,
  encodeMemberChange,
  firstSequence,
  isCaughtUp,
  MemberChangeError,
  normalizePeerUrls,
  type MemberRecord,
  type RequestedMemberChange,
  type RequestId,
} from "@quorate/state-machine";
import { LeaderRequestKind, type LeaderResponse, type LeaderRequests } from "../leader-requests.ts";
import {
  decodeMemberRequest,
  decodeMemberResponse,
  encodeMemberRequest,
  encodeMemberResponse,
  type MemberRequest,
  type MemberResponse,
} from "./member-request.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import type { ProposalFailure } from "../proposals/proposal-queue.ts";
import { ListenedRead } from "../reads/read-queue.ts";

/**
 * A change that a caller asks for. Its URLs are trimmed, checked and sorted here.
 *
 * `isAdmission` marks one that the leader makes for a newcomer. Its check of the quorum leaves out
 * voters that await promotion: one that never starts must not keep the cluster from healing.
 */
export type WantedMemberChange =
  | {
      readonly kind: "add";
      readonly peerUrls: readonly string[];
      readonly isLearner: boolean;
      /** @default computed from the URLs and the time, as etcd does */
      readonly id?: bigint;
      readonly isAdmission?: boolean;
    }
  | { readonly kind: "remove"; readonly id: bigint; readonly isAdmission?: boolean }
  /** Makes a learner a voter. */
  | { readonly kind: "promote"; readonly id: bigint }
  /** Replaces the peer URLs. */
  | { readonly kind: "update"; readonly id: bigint; readonly peerUrls: readonly string[] };

/** How a change ended. */
export type MemberChangeEnd =
  /** The change was applied here. `id` is the changed member, `members` are all members now. */
  | { readonly kind: "changed"; readonly id: bigint; readonly members: readonly MemberRecord[] }
  /** The change will never take effect. */
  | { readonly kind: "refused"; readonly error: MemberChangeError }
  | { readonly kind: "failed"; readonly failure: ProposalFailure };

type Dependencies = Pick<
  MemberContext,
  | "timing"
  | "memberId"
  | "raft"
  | "state"
  | "transport"
  | "clock"
  | "random"
  | "meter"
  | "read"
  | "schedule"
>;

/** Most changes without an outcome; more are refused. */
const pendingMax = 256;
/** A peer counts as healthy once it has been connected for this long; etcd's `HealthInterval`. */
const healthyMillis = 5_000;

interface Pending {
  readonly requestId: RequestId;
  readonly change: RequestedMemberChange;
  readonly isAdmission: boolean;
  readonly endMillis: number;
  readonly settle: (end: MemberChangeEnd) => void;
  /** The leader of this term may have the change in its log; undefined: it is in no log. */
  term: number | undefined;
  isUnderWay: boolean;
  /** Responses to earlier attempts are ignored. */
  attempt: number;
}

export class Membership implements MemberPart {
  readonly #requests: LeaderRequests;
  readonly #dependencies: Dependencies;
  readonly #pending = new Map<number, Pending>();
  #nextSequence: number;

  constructor(dependencies: Dependencies, requests: LeaderRequests) {
    this.#requests = requests;
    this.#dependencies = dependencies;
    this.#nextSequence = firstSequence(dependencies.random.nextBigUint64());
  }

  /** Starts a change; `settle` is called once. */
  change(wanted: WantedMemberChange, settle: (end: MemberChangeEnd) => void): void {
    if (this.#pending.size >= pendingMax) {
      settle({ kind: "failed", failure: { reason: "too-many-requests", isUnknown: false } });
      return;
    }
    const { clock, timing } = this.#dependencies;
    let change: RequestedMemberChange;
    try {
      change = toRequested(wanted, clock.wallMillis());
    } catch (error) {
      if (!(error instanceof MemberChangeError)) throw error;
      settle({ kind: "refused", error });
      return;
    }
    const pending: Pending = {
      requestId: { member: this.#dependencies.memberId, sequence: this.#nextSequence++ },
      change,
      isAdmission: "isAdmission" in wanted && wanted.isAdmission,
      endMillis: clock.monotonicMillis() + timing.requestTimeoutMillis,
      settle,
      term: undefined,
      isUnderWay: false,
      attempt: 0,
    };
    this.#pending.set(pending.requestId.sequence, pending);
    this.#try(pending);
  }

  /** Decides about another member's request; undefined if this one does not lead in its term. */
  respond(payload: Uint8Array): Promise<Uint8Array | undefined> {
    const request = decodeMemberRequest(payload);
    const { raft } = this.#dependencies;
    if (request === undefined || raft.leader !== this.#dependencies.memberId) {
      return Promise.resolve(undefined);
    }
    if (request.term !== raft.term) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      this.#whenConfirmed((isConfirmed) => {
        const decision = isConfirmed ? this.#decide(request) : later;
        resolve(encodeMemberResponse(decision));
      });
    });
  }

  /** A log entry with a change was applied. */
  handleApplied({ member, sequence }: RequestId): void {
    if (member !== this.#dependencies.memberId) return;
    const pending = this.#pending.get(sequence);
    if (pending === undefined) return;
    const { members } = this.#dependencies.state.members;
    this.#settle(pending, { kind: "changed", id: subjectOf(pending.change), members });
  }

  /** Changes that leaders of earlier terms took and lost are tried again. */
  beginTerm(term: number): void {
    for (const pending of this.#pending.values()) {
      if (pending.term === undefined || pending.term >= term) continue;
      pending.term = undefined;
      pending.isUnderWay = false;
      pending.attempt += 1;
    }
  }

  /** Tries changes that wait, and fails those that took too long. */
  tick(nowMillis: number, hasLeader: boolean): void {
    this.#admitVoters();
    for (const pending of this.#pending.values()) {
      const reason = hasLeader || pending.term !== undefined ? "timeout" : "no-leader";
      if (pending.endMillis <= nowMillis) this.#fail(pending, reason);
      else if (!pending.isUnderWay && pending.term === undefined) this.#try(pending);
    }
  }

  /** The snapshot may or may not contain the changes in flight, so their outcome is unknown. */
  handleRestored(): void {
    for (const pending of this.#pending.values()) {
      if (pending.term !== undefined) this.#fail(pending, "timeout");
    }
  }

  close(): void {
    for (const pending of this.#pending.values()) this.#fail(pending, "stopped");
  }

  /** Promotes members that were added as voters and have caught up. Only the leader does this. */
  #admitVoters(): void {
    const { raft, state, schedule } = this.#dependencies;
    const { awaitedVoters } = state.members;
    if (awaitedVoters.size === 0 || raft.leader !== this.#dependencies.memberId) return;
    const { configurationIndex, leadership, log } = raft.status();
    if (state.appliedIndex < configurationIndex) return;
    const ready = leadership?.followers.find(
      ({ id, isRecentlyActive, matchIndex }) =>
        awaitedVoters.has(id) && isRecentlyActive && isCaughtUp(matchIndex, log.persistedIndex),
    );
    if (ready === undefined) return;
    const change = { kind: "promote", id: ready.id } as const;
    const context = encodeMemberChange({ requestId: undefined, change });
    const result = raft.proposeConfiguration(toConfigurationChanges(change), context);
    if (result.kind === "accepted") schedule();
  }

  #try(pending: Pending): void {
    const { raft, timing } = this.#dependencies;
    const { leader, term } = raft;
    const { requestId, change } = pending;
    const request = { term, requestId, change };
    pending.attempt += 1;
    const { attempt } = pending;
    const isStale = (): boolean =>
      pending.attempt !== attempt || !this.#pending.has(requestId.sequence);
    if (leader === undefined) return;
    pending.isUnderWay = true;
    if (leader === this.#dependencies.memberId) {
      this.#whenConfirmed((isConfirmed) => {
        if (isStale()) return;
        this.#handleDecision(
          pending,
          isConfirmed ? this.#decide(request, pending.isAdmission) : later,
          term,
        );
      });
      return;
    }
    // From here on the change may be in the leader's log, until the leader says that it is not.
    pending.term = term;
    const { memberChange } = LeaderRequestKind;
    const payload = encodeMemberRequest(request);
    const { requestTimeoutMillis } = timing;
    const asked = this.#requests.ask(leader, memberChange, payload, requestTimeoutMillis);
    void asked.then((response) => {
      if (isStale()) return;
      const decision = decisionOf(response);
      if (decision === undefined) pending.isUnderWay = false;
      else this.#handleDecision(pending, decision, term);
    });
  }

  #handleDecision(pending: Pending, decision: MemberResponse, term: number): void {
    pending.isUnderWay = false;
    pending.term = decision.kind === "proposed" ? term : undefined;
    if (decision.kind === "refused") this.#settle(pending, decision);
  }

  /** Calls back once a quorum has confirmed that this member leads and its state is up to date. */
  #whenConfirmed(body: (isConfirmed: boolean) => void): void {
    const { raft, read } = this.#dependencies;
    const { term } = raft;
    read(
      new ListenedRead((failure) => {
        body(
          failure === undefined &&
            raft.term === term &&
            raft.leader === this.#dependencies.memberId,
        );
      }),
    );
  }

  /** Checks and proposes, on the leader. */
  #decide({ term, requestId, change }: MemberRequest, isAdmission = false): MemberResponse {
    const { raft, state, meter, schedule } = this.#dependencies;
    const status = raft.status();
    // The state's members must be those of the configuration in force.
    if (status.term !== term || state.appliedIndex < status.configurationIndex) return later;
    try {
      this.#check(change, status, isAdmission);
    } catch (error) {
      if (error instanceof MemberChangeError) {
        if (change.kind === "promote") meter.countRefusedPromotion?.(error.code);
        return { kind: "refused", error };
      }
      throw error;
    }
    const context = encodeMemberChange({ requestId, change });
    const result = raft.proposeConfiguration(toConfigurationChanges(change), context);
    if (result.kind === "accepted") {
      if (change.kind === "promote") meter.promotions?.add();
      schedule();
      return { kind: "proposed" };
    }
    if (result.reason !== "invalid-change") return later;
    return { kind: "refused", error: new MemberChangeError("unhealthy-cluster", result.problem) };
  }

  /** Checks in etcd's order, so that callers get the same errors. @throws MemberChangeError */
  #check(
    change: RequestedMemberChange,
    { leadership, log }: RaftStatus,
    isAdmission: boolean,
  ): void {
    const { members } = this.#dependencies.state;
    const { isStrictReconfigCheck: isStrict = true, learnersMax = 1 } = this.#dependencies.timing;
    if (change.kind === "promote" && members.get(change.id)?.isLearner === true) {
      const learner = leadership?.followers.find(({ id }) => id === change.id);
      checkLearnerReady(change.id, learner?.matchIndex ?? 0, log.persistedIndex);
    }
    if (isStrict) {
      const counted = members.members.filter(
        ({ id }) => !isAdmission || !members.awaitedVoters.has(toMemberId(id)),
      );
      checkQuorumAfter({ members: counted, isRemoved: (id) => members.isRemoved(id) }, change, {
        connectedVoters: this.#connectedVoters(counted),
        isTargetConnected: this.#isConnected(subjectOf(change)),
      });
    }
    checkMemberChange(members, change, { maxLearners: learnersMax });
  }

  #connectedVoters(members: readonly MemberRecord[]): number {
    const { transport, clock } = this.#dependencies;
    const latest = clock.monotonicMillis() - healthyMillis;
    return members.filter(({ id, isLearner }) => {
      if (isLearner) return false;
      if (id === this.#dependencies.memberId) return true;
      return (transport.connectedSince(toMemberId(id)) ?? Infinity) <= latest;
    }).length;
  }

  #isConnected(id: bigint): boolean {
    if (id === this.#dependencies.memberId) return true;
    return this.#dependencies.transport.connectedSince(toMemberId(id)) !== undefined;
  }

  #fail(pending: Pending, reason: ProposalFailure["reason"]): void {
    const isUnknown = pending.term !== undefined;
    this.#settle(pending, { kind: "failed", failure: { reason, isUnknown } });
  }

  #settle(pending: Pending, end: MemberChangeEnd): void {
    this.#pending.delete(pending.requestId.sequence);
    pending.settle(end);
  }
}

const later: MemberResponse = { kind: "later" };

/** What is certain after a request to the leader; undefined if it may have taken the change. */
function decisionOf(response: LeaderResponse): MemberResponse | undefined {
  switch (response.kind) {
    case "ok":
      return decodeMemberResponse(response.payload);
    case "not-leader":
    case "unsent":
      return later;
    case "lost":
      return undefined;
  }
}

function toRequested(wanted: WantedMemberChange, wallMillis: number): RequestedMemberChange {
  switch (wanted.kind) {
    case "add": {
      const peerUrls = normalizePeerUrls(wanted.peerUrls);
      const unixSeconds = Math.floor(wallMillis / 1000);
      const id = wanted.id ?? computeMemberId({ peerUrls, clusterToken: "", unixSeconds });
      return { kind: "add", member: { id, peerUrls }, isLearner: wanted.isLearner };
    }
    case "update": {
      const peerUrls = normalizePeerUrls(wanted.peerUrls);
      return { kind: "update", member: { id: toKnownId(wanted.id), peerUrls } };
    }
    case "remove":
    case "promote":
      return { kind: wanted.kind, id: toKnownId(wanted.id) };
  }
}

/** Callers may pass any number. One that no member can have is reported as not found. */
function toKnownId(id: bigint): bigint {
  if (id > 0n && id < 1n << 64n) return id;
  throw new MemberChangeError("member-not-found", `Cannot change member ${id}: no such id`);
}

function toConfigurationChanges(change: RequestedMemberChange): readonly ConfigurationChange[] {
  const memberId = toMemberId(subjectOf(change));
  switch (change.kind) {
    case "add":
      return [{ kind: "add-learner", memberId }];
    case "promote":
      return [{ kind: "add-voter", memberId }];
    case "remove":
      return [{ kind: "remove", memberId }];
    case "update":
      return [];
  }
}

function subjectOf(change: RequestedMemberChange): bigint {
  return "member" in change ? change.member.id : change.id;
}
