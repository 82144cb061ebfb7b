import type { Member } from "@quorate/member";
import { redactUrls } from "@quorate/platform";
import type { FollowerStatus, RaftStatus } from "@quorate/raft";
import { readOpenFilesLimit } from "./open-files.ts";

/** The variables of `/debug/vars`, with the names of etcd and of Go's `expvar`. */
export function debugVariables(member: Member): Readonly<Record<string, unknown>> {
  const { heapTotal, heapUsed, rss } = process.memoryUsage();
  return {
    cmdline: redactCommandLine(process.argv),
    file_descriptor_limit: readOpenFilesLimit(),
    memstats: { Alloc: heapUsed, Sys: rss, HeapAlloc: heapUsed, HeapSys: heapTotal },
    "raft.status": raftStatus(member),
  };
}

/**
 * A command line as anybody may see it. URLs may hold passwords, and `--backup-command` the keys
 * of the place to which it copies.
 */
export function redactCommandLine(words: readonly string[]): readonly string[] {
  return words.map((word, at) =>
    /^--?backup-command$/.test(words[at - 1] ?? "")
      ? "xxxxx"
      : redactUrls(word).replace(/^(--?backup-command=).+/s, "$1xxxxx"),
  );
}

function raftStatus(member: Member): Readonly<Record<string, unknown>> {
  const { id, term, votedFor, log, leader, role, leadership } = member.status();
  const hex = (memberId: bigint | undefined): string => (memberId ?? 0n).toString(16);
  const progress = (leadership?.followers ?? []).map((follower) => {
    const { matchIndex: match, nextIndex: next, state } = follower;
    return [hex(follower.id), { match, next, state: stateNames[state] }] as const;
  });
  return {
    id: hex(id),
    term,
    vote: hex(votedFor),
    commit: log.commitIndex,
    lead: hex(leader),
    raftState: roleNames[role],
    applied: log.appliedIndex,
    progress: Object.fromEntries(progress),
    leadtransferee: hex(leadership?.transferTarget),
  };
}

const roleNames: Readonly<Record<RaftStatus["role"], string>> = {
  follower: "StateFollower",
  "pre-candidate": "StatePreCandidate",
  candidate: "StateCandidate",
  leader: "StateLeader",
};
const stateNames: Readonly<Record<FollowerStatus["state"], string>> = {
  probe: "StateProbe",
  replicate: "StateReplicate",
  snapshot: "StateSnapshot",
};
