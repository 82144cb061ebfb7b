/**
 * The leader's half of leasing: when leases expire, and renewals. The other half, which leases
 * exist, is replicated (`state-machine`).
 *
 * A renewal gets its response only after a quorum has confirmed, since the renewal arrived, that
 * this member still leads; it shares the round of linearizable reads. Say A leads and is cut off,
 * and B is elected. A client still reaches A and renews its lease there. Without the round A would
 * respond "renewed" while B lets the lease expire and deletes its keys. With it A gets no
 * confirmation, and the client's renewal goes on to B. For the same reason A cannot expire a lease
 * that B keeps: its proposal carries the term and is void in any other.
 *
 * The expiry of a lease is postponed while the leader, or the member that the holder uses, is
 * saturated (`saturation.ts`), because the renewal may be in their queues. A late expiry never
 * gives a lock to two holders.
 */
import type { Clock, Timer, Timers } from "@quorate/platform";
import type { MemberId, SoftState } from "@quorate/raft";
import { highOfId, idOfHalves, type LeaseRecord, lowOfId } from "@quorate/state-machine";
import type { MemberMeter } from "../member-meter.ts";
import type { MemberPart } from "../member-part.ts";
import type { MemberTiming } from "../member-timing.ts";
import type { LeaseCheckpoints } from "./lease-checkpoints.ts";
import type { IdHalves } from "./lease-frames.ts";
import { type LeaseRenewal, RenewalBatch } from "./lease-renewal.ts";
import { LeaseSchedule, type ScheduledLease } from "./lease-schedule.ts";
import type { Saturation } from "./saturation.ts";

/** What the lessor works with. */
export interface LessorDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly timing: Pick<
    MemberTiming,
    "electionTicks" | "tickMillis" | "requestTimeoutMillis" | "leaseScanMillis"
  >;
  readonly meter: Pick<MemberMeter, "leasesExpired" | "leasesRenewed">;
  readonly memberId: MemberId;
  readonly saturation: Pick<Saturation, "look" | "graceEndMillis">;
  /** The replicated half. */
  readonly state: {
    readonly leases: {
      readonly size: number;
      get(id: bigint): LeaseRecord | undefined;
      records(): Iterable<LeaseRecord>;
    };
  };
}

/** How often due leases are looked for, unless the timing says otherwise. */
const defaultScanMillis = 100;
/** Most leases that one log entry expires, so that a mass expiry does not stall other requests. */
const expiriesPerScan = 1_000;
/** Pause between such entries while more leases are due: 10^5 expire in about 2 s. */
const massExpiryMillis = 10;
/** Most leases checked in one turn: about 10 ms on a slow machine. */
const looksPerScan = 20_000;
/**
 * Most leases scheduled in one turn after an election: a million at once would delay heartbeats.
 */
const promotionsPerTurn = 10_000;

/** Proposes to expire leases, and says whether that was applied. */
type ProposeExpiry = (
  ids: readonly bigint[],
  term: number,
  onEnd: (isApplied: boolean) => void,
) => void;

/** Decides, on the leader, when leases expire. */
export class Lessor implements MemberPart {
  /** Added to every lease at a change of leader. */
  readonly #promotionExtensionMillis: number;
  readonly #dependencies: LessorDependencies;
  readonly #proposeExpiry: ProposeExpiry;
  readonly #schedule: LeaseSchedule;
  readonly #checkpoints: LeaseCheckpoints | undefined;
  /** Renewals of leases that are being expired, by lease id; each batch holds one renewal. */
  readonly #waitingForRevoke = new Map<bigint, RenewalBatch[]>();
  #term: number | undefined;
  #scanTimer: Timer | undefined;
  #promotion: Iterator<LeaseRecord> | undefined;

  /** @param proposeExpiry - Proposes to expire leases; the proposal must be void in other terms. */
  constructor(
    dependencies: LessorDependencies,
    proposeExpiry: ProposeExpiry,
    checkpoints?: LeaseCheckpoints,
  ) {
    const { timing } = dependencies;
    this.#promotionExtensionMillis = timing.electionTicks * timing.tickMillis;
    this.#dependencies = dependencies;
    this.#proposeExpiry = proposeExpiry;
    this.#checkpoints = checkpoints;
    // An expiry that is not applied within the time of a request is proposed again.
    this.#schedule = new LeaseSchedule(timing.requestTimeoutMillis);
  }

  /** Whether this member decides when leases expire. */
  get isPrimary(): boolean {
    return this.#term !== undefined;
  }

  /** The term in which it does; undefined when it does not. */
  get term(): number | undefined {
    return this.#term;
  }

  /** This member leads and has applied everything that earlier leaders committed. */
  promote(term: number): void {
    this.demote();
    this.#term = term;
    this.#checkpoints?.begin(this.#now());
    this.#promotion = this.#dependencies.state.leases.records()[Symbol.iterator]();
    this.#continuePromotion();
    this.#scan();
  }

