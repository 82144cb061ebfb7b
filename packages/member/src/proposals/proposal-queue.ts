/**
 * Requests on their way through the log, kept by the member that a client sent them to.
 *
 * ```
 * add ─► waiting ─► takeBatch ─► in flight ─► settle          the batch was applied here
 *           ▲                        │
 *           └──────── returned ◄─────┘   refused, or an entry of a later term was applied
 * ```
 *
 * The hard part is to retry without applying a request twice. Say B forwards a batch to A, the
 * leader of term 3, and A crashes. Did the batch enter the log? B waits until it applies the first
 * entry of a later term, say 4. All entries of term 3 that will ever be applied come before that
 * entry, and leaders take batches of their own term only. So if the batch has not been applied by
 * then, it never will be, and B may propose it again (leader completeness, thesis §3.6.3). The
 * client sees a pause, not an error. A request that times out while it is in flight has an unknown
 * outcome.
 *
 * From `takeBatch` on, requests are handled per batch: a batch enters the log as a whole, is found
 * again by the number of its first request, and is settled in one go.
 */
import { encodeBatch, type BatchPosition, type RequestKind } from "@quorate/state-machine";
import type { MemberMeter } from "../member-meter.ts";
import type { MemberPart } from "../member-part.ts";
import type { MemberLimits, MemberTiming } from "../member-timing.ts";
import { ArrivalTimes } from "./arrival-times.ts";

/** Why a proposal ended without an outcome. `isUnknown`: it may still take effect. */
export interface ProposalFailure {
  readonly reason: "timeout" | "no-leader" | "too-many-requests" | "stopped";
  readonly isUnknown: boolean;
}

/** {@link Proposal.sequence} of a request that is not in the queue. */
export const notQueued = -1;

/** One request. Either `settle` or `fail` is called, once. */
export interface Proposal<Outcome> {
  readonly kind: RequestKind;
  readonly authRevision: number;
  /** Wire bytes, unchanged. They must not be written to while the request is in the queue. */
  readonly bytes: Uint8Array;
  /** Set by the queue: the request's number while it has no outcome, else {@link notQueued}. */
  sequence: number;
  settle(outcome: Outcome): void;
  fail(failure: ProposalFailure): void;
}

/** What the queue needs to know of its member. */
export interface ProposalQueueOptions {
  readonly memberId: bigint;
  readonly timing: Pick<MemberTiming, "requestTimeoutMillis">;
  readonly limits: Pick<
    MemberLimits,
    "proposalsMax" | "proposalBytesMax" | "batchBytesMax" | "batchRequestsMax"
  >;
  readonly meter: Pick<MemberMeter, "batchRequests" | "proposalsFailed" | "proposalsShed">;
}

/** A batch taken from the queue. */
export interface ProposalBatch<P> {
  /** Names the batch in {@link ProposalQueue.giveBack}. */
  readonly batchId: number;
  /** Only the leader of this term may take it. */
  readonly term: number;
  readonly firstSequence: number;
  readonly requests: readonly P[];
  /** The batch, encoded for the log. */
  readonly data: Uint8Array;
}

/** While the queue is stuck, bytes in a buffer that is this many times larger are copied. */
const wasteMax = 8;

/** How exactly deadlines are kept. */
const arrivalStepMillis = 10;

// Hot: whatever can be done once per batch is not done per request.
export class ProposalQueue<P extends Proposal<Outcome>, Outcome> implements MemberPart {
  readonly #options: ProposalQueueOptions;
  /** The requests that are in no batch yet, ascending by sequence. */
  #waiting: P[] = [];
  /**
   * Oldest first, which is how they are applied. Not a `Map`: V8 leaves entries in the tables that
   * it discards, so that all requests would stay in memory until it collects all garbage.
   */
  #inFlight: ProposalBatch<P>[] = [];
  readonly #arrivals = new ArrivalTimes(arrivalStepMillis);
  #size = 0;
  #pendingBytes = 0;
  #nextSequence: number;
  #nextBatchId = 1;
  /** `#nextSequence` at the last two ticks; shows whether the queue moves. */
  #nextAtTick: number;
  #nextAtTickBefore: number;
  #isStuck = false;

  /** @param firstSequence - Number of this process's first request. */
  constructor(options: ProposalQueueOptions, firstSequence: number) {
    this.#options = options;
    this.#nextSequence = firstSequence;
    this.#nextAtTick = firstSequence;
    this.#nextAtTickBefore = firstSequence;
  }

