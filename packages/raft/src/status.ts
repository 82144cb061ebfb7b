import type { Configuration } from "./configuration.ts";
import { toLogIndex, type LogIndex, type MemberId, type Term } from "./entry.ts";
import type { Leadership } from "./leadership.ts";
import type { RaftLog } from "./log.ts";
import type { ProgressState } from "./progress.ts";
import type { Role } from "./ready.ts";

/** A copy of what a node knows, for metrics, consoles and tests. */
export interface RaftStatus {
  readonly id: MemberId;
  readonly term: Term;
  readonly role: Role;
  readonly leader: MemberId | undefined;
  readonly votedFor: MemberId | undefined;
  readonly configuration: Configuration;
  /** Index from which the configuration is in force. */
  readonly configurationIndex: LogIndex;
  /** The configuration in force is committed. */
  readonly isConfigurationCommitted: boolean;
  readonly log: LogStatus;
  /** A snapshot was received and is not yet installed. */
  readonly isInstallingSnapshot: boolean;
  /**
   * This member was restarted and does not campaign for now, because another one has reported a
   * more complete log and should be elected instead.
   */
  readonly isYielding: boolean;
  /** Read requests not yet confirmed: this node's, and on a leader also those of its followers. */
  readonly pendingReads: number;
  /** What only a leader knows; undefined on other nodes. */
  readonly leadership: LeaderStatus | undefined;
}

/** The boundaries of a log: `compacted <= applied <= commit <= last`, `persisted <= last`. */
export interface LogStatus {
  readonly compactedIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly persistedIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** Bytes of all entries in memory. */
  readonly bytes: number;
  /** Bytes of entries not known committed. */
  readonly uncommittedBytes: number;
}

/** What only a leader knows. */
export interface LeaderStatus {
  /** An entry of this term is committed: changes and reads are possible. */
  readonly isCommitCurrent: boolean;
  readonly transferTarget: MemberId | undefined;
  /** Every follower, ascending by id. */
  readonly followers: readonly FollowerStatus[];
}

/** What the leader knows about one follower. */
export interface FollowerStatus {
  readonly id: MemberId;
  readonly state: ProgressState;
  /** Highest index known durable there. */
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  /** Has responded since the last quorum check. */
  readonly isRecentlyActive: boolean;
  readonly isLearner: boolean;
  /** Removed, but still sent the log for a short time, so that it learns of its removal. */
  readonly isDeparting: boolean;
  /**
   * Has rejected an index that it had acknowledged. Either an old response came late, or its disk
   * has gone back in time: while this is true, do not rely on the copies of this member.
   */
  readonly hasRegressed: boolean;
  /** Append messages not yet acknowledged. */
  readonly inflightAppends: number;
  /**
   * Index of the snapshot that is being sent. Keep the log after it until the follower has it, or
   * it will need another snapshot.
   */
  readonly pendingSnapshot: LogIndex | undefined;
}

/**
 * Copies the boundaries of a log.
 *
 * @internal
 */
export function describeLog(log: RaftLog): LogStatus {
  return {
    compactedIndex: log.compactedIndex,
    appliedIndex: log.appliedIndex,
    commitIndex: log.commitIndex,
    persistedIndex: log.persistedIndex,
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    bytes: log.bytes,
    uncommittedBytes: log.uncommittedBytes,
  };
}

/**
 * Copies what a leader knows; undefined when there is none.
 *
 * @internal
 */
export function describeLeadership(
  leadership: Leadership | undefined,
  configuration: Configuration,
): LeaderStatus | undefined {
  if (leadership === undefined) return undefined;
  const followers = [...leadership.replication.followers].map(([id, progress]): FollowerStatus => {
    const isSnapshot = progress.state === "snapshot";
    return {
      id,
      state: progress.state,
      matchIndex: toLogIndex(progress.match),
      nextIndex: toLogIndex(progress.next),
      isRecentlyActive: progress.isRecentlyActive,
      isLearner: configuration.learners.includes(id),
      isDeparting: progress.departingTicks !== undefined,
      hasRegressed: progress.hasRegressed,
      inflightAppends: progress.inflights.count,
      pendingSnapshot: isSnapshot ? toLogIndex(progress.pendingSnapshot) : undefined,
    };
  });
  return {
    isCommitCurrent: leadership.isCommitCurrent,
    transferTarget: leadership.transferTarget,
    followers: followers.sort((a, b) => (a.id < b.id ? -1 : 1)),
  };
}
