import type { LogIndex, MemberId, Term } from "./entry.ts";

/**
 * Who takes part in consensus.
 *
 * Invariant: `learners` is disjoint from `voters` and `votersOutgoing`. While `votersOutgoing` is
 * not empty the configuration is joint and decisions need a majority of both sets (thesis §4.3).
 */
export interface Configuration {
  /** The voters, ascending. */
  readonly voters: readonly MemberId[];
  /** The outgoing voters, ascending; empty unless the configuration is joint. */
  readonly votersOutgoing: readonly MemberId[];
  /** The members that receive the log and do not vote, ascending. */
  readonly learners: readonly MemberId[];
  /** The outgoing voters that become learners when the joint phase ends, ascending. */
  readonly learnersNext: readonly MemberId[];
}

/** One step of a membership change. */
export type ConfigurationChange =
  | { readonly kind: "add-voter"; readonly memberId: MemberId }
  | { readonly kind: "add-learner"; readonly memberId: MemberId }
  | { readonly kind: "remove"; readonly memberId: MemberId };

/** The payload of an entry of kind `configuration`. */
export interface ConfigurationEntry {
  /** The whole configuration in force from this entry on. */
  readonly configuration: Configuration;
  /** Opaque bytes for the state machine, such as the member's name and addresses. */
  readonly context: Uint8Array;
}

/** The last log entry that a snapshot covers. The state itself is sent and stored separately. */
export interface SnapshotMark {
  readonly index: LogIndex;
  readonly term: Term;
  /** The configuration in force at `index`. */
  readonly configuration: Configuration;
}