  /** Requests without an outcome. */
  get size(): number {
    return this.#size;
  }

  /** Bytes of requests without an outcome. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** Whether requests wait to be taken. */
  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /**
   * A request's bytes as the queue may keep them.
   *
   * They are a view of what one read of a socket returned, up to 64 KiB, so a request of 100 bytes
   * keeps all of it in memory. A queue that moves frees it soon; a stuck one would hold many times
   * its bound. So once the oldest request has waited for two ticks, small requests are copied.
   *
   * @returns `bytes`, or a copy.
   */
  // Hot: checks one flag.
  detachFromBuffer(bytes: Uint8Array): Uint8Array {
    if (!this.#isStuck || bytes.length * wasteMax >= bytes.buffer.byteLength) return bytes;
    return Uint8Array.prototype.slice.call(bytes);
  }

  /** Adds a request, or refuses it when the queue is full. */
  add(nowMillis: number, proposal: P): void {
    const { limits, meter } = this.#options;
    const { length } = proposal.bytes;
    if (
      this.#size >= limits.proposalsMax ||
      this.#pendingBytes + length > limits.proposalBytesMax
    ) {
      meter.proposalsShed.add();
      proposal.fail({ reason: "too-many-requests", isUnknown: false });
      return;
    }
    const sequence = this.#nextSequence++;
    proposal.sequence = sequence;
    this.#size += 1;
    this.#pendingBytes += length;
    this.#waiting.push(proposal);
    this.#arrivals.note(nowMillis, sequence);
  }

  /**
   * Takes waiting requests, in order, as one batch for the leader of `term`.
   *
   * @returns undefined when none wait.
   */
  takeBatch(term: number): ProposalBatch<P> | undefined {
    const requests = this.#takeRequests();
    const [first] = requests;
    if (first === undefined) return undefined;
    const { memberId, meter } = this.#options;
    const batch = {
      batchId: this.#nextBatchId++,
      term,
      firstSequence: first.sequence,
      requests,
      data: encodeBatch(memberId, requests),
    };
    this.#inFlight.push(batch);
    meter.batchRequests.observe(requests.length);
    return batch;
  }

  /** A batch was refused and is in no log: its requests wait again, before newer ones. */
  giveBack(batchId: number): void {
    const batch = this.#inFlight.find((sent) => sent.batchId === batchId);
    if (batch === undefined) return;
    this.#forget(batch);
    this.#waitAgain(pendingOf([batch]));
  }

  /** Batches without an outcome that were sent to the leader of `term`, oldest first. */
  inFlight(term: number): readonly ProposalBatch<P>[] {
    return this.#inFlight.filter((batch) => batch.term === term);
  }

  /** Puts back into the queue the requests that leaders of earlier terms took and lost. */
  beginTerm(term: number): void {
    const lost = this.#inFlight.filter((batch) => batch.term < term);
    this.#inFlight = this.#inFlight.filter((batch) => batch.term >= term);
    if (lost.length > 0) this.#waitAgain(pendingOf(lost));
  }

  /**
   * Finds the batch of this process that a part of a log entry came from, so that its requests need
   * not be decoded again.
   *
   * All members must apply the same. If this process and the one before it used the same sequence
   * number, the batch found could be a different one, so all bytes are compared. An entry that this
   * member proposed alone is the very array that `takeBatch` made, and nothing writes to it
   * afterwards; it needs no comparison.
   *
   * @param data - The whole entry.
   */
  find(position: BatchPosition, data: Uint8Array): ProposalBatch<P> | undefined {
    const { member, firstSequence, batchBegin, batchEnd } = position;
    if (member !== this.#options.memberId) return undefined;
    const batch = this.#inFlight.find((sent) => sent.firstSequence === firstSequence);
    if (batch === undefined || batch.data.length !== batchEnd - batchBegin) return undefined;
    // The same array, and of the same length: the batch is the whole entry.
    if (data === batch.data) return batch;
    const isSame = Buffer.compare(data.subarray(batchBegin, batchEnd), batch.data) === 0;
    return isSame ? batch : undefined;
  }

  /**
   * A batch that {@link ProposalQueue.find} gave was applied.
   *
   * @param outcomes - In the order of the requests, from `begin` on.
   */
  settle(batch: ProposalBatch<P>, outcomes: readonly Outcome[], begin: number): void {
    this.#forget(batch);
    let at = begin;
    for (const request of batch.requests) {
      const outcome = outcomes[at++];
      if (outcome === undefined) throw new Error("Cannot settle batch: an outcome is missing");
      if (request.sequence === notQueued) continue;
      this.#remove(request);
      request.settle(outcome);
    }
  }

  /** Fails requests that took too long, and forgets batches whose requests have all ended. */
  tick(nowMillis: number, hasLeader = true): void {
    const oldest = this.#oldest();
    this.#isStuck = oldest !== undefined && oldest < this.#nextAtTickBefore;
    this.#nextAtTickBefore = this.#nextAtTick;
    this.#nextAtTick = this.#nextSequence;
    const bound = this.#arrivals.forget(nowMillis - this.#options.timing.requestTimeoutMillis);
    if (bound !== undefined) this.#expire(bound, hasLeader ? "timeout" : "no-leader");
    this.#inFlight = this.#inFlight.filter((batch) => batch.requests.some(isPending));
  }

  /**
   * A snapshot replaced the state. It may or may not contain the requests in flight, and proposing
   * them again could apply them twice. So they end with an unknown outcome.
   */
  handleRestored(): void {
    const requests = pendingOf(this.#inFlight.splice(0));
    this.#fail(requests, { reason: "timeout", isUnknown: true });
  }

  close(): void {
    const inFlight = pendingOf(this.#inFlight.splice(0));
    this.#fail(inFlight, { reason: "stopped", isUnknown: true });
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#fail(waiting, { reason: "stopped", isUnknown: false });
  }

  /** Returns about the lowest sequence number in the queue. O(1). */
  #oldest(): number | undefined {
    const waiting = this.#waiting[0]?.sequence;
    const sent = this.#inFlight[0]?.firstSequence;
    return sent === undefined ? waiting : Math.min(sent, waiting ?? sent);
  }

  #takeRequests(): P[] {
    const { batchBytesMax, batchRequestsMax } = this.#options.limits;
    const waiting = this.#waiting;
    let count = 0;
    let size = 0;
    for (const { bytes } of waiting) {
      size += bytes.length;
      if (count >= batchRequestsMax || (count > 0 && size > batchBytesMax)) break;
      count += 1;
    }
    if (count === waiting.length) {
      this.#waiting = [];
      return waiting;
    }
    this.#waiting = waiting.slice(count);
    waiting.length = count;
    return waiting;
  }

  /** O(waiting), however many batches return at a change of leader. */
  #waitAgain(requests: readonly P[]): void {
    this.#waiting = requests.concat(this.#waiting).sort((a, b) => a.sequence - b.sequence);
  }

  #expire(bound: number, reason: "timeout" | "no-leader"): void {
    // Nearly always empty: requests that arrived so long ago have their outcome.
    const old = this.#inFlight.filter((batch) => batch.firstSequence < bound);
    const inFlight = pendingOf(old).filter(({ sequence }) => sequence < bound);
    const next = this.#waiting.findIndex(({ sequence }) => sequence >= bound);
    const waiting = this.#waiting.splice(0, next < 0 ? this.#waiting.length : next);
    this.#fail(inFlight, { reason: "timeout", isUnknown: true });
    this.#fail(waiting, { reason, isUnknown: false });
  }

  #fail(requests: readonly P[], failure: ProposalFailure): void {
    if (requests.length === 0) return;
    this.#options.meter.proposalsFailed.add(requests.length);
    for (const request of requests) {
      this.#remove(request);
      request.fail(failure);
    }
  }

  #forget(batch: ProposalBatch<P>): void {
    const at = this.#inFlight.indexOf(batch);
    if (at === 0) this.#inFlight.shift();
    else if (at > 0) this.#inFlight.splice(at, 1);
  }

  #remove(request: P): void {
    request.sequence = notQueued;
    this.#size -= 1;
    this.#pendingBytes -= request.bytes.length;
  }
}

function isPending({ sequence }: { readonly sequence: number }): boolean {
  return sequence !== notQueued;
}

/** Requests of batches that have no outcome yet, in order of arrival. */
function pendingOf<P extends { readonly sequence: number }>(
  batches: readonly ProposalBatch<P>[],
): P[] {
  const requests: P[] = [];
  for (const batch of batches) {
    for (const request of batch.requests) if (isPending(request)) requests.push(request);
  }
  return requests.sort((a, b) => a.sequence - b.sequence);
}
