/**
 * Records in the log how much time long leases have left, as etcd's `LeaseCheckpoint` does. A new
 * leader then goes on from the last checkpoint, instead of granting the whole TTL again.
 *
 * A checkpoint must never outlive a renewal, or the next leader would end the lease early:
 *
 * - A renewal of a lease with a checkpoint gets its response only once the checkpoint is cleared.
 *   That also holds for a leader that makes no checkpoints itself.
 * - Checkpoints go straight into the leader's log. As a proposal, one could be handed to the next
 *   leader, and be applied after that one has renewed the lease.
 */
import { encodeLeaseCheckpointRequest, type LeaseCheckpoint } from "@quorate/api";
import { encodeBatch, type LeaseRecord } from "@quorate/state-machine";
import type { MemberContext } from "../member-context.ts";
import { toProposal, type MemberProposal } from "../proposals/member-proposal.ts";
import type { ScheduledLease } from "./lease-schedule.ts";

/** What checkpoints need of their member. */
export interface CheckpointingMember {
  propose(proposal: MemberProposal): void;
}

type Dependencies = Pick<MemberContext, "timing" | "memberId" | "state" | "raft" | "schedule">;

/** Most leases in one log entry, as in etcd. */
const checkpointsPerEntry = 1_000;
/** Most leases looked at in one turn. */
const looksPerEntry = 20_000;

/** Makes and clears checkpoints for the lessor. */
export class LeaseCheckpoints {
  readonly #dependencies: Dependencies;
  readonly #member: CheckpointingMember;
  /** When the next pass over all leases begins. */
  #dueMillis = Infinity;
  #pass: Iterator<LeaseRecord> | undefined;
  /** The last entry with checkpoints. The next follows when it is applied. */
  #last: { readonly index: number; readonly ids: ReadonlySet<bigint> } | undefined;

  constructor(dependencies: Dependencies, member: CheckpointingMember) {
    this.#dependencies = dependencies;
    this.#member = member;
  }

  /** This member has begun to decide when leases expire. */
  begin(nowMillis: number): void {
    this.#dueMillis = nowMillis + this.#intervalMillis;
    this.#pass = undefined;
    this.#last = undefined;
  }

  /** Appends the next entry of checkpoints if one is due. Call it only while this member leads. */
  continue(nowMillis: number, find: (id: bigint) => ScheduledLease | undefined): void {
    const { state, raft, memberId, schedule } = this.#dependencies;
    if (this.#pass === undefined && nowMillis < this.#dueMillis) return;
    if (this.#isLastPending) return;
    if (this.#pass === undefined) this.#dueMillis = nowMillis + this.#intervalMillis;
    this.#pass ??= state.leases.records()[Symbol.iterator]();
    const checkpoints = this.#collect(nowMillis, find);
    if (checkpoints.length === 0) return;
    const bytes = encodeLeaseCheckpointRequest({ checkpoints });
    const request = { kind: "lease-checkpoint", sequence: 0, authRevision: 0, bytes } as const;
    const result = raft.propose(encodeBatch(memberId, [request]));
    if (result.kind !== "accepted") return;
    this.#last = { index: result.index, ids: new Set(checkpoints.map(({ id }) => id)) };
    schedule();
  }

  /** A lease was granted. A checkpoint on its way may be meant for an earlier one with its id. */
  handleGrant(lease: ScheduledLease): void {
    if (!this.#isLastPending || this.#last?.ids.has(lease.record.id) !== true) return;
    lease.checkpoint = "made";
    this.clear(lease);
  }

  /** Clears the checkpoint of a lease, unless that is under way. */
  clear(lease: ScheduledLease): void {
    if (lease.checkpoint !== "made") return;
    lease.checkpoint = "clearing";
    const message = { checkpoints: [{ id: lease.record.id, remainingTtl: 0 }] };
    const bytes = encodeLeaseCheckpointRequest(message);
    this.#member.propose(
      toProposal({ kind: "lease-checkpoint", message }, bytes, (outcome) => {
        lease.checkpoint = outcome?.kind === "lease-checkpoint" ? "none" : "made";
      }),
    );
  }

  get #intervalMillis(): number {
    return this.#dependencies.timing.leaseCheckpointMillis ?? Infinity;
  }

  get #isLastPending(): boolean {
    return (this.#last?.index ?? 0) > this.#dependencies.state.appliedIndex;
  }

  #collect(nowMillis: number, find: (id: bigint) => ScheduledLease | undefined): LeaseCheckpoint[] {
    const checkpoints: LeaseCheckpoint[] = [];
    for (
      let looks = 0;
      looks < looksPerEntry && checkpoints.length < checkpointsPerEntry;
      looks++
    ) {
      const next = this.#pass?.next();
      if (next === undefined || next.done === true) {
        this.#pass = undefined;
        break;
      }
      const { id, ttlSeconds } = next.value;
      const lease = ttlSeconds * 1000 > this.#intervalMillis ? find(id) : undefined;
      if (lease === undefined || lease.checkpoint === "clearing") continue;
      const remainingTtl = Math.ceil((lease.deadline - nowMillis) / 1000);
      if (remainingTtl <= 0 || remainingTtl >= ttlSeconds) continue;
      lease.checkpoint = "made";
      checkpoints.push({ id, remainingTtl });
    }
    return checkpoints;
  }
}
