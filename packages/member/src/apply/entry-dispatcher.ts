import { toLogIndex, type Entry, type SnapshotMark } from "@quorate/raft";
import type { AppliedEntry, RequestOutcome } from "@quorate/state-machine";
import type { CorruptionCheck } from "../comparison/corruption-check.ts";
import type { Lessor } from "../leases/lessor.ts";
import type { LogCompactor } from "../log/log-compactor.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import type { Joining } from "../membership/joining.ts";
import type { Membership } from "../membership/membership.ts";
import type { MemberBatch, MemberProposal } from "../proposals/member-proposal.ts";
import type { ProposalQueue } from "../proposals/proposal-queue.ts";
import type { ProposalRouter } from "../proposals/proposal-router.ts";
import type { ReadQueue } from "../reads/read-queue.ts";
import type { ApplierEvents } from "./applier.ts";

/** The parts that wait for entries to be applied. */
export interface ApplyingParts {
  readonly all: () => readonly MemberPart[];
  readonly proposals: ProposalQueue<MemberProposal, RequestOutcome>;
  readonly router: Pick<ProposalRouter, "hasWaiting">;
  readonly reads: readonly ReadQueue[];
  readonly lessor: Lessor;
  readonly membership: Membership;
  readonly joining: Joining;
  readonly logCompactor: LogCompactor;
  readonly corruptionCheck: Pick<CorruptionCheck, "handleMarker">;
  /** The members may have changed. */
  readonly onConfiguration: () => void;
}

/** Passes on what an applied entry means: to callers, the lessor, waiting reads, consensus. */
export class EntryDispatcher implements ApplierEvents {
  readonly #context: MemberContext;
  readonly #parts: ApplyingParts;

  constructor(context: MemberContext, parts: ApplyingParts) {
    this.#context = context;
    this.#parts = parts;
  }

  onTerm(term: number): void {
    for (const part of this.#parts.all()) part.beginTerm?.(term);
  }

  onApplied(entry: Entry, applied: AppliedEntry<MemberBatch>): void {
    const { observer, leadingTerm } = this.#context;
    const { proposals, lessor, membership, onConfiguration } = this.#parts;
    const { outcomes, batches, memberChangeRequestId } = applied;
    observer?.onApplied(entry, applied);
    let hasRevoked = false;
    // Hot: puts pass here, too, and matter only to their callers.
    for (const outcome of outcomes) {
      if (outcome.kind !== "put" && this.#note(outcome)) hasRevoked = true;
    }
    for (const { batch, begin } of batches) proposals.settle(batch, outcomes, begin);
    if (hasRevoked) lessor.handleRevocations();
    if (memberChangeRequestId !== undefined) membership.handleApplied(memberChangeRequestId);
    if (entry.kind === "configuration") onConfiguration();
    // An entry of the leader's own term comes after all that earlier leaders committed, so from now
    // on it knows every lease and may decide which have expired.
    if (entry.term === leadingTerm() && lessor.term !== entry.term) lessor.promote(entry.term);
  }

  onProgress(appliedIndex: number, entries: number): void {
    const { meter, raft } = this.#context;
    meter.applyBatchEntries?.observe(entries);
    raft.applied(toLogIndex(appliedIndex));
    this.#parts.joining.tick();
    for (const reads of this.#parts.reads) reads.serve();
    if (this.#hasMore()) this.#context.schedule();
    this.#parts.logCompactor.handleProgress();
  }

  onRestored(mark: SnapshotMark): void {
    this.#context.observer?.onRestored();
    for (const part of this.#parts.all()) part.handleRestored?.(mark);
    this.#context.raft.applied(mark.index);
    this.#parts.onConfiguration();
    for (const reads of this.#parts.reads) reads.serve();
    this.#context.schedule();
  }

  onFailure(error: unknown): void {
    this.#context.onFatal(error);
  }

  /** Whether anything may go on now. After a lone request nothing does, and looking takes time. */
  #hasMore(): boolean {
    const { proposals, router, reads } = this.#parts;
    return (
      proposals.size > 0 ||
      reads.some(({ size }) => size > 0) ||
      router.hasWaiting ||
      this.#context.raft.hasReady()
    );
  }

  /** @returns Whether leases have ended. */
  #note(outcome: RequestOutcome): boolean {
    const { meter } = this.#context;
    switch (outcome.kind) {
      case "lease-grant": {
        const { message } = outcome;
        this.#parts.lessor.handleGrant(message.id ?? 0n);
        meter.leasesGranted.add();
        meter.leaseTtlSeconds.observe(message.ttl ?? 0);
        return false;
      }
      case "lease-revoke":
        meter.leasesRevoked.add();
        return true;
      case "lease-expire":
        meter.leasesRevoked.add(outcome.message.expired.length);
        return true;
      case "lease-checkpoint":
        if (outcome.message.isMarker === true) this.#parts.corruptionCheck.handleMarker();
        return false;
      default:
        return false;
    }
  }
}
