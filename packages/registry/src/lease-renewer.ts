import type { Client } from "@quorate/client";
import type { Timer } from "@quorate/platform";

/** Renewals that are asked for within this time travel together. */
const gatherMillis = 25;
/** The longest that a lease may go without the renewal that was asked for. */
const maxSpacingMillis = 2_000;
const batchLeases = 2_000;

/**
 * Renews leases in batches. A renewal writes nothing to the store's log.
 *
 * One lease is renewed at most once in a tenth of its TTL, or in two seconds. A request that comes
 * sooner is carried out when that time is over, so a lease may end a little late, but never early.
 */
export class LeaseRenewer {
  readonly #client: Client;
  readonly #signal: AbortSignal;
  /** Until when each lease was renewed lately enough; monotonic. */
  readonly #restMillis = new Map<bigint, number>();
  /** Leases to renew, with the time between two renewals. */
  readonly #wanted = new Map<bigint, number>();
  #timer: Timer | undefined;
  #isRenewing = false;

  constructor(client: Client, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  /** Renews a lease soon, and tries until the store responds. */
  // Hot: once for every heartbeat.
  renew(lease: bigint, ttlSeconds: number): void {
    this.#wanted.set(lease, Math.min(ttlSeconds * 100, maxSpacingMillis));
    this.#schedule(gatherMillis);
  }

  /** Carries out all requests now, as before the process ends. */
  async flush(): Promise<void> {
    if (this.#wanted.size === 0) return;
    await this.#client.lease.keepAliveAll([...this.#wanted.keys()], { deadlineMillis: 1_000 });
  }

  #schedule(delayMillis: number): void {
    if (this.#timer !== undefined || this.#isRenewing || this.#signal.aborted) return;
    this.#timer = this.#client.runtime.timers.setTimer(delayMillis, () => {
      this.#timer = undefined;
      void this.#renewDue();
    });
  }

  async #renewDue(): Promise<void> {
    const nowMillis = this.#client.runtime.clock.monotonicMillis();
    for (const [lease, millis] of this.#restMillis)
      if (millis <= nowMillis) this.#restMillis.delete(lease);
    const due: [bigint, number][] = [];
    for (const entry of this.#wanted)
      if (!this.#restMillis.has(entry[0]) && due.length < batchLeases) due.push(entry);
    this.#isRenewing = true;
    for (const [lease] of due) this.#wanted.delete(lease);
    try {
      const options = { deadlineMillis: 2_000, signal: this.#signal };
      if (due.length > 0)
        await this.#client.lease.keepAliveAll(
          due.map(([lease]) => lease),
          options,
        );
      for (const [lease, spacingMillis] of due)
        this.#restMillis.set(lease, nowMillis + spacingMillis);
    } catch {
      for (const [lease, spacingMillis] of due) this.#wanted.set(lease, spacingMillis);
    }
    this.#isRenewing = false;
    if (this.#wanted.size > 0) this.#schedule(due.length === batchLeases ? 0 : 4 * gatherMillis);
  }
}
