/** Fault tolerance: how many more members may fail before the cluster loses its quorum. */
import { counted } from "../text/counted.ts";

/**
 * A member that lags by more entries does not count as working. etcd rejects requests at the same
 * lag.
 */
export const maxLagEntries = 5_000;

/** The state of a member, as far as fault tolerance depends on it. */
export interface MemberState {
  /** The member ID in hexadecimal. */
  readonly id: string;
  readonly name: string;
  readonly isLearner: boolean;
  /** Whether the member was added as a voter, but has no vote until it has caught up. */
  readonly isAwaited: boolean;
  /** Whether the member has ever started, and so published its name. */
  readonly hasStarted: boolean;
  /** Whether the member responds, or one that responds is connected to it. */
  readonly isRunning: boolean;
  /** What the member reports about itself; undefined if it does not respond. */
  readonly own:
    | { readonly hasLeader: boolean; readonly isQuarantined: boolean; readonly lagEntries: number }
    | undefined;
}

/**
 * Why a voter does not count as working. `not reached`: it runs, but does not respond to this host.
 */
export type NotCountedReason =
  | "unstarted"
  | "down"
  | "not reached"
  | "quarantined"
  | "no leader"
  | "catching up";

/** The fault tolerance of a cluster. */
export interface Tolerance {
  /** How many more members may fail. 0 also if the cluster has stopped; null if unknown. */
  readonly failures: number | null;
  /** Number of members with a vote. */
  readonly voters: number;
  /** Number of voters that are known to vote and to serve clients. */
  readonly working: number;
  readonly majority: number;
  /** The voters, present and awaited, that are not among `working`. */
  readonly notCounted: readonly {
    readonly id: string;
    readonly name: string;
    readonly why: NotCountedReason;
  }[];
  /** The result in one or two sentences. */
  readonly summary: string;
}

/** The result if the members are unknown, or none of them responds. */
export const unknownTolerance: Tolerance = {
  failures: null,
  voters: 0,
  working: 0,
  majority: 0,
  notCounted: [],
  summary: "How many failures the cluster tolerates is unknown: its members cannot be asked.",
};

/** Computes the fault tolerance from the states of all members of a cluster. */
export function toleranceOf(members: readonly MemberState[]): Tolerance {
  if (members.every(({ own }) => own === undefined)) return unknownTolerance;
  const wanted = members.filter(({ isLearner }) => !isLearner);
  const notCounted = wanted.flatMap((member) => {
    const why = whyNotCounted(member);
    return why === undefined ? [] : { id: member.id, name: member.name, why };
  });
  const voters = wanted.filter(({ isAwaited }) => !isAwaited).length;
  const working = wanted.length - notCounted.length;
  const majority = Math.floor(voters / 2) + 1;
  const failures = Math.max(0, working - majority);
  const isSure = notCounted.every(({ why }) => why !== "not reached");
  const others = notCounted.map(({ id, name, why }) => `${name || id} (${why})`).join(", ");
  const summary =
    `The cluster tolerates ${counted(failures, "failure")} now${isSure ? "" : ", as far as is known"}: ` +
    `${working} of ${counted(voters, "voter")} ${working === 1 ? "works" : "work"}, and it needs ${majority}.` +
    (others === "" ? "" : ` Not counted: ${others}.`);
  return { failures, voters, working, majority, notCounted, summary };
}

function whyNotCounted({
  own,
  isRunning,
  hasStarted,
  isAwaited,
}: MemberState): NotCountedReason | undefined {
  if (!isRunning) return hasStarted ? "down" : "unstarted";
  if (isAwaited || !hasStarted) return "catching up";
  if (own === undefined) return "not reached";
  if (own.isQuarantined) return "quarantined";
  if (!own.hasLeader) return "no leader";
  return own.lagEntries > maxLagEntries ? "catching up" : undefined;
}
