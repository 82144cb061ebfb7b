import type { SnapshotMark } from "./configuration.ts";
import type { Entry, HardState, LogIndex, MemberId } from "./entry.ts";
import type { Message } from "./message.ts";

/** The role a node plays in its term. */
export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/** State that need not be durable. */
export interface SoftState {
  readonly role: Role;
  readonly leader: MemberId | undefined;
}

/** A read request whose index a quorum has confirmed: the read is linearizable from there on. */
export interface ReadState {
  readonly requestId: number;
  readonly index: LogIndex;
}

/**
 * What the caller of a node must do next, returned by `ready()`.
 *
 * `ready()` may be called again before the disk has finished with earlier Readys. The caller
 * 1. sends `messages` at once, in order;
 * 2. writes `snapshot`, then `entries` and `hardState` to its log, in the order of the Readys, and
 *    when they are durable calls `persisted(ready)` once, for every Ready and in their order, and
 *    sends `messagesAfterPersist`;
 * 3. applies `committedEntries` in order and calls `applied(index)`.
 *
 * With a `snapshot`, call `persisted(ready)` only when the log holds its mark and a restart would
 * find its state. From then on the applied index is that of the snapshot. Entries handed out later
 * are applied after the state is installed.
 */
export interface Ready {
  /** The new soft state; undefined when unchanged. */
  readonly softState: SoftState | undefined;
  /** The new hard state; undefined when unchanged. */
  readonly hardState: HardState | undefined;
  /** A snapshot that replaces the log and the state, received from the leader. */
  readonly snapshot: SnapshotMark | undefined;
  /** Entries to append; an index at or below the last one written replaces it and what follows. */
  readonly entries: readonly Entry[];
  /**
   * False when nothing here needs to reach the disk before the next Ready: at most the commit index
   * has moved, which is only a hint. The write then needs no sync of its own, and `persisted` may
   * be called as soon as all Readys before this one are durable.
   */
  readonly isSyncRequired: boolean;
  /** Safe to send before the disk has anything: appends, heartbeats, read responses. */
  readonly messages: readonly Message[];
  /** Send only when this Ready and all before it are durable: votes, append responses. */
  readonly messagesAfterPersist: readonly Message[];
  /** Committed and durable here; in order, each exactly once. */
  readonly committedEntries: readonly Entry[];
  readonly readStates: readonly ReadState[];
  /**
   * Read requests that will get no index in this term. The caller repeats them or reports an error.
   */
  readonly abandonedReads: readonly number[];
}