  handleLeader({ role }: SoftState): void {
    if (role !== "leader") this.demote();
  }

  close(): void {
    this.demote();
  }

  /** This member no longer leads. */
  demote(): void {
    if (this.#term === undefined) return;
    this.#term = undefined;
    this.#promotion = undefined;
    this.#scanTimer?.cancel();
    this.#schedule.clear();
    const undecided = [...this.#waitingForRevoke.values()];
    this.#waitingForRevoke.clear();
    for (const waiting of undecided) for (const batch of waiting) batch.router.retry(batch);
  }

  /** A grant was applied. */
  handleGrant(id: bigint): void {
    if (this.#term === undefined) return;
    const record = this.#dependencies.state.leases.get(id);
    // One entry may grant a lease and revoke it.
    if (record === undefined) return;
    const lease = this.#schedule.add(record, this.#now(), 0);
    this.#checkpoints?.handleGrant(lease);
  }

  /** Leases were revoked or have expired: answers the renewals that waited for that. */
  handleRevocations(): void {
    for (const [id, waiting] of this.#waitingForRevoke) {
      if (this.#find(highOfId(id), lowOfId(id))?.isExpiring === true) continue;
      this.#waitingForRevoke.delete(id);
      // If one entry revoked the lease and granted it again, this renews the new one.
      const ttlSeconds = this.#renew(highOfId(id), lowOfId(id), this.#now(), undefined);
      for (const batch of waiting) {
        if (ttlSeconds === undefined) batch.router.retry(batch);
        else for (const each of batch.renewals) each.finish(ttlSeconds);
      }
    }
  }

  /**
   * Extends leases as soon as their renewals arrive. A slow quorum may take longer than their TTL
   * to confirm them, and only the response has to wait for that.
   *
   * @param via - The member that has forwarded them.
   */
  extend(ids: readonly IdHalves[], via: MemberId = this.#dependencies.memberId): void {
    if (this.#term === undefined) return;
    const now = this.#now();
    for (const { idHigh, idLow } of ids) {
      const lease = this.#schedule.find(idHigh, idLow);
      if (lease !== undefined) this.#schedule.renew(lease, now, via);
    }
  }

  /**
   * Renews leases after a quorum has confirmed that this member leads. Each renewal ends with the
   * TTL in seconds, or 0 if there is no such lease. For a lease that is being expired, it ends when
   * the expiry is applied; for one with a checkpoint, it is tried again.
   */
  renew(batch: RenewalBatch): void {
    const now = this.#now();
    const { memberId } = this.#dependencies;
    let renewed = 0;
    for (const renewal of batch.renewals) {
      const ttlSeconds = this.#renew(renewal.idHigh, renewal.idLow, now, memberId);
      if (ttlSeconds === undefined) {
        this.#putOff(renewal, batch);
        continue;
      }
      if (ttlSeconds !== 0) renewed += 1;
      renewal.finish(ttlSeconds);
    }
    this.#dependencies.meter.leasesRenewed.add(renewed);
  }

  /**
   * Renews a lease by the halves of its id, after a quorum has confirmed that this member leads.
   *
   * @param via - The member that forwarded the renewal.
   * @returns TTL in seconds, or 0 if there is no such lease; undefined for one that is being
   *   expired or has a checkpoint, as its renewal gets no response until an entry is applied.
   */
  tryRenew(idHigh: number, idLow: number, via?: MemberId): number | undefined {
    const ttlSeconds = this.#renew(idHigh, idLow, this.#now(), via);
    if (ttlSeconds !== undefined && ttlSeconds !== 0) this.#dependencies.meter.leasesRenewed.add();
    return ttlSeconds;
  }

  /** Whole seconds left, rounded down; 0 after the deadline, -1 if there is no such lease. */
  remainingSeconds(id: bigint): number {
    const lease = this.#find(highOfId(id), lowOfId(id));
    if (lease === undefined) return -1;
    return Math.max(0, Math.floor((lease.deadline - this.#now()) / 1000));
  }

  /** Monotonic milliseconds at which a lease expires; undefined if it is not scheduled yet. */
  deadlineMillis(id: bigint): number | undefined {
    return this.#schedule.find(highOfId(id), lowOfId(id))?.deadline;
  }

  /**
   * Up to so many leases, mostly those that expire soonest. Their deadlines stay readable after a
   * demotion.
   */
  soonest(count: number): readonly ScheduledLease[] {
    return this.#schedule.soonest(count);
  }

  /**
   * A lease's deadline with the wait for this member's own delay, which its successor does not
   * know.
   */
  endMillis({ deadline, record }: ScheduledLease): number {
    const { saturation, memberId } = this.#dependencies;
    return Math.max(deadline, saturation.graceEndMillis({ deadline, record, via: memberId }));
  }

  /**
   * Takes over the time that a lease had left, and its member, from the previous leader, unless it
   * was renewed since.
   */
  inherit({ idHigh, idLow }: IdHalves, leftMillis: number, via: MemberId | undefined): void {
    const lease = this.#find(idHigh, idLow);
    if (lease?.isInherited !== true || lease.isExpiring) return;
    const deadline = this.#now() + Math.max(leftMillis, 0) + this.#promotionExtensionMillis;
    lease.deadline = Math.min(lease.deadline, deadline);
    lease.via = via;
    this.#schedule.retryAt([lease.record.id], lease.deadline);
  }

  // Hot: test/bench, row leases-100000.
  #renew(
    idHigh: number,
    idLow: number,
    nowMillis: number,
    via: MemberId | undefined,
  ): number | undefined {
    const lease = this.#find(idHigh, idLow);
    if (lease === undefined) return 0;
    const ttlSeconds = this.#schedule.renew(lease, nowMillis, via);
    if (lease.checkpoint === "none" || ttlSeconds === undefined) return ttlSeconds;
    this.#checkpoints?.clear(lease);
    return undefined;
  }

  /** Finds a lease, and schedules it if the promotion has not reached it yet. */
  #find(idHigh: number, idLow: number): ScheduledLease | undefined {
    const lease = this.#schedule.find(idHigh, idLow);
    if (lease !== undefined) return lease;
    const record = this.#dependencies.state.leases.get(idOfHalves(idHigh, idLow));
    if (record === undefined) return undefined;
    this.#scheduleFull(record);
    return this.#schedule.find(idHigh, idLow);
  }

  #putOff(renewal: LeaseRenewal, { router, endMillis }: RenewalBatch): void {
    const alone = new RenewalBatch(router, endMillis);
    alone.renewals.push(renewal);
    if (this.#find(renewal.idHigh, renewal.idLow)?.isExpiring !== true) {
      router.retry(alone);
      return;
    }
    const id = idOfHalves(renewal.idHigh, renewal.idLow);
    const waiting = this.#waitingForRevoke.get(id);
    if (waiting === undefined) this.#waitingForRevoke.set(id, [alone]);
    else waiting.push(alone);
  }

  #ensureScheduled(record: LeaseRecord): void {
    const { id } = record;
    if (this.#schedule.find(highOfId(id), lowOfId(id)) === undefined) this.#scheduleFull(record);
  }

  #scheduleFull(record: LeaseRecord): void {
    const { ttlSeconds, remainingTtlSeconds } = record;
    const remaining = remainingTtlSeconds > 0 ? remainingTtlSeconds : ttlSeconds;
    const shortened = (remaining - ttlSeconds) * 1000;
    const extensionMillis = shortened + this.#promotionExtensionMillis;
    this.#schedule.add(record, this.#now(), extensionMillis).isInherited = true;
  }

  #continuePromotion(): void {
    const iterator = this.#promotion;
    if (iterator === undefined) return;
    for (let count = 0; count < promotionsPerTurn; count += 1) {
      const next = iterator.next();
      if (next.done === true) {
        this.#promotion = undefined;
        return;
      }
      this.#ensureScheduled(next.value);
    }
    this.#dependencies.timers.setImmediate(() => {
      if (this.#promotion === iterator) this.#continuePromotion();
    });
  }

  #scan(): void {
    const term = this.#term;
    if (term === undefined) return;
    const now = this.#now();
    const { saturation, timing } = this.#dependencies;
    const scanMillis = timing.leaseScanMillis ?? defaultScanMillis;
    saturation.look(now);
    this.#schedule.sweep(looksPerScan);
    const due = this.#schedule.takeDue(now, expiriesPerScan, looksPerScan, (lease) =>
      saturation.graceEndMillis(lease),
    );
    if (due.length > 0) {
      this.#proposeExpiry(due, term, (isApplied) => {
        if (isApplied) this.#dependencies.meter.leasesExpired.add(due.length);
        // Perhaps too many requests wait. After an outage of the disk that is soon over.
        else this.#schedule.retryAt(due, this.#now() + scanMillis);
      });
    }
    this.#checkpoints?.continue(now, (id) => this.#find(highOfId(id), lowOfId(id)));
    const { timers } = this.#dependencies;
    const hasMore = (this.#schedule.nextCheckAt ?? Infinity) <= now;
    const again = (): void => this.#scan();
    if (!hasMore) this.#scanTimer = timers.setTimer(scanMillis, again);
    else if (due.length < expiriesPerScan) this.#scanTimer = timers.setImmediate(again);
    else this.#scanTimer = timers.setTimer(massExpiryMillis, again);
  }

  #now(): number {
    return this.#dependencies.clock.monotonicMillis();
  }
}
