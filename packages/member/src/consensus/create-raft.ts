import type { Random } from "@quorate/platform";
import { RaftNode } from "@quorate/raft";
import { defaultMemberLimits, type MemberTiming } from "../member-timing.ts";
import type { OpenedStorage } from "../storage.ts";

/**
 * How long a restarted member stays out of elections, at least: the others need this long to notice
 * that it is back and to report what it had acknowledged before.
 */
const recoveryMinMillis = 1_000;

/** Creates consensus as the log left it; one tick is one heartbeat. */
export function createRaft(
  timing: MemberTiming,
  { memberId, raftState, isRestarted }: OpenedStorage,
  random: Random,
): RaftNode {
  const { tickMillis, electionTicks, isPreVote, limits = defaultMemberLimits } = timing;
  const recoveryTicks = Math.max(electionTicks, Math.ceil(recoveryMinMillis / tickMillis));
  return new RaftNode(
    {
      id: memberId,
      random,
      preVote: isPreVote,
      deferCommits: true,
      electionTimeoutTicks: electionTicks,
      heartbeatTicks: 1,
      recoveryTicks: isRestarted ? recoveryTicks : 0,
      // The read queue asks again by itself; a response counts for as long as a read may wait.
      readTimeoutTicks: Math.ceil(timing.requestTimeoutMillis / tickMillis),
      maxAppendBytes: limits.appendBytesMax,
      maxInflightAppends: limits.inflightAppendsMax,
      maxCommittedBytes: limits.committedBytesMax,
      maxUncommittedBytes: limits.uncommittedBytesMax,
    },
    raftState,
  );
}
