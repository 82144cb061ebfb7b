import type { CallOptions, Client } from "@quorate/client";
import type { CarriedLeases } from "@quorate/client/internal";
import { type Timer, within } from "@quorate/platform";

/** Renewals that are requested within this time are sent in one batch. */
const gatherMillis = 25;
/** The longest that a requested renewal is put off. */
const maxSpacingMillis = 2_000;
const batchLeases = 2_000;
/**
 * The next batch waits at most this long for the previous response, so batches to a distant store
 * overlap.
 */
const overlapMillis = 1_000;
/** The deadline of a batch. After a quarter of it, the client also sends the batch to another member. */
const deadlineMillis = 6_000;
/** A kept lease is renewed after a quarter of its TTL, and after this time at the latest. */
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
 * One lease is renewed at most once in a tenth of its TTL, or in two seconds. A request that comes
 * sooner is carried out when that time is over, so a lease may end a little late, but never early.
 *
 * Kept leases are renewed by the probes of the catalog's stream, so they come due here only if that falls behind, if
 * their TTL is a few seconds, or on etcd.
 */
export class LeaseRenewer implements CarriedLeases {
  readonly #client: Client;
  readonly #signal: AbortSignal;
  /** The leases that are due for a renewal, or are waiting out their spacing after the last one. */
  readonly #renewals = new Map<bigint, Renewal>();
  readonly #due: Renewal[] = [];
  /** Batches of leases that were just renewed, each with the monotonic time at which its spacing ends. */
  readonly #rests = new Set<{ readonly untilMillis: number; readonly renewals: Renewal[] }>();
  /** The leases that are kept alive, each with the monotonic time at which it is due. */
  #kept = new Map<bigint, number>();
  #timer: Timer | undefined;
  #isRenewing = false;

  constructor(client: Client, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  /** Renews a lease soon, and tries until the store responds. */
  renew(lease: bigint, ttlSeconds: number): void {
    this.#want(lease, Math.min(Math.max(ttlSeconds, 1) * 100, maxSpacingMillis));
  }

  /**
   * Keeps leases alive, and must be called every second. When one is due, all are renewed, by one call to the store.
   * A new lease is due at once: it may be a predecessor's, and about to end.
   */
  keep(leases: readonly bigint[]): void {
    const nowMillis = this.#client.runtime.clock.monotonicMillis();
    this.#kept = new Map(leases.map((lease) => [lease, this.#kept.get(lease) ?? nowMillis]));
    if ([...this.#kept.values()].some((dueMillis) => dueMillis <= nowMillis))
      for (const lease of leases) this.#want(lease, 0);
  }

  leases(): readonly bigint[] {
    return this.#signal.aborted ? [] : [...this.#kept.keys()];
  }

  onRenewed(lease: bigint, sentMillis: number, ttlSeconds: number): void {
    const dueMillis = this.#kept.get(lease);
    // Half of the TTL outlasts an election, during which the calls of a whole fleet would only add load.
    const untilMillis = sentMillis + 1_000 * Math.floor(ttlSeconds / 2) - 500;
    if (dueMillis !== undefined) this.#kept.set(lease, Math.max(dueMillis, untilMillis));
  }

  /** Sends all requested renewals now, and those of `kept`, for a process that is about to end. */
  async flush(kept: readonly bigint[]): Promise<void> {
    for (const lease of kept) this.#want(lease, 0);
    const wanted = [...this.#renewals.values()].filter(({ isWanted }) => isWanted);
    await this.#send(wanted, { deadlineMillis: 1_000 });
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

  /**
   * Sends the next batch. O(leases that are due or whose spacing has ended), however many others there
   * are.
   */
  async #renewDue(): Promise<void> {
    const nowMillis = this.#client.runtime.clock.monotonicMillis();
    for (const rest of this.#rests) {
      if (rest.untilMillis > nowMillis) continue;
      this.#rests.delete(rest);
      for (const renewal of rest.renewals)
        if (renewal.isWanted) this.#due.push(renewal);
        else this.#renewals.delete(renewal.lease);
    }
    const batch = this.#due.splice(0, batchLeases);
    const bySpacing = new Map<number, Renewal[]>();
    for (const renewal of batch) {
      renewal.isWanted = false;
      if (bySpacing.get(renewal.spacingMillis)?.push(renewal) === undefined)
        bySpacing.set(renewal.spacingMillis, [renewal]);
    }
    for (const [spacingMillis, renewals] of bySpacing)
      this.#rests.add({ untilMillis: nowMillis + spacingMillis, renewals });
    const sending = this.#send(batch, { deadlineMillis, signal: this.#signal }).catch(() => {
      for (const { lease, spacingMillis } of batch) this.#want(lease, spacingMillis);
    });
    this.#isRenewing = true;
    await within(this.#client.runtime.timers, overlapMillis, sending);
    this.#isRenewing = false;
    if (this.#renewals.size > 0)
      this.#schedule(batch.length === batchLeases ? 0 : 4 * gatherMillis);
  }

  async #send(renewals: readonly Renewal[], options: CallOptions): Promise<void> {
    const leases = renewals.map(({ lease }) => lease);
    if (leases.length === 0) return;
    const sentMillis = this.#client.runtime.clock.monotonicMillis();
    const ttls = await this.#client.lease.keepAliveAll(leases, options);
    for (const lease of this.#kept.keys()) {
      const seconds = Math.min(Math.floor((ttls.get(lease) ?? 0) / 4), maxKeptSeconds);
      // Half a second early, so that it is not missed by a millisecond.
      if (seconds > 0) this.#kept.set(lease, sentMillis + 1_000 * seconds - 500);
    }
  }
}
