/**
 * Decides which of two clusters in one `--join` list may serve. Every member decides for itself,
 * from the same reports.
 *
 * ```text
 * the other cluster                               this member
 * comes from a later recovery                     stands by, and joins it once it has a leader
 * is of the same generation, and has a majority   stands by until `quoratectl recover` has chosen
 * is of the same generation, and lacks one        serves; the other one's members stand by
 * is older                                        starts once the other one's members stand by
 * ```
 *
 * A member that stands by still counts for its cluster's majority, so two equal clusters do not
 * take turns.
 */
import { TermHistory } from "../consensus/term-history.ts";
import type { DataReport, Report, Standby } from "./report.ts";

/** A process with data. */
export type Holder = Report & { readonly data: DataReport };

/** The processes that have the same history. */
export interface Side {
  readonly members: readonly Holder[];
  readonly clusterId: string;
  readonly generation: number;
  readonly isUnstarted: boolean;
  readonly isLastCopy: boolean;
  readonly hasLeader: boolean;
  /** Whether it serves, or would do so if there were no other cluster. */
  readonly hasMajority: boolean;
  readonly revision: number;
}

/** Groups reports by cluster. A member with the last copy of writes has a history of its own. */
export function sidesOf(reports: readonly Report[]): readonly Side[] {
  const groups = new Map<string, Holder[]>();
  for (const { data, ...report } of reports) {
    if (data === undefined) continue;
    const key = `${data.clusterId} ${report.standby?.reason === "last-copy"}`;
    groups.set(key, [...(groups.get(key) ?? []), { ...report, data }]);
  }
  return [...groups.values()].flatMap(splitByMajority).map((members) => {
    const all = members.map(({ data }) => data);
    const sound = members.filter(({ standby, data }) => {
      return !data.isQuarantined && (standby?.reason ?? "other-cluster") === "other-cluster";
    });
    const hasLeader = sound.some(({ data }) => data.hasLeader);
    const voters = Math.max(...all.map((each) => each.voters));
    const canWin = (candidate: Holder): boolean =>
      countVoters(sound.filter((each) => wouldVoteFor(each, candidate))) > voters / 2;
    return {
      members,
      clusterId: all[0]?.clusterId ?? "",
      generation: Math.max(...all.map((each) => each.generation)),
      isUnstarted: all.every((each) => each.isUnstarted),
      isLastCopy: members[0]?.standby?.reason === "last-copy",
      hasLeader,
      hasMajority: hasLeader || sound.some(canWin),
      revision: Math.max(...all.map((each) => each.revision)),
    };
  });
}

/**
 * Old disk images, or a second restore with the same flags, bring back a cluster id with another
 * member list. So each majority whose members know each other is a side, together with all members
 * that it knows. The rest form one more side, or several if no member links them, as when their
 * logs have diverged.
 */
function splitByMajority(members: readonly Holder[]): readonly (readonly Holder[])[] {
  const majorities: (readonly Holder[])[] = [];
  for (const member of members.toSorted((one, other) => (one.name < other.name ? -1 : 1))) {
    const circle = members.filter((each) => knows(member, each) && knows(each, member));
    const isMajority = countVoters(circle) > member.data.voters / 2;
    if (isMajority && !majorities.flat().some((each) => circle.includes(each)))
      majorities.push(circle);
  }
  const majorityOf = (member: Holder): readonly Holder[] | undefined =>
    majorities.find((circle) => circle.includes(member)) ??
    majorities.find((circle) => circle.some((each) => knows(each, member)));
  let rest: readonly (readonly Holder[])[] = [];
  for (const member of members.filter((each) => majorityOf(each) === undefined)) {
    const linked = rest.filter((side) =>
      side.some((each) => knows(each, member) || knows(member, each)),
    );
    const joined = members.filter((each) => each === member || linked.flat().includes(each));
    rest = [...rest.filter((side) => !linked.includes(side)), joined];
  }
  const sides = majorities.map((circle) => members.filter((each) => majorityOf(each) === circle));
  return [...sides, ...rest];
}

/**
 * The members whose logs may have diverged from that of `member`, as sides. A log counts as a part
 * of the same history only if it ends in the same term, the two members know each other, and their
 * terms agree. They may never have compared those themselves, as when one has removed the other.
 */
export function strangersOf(member: Holder, { members }: Side): readonly Side[] {
  const historyOf = ({ data }: Holder) => TermHistory.decode(data.history) ?? new TermHistory();
  const isInLine = (each: Holder): boolean =>
    each.data.lastTerm === member.data.lastTerm &&
    knows(each, member) &&
    knows(member, each) &&
    !historyOf(each).divergesFrom(historyOf(member));
  return sidesOf(members.filter((each) => each.data.lastIndex > 0 && !isInLine(each)));
}

function knows({ data: one, name }: Holder, { data: other, name: second }: Holder): boolean {
  // The same restore on several hosts gives them all one id.
  return one.memberId === other.memberId ? name === second : one.knownIds.includes(other.memberId);
}

/**
 * A candidate asks only the members that it knows, and none votes for a log that is behind its own.
 */
function wouldVoteFor(voter: Holder, candidate: Holder): boolean {
  return knows(candidate, voter) && compareLogEnds(voter.data, candidate.data) <= 0;
}

/** Positive if Raft regards the first log as more up to date than the second. */
export function compareLogEnds(one: DataReport, other: DataReport): number {
  return one.lastTerm - other.lastTerm || one.lastIndex - other.lastIndex;
}

function countVoters(members: readonly Holder[]): number {
  return new Set(members.flatMap(({ data }) => (data.isVoter ? data.memberId : []))).size;
}

/** The names of a side's members, as in `"one", "two"`. */
export function namesOf({ members }: Pick<Side, "members">): string {
  return members.map(({ name }) => JSON.stringify(name)).join(", ");
}

/** What keeps a member from serving. */
export interface Objection extends Standby {
  /** Whether it should move its data aside, and join the other cluster. */
  readonly mustRejoin: boolean;
}

/**
 * Finds the cluster that keeps a member from serving.
 *
 * @param rivals - The sides other than the member's own.
 * @param isStarting - A member that has not begun to serve also waits until an older cluster has
 *   stopped.
 */
export function findObjection(
  own: Pick<Side, "generation" | "isUnstarted">,
  rivals: readonly Side[],
  isStarting: boolean,
): Objection | undefined {
  const object = (message: string, mustRejoin = false): Objection => {
    return { reason: "other-cluster", message, mustRejoin };
  };
  // A restore beside a working cluster is more often a mistake than a wish to roll it back.
  const started = rivals.filter(({ isUnstarted }) => !isUnstarted);
  const [latest] = started.toSorted((one, other) => other.generation - one.generation);
  if (latest !== undefined && latest.generation > own.generation) {
    const message = `a later recovery has made another cluster, of ${namesOf(latest)}; this member joins it once it has a leader`;
    return object(message, latest.hasLeader);
  }
  for (const rival of started) {
    const says = `--join also leads to another cluster, of ${namesOf(rival)}`;
    const isOlder = !own.isUnstarted && rival.generation < own.generation;
    if (!isOlder && rival.hasMajority)
      return object(`${says}; run "quoratectl recover" to choose one`);
    // Wait even for an older cluster without a majority, which it may regain before it notices this
    // cluster.
    if (isOlder && isStarting && rival.members.some(({ standby }) => standby === undefined))
      return object(`${says}; it is older, and must stop first`);
  }
  return undefined;
}
