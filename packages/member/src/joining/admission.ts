/**
 * The side of `--join` on a running member: it responds to newcomers, and as leader adds them.
 *
 * A newcomer enters as a learner, which the leader promotes once it has caught up. If it replaces a
 * member, the leader removes that one first. This costs no fault tolerance, because a member that
 * is gone does not vote anyway. A member counts as replaced only if the leader has no connection to
 * it, the newcomer has its name, and
 *
 * - the newcomer responds at that member's address, or
 * - the newcomer has another address, and the member has been unreachable for a minute.
 *
 * So neither a name nor a timer alone removes a member. A host that was cloned with its settings is
 * refused, because the address still leads to the original.
 */
import { AlarmRequestAlarmAction, AlarmType, encodeAlarmRequest } from "@quorate/api";
import { type Clock, type Logger, messageOf, type Timer, type Timers } from "@quorate/platform";
import { toMemberId } from "@quorate/raft";
import type { MemberRecord } from "@quorate/state-machine";
import type { Member } from "../member.ts";
import type { WantedMemberChange } from "../membership/membership.ts";
import { toProposal } from "../proposals/member-proposal.ts";
import type { AskPeer, JoinRequest, MemberResponse } from "./join-messages.ts";

/** What {@link Admission} works with. */
export interface AdmissionDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly ask: AskPeer;
}

/** How long the leader must miss a member before a newcomer at another address may replace it. */
const absenceMillis = 60_000;
const tickMillis = 1_000;
/** Most newcomers whose attempts are kept; beyond that the oldest is forgotten. */
const newcomersMax = 64;

interface Attempt {
  isRunning: boolean;
  problem: string;
}

/** Responds to the requests of newcomers, and adds them to the cluster if this member leads. */
export class Admission {
  readonly #member: Member;
  readonly #dependencies: AdmissionDependencies;
  readonly #attempts = new Map<bigint, Attempt>();
  /** The time since which this member has led without a connection to each absent peer. */
  #absentSince = new Map<bigint, number>();
  #timer: Timer | undefined;
  #isDisarming = false;

  constructor(member: Member, dependencies: AdmissionDependencies) {
    this.#member = member;
    this.#dependencies = dependencies;
    this.#tick();
  }

  /** Responds at once. An admission goes on in the background, and the newcomer asks again. */
  respond(request: JoinRequest): MemberResponse {
    const { clusterId, isLeader, leader, state } = this.#member;
    const { members } = state;
    const isKnown = members.get(request.id) !== undefined;
    const standing = isKnown ? "member" : members.isRemoved(request.id) ? "removed" : "unknown";
    if (standing === "unknown" && isLeader && request.clusterId === clusterId) this.#start(request);
    return {
      kind: "member",
      clusterId,
      standing,
      founders: state.appliedIndex === 1 ? members.members : [],
      leaderUrls: (leader === undefined ? undefined : members.get(leader)?.peerUrls) ?? [],
      isLearner: this.#predecessorsOf(request).some(({ isLearner }) => isLearner),
      problem: this.#attempts.get(request.id)?.problem ?? "",
    };
  }

  /** Stops the timer. Idempotent. */
  close(): void {
    this.#timer?.cancel();
  }

