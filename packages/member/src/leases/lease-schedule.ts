import type { MemberId } from "@quorate/raft";
import { highOfId, IdTable, type LeaseRecord, lowOfId } from "@quorate/state-machine";

/**
 * When leases expire. Only the leader keeps this schedule, on its monotonic clock: a wall clock
 * that is set back or forward must neither extend leases nor expire them.
 *
 * A binary heap orders leases by the time of their next *check*, which is never later than their
 * expiry. A renewal only moves the deadline: O(1), no allocation, no heap work, however many
 * leases there are. A check that finds the deadline moved puts the lease back into the heap.
 *
 * ```
 * heap:  check at 10 s → lease A (deadline 10 s)      renew A at 8 s, TTL 10 s:
 *        check at 12 s → lease B                        A.deadline = 18 s, heap unchanged
 *                                                     at 10 s: A popped, pushed back at 18 s
 * ```
 */
export class LeaseSchedule {
  readonly #leases = new IdTable<ScheduledLease>();
  readonly #heap: ScheduledLease[] = [];
  readonly #retryMillis: number;
  /** Where in the table the next sweep begins. */
  #sweepPlace = 0;

  /** @param retryMillis - An expiry that is not applied within this time is returned again. */
  constructor(retryMillis: number) {
    this.#retryMillis = retryMillis;
  }

  /** Number of scheduled leases. */
  get size(): number {
    return this.#leases.size;
  }

  /** When the next lease must be checked; undefined if there is none. */
  get nextCheckAt(): number | undefined {
    return this.#heap[0]?.checkAt;
  }

  /** Up to so many leases, mostly those that are checked soonest. */
  soonest(count: number): readonly ScheduledLease[] {
    return this.#heap.slice(0, count);
  }

  /** Forgets everything: this member no longer leads. */
  clear(): void {
    this.#leases.clear();
    this.#heap.length = 0;
    this.#sweepPlace = 0;
  }

  /**
   * Schedules a lease with its full TTL.
   *
   * @param extensionMillis - Added once after a change of leader: the old leader may have renewed
   *   the lease up to the moment it lost its quorum, and a lease must never expire early.
   */
  add(record: LeaseRecord, nowMillis: number, extensionMillis: number): ScheduledLease {
    const { id } = record;
    this.remove(id);
    const deadline = nowMillis + record.ttlSeconds * 1000 + extensionMillis;
    const lease = new ScheduledLease(record, deadline);
    this.#leases.set(highOfId(id), lowOfId(id), lease);
    this.#push(lease);
    return lease;
  }

  /** Removes a lease that was revoked. O(log n). */
  remove(id: bigint): void {
    const high = highOfId(id);
    const low = lowOfId(id);
    const lease = this.#leases.get(high, low);
    if (lease === undefined) return;
    this.#leases.delete(high, low);
    const last = this.#heap.pop();
    if (last === undefined || last === lease) return;
    last.position = lease.position;
    this.#rise(last);
    this.#sink(last);
  }

  /**
   * Removes revoked leases, a few at each call. So revoking need not touch the schedule, and a
   * lease of many years that was revoked early does not stay here for years.
   *
   * @param looks - Most places checked by one call. A lease that is missed because another one was
   *   removed meanwhile is found by the next pass.
   */
  sweep(looks: number): void {
    for (let count = 0; count < looks; count += 1) {
      if (this.#sweepPlace >= this.#leases.places) {
        this.#sweepPlace = 0;
        return;
      }
      const lease = this.#leases.at(this.#sweepPlace);
      // Another lease may have moved to the place of the removed one: check it again.
      if (lease?.record.isRevoked === true) this.remove(lease.record.id);
      else this.#sweepPlace += 1;
    }
  }

  /** A scheduled lease that exists, by the halves of its id. */
  find(idHigh: number, idLow: number): ScheduledLease | undefined {
    const lease = this.#leases.get(idHigh, idLow);
    return lease === undefined || lease.record.isRevoked ? undefined : lease;
  }

  /**
   * Renews a lease. A lease whose expiry was proposed cannot be renewed: its keys may be deleted by
   * the time the client gets the response.
   *
   * @param via - The member that the holder is connected to.
   * @returns The TTL in seconds; undefined for a lease that is being expired.
   */
  renew(lease: ScheduledLease, nowMillis: number, via?: MemberId): number | undefined {
    if (lease.isExpiring) return undefined;
    lease.via = via;
    lease.isInherited = false;
    lease.deadline = nowMillis + lease.ttlMillis;
    return lease.record.ttlSeconds;
  }

