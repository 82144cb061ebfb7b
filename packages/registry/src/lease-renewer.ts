import type { CallOptions, CarriedLeases, Client } from "@quorate/client";
import { type Timer, within } from "@quorate/platform";

/**
 * The probes of a catalog's stream, which renew the leases that {@link LeaseRenewer.take} returns.
 */
export interface Probes {
  /** False if the store has no such stream, as with etcd. */
  readonly hasProbes: boolean;
  /** Requests a probe soon. */
  probe(): void;
  /** Resolves when a probe is confirmed. @throws On a timeout. */
  sync(timeoutMillis: number): Promise<void>;
}

/** Renewals that are requested within this time are sent in one batch. */
const gatherMillis = 25;
/** The longest that a requested renewal is put off. */
const maxSpacingMillis = 2_000;
const batchLeases = 2_000;
/**
 * On etcd, the next batch waits at most this long for the previous response, so batches to a
 * distant store overlap.
 */
const overlapMillis = 1_000;
/**
 * On etcd, the deadline of a batch. After a quarter of it, the client also sends the batch to
 * another member.
 */
const deadlineMillis = 6_000;
/**
 * On etcd, a kept lease is renewed after a quarter of its TTL, and after this time at the latest.
 */
const maxKeptSeconds = 3;

interface Renewal {
  readonly lease: bigint;
  /** The shortest time between two renewals of this lease. */
  spacingMillis: number;
  /** Whether a renewal was requested since the last one was sent. */
  isWanted: boolean;
}

/**
 * Renews leases in batches. A renewal writes nothing to the store's log.
 *
 * A lease is renewed at most once in a tenth of its TTL, or in two seconds. An earlier request is
 * delayed until that time is over, so a lease may expire a little late, but never early.
 *
 * All renewals are carried by the probes of the catalog's stream, so a slow store gets no extra
 * calls. They are separate calls only on a store without that stream.
 */
export class LeaseRenewer implements CarriedLeases {
  readonly #client: Client;
  readonly #probes: Probes;
  readonly #signal: AbortSignal;
  /** The leases that are due for a renewal, or are waiting out their spacing after the last one. */
  readonly #renewals = new Map<bigint, Renewal>();
  readonly #due: Renewal[] = [];
  /**
   * Batches of leases that were just renewed, each with the monotonic time at which its spacing
   * ends.
   */
  readonly #rests = new Set<{ readonly untilMillis: number; readonly renewals: Renewal[] }>();
  /**
   * The leases that are kept alive, each with the monotonic time at which it is due unless probes
   * renew it.
   */
  #kept = new Map<bigint, number>();
  #timer: Timer | undefined;
  #isRenewing = false;

  constructor(client: Client, probes: Probes, signal: AbortSignal) {
    this.#probes = probes;
    this.#client = client;
    this.#signal = signal;
  }

  /** Renews a lease soon, and tries until the store responds. */
  renew(lease: bigint, ttlSeconds: number): void {
    this.#want(lease, Math.min(Math.max(ttlSeconds, 1) * 100, maxSpacingMillis));
  }

