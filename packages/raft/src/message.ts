import type { SnapshotMark } from "./configuration.ts";
import type { Entry, LogIndex, MemberId, Term } from "./entry.ts";

/** Fields of every message between members. */
export interface MessageHead {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly term: Term;
}

/** A message between two members, discriminated by `kind`. */
export type Message =
  | AppendMessage
  | AppendResponseMessage
  | CommitMessage
  | HeartbeatMessage
  | HeartbeatResponseMessage
  | VoteMessage
  | VoteResponseMessage
  | SnapshotMessage
  | TimeoutNowMessage
  | ReadIndexMessage
  | ReadIndexResponseMessage;

/** Leader to follower: entries that follow `previousIndex` (thesis §3.5). */
export interface AppendMessage extends MessageHead {
  readonly kind: "append";
  readonly previousIndex: LogIndex;
  readonly previousTerm: Term;
  readonly entries: readonly Entry[];
  readonly commit: LogIndex;
}

/** Follower to leader. Sent only when the entries it acknowledges are durable. */
export interface AppendResponseMessage extends MessageHead {
  readonly kind: "append-response";
  /** Accepted: the last index that matches. Rejected: the `previousIndex` that did not match. */
  readonly index: LogIndex;
  readonly isRejected: boolean;
  /**
   * A rejection's hint of where the follower's log may agree, so that the leader skips whole terms.
   */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
}

/** Leader to follower: entries through `commit`, which it was sent, are committed. No response. */
export interface CommitMessage extends MessageHead {
  readonly kind: "commit";
  readonly commit: LogIndex;
  /**
   * Term of the entry at `commit`. A log that has an entry with this index and term also has the
   * same entries before it (log matching, thesis §3.5).
   */
  readonly commitTerm: Term;
}

/** Leader to all: shows that it is alive, and carries the read round (thesis §6.4). */
export interface HeartbeatMessage extends MessageHead {
  readonly kind: "heartbeat";
  readonly commit: LogIndex;
  /**
   * The newest read round that waits for a quorum; 0 for none. A number is used once per term, so
   * that an old echo cannot confirm a new round.
   */
  readonly readRound: number;
}

/** Follower to leader: echoes the read round. */
export interface HeartbeatResponseMessage extends MessageHead {
  readonly kind: "heartbeat-response";
  readonly readRound: number;
}

/** Candidate to voters. With `isPreVote` it is only a question: no term changes (thesis §9.6). */
export interface VoteMessage extends MessageHead {
  readonly kind: "vote";
  readonly isPreVote: boolean;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /**
   * Set when the leader asked for the election: voters then vote although they have a leader
   * (thesis §3.10).
   */
  readonly isLeaderTransfer: boolean;
}

/** Voter to candidate. */
export interface VoteResponseMessage extends MessageHead {
  readonly kind: "vote-response";
  readonly isPreVote: boolean;
  readonly isRejected: boolean;
}

/** Leader to a follower whose next entry was compacted. The state itself is sent separately. */
export interface SnapshotMessage extends MessageHead {
  readonly kind: "snapshot";
  readonly snapshot: SnapshotMark;
}

/** Leader to the target of a transfer: start an election now (thesis §3.10). */
export interface TimeoutNowMessage extends MessageHead {
  readonly kind: "timeout-now";
}

/** Follower to leader: asks for a read index on behalf of its own clients. */
export interface ReadIndexMessage extends MessageHead {
  readonly kind: "read-index";
  /** Chosen by the follower, unique in its process. */
  readonly requestId: number;
}

/** Leader to follower: reads may be served once `index` is applied. */
export interface ReadIndexResponseMessage extends MessageHead {
  readonly kind: "read-index-response";
  readonly requestId: number;
  readonly index: LogIndex;
}