  /**
   * Returns leases whose deadline has passed and marks them as expiring. A lease that still exists
   * after the retry time is returned again.
   *
   * @param limit - Most leases returned by one call, so that one turn stays short.
   * @param looks - Most leases checked by one call: a million renewed leases may all have their
   *   check at the same moment. `nextCheckAt` says whether some are left.
   * @param waitsUntil - The time until which a lease's expiry is postponed although its deadline
   *   has passed.
   */
  takeDue(
    nowMillis: number,
    limit: number,
    looks: number = Infinity,
    waitsUntil: (lease: ScheduledLease) => number = () => -Infinity,
  ): bigint[] {
    const due: bigint[] = [];
    for (let count = 0; due.length < limit && count < looks; count += 1) {
      const lease = this.#heap[0];
      if (lease === undefined || lease.checkAt > nowMillis) break;
      if (lease.record.isRevoked) {
        this.remove(lease.record.id);
        continue;
      }
      const endMillis = lease.deadline > nowMillis ? lease.deadline : waitsUntil(lease);
      if (endMillis > nowMillis && !lease.isExpiring) {
        lease.checkAt = endMillis;
      } else {
        due.push(lease.record.id);
        lease.isExpiring = true;
        lease.checkAt = nowMillis + this.#retryMillis;
      }
      this.#sink(lease);
    }
    return due;
  }

  /** Leases whose expiry was not applied are due again at `millis`, not after the retry time. */
  retryAt(ids: readonly bigint[], millis: number): void {
    for (const id of ids) {
      const lease = this.find(highOfId(id), lowOfId(id));
      if (lease === undefined || lease.checkAt <= millis) continue;
      lease.checkAt = millis;
      this.#rise(lease);
    }
  }

  #push(lease: ScheduledLease): void {
    lease.position = this.#heap.length;
    this.#heap.push(lease);
    this.#rise(lease);
  }

  /** Moves a lease towards the top until its parent is not checked later. */
  #rise(lease: ScheduledLease): void {
    const heap = this.#heap;
    let { position } = lease;
    while (position > 0) {
      const parent = heap[(position - 1) >> 1];
      if (parent === undefined || parent.checkAt <= lease.checkAt) break;
      const above = parent.position;
      heap[position] = parent;
      parent.position = position;
      position = above;
    }
    heap[position] = lease;
    lease.position = position;
  }

  /** Moves a lease towards the leaves until no child is checked earlier. */
  #sink(lease: ScheduledLease): void {
    const heap = this.#heap;
    let { position } = lease;
    for (;;) {
      const left = 2 * position + 1;
      let below = heap[left];
      if (below === undefined) break;
      const right = heap[left + 1];
      if (right !== undefined && right.checkAt < below.checkAt) below = right;
      if (below.checkAt >= lease.checkAt) break;
      const next = below.position;
      heap[position] = below;
      below.position = position;
      position = next;
    }
    heap[position] = lease;
    lease.position = position;
  }
}

/** A scheduled lease. Only the schedule writes to it. */
// Hot: each renewal writes to one. A class, because V8 makes slow objects of literals with spreads.
export class ScheduledLease {
  readonly record: LeaseRecord;
  readonly ttlMillis: number;
  /** When it expires, in monotonic milliseconds. */
  deadline: number;
  /** When it is checked next; the key of the heap. */
  checkAt: number;
  /** Whether the lease's expiry was proposed, so that it can no longer be renewed. */
  isExpiring = false;
  /**
   * The member through which the lease was last renewed; undefined until its first renewal under
   * this leader.
   */
  via: MemberId | undefined = undefined;
  /** Whether its deadline is only a new leader's guess. */
  isInherited = false;
  /** Whether the log has, or may get, a checkpoint of it; see `lease-checkpoints.ts`. */
  checkpoint: "none" | "made" | "clearing";
  /** The lease's index in the heap. */
  position = 0;

  constructor(record: LeaseRecord, deadline: number) {
    this.record = record;
    this.ttlMillis = record.ttlSeconds * 1000;
    this.deadline = deadline;
    this.checkAt = deadline;
    this.checkpoint = record.remainingTtlSeconds > 0 ? "made" : "none";
  }
}
