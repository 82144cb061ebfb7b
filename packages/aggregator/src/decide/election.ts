/**
 * Decides whether a replica begins a term. It has no clock and no state: a view goes in, and one
 * action comes out.
 *
 * ```text
 * this replica                                    begins a term
 * is in sync                                      when the leader resigns, dies, is silent or has lost the store
 * was the last to leave the in-sync set           when all members are back without their state, unless it is behind
 * is not in sync otherwise                        never: receivers may have results that its state lacks
 * has a state, and the shard set is new           at once, if it was in sync in the set that it comes from
 * has the state of a release without a log        at once, unless a replica that is in sync runs
 * has no state                                    with nothing, once all that had one are gone for a minute
 * ```
 */
import { lostMillis } from "../model/times.ts";

/** What a replica knows at one moment. Replicas are named after their log: `<id>/<random>`. */
export interface ElectionView {
  readonly replica: string;
  /** The in-sync set; undefined if the shard set has never had one. */
  readonly set:
    | {
        readonly leader: string;
        readonly members: readonly string[];
        readonly former?: readonly string[] | undefined;
        readonly isOffered?: boolean | undefined;
      }
    | undefined;
  /** The replicas that have a key in the store. */
  readonly running: readonly string[];
  /** Whether the leader has been silent for its TTL, or nothing listens at its address. */
  readonly isLeaderLost: boolean;
  /**
   * Whether the store was recently unresponsive, so that a leader may be about to write its key
   * again.
   */
  readonly wasStoreSilent: boolean;
  /** How long ago another member was last seen running. */
  readonly aloneMillis: number;
  /** Whether this process has all committed entries of the terms that its log has led. */
  readonly hasClaimed: boolean;
  readonly log: {
    /**
     * Whose state the log holds: none, this shard set's, another set's, or that of an instance in
     * no shard set.
     */
    readonly origin: "empty" | "own" | "other" | "unplaced";
    /** Whether the state was written by a release that has no log. */
    readonly isEarlier: boolean;
    /** Whether no checkpoint is in progress, so that all entries are applied. */
    readonly isIdle: boolean;
    /**
     * Whether receivers have results of a window that this log has not closed, as with an old disk
     * image.
     */
    readonly isBehind: boolean;
  };
  /** The shard set that this replica was in before, if its current one has no in-sync set. */
  readonly past?:
    | {
        readonly wasInSync: boolean;
        /**
         * Whether another replica of the current shard set was in sync there, or receivers have
         * this set's results.
         */
        readonly hasHeir: boolean;
      }
    | undefined;
}

export type Action =
  /**
   * Keep following or waiting. `obstacle` says why this replica does not lead although there is no
   * leader.
   */
  | { readonly kind: "wait"; readonly obstacle?: string }
  /** Begin a term. `isEmpty` is set if that discards the state of earlier terms. */
  | { readonly kind: "claim"; readonly followers: readonly string[]; readonly isEmpty?: true }
  | { readonly kind: "offer"; readonly successor: string }
  /** Discard this replica's state, so that its key can show the log's new name. */
  | { readonly kind: "clear" };

const wait: Action = { kind: "wait" };

/** The id of the instance that a replica's name belongs to. */
export function idOf(replica: string): string {
  return replica.slice(0, replica.lastIndexOf("/"));
}

/** The running members of the in-sync set, apart from this replica. */
export function othersOf({
  replica,
  set,
  running,
}: Pick<ElectionView, "replica" | "set" | "running">): readonly string[] {
  return set?.members.filter((each) => each !== replica && running.includes(each)) ?? [];
}

export function nextAction(view: ElectionView): Action {
  const { replica, set, log } = view;
  const others = othersOf(view);
  if (set === undefined) return founding(view);
  if (!set.members.includes(replica) || (log.isIdle && log.isBehind))
    return others.length > 0 || !log.isIdle ? wait : outOfSync(view, set);
  if (set.leader !== replica) {
    const hasKey = view.running.includes(set.leader) || view.wasStoreSilent;
    if (hasKey && !view.isLeaderLost) return wait;
    return { kind: "claim", followers: others.filter((each) => each !== set.leader) };
  }
  const [successor] = others;
  if (set.isOffered === true || view.hasClaimed || successor === undefined)
    return { kind: "claim", followers: set.members.filter((each) => each !== replica) };
  // This process replaces one that was the leader. After a power cut, only other replicas may have
  // the last entries.
  return { kind: "offer", successor };
}

/**
 * The first term of a shard set, or the first one after an upgrade or the loss of the store's data.
 */
function founding(view: ElectionView): Action {
  const { log, past: { wasInSync = true, hasHeir = false } = {} } = view;
  const hasSet = log.origin === "own" || log.origin === "other";
  if (hasSet && wasInSync && !log.isBehind) return { kind: "claim", followers: [] };
  if (hasHeir) return withNothing(view, true);
  // An instance that the placement did not list has the last values of its counters, and no totals.
  return hasSet ? withNothing(view, false) : { kind: "claim", followers: [] };
}

/**
 * Decides when no other member of the in-sync set runs, and this replica is not a member or has
 * lost entries.
 */
function outOfSync(view: ElectionView, set: NonNullable<ElectionView["set"]>): Action {
  const { replica, running, log } = view;
  const { members, former = [] } = set;
  const isMember = members.includes(replica);
  // The set is left over from before a downgrade, and an earlier release has led since.
  if (log.isEarlier && log.origin === "own" && !log.isBehind)
    return { kind: "claim", followers: [] };
  const isReplaced = (name: string): boolean =>
    !running.includes(name) && running.map(idOf).includes(idOf(name));
  // Nobody can tell whether the members have committed anything since, but no better state is left.
  if (
    former.includes(replica) &&
    log.origin === "own" &&
    !log.isBehind &&
    members.every(isReplaced)
  )
    return { kind: "claim", followers: [] };
  const ids = members.map(idOf);
  const hasOthers = ids.some((id) => id !== idOf(replica));
  if (isMember || !hasOthers || log.origin !== "own")
    return withNothing(view, hasOthers || !former.every(isReplaced));
  return {
    kind: "wait",
    obstacle: `this replica is out of sync, and waits for ${ids.join(" or ")}`,
  };
}

/** @param waits - Whether another instance may still have the state. */
function withNothing({ aloneMillis, log }: ElectionView, waits: boolean): Action {
  if (waits && aloneMillis < lostMillis)
    return { kind: "wait", obstacle: "this instance waits for the state of another replica" };
  return log.origin === "empty"
    ? { kind: "claim", followers: [], isEmpty: true }
    : { kind: "clear" };
}
