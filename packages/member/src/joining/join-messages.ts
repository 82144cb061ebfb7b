/** The requests and responses by which a process with an empty data directory becomes a member. */
import type { Order, Report } from "../recovery/report.ts";

/** A process that has an id, and no log yet. */
export interface Newcomer {
  /** Random, and never used with another data directory. */
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** Asks what runs at a peer URL, and whether it knows the sender. */
export interface JoinRequest extends Newcomer {
  /**
   * The cluster whose leader should add the sender; undefined if the request is only a question.
   */
  readonly clusterId: bigint | undefined;
  /** Whether the sender replaces a learner, and is therefore not promoted. */
  readonly isLearner: boolean;
  /** What `quoratectl recover` wants the process to do. @default nothing */
  readonly order?: Order | undefined;
}

/** The response of a process that has no log either. */
export interface EmptyResponse extends Newcomer {
  readonly kind: "empty";
  /** The URLs of the responding process' `--join`, sorted. */
  readonly joinUrls: readonly string[];
  /**
   * Whether it has listened for a while without a connection from a member, and has no evidence of
   * a cluster.
   */
  readonly isUnclaimed: boolean;
  /** What shows that there has been a cluster. @default nothing */
  readonly evidence?: string | undefined;
}

/** The response of a member. */
export interface MemberResponse {
  readonly kind: "member";
  readonly clusterId: bigint;
  /** What the sender's id is in the responding member's state. */
  readonly standing: "member" | "removed" | "unknown";
  /**
   * The members that the first log entry names, while no other entry has been applied; else none.
   */
  readonly founders: readonly Omit<Newcomer, "name">[];
  /** The leader's URLs; empty if no leader is known. */
  readonly leaderUrls: readonly string[];
  /** Whether the member that the sender would replace is a learner. */
  readonly isLearner: boolean;
  /** Why the last attempt to add the sender failed; empty if none did. */
  readonly problem: string;
}

/**
 * The response to a {@link JoinRequest}. `standby` is that of a process that has data, and runs no
 * member.
 */
export type JoinResponse = (EmptyResponse | MemberResponse | { readonly kind: "standby" }) & {
  /** The state of the responding process. */
  readonly report?: Report | undefined;
};

/**
 * Sends a request to a peer URL.
 *
 * @throws Error with the cause if no valid response arrives within a deadline.
 */
export type AskPeer = (url: string, request: JoinRequest) => Promise<JoinResponse>;
