import type { RpcStatus } from "@quorate/grpc";
import type { Configuration, MemberId } from "@quorate/raft";
import type { Coverage } from "../coverage.ts";
import { check } from "./check-failure.ts";

/** A member as a {@link MinorityChecker} sees it. */
export interface AskedMember {
  readonly name: string;
  readonly memberId: MemberId;
  /** The process that answers now; undefined while there is none, or it stands still. */
  readonly process: object | undefined;
  /** What its process knows; undefined without one. */
  readonly configuration: Configuration | undefined;
  /** Whom it follows; undefined for nobody. */
  readonly leader: MemberId | undefined;
  /** Whether it takes itself for a learner, which refuses whatever the network does. */
  readonly isLearner: boolean;
  /**
   * Has it read, and write, for a client that asks for a leader; calls back once for each. A busy
   * process begins a call later.
   */
  ask(onEnd: (status: RpcStatus) => void, onBegin: () => void): void;
}

/** What is looked at. */
export interface MinorityView {
  readonly members: readonly AskedMember[];
  readonly nowMillis: number;
  /** Whether anything from one may have arrived at the other at a moment or later. */
  wasOpenSince(from: MemberId, to: MemberId, atMillis: number): boolean;
}

/** A process, the leader that it knows, and the time since which both are unchanged. */
interface Standing {
  readonly process: object;
  readonly leader: MemberId | undefined;
  readonly sinceMillis: number;
}

interface Question {
  readonly askedMillis: number;
  readonly answers: RpcStatus[];
  begunCalls: number;
}

/** Time between two looks. */
export const quorumLookMillis = 100;
/** Reads and writes that a member is asked for at a time. */
const callsPerQuestion = 2;
const unavailable = 14;

/**
 * Who is cut off from every majority refuses callers that ask for a leader, at once and by an error
 * that says so (V2). A leader must have stepped down for that (B9, C18).
 *
 * Only members are judged that were cut off from all that could be a majority for long enough to
 * know. A process that is down or stands still counts as one that takes part.
 */
export class MinorityChecker {
  readonly #coverage: Coverage;
  readonly #patienceMillis: number;
  readonly #standing = new Map<MemberId, Standing>();
  #questions = new Map<MemberId, Question>();

  /** @param electionMillis - The shortest election time-out. */
  constructor(coverage: Coverage, electionMillis: number) {
    this.#coverage = coverage;
    // A leader steps down, its followers miss it, and all wait three time-outs for another: each
    // time-out may be twice the shortest.
    this.#patienceMillis = 8 * electionMillis + 1_000;
  }

  /** Judges what was asked at the last look, and asks again. @throws CheckFailure */
  look(view: MinorityView): void {
    const questions = this.#questions;
    this.#questions = new Map();
    this.#noteStanding(view);
    for (const member of this.#cutOff(view)) {
      const asked = questions.get(member.memberId);
      if (asked !== undefined) this.#judge(member, asked);
      const next: Question = { askedMillis: view.nowMillis, answers: [], begunCalls: 0 };
      const isQueued = asked !== undefined && asked.begunCalls < callsPerQuestion;
      this.#questions.set(member.memberId, isQueued ? asked : next);
      if (!isQueued)
        member.ask(
          (status) => next.answers.push(status),
          () => next.begunCalls++,
        );
    }
  }

  #judge({ name }: AskedMember, { askedMillis, answers, begunCalls }: Question): void {
    check(answers.length === begunCalls, "V2", () => {
      return `${name} is cut off and lets clients wait since ${askedMillis}`;
    });
    for (const { code, message } of answers) {
      check(code === unavailable, "V2", () => {
        return `${name} is cut off and answers with code ${code} "${message}"`;
      });
    }
    this.#coverage.checked("V2");
  }

  /** One that hears of a leader must miss it first: a leader of old may wake up in a minority. */
  #noteStanding({ members, nowMillis }: MinorityView): void {
    for (const { memberId, process, leader } of members) {
      const before = this.#standing.get(memberId);
      const isSame = before?.process === process && (leader ?? before?.leader) === before?.leader;
      const sinceMillis = isSame ? (before?.sinceMillis ?? nowMillis) : nowMillis;
      if (process === undefined) this.#standing.delete(memberId);
      else this.#standing.set(memberId, { process, leader, sinceMillis });
    }
  }

  #cutOff(view: MinorityView): readonly AskedMember[] {
    const atMillis = view.nowMillis - this.#patienceMillis;
    if (atMillis < 0) return [];
    return view.members.filter((member) => {
      const { memberId, configuration, isLearner } = member;
      const since = this.#standing.get(memberId)?.sinceMillis ?? Infinity;
      // One that is being promoted votes before it knows.
      const isVoter = configuration?.voters.includes(memberId) === true && !isLearner;
      return since <= atMillis && isVoter && isMinority(groupOf(member, view, atMillis), view);
    });
  }
}

/** Everybody who may have heard from a member since a moment, or been heard, through others too. */
function groupOf(
  member: AskedMember,
  { members, wasOpenSince }: MinorityView,
  atMillis: number,
): ReadonlySet<MemberId> {
  const group = new Set([member.memberId]);
  for (const one of group) {
    for (const { memberId: other } of members) {
      if (group.has(other)) continue;
      if (wasOpenSince(one, other, atMillis) || wasOpenSince(other, one, atMillis)) {
        group.add(other);
      }
    }
  }
  return group;
}

/** Whether a group has no majority in anybody's eyes; one who is down may have eyes of its own. */
function isMinority(group: ReadonlySet<MemberId>, { members }: MinorityView): boolean {
  return members.every(({ memberId, configuration }) => {
    if (configuration === undefined) return !group.has(memberId);
    const { voters, votersOutgoing } = configuration;
    return [voters, votersOutgoing].every((set) => {
      const inside = set.filter((voter) => group.has(voter));
      return inside.length * 2 <= set.length;
    });
  });
}
