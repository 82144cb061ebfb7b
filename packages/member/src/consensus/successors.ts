import type { FollowerStatus, MemberId, RaftStatus } from "@quorate/raft";
import type { Saturation } from "../leases/saturation.ts";

/**
 * The voters to which a leader can hand over, the best first; none on other members.
 *
 * All clients wait for a slow leader, so a short delay counts for more than a long log: the leader
 * sends what is missing before it steps down. Only a snapshot would take too long for that.
 */
export function rankSuccessors(
  { configuration, leadership }: RaftStatus,
  saturation: Pick<Saturation, "delayMillisOf">,
): MemberId[] {
  const delayOf = ({ id, state }: FollowerStatus): number => {
    return state === "snapshot" ? Number.MAX_VALUE : saturation.delayMillisOf(id);
  };
  return (leadership?.followers ?? [])
    .filter(({ id, isRecentlyActive }) => isRecentlyActive && configuration.voters.includes(id))
    .sort((a, b) => delayOf(a) - delayOf(b) || b.matchIndex - a.matchIndex)
    .map(({ id }) => id);
}
