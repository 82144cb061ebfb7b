/** How many members may fail now before the cluster stops. `status`, `doctor` and the console say it. */
import { counted } from "@quorate/operations/text";

/** As far as etcd lets a member fall behind before it refuses requests. */
export const maxLagEntries = 5_000;

/** What is known of a member. */
export interface Standing {
  /** In hex. */
  readonly id: string;
  readonly name: string;
  readonly isLearner: boolean;
  /** Added as a voter, but without a vote and outside every majority until it has caught up. */
  readonly isAwaited: boolean;
  /** Whether it has told the cluster its name. */
  readonly hasStarted: boolean;
  /** Whether it responds, or a member that does is connected to it. */
  readonly isRunning: boolean;
  /** What it says; undefined if it does not respond. */
  readonly own:
    | { readonly hasLeader: boolean; readonly isQuarantined: boolean; readonly lagEntries: number }
    | undefined;
}

/** Why a voter does not count. One that is `not reached` runs, but does not respond from here. */
export type Hindrance =
  | "unstarted"
  | "down"
  | "not reached"
  | "quarantined"
  | "no leader"
  | "catching up";

/** The tolerance of a cluster, as plain data. */
export interface Tolerance {
  /** Members that may fail now; 0 too if the cluster has stopped, and null if that is unknown. */
  readonly failures: number | null;
  /** Members with a vote. */
  readonly voters: number;
  /** Voters that are known to vote and to serve. */
  readonly working: number;
  readonly majority: number;
  /** The voters, present and awaited, that are not among `working`. */
  readonly notCounted: readonly {
    readonly id: string;
    readonly name: string;
    readonly why: Hindrance;
  }[];
  /** All of it in a sentence or two. */
  readonly summary: string;
}

/** For a cluster whose members are not known, or none of which responds. */
export const unknownTolerance: Tolerance = {
  failures: null,
  voters: 0,
  working: 0,
  majority: 0,
  notCounted: [],
  summary: "How many failures the cluster tolerates is unknown: its members cannot be asked.",
};

/** @param members - All members of the cluster. */
export function toleranceOf(members: readonly Standing[]): Tolerance {
  if (members.every(({ own }) => own === undefined)) return unknownTolerance;
  const wanted = members.filter(({ isLearner }) => !isLearner);
  const notCounted = wanted.flatMap((member) => {
    const why = hindranceOf(member);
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

function hindranceOf({ own, isRunning, hasStarted, isAwaited }: Standing): Hindrance | undefined {
  if (!isRunning) return hasStarted ? "down" : "unstarted";
  if (isAwaited || !hasStarted) return "catching up";
  if (own === undefined) return "not reached";
  if (own.isQuarantined) return "quarantined";
  if (!own.hasLeader) return "no leader";
  return own.lagEntries > maxLagEntries ? "catching up" : undefined;
}
