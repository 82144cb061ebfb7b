import { inBackground, messageOf, sleep } from "@quorate/platform";

import { EtcdError } from "../errors.ts";
import type { CallOptions } from "../options.ts";
import type { Transport } from "../calls/transport.ts";

const pauseMillis = 100;

/**
 * Revokes leases as soon as the store is available. After an outage the store resets every lease to
 * its full TTL, so the keys of an abandoned lease would block locks and elections for that long.
 * @internal
 */
export class LeaseRevoker {
  readonly #transport: Transport;
  readonly #revoke: (id: bigint, options: CallOptions) => Promise<void>;
  readonly #pending = new Map<bigint, AbortController>();

  constructor(transport: Transport, revoke: (id: bigint, options: CallOptions) => Promise<void>) {
    this.#transport = transport;
    this.#revoke = revoke;
  }

  /**
   * Revokes after the delay, and retries until the call succeeds or is refused, or the client is
   * closed.
   */
  add(id: bigint, delayMillis: number): void {
    if (this.#pending.has(id)) return;
    const own = new AbortController();
    this.#pending.set(id, own);
    inBackground(this.#transport.runtime, async () => {
      const over = AbortSignal.any([own.signal, this.#transport.closedSignal]);
      await this.#insist(id, delayMillis, over);
      if (this.#pending.get(id) === own) this.#pending.delete(id);
    });
  }

  /** Stops retrying, because the lease is gone or is wanted again. */
  remove(id: bigint): void {
    this.#pending.get(id)?.abort();
    this.#pending.delete(id);
  }

  async #insist(id: bigint, delayMillis: number, signal: AbortSignal): Promise<void> {
    const { runtime, options, responseTimes } = this.#transport;
    for (let wait = delayMillis; await sleep(runtime.timers, wait, signal); wait = pauseMillis) {
      try {
        // The call is safe to retry, so do not let a silent member use up a whole deadline.
        const deadlineMillis = responseTimes.patienceMillis(options.readAttemptMillis);
        return await this.#revoke(id, { signal, deadlineMillis });
      } catch (error) {
        if (signal.aborted || (error instanceof EtcdError && error.isTransient)) continue;
        const fields = { lease: id, error: messageOf(error) };
        return runtime.logger?.warn("Cannot revoke a lease; it will expire", fields);
      }
    }
  }
}
