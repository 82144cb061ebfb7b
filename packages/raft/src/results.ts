import type { Configuration } from "./configuration.ts";
import type { LogIndex, Term } from "./entry.ts";

/**
 * Why a node does not accept a proposal now.
 *
 * - `no-leader`: none is known; `not-leader`: another member leads (`status().leader`).
 * - `transferring`: leadership is being handed over, which takes at most one election timeout.
 * - `too-large-backlog`: more than `maxUncommittedBytes` wait for a quorum or for the leader's own
 *   disk.
 */
export type DropReason = "no-leader" | "not-leader" | "transferring" | "too-large-backlog";

/**
 * The result of a proposal. Accepted means appended, not committed. It takes effect if an entry
 * with this index *and* term is committed, and never if an entry of another term is committed
 * there.
 */
export type ProposeResult =
  | { readonly kind: "accepted"; readonly index: LogIndex; readonly term: Term }
  | { readonly kind: "dropped"; readonly reason: DropReason };

/** How a configuration is to change. */
export interface ConfigurationOptions {
  /**
   * Go through a joint phase even for a change of one voter.
   *
   * @default false
   */
  readonly isJointWanted?: boolean;
}

/**
 * The result of a proposed configuration change.
 *
 * - `not-ready`: the leader has not committed an entry of its term yet; try again soon.
 * - `change-in-progress`: the last change is not committed, or still joint.
 * - `invalid-change`: it can never be made; `problem` says why.
 */
export type ConfigurationResult =
  | {
      readonly kind: "accepted";
      readonly index: LogIndex;
      readonly term: Term;
      /** The configuration in force from now on; joint when more than one voter changes. */
      readonly configuration: Configuration;
    }
  | {
      readonly kind: "dropped";
      readonly reason:
        | Exclude<DropReason, "too-large-backlog">
        | "not-ready"
        | "change-in-progress";
    }
  | { readonly kind: "dropped"; readonly reason: "invalid-change"; readonly problem: string };

/** The result of a read request. An accepted one ends in `readStates` or `abandonedReads`. */
export type ReadIndexResult =
  | { readonly kind: "accepted" }
  | { readonly kind: "dropped"; readonly reason: "no-leader" | "too-many-reads" };

/** The result of a request to transfer leadership. `status().leader` shows when it is done. */
export type TransferResult =
  | { readonly kind: "accepted" }
  | {
      readonly kind: "dropped";
      readonly reason: "no-leader" | "not-leader" | "is-leader-already" | "not-a-voter";
    };
