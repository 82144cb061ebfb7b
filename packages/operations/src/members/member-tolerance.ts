import type { MemberFacts } from "./member-facts.ts";
import { awaitedVotersOf } from "./member-metrics.ts";
import { type Tolerance, toleranceOf } from "./tolerance.ts";

/** The members that have a vote now. */
export function votersOf(members: readonly MemberFacts[]): readonly MemberFacts[] {
  const awaited = awaitedVotersOf(members.map(({ metrics }) => metrics));
  return members.filter(({ id, isLearner }) => !isLearner && !awaited.includes(id));
}

/** How many failures a cluster tolerates, by the metrics of its members. */
export function toleranceOfMembers(members: readonly MemberFacts[]): Tolerance {
  const awaited = awaitedVotersOf(members.map(({ metrics }) => metrics));
  return toleranceOf(
    members.map(({ id, name, peerUrls, isLearner, isRunning, metrics, lagEntries = 0 }) => ({
      id,
      name,
      isLearner,
      isRunning,
      isAwaited: awaited.includes(id),
      // If the member list could not be read, names and peer URLs are all empty, and say nothing.
      hasStarted: name !== "" || peerUrls.length === 0,
      own: metrics && { ...metrics, lagEntries },
    })),
  );
}
