import { setMaxListeners } from "node:events";

import { type Timer, onAbort, within } from "@quorate/platform";

import { LeaseLostError, type LeaseLossReason } from "../errors.ts";
import type { KeptLease, LeaseKeeper } from "./lease-keeper.ts";
import type { LeaseRevoker } from "./lease-revoker.ts";
import { checkOptions } from "../option-names.ts";
import { callOptionNames, type CallOptions } from "../options.ts";
import type { Runtime } from "../runtime.ts";

/**
 * A lease that is renewed in the background.
 *
 * Both sides count the TTL, but from different moments. The server starts when it receives a
 * renewal. We start when we *sent* it, which is earlier, so our deadline always comes first:
 *
 *   0.0 s   we send a renewal, TTL 10 s
 *   0.2 s   the server receives it         it may end the lease at 10.2 s
 *   9.5 s   no later renewal confirmed     `lost` fires here, 5 % before our deadline
 *   10.0 s  our deadline
 *
 * So a program that stops its work on `lost` stops in time. A process that was suspended learns of
 * the loss late. Check {@link Lease.isAlive} right before an action that depends on the lease, and
 * have the resource check a fencing token where that is not enough.
 */
export interface Lease extends AsyncDisposable {
  readonly id: bigint;
  /** TTL that the server last granted. */
  readonly ttlSeconds: number;
  /** Aborts once, with a {@link LeaseLostError}, when the lease has expired or soon may. */
  readonly lost: AbortSignal;
  /**
   * Whether the lease certainly exists. Checks the clock, so it is right even after a suspension.
   */
  isAlive(): boolean;
  /** Milliseconds until `lost` fires if no renewal is confirmed before; 0 when lost. */
  remainingMillis(): number;
  /**
   * Renews the lease now, in addition to the background renewals.
   *
   * @throws {@link LeaseLostError} if it is lost.
   */
  keepAliveOnce(options?: CallOptions): Promise<void>;
  /** Stops renewing and lets the lease expire; `lost` fires. Idempotent. */
  release(): void;
  /**
   * Revokes the lease and deletes its keys; `lost` fires. Idempotent.
   *
   * @throws The store's error. The client then retries in the background until it is closed.
   */
  revoke(options?: CallOptions): Promise<void>;
  /**
   * Makes the client revoke the lease in the background if no renewal is confirmed in time.
   * @internal
   */
  revokeWhenLost?(): void;
}

/** A confirmed grant or renewal. @internal */
export interface Renewal {
  /** When its request was sent, on the monotonic clock. */
  readonly sentMillis: number;
  readonly ttlSeconds: number;
}

/** The grant a holder starts from. @internal */
export interface LeaseHolderOptions extends Renewal {
  readonly id: bigint;
  readonly marginMillis: number | undefined;
}

/** What a holder needs from its client. @internal */
export interface LeaseHolderDependencies {
  readonly runtime: Runtime;
  readonly keeper: Pick<LeaseKeeper, "add" | "remove">;
  readonly revoker: Pick<LeaseRevoker, "add" | "remove">;
  readonly closedSignal: AbortSignal;
  readonly revoke: (id: bigint, options: CallOptions) => Promise<void>;
  readonly keepAliveOnce: (id: bigint, options: CallOptions) => Promise<Renewal>;
}

/** Clocks run at different speeds, so `lost` fires early by this share of the TTL. */
const driftShare = 0.05;
const minMarginMillis = 250;

/** The {@link Lease} of a client. @internal */
export class LeaseHolder implements Lease, KeptLease {
  readonly id: bigint;
  readonly #dependencies: LeaseHolderDependencies;
  readonly #marginMillis: number | undefined;
  readonly #lost = new AbortController();
  readonly #ignoreClosing: () => void;
  #ttlSeconds: number;
  #sentMillis: number;
  #lostAtMillis: number;
  #timer: Timer | undefined;
  /**
   * Set while the lease is not handed out yet, because its grant was so slow that the time left may
   * not suffice for a renewal. Nobody relies on it then, so its deadline does not end it.
   */
  #trial: PromiseWithResolvers<void> | undefined;
  #isRevoked = false;
  #revokesWhenLost = false;
  #lossReason: LeaseLossReason = "expired";

