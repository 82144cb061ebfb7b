import type { QueuedRead, ReadFailure } from "../reads/read-queue.ts";

/** Waits for a renewal. */
export interface RenewalOwner {
  /** {@link LeaseRenewal.ttlSeconds} is set; undefined when no leader decided in time. */
  handleRenewed(renewal: LeaseRenewal): void;
}

/** Moves renewals on; implemented by `LeaseRouter`. */
export interface RenewalRouter {
  /** The read round of the batch has ended: without `failure`, a quorum confirmed this leader. */
  handleConfirmed(batch: RenewalBatch, failure: ReadFailure | undefined): void;
  /** No leader has decided: tries again, or fails the batch if its time is up. */
  retry(batch: RenewalBatch): void;
}

/** One renewal, from its request to its response. */
// Hot: the only object that a keep-alive costs. No field needs a number on the heap.
export class LeaseRenewal {
  /** Upper 32 bits of the lease's id, as a signed integer. */
  readonly idHigh: number;
  /** Lower 32 bits. */
  readonly idLow: number;
  /** Revision when the request arrived. */
  readonly revision: number;
  readonly owner: RenewalOwner;
  /** 0 if there is no such lease; undefined until it is known, and if no leader decided in time. */
  ttlSeconds: number | undefined = undefined;

  constructor(idHigh: number, idLow: number, revision: number, owner: RenewalOwner) {
    this.idHigh = idHigh;
    this.idLow = idLow;
    this.revision = revision;
    this.owner = owner;
  }

  /** Ends the renewal. */
  finish(ttlSeconds: number | undefined): void {
    this.ttlSeconds = ttlSeconds;
    this.owner.handleRenewed(this);
  }
}

/** Renewals that arrived together and wait for a quorum as one read. */
export class RenewalBatch implements QueuedRead {
  readonly router: RenewalRouter;
  readonly renewals: LeaseRenewal[];
  /** Monotonic milliseconds at which they fail. */
  readonly endMillis: number;
  /** The deadline of the batch as a {@link QueuedRead}. */
  deadlineMillis = 0;
  /** The term in which they wait for a quorum. */
  term = 0;

  constructor(router: RenewalRouter, endMillis: number, renewals: LeaseRenewal[] = []) {
    this.router = router;
    this.renewals = renewals;
    this.endMillis = endMillis;
  }

  settle(failure: ReadFailure | undefined): void {
    this.router.handleConfirmed(this, failure);
  }

  /** Ends all renewals without a decision. */
  fail(): void {
    for (const renewal of this.renewals) renewal.finish(undefined);
  }
}
