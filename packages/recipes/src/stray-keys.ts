/**
 * Deletes the keys that a session's tasks may have left in queues, for as long as the session
 * lives.
 *
 * A write whose outcome is unknown may arrive at any later time, also after its task has given up
 * and has deleted the key. No condition can prevent that. So such a key is never used again, and
 * the session looks for it among the keys of its lease: soon at first, and then once in each half
 * of its TTL.
 */
import { compare, op, toText } from "@quorate/client";
import { backoffMillis, inBackground, sleep } from "@quorate/platform";

import type { Session } from "./session.ts";
import { untilAvailable } from "./signals.ts";

/** Older keys are forgotten. */
const maxKeys = 10_000;
const firstPauseMillis = 100;

/** The stray keys of one session. @internal */
export class StrayKeys {
  readonly #session: Session;
  readonly #keys = new Set<string>();
  /** The sweeps since the last key was added. */
  #calmSweeps = 0;
  /** Ends the pause before the next sweep; undefined until there is a key. */
  #wake: AbortController | undefined;

  constructor(session: Session) {
    this.#session = session;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Adds a key, which no task of the session may use afterwards. */
  add(key: string): void {
    const [oldest = ""] = this.#keys;
    if (this.#keys.add(key).size > maxKeys) this.#keys.delete(oldest);
    this.#calmSweeps = 0;
    if (this.#wake !== undefined) return this.#wake.abort();
    this.#wake = new AbortController();
    this.#session.lost.addEventListener("abort", () => this.#wake?.abort());
    inBackground(this.#session.client.runtime, () => this.#keepSweeping());
  }

  async #keepSweeping(): Promise<void> {
    const { client, lease, lost } = this.#session;
    const bounds = { firstMillis: firstPauseMillis, lastMillis: 500 * lease.ttlSeconds };
    while (!lost.aborted) {
      const { signal } = (this.#wake = new AbortController());
      this.#calmSweeps += 1;
      await untilAvailable(client, () => this.#sweep(), lost).catch(() => undefined);
      // The first pause also bounds the rate of sweeps.
      await sleep(client.runtime.timers, firstPauseMillis, lost);
      await sleep(client.runtime.timers, backoffMillis(this.#calmSweeps, bounds), signal);
    }
  }

  /** @throws The store's error. */
  async #sweep(): Promise<void> {
    const { client, leaseId, lost: signal } = this.#session;
    const remove = (key: string) =>
      client
        .txn()
        .if(compare.lease(key, "==", leaseId))
        .then(op.delete(key))
        .commit({ signal });
    const { keys } = await client.lease.timeToLive(leaseId, { keys: true, signal });
    const present = keys.map((key) => toText(key)).filter((key) => this.#keys.has(key));
    await Promise.all(present.map(remove));
  }
}