  /**
   * Keeps leases alive, and must be called every second. A new lease is renewed at once, because it
   * may come from a previous process and be about to expire.
   */
  keep(leases: readonly bigint[]): void {
    this.#kept = new Map(leases.map((lease) => [lease, this.#kept.get(lease) ?? -Infinity]));
    if (this.#isKeptDue()) this.#schedule(gatherMillis);
  }

  /** The kept leases, and the next batch of the others. O(leases returned). */
  take(): readonly bigint[] {
    const nowMillis = this.#client.runtime.clock.monotonicMillis();
    const batch = this.#due.splice(0, batchLeases);
    const bySpacing = new Map<number, Renewal[]>();
    for (const renewal of batch) {
      renewal.isWanted = false;
      if (bySpacing.get(renewal.spacingMillis)?.push(renewal) === undefined)
        bySpacing.set(renewal.spacingMillis, [renewal]);
    }
    for (const [spacingMillis, renewals] of bySpacing)
      this.#rests.add({ untilMillis: nowMillis + spacingMillis, renewals });
    const kept = this.#signal.aborted ? [] : [...this.#kept.keys()];
    for (const lease of kept) this.#kept.set(lease, nowMillis);
    return [...kept, ...batch.map(({ lease }) => lease)];
  }

  onRenewed(lease: bigint, ttlSeconds: number | undefined): void {
    if (ttlSeconds === undefined && !this.#kept.has(lease))
      this.#want(lease, this.#renewals.get(lease)?.spacingMillis ?? 0);
  }

  /** Sends all requested renewals now, and those of `kept`, for a process that is about to end. */
  async flush(kept: readonly bigint[]): Promise<void> {
    for (const lease of kept) this.#want(lease, 0);
    this.#endRests(Infinity);
    while (this.#due.length > 0)
      await (this.#probes.hasProbes
        ? this.#probes.sync(1_000)
        : this.#call({ deadlineMillis: 1_000 }));
  }

  // Hot: once for every heartbeat. A look-up by a bigint is slow, so there is only one.
  #want(lease: bigint, spacingMillis: number): void {
    let renewal = this.#renewals.get(lease);
    if (renewal === undefined) {
      renewal = { lease, spacingMillis, isWanted: true };
      this.#renewals.set(lease, renewal);
      this.#due.push(renewal);
    }
    renewal.spacingMillis = spacingMillis;
    renewal.isWanted = true;
    this.#schedule(gatherMillis);
  }

  #schedule(delayMillis: number): void {
    if (this.#timer !== undefined || this.#isRenewing || this.#signal.aborted) return;
    this.#timer = this.#client.runtime.timers.setTimer(delayMillis, () => {
      this.#timer = undefined;
      void this.#renewDue();
    });
  }

  async #renewDue(): Promise<void> {
    const { clock, timers } = this.#client.runtime;
    this.#endRests(clock.monotonicMillis());
    const isDue = this.#due.length > 0 || this.#isKeptDue();
    if (isDue && this.#probes.hasProbes) this.#probes.probe();
    else if (isDue) {
      const calling = this.#call({ deadlineMillis, signal: this.#signal }).catch(() => undefined);
      this.#isRenewing = true;
      await within(timers, overlapMillis, calling);
      this.#isRenewing = false;
    }
    if (this.#renewals.size > 0)
      this.#schedule(this.#due.length > batchLeases ? gatherMillis : 4 * gatherMillis);
  }

  #isKeptDue(): boolean {
    // With probes, only new leases are due: the routine probes renew the others anyway.
    const nowMillis = this.#probes.hasProbes
      ? -Infinity
      : this.#client.runtime.clock.monotonicMillis();
    return [...this.#kept.values()].some((dueMillis) => dueMillis <= nowMillis);
  }

  /** O(leases whose spacing has ended), however many others there are. */
  #endRests(nowMillis: number): void {
    for (const rest of this.#rests) {
      if (rest.untilMillis > nowMillis) continue;
      this.#rests.delete(rest);
      for (const renewal of rest.renewals)
        if (renewal.isWanted) this.#due.push(renewal);
        else this.#renewals.delete(renewal.lease);
    }
  }

  /** Renews the next batch on a store without probes. */
  async #call(options: CallOptions): Promise<void> {
    const leases = this.take();
    const sentMillis = this.#client.runtime.clock.monotonicMillis();
    const setDue = (lease: bigint, ttlSeconds = 0): void => {
      const seconds = Math.min(Math.floor(ttlSeconds / 4), maxKeptSeconds);
      // Half a second early, so that it is not missed by a millisecond.
      if (this.#kept.has(lease)) this.#kept.set(lease, sentMillis + 1_000 * seconds - 500);
    };
    try {
      const ttls = await this.#client.lease.keepAliveAll(leases, options);
      for (const lease of leases) setDue(lease, ttls.get(lease));
    } catch (error) {
      for (const lease of leases) this.onRenewed(lease, undefined);
      throw error;
    }
  }
}