  #start(request: JoinRequest): void {
    const attempt = this.#attempts.get(request.id) ?? { isRunning: false, problem: "" };
    if (attempt.isRunning) return;
    attempt.isRunning = true;
    this.#attempts.set(request.id, attempt);
    const [oldest] = this.#attempts.keys();
    if (this.#attempts.size > newcomersMax && oldest !== undefined) this.#attempts.delete(oldest);
    void this.#admit(request).then((problem = "") => {
      if (problem !== "" && problem !== attempt.problem) {
        this.#dependencies.logger.info("cannot admit a member yet", {
          name: request.name,
          problem,
        });
      }
      attempt.isRunning = false;
      attempt.problem = problem;
    });
  }

  /** @returns The reason why the newcomer was not added; undefined if it was. */
  async #admit(request: JoinRequest): Promise<string | undefined> {
    const { id, name, peerUrls, isLearner } = request;
    const { logger } = this.#dependencies;
    const failure = await new Promise((resolve) => this.#member.readIndex(resolve));
    if (failure !== undefined) return "the leader has no majority behind it";
    if (this.#member.state.members.get(id) !== undefined) return undefined;
    // Listed before the addresses are checked: a delayed request of an earlier process at the same
    // address must not remove that process's successor.
    const predecessors = this.#predecessorsOf(request);
    const problem =
      (await this.#checkAddresses(request)) ??
      predecessors.map((each) => this.#whyItStays(each, request)).find(Boolean);
    if (problem !== undefined) return problem;
    for (const old of predecessors) {
      const refusal = await this.#change({ kind: "remove", id: old.id, isAdmission: true });
      if (refusal !== undefined) return refusal;
      this.#disarm();
      logger.warn("removed a member, because a new one replaces it", {
        name,
        "member-id": old.id.toString(16),
      });
    }
    const refusal = await this.#change({ kind: "add", id, peerUrls, isLearner, isAdmission: true });
    if (refusal === undefined)
      logger.info("admitted a member", { name, "member-id": id.toString(16) });
    return refusal;
  }

  #predecessorsOf(request: JoinRequest): readonly MemberRecord[] {
    return this.#member.state.members.members.filter(
      (each) => each.id !== request.id && (each.name === request.name || sharesUrl(each, request)),
    );
  }

  /** Checks that every URL that the newcomer announces leads to it. */
  async #checkAddresses(request: JoinRequest): Promise<string | undefined> {
    const question = { ...request, id: this.#member.memberId, clusterId: undefined };
    for (const url of request.peerUrls) {
      const cause = await this.#dependencies.ask(url, question).then((response) => {
        const isNewcomer = response.kind === "empty" && response.id === request.id;
        return isNewcomer ? undefined : "another process responds there";
      }, messageOf);
      if (cause === undefined) continue;
      return `the leader cannot reach the new member at ${url}: ${cause}; check its --initial-advertise-peer-urls`;
    }
    return undefined;
  }

  #whyItStays(old: MemberRecord, request: JoinRequest): string | undefined {
    const who = `member ${old.id.toString(16)} ("${old.name}", ${old.peerUrls.join(", ")})`;
    if (old.name !== "" && old.name !== request.name) {
      return `${who} has this peer URL; use its --name, or run "quoratectl member remove ${old.id.toString(16)}"`;
    }
    if (this.#isConnected(old.id))
      return `${who} is running; a further member needs a --name of its own`;
    if (sharesUrl(old, request)) return undefined;
    const now = this.#dependencies.clock.monotonicMillis();
    if (now - (this.#absentSince.get(old.id) ?? now) >= absenceMillis) return undefined;
    return `${who} has this name; it is replaced once it has been unreachable for a minute`;
  }

  #isConnected(id: bigint): boolean {
    const member = this.#member;
    return id === member.memberId || member.connectedSince(toMemberId(id)) !== undefined;
  }

  #change(change: WantedMemberChange): Promise<string | undefined> {
    return new Promise((resolve) => {
      this.#member.changeMembers(change, (end) => {
        if (end.kind === "changed") resolve(undefined);
        else if (end.kind === "failed")
          resolve(`the change of members failed: ${end.failure.reason}`);
        else resolve(`the cluster refuses the change for now: ${end.error.message}`);
      });
    });
  }

  #tick(): void {
    const { clock, timers } = this.#dependencies;
    const { isLeader, isRestoring, state } = this.#member;
    const now = clock.monotonicMillis();
    const absent = isLeader ? state.members.members.filter(({ id }) => !this.#isConnected(id)) : [];
    this.#absentSince = new Map(absent.map(({ id }) => [id, this.#absentSince.get(id) ?? now]));
    if (isLeader && !isRestoring) this.#disarm();
    this.#timer = timers.setTimer(tickMillis, () => this.#tick());
  }

  /** The CORRUPT alarm stops all writes. It has no cause left once its member is removed. */
  #disarm(): void {
    const { alarms, members } = this.#member.state;
    const alarm = alarms
      .list(AlarmType.CORRUPT)
      .find(({ memberId }) => members.isRemoved(memberId));
    if (alarm === undefined || this.#isDisarming) return;
    this.#isDisarming = true;
    const { DEACTIVATE } = AlarmRequestAlarmAction;
    const message = { action: DEACTIVATE, memberId: alarm.memberId, alarm: AlarmType.CORRUPT };
    this.#member.propose(
      toProposal({ kind: "alarm", message }, encodeAlarmRequest(message), () => {
        this.#isDisarming = false;
      }),
    );
  }
}

function sharesUrl(member: MemberRecord, { peerUrls }: JoinRequest): boolean {
  return member.peerUrls.some((url) => peerUrls.includes(url));
}
