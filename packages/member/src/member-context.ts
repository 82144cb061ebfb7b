import type { MemberId, RaftNode } from "@quorate/raft";
import type { StateMachine } from "@quorate/state-machine";
import type { MemberDependencies } from "./member-dependencies.ts";
import type { MemberLimits, MemberTiming } from "./member-timing.ts";
import type { PeerTransport } from "./peer-transport.ts";
import type { QueuedRead } from "./reads/read-queue.ts";

/**
 * What the parts of a member share. Each part names the few fields that it needs, so a test can
 * make it without the others.
 */
export interface MemberContext extends MemberDependencies {
  readonly timing: MemberTiming;
  readonly limits: MemberLimits;
  readonly memberId: MemberId;
  readonly state: StateMachine;
  readonly raft: RaftNode;
  readonly transport: PeerTransport;
  /** Adds a linearizable read. */
  readonly read: (read: QueuedRead) => void;
  /** Queues a read that goes ahead of the ordinary reads. */
  readonly readUrgent: (read: QueuedRead) => void;
  /** The leader, if it is another member. */
  readonly remoteLeader: () => MemberId | undefined;
  /** The term in which this member leads; undefined when it does not. */
  readonly leadingTerm: () => number | undefined;
  /** Whether the state is being replaced by a snapshot, so that nothing can be read. */
  readonly isRestoring: () => boolean;
  /** Whether this member's state differs from the others', so that it must not be passed on. */
  readonly isQuarantined: () => boolean;
  /** Consensus may have work to do: it is looked at when this turn of the event loop ends. */
  readonly schedule: () => void;
}
