import type { MemberId } from "./entry.ts";
import { RaftOptionsError } from "./errors.ts";

/** A node's only randomness: spreads election timeouts and tells one process from the next. */
export interface RaftRandom {
  /** Uniform in `[0, bound)`; `bound` is an integer in `[1, 2^32]`. */
  nextInt(bound: number): number;
}

/** Options of one {@link RaftNode}. */
export interface RaftOptions {
  /** This member. */
  readonly id: MemberId;
  readonly random: RaftRandom;
  /**
   * Least time without a leader, in ticks, after which a follower campaigns; each wait is drawn
   * from `[electionTimeoutTicks, 2 * electionTimeoutTicks)`. More than `heartbeatTicks`, at most
   * 10,000.
   *
   * @default 10
   */
  readonly electionTimeoutTicks?: number;
  /**
   * Ticks between heartbeats of a leader; at least 1.
   *
   * @default 1
   */
  readonly heartbeatTicks?: number;
  /**
   * Asks the voters whether they would vote for this member before it enters a new term, so that a
   * member that cannot win does not depose the leader (thesis §9.6).
   *
   * @default true
   */
  readonly preVote?: boolean;
  /**
   * A leader that gets no responses from a quorum for an election timeout steps down, and followers
   * that have a leader ignore candidates (thesis §6.2, §4.2.3).
   *
   * @default true
   */
  readonly checkQuorum?: boolean;
  /**
   * Followers learn what is committed from the next append or heartbeat instead of a separate
   * message, which would cost a busy leader as much as the append itself. The caller bounds the
   * wait: while there is a `deferredCommit`, it calls `flushCommit` in time. A follower whose
   * client waits for an entry (`expectCommit`), or that has asked for a read index, gets the
   * message at once.
   *
   * @default false
   */
  readonly deferCommits?: boolean;
  /**
   * Most bytes of entries in one append message; one entry always fits. At least 1.
   *
   * @default 1 MiB
   */
  readonly maxAppendBytes?: number;
  /**
   * Most append messages that one follower has not acknowledged; in `[1, 65536]`.
   *
   * @default 256
   */
  readonly maxInflightAppends?: number;
  /**
   * Unacknowledged bytes after which a follower is sent no more entries; at least `maxAppendBytes`.
   *
   * @default 64 MiB
   */
  readonly maxInflightBytes?: number;
  /**
   * Bytes of entries appended and not yet both committed and on the leader's own disk, above which
   * a leader drops proposals. One proposal is always accepted when there are none. At least 1.
   *
   * @default 256 MiB
   */
  readonly maxUncommittedBytes?: number;
  /**
   * Most bytes of `committedEntries` in one Ready; one entry always fits. At least 1.
   *
   * @default 8 MiB
   */
  readonly maxCommittedBytes?: number;
  /**
   * Most read requests that wait for an index on this node; more are dropped. At least 1.
   *
   * @default 65536
   */
  readonly maxPendingReads?: number;
  /**
   * Ticks for which a follower waits for its leader's response to a read, before it abandons the
   * read. A response can take three round trips. At least 1.
   *
   * @default electionTimeoutTicks
   */
  readonly readTimeoutTicks?: number;
  /**
   * Set it above 0 for a member that has taken part before and was restarted. Its disk may have
   * gone back in time, so it does not vote, campaign or acknowledge entries until enough other
   * members have reported what it acknowledged to them (`handleAcknowledgedState`). The value is
   * the time in ticks that they need to connect and report: at least an election timeout.
   *
   * @default 0
   */
  readonly recoveryTicks?: number;
}

/** {@link RaftOptions} with every default filled in. */
export type ResolvedRaftOptions = Readonly<Required<RaftOptions>>;

/** What an omitted option means. */
export const defaultRaftOptions: Omit<ResolvedRaftOptions, "id" | "random"> = {
  electionTimeoutTicks: 10,
  heartbeatTicks: 1,
  preVote: true,
  checkQuorum: true,
  deferCommits: false,
  recoveryTicks: 0,
  maxAppendBytes: 1024 * 1024,
  maxInflightAppends: 256,
  maxInflightBytes: 64 * 1024 * 1024,
  maxUncommittedBytes: 256 * 1024 * 1024,
  maxCommittedBytes: 8 * 1024 * 1024,
  maxPendingReads: 65_536,
  readTimeoutTicks: 10,
};

/**
 * Fills in defaults and checks every bound.
 *
 * @throws {@link RaftOptionsError} with all problems at once.
 */
export function resolveRaftOptions(options: RaftOptions): ResolvedRaftOptions {
  const resolved = {
    ...defaultRaftOptions,
    readTimeoutTicks: options.electionTimeoutTicks ?? defaultRaftOptions.readTimeoutTicks,
    ...options,
  };
  const problems: string[] = [];
  const inRange = (name: BoundedOption, first: number, last: number): void => {
    const value = resolved[name];
    if (Number.isSafeInteger(value) && value >= first && value <= last) return;
    problems.push(`${name} is ${value}, expected an integer in [${first}, ${last}]`);
  };
  if (resolved.id <= 0n || resolved.id >= 1n << 64n) {
    problems.push(`id is ${resolved.id}, expected an unsigned 64-bit integer above 0`);
  }
  inRange("heartbeatTicks", 1, 10_000);
  inRange("electionTimeoutTicks", 2, 10_000);
  inRange("recoveryTicks", 0, 1_000_000);
  if (resolved.electionTimeoutTicks <= resolved.heartbeatTicks) {
    problems.push(
      `electionTimeoutTicks is ${resolved.electionTimeoutTicks}, ` +
        `expected more than heartbeatTicks (${resolved.heartbeatTicks})`,
    );
  }
  inRange("maxAppendBytes", 1, maxBytes);
  inRange("maxInflightAppends", 1, 65_536);
  inRange("maxInflightBytes", 1, maxBytes);
  if (resolved.maxInflightBytes < resolved.maxAppendBytes) {
    problems.push(
      `maxInflightBytes is ${resolved.maxInflightBytes}, ` +
        `expected at least maxAppendBytes (${resolved.maxAppendBytes})`,
    );
  }
  inRange("maxUncommittedBytes", 1, maxBytes);
  inRange("maxCommittedBytes", 1, maxBytes);
  inRange("maxPendingReads", 1, 2 ** 32);
  if (options.readTimeoutTicks !== undefined) inRange("readTimeoutTicks", 1, 2 ** 32);
  if (problems.length > 0) throw new RaftOptionsError(problems);
  return resolved;
}

const maxBytes = 2 ** 50;

type BoundedOption =
  | "electionTimeoutTicks"
  | "recoveryTicks"
  | "readTimeoutTicks"
  | "heartbeatTicks"
  | "maxAppendBytes"
  | "maxInflightAppends"
  | "maxInflightBytes"
  | "maxUncommittedBytes"
  | "maxCommittedBytes"
  | "maxPendingReads";