  constructor(options: LeaseHolderOptions, dependencies: LeaseHolderDependencies) {
    this.id = options.id;
    this.#dependencies = dependencies;
    this.#marginMillis = options.marginMillis;
    this.#ttlSeconds = options.ttlSeconds;
    this.#sentMillis = options.sentMillis;
    this.#lostAtMillis = this.#lostAt(options.sentMillis, options.ttlSeconds);
    const nowMillis = dependencies.runtime.clock.monotonicMillis();
    const tookMillis = nowMillis - options.sentMillis;
    if (this.#lostAtMillis - nowMillis < 2 * tookMillis) this.#trial = Promise.withResolvers();
    setMaxListeners(0, this.#lost.signal);
    this.#ignoreClosing = onAbort(dependencies.closedSignal, () => this.#lose("client-closed"));
    if (dependencies.closedSignal.aborted) {
      this.#lose("client-closed");
      return;
    }
    dependencies.keeper.add(this, options.sentMillis);
    this.#arm();
  }

  get ttlSeconds(): number {
    return this.#ttlSeconds;
  }

  /** @internal */
  get lostAtMillis(): number {
    return this.#lostAtMillis;
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  isAlive(): boolean {
    return this.remainingMillis() > 0;
  }

  remainingMillis(): number {
    if (this.#lost.signal.aborted) return 0;
    const leftMillis = this.#lostAtMillis - this.#dependencies.runtime.clock.monotonicMillis();
    // After a suspension the timer may not have fired yet, so the clock decides.
    if (leftMillis <= 0) this.#lose("deadline");
    return Math.max(0, leftMillis);
  }

  async keepAliveOnce(options: CallOptions = {}): Promise<void> {
    checkOptions("renew a lease", options, callOptionNames);
    if (!this.isAlive()) throw new LeaseLostError(this.id, this.#lossReason);
    try {
      const { sentMillis, ttlSeconds } = await this.#dependencies.keepAliveOnce(this.id, options);
      this.renewed(sentMillis, ttlSeconds);
    } catch (error) {
      if (error instanceof LeaseLostError) this.expired();
      throw error;
    }
  }

  release(): void {
    this.#lose("revoked");
    if (this.#lossReason === "deadline") this.#dependencies.revoker.remove(this.id);
  }

  /** @internal */
  revokeWhenLost(): void {
    this.#revokesWhenLost = true;
  }

  async revoke(options: CallOptions = {}): Promise<void> {
    checkOptions("revoke a lease", options, callOptionNames);
    this.#lose("revoked");
    if (this.#isRevoked || this.#dependencies.closedSignal.aborted) return;
    try {
      await this.#dependencies.revoke(this.id, options);
    } catch (error) {
      this.#dependencies.revoker.add(this.id, 0);
      throw error;
    }
    this.#isRevoked = true;
    this.#dependencies.revoker.remove(this.id);
  }

  /** The lease for `JSON.stringify`, with its id as a decimal text. */
  toJSON(): { readonly id: string; readonly ttlSeconds: number } {
    return { id: String(this.id), ttlSeconds: this.#ttlSeconds };
  }

  /** Revokes the lease. A failure is only logged. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.revoke();
    } catch (error) {
      this.#dependencies.runtime.logger?.warn("Cannot revoke a lease just now", {
        lease: this.id,
        error: error instanceof Error ? error.message : "unknown",
      });
    }
  }

  /**
   * Waits until the lease may be handed out: at once, or after a slow grant until it is renewed.
   *
   * @throws {@link LeaseLostError} if it has expired meanwhile, or the wait ends first.
   * @internal
   */
  async whenReady(waitMillis: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#trial === undefined) return;
    await within(this.#dependencies.runtime.timers, waitMillis, this.#trial.promise, signal);
    this.#trial = undefined;
    if (this.isAlive()) this.#arm();
    else if (this.#lossReason !== "client-closed") throw this.#lost.signal.reason;
  }

  /** @internal */
  renewed(sentMillis: number, ttlSeconds: number): void {
    // Once we have reported the loss, a late response must not revive the lease.
    if (this.#trial === undefined ? !this.isAlive() : this.#lost.signal.aborted) return;
    this.#ttlSeconds = ttlSeconds;
    // Responses to background renewals and to keepAliveOnce may cross. The latest request counts.
    if (sentMillis < this.#sentMillis) return;
    this.#sentMillis = sentMillis;
    this.#lostAtMillis = this.#lostAt(sentMillis, ttlSeconds);
    if (this.#lostAtMillis > this.#dependencies.runtime.clock.monotonicMillis())
      this.#trial?.resolve();
    this.#arm();
  }

  /** @internal */
  expired(): void {
    this.#lose("expired");
  }

  #lostAt(sentMillis: number, ttlSeconds: number): number {
    const ttlMillis = ttlSeconds * 1_000;
    const wanted = this.#marginMillis ?? Math.max(minMarginMillis, ttlMillis * driftShare);
    return sentMillis + ttlMillis - Math.min(wanted, ttlMillis / 2);
  }

  #arm(): void {
    const { clock, timers } = this.#dependencies.runtime;
    this.#timer?.cancel();
    if (this.#trial !== undefined) return;
    const waitMillis = Math.max(0, this.#lostAtMillis - clock.monotonicMillis());
    this.#timer = timers.setTimer(waitMillis, () => {
      if (this.isAlive()) this.#arm();
    });
  }

  #lose(reason: LeaseLossReason): void {
    if (this.#lost.signal.aborted) return;
    this.#lossReason = reason;
    this.#timer?.cancel();
    this.#dependencies.keeper.remove(this.id);
    this.#ignoreClosing();
    this.#trial?.resolve();
    if (reason === "deadline" && this.#revokesWhenLost) {
      // The holder may need the safety margin to stop its work, so do not revoke before the
      // promised TTL is over.
      const endMillis = this.#sentMillis + this.#ttlSeconds * 1_000;
      const leftMillis = endMillis - this.#dependencies.runtime.clock.monotonicMillis();
      this.#dependencies.revoker.add(this.id, Math.max(0, leftMillis));
    }
    this.#lost.abort(new LeaseLostError(this.id, reason));
  }
}
