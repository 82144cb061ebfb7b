import { setMaxListeners } from "node:events";

import {
  callOptionNames,
  type CallOptions,
  checkOptions,
  type Client,
  compare,
  type Comparison,
  type Txn,
} from "@quorate/client";
import { inBackground, sleep } from "@quorate/platform";

import { OwnershipLostError, type OwnershipLoss } from "./errors.ts";
import { abandonPlace, leaveQueue, type HeadPlace } from "./owner-queue.ts";
import type { Session } from "./session.ts";

/** Pause before we check our key again when the watch on it failed. */
const recheckMillis = 200;

/**
 * The right to act as an owner of a name: the base of a `Lock`, a `Permit` and a `Leadership`.
 *
 * Owning a name stops nobody else from writing. Suppose A owns `jobs` and its process is suspended
 * for longer than the session's TTL. The store gives `jobs` to B. When A wakes up in the middle of
 * a write, it still believes that it is the owner. Two things protect the data:
 *
 * - In the store, make every write that depends on the ownership a transaction with
 *   {@link Ownership.guard}. The store refuses A's write, because A's key is gone.
 * - Outside the store, send {@link Ownership.token} along. B's token is greater than A's, so a
 *   resource that remembers the greatest token it has seen can refuse A.
 */
export class Ownership implements AsyncDisposable {
  readonly session: Session;
  /** The owner key, `<name>/<lease id in hex>` for the first task of a session. */
  readonly key: string;
  /** Fencing token: the key's create revision, greater than that of every earlier owner. */
  readonly token: number;
  readonly #place: HeadPlace;
  readonly #lost = new AbortController();
  readonly #onSessionLost: () => void;

  /** @internal */
  constructor(place: HeadPlace) {
    const { session, key, createRevision, revision } = place;
    this.#place = place;
    this.session = session;
    this.key = key;
    this.token = createRevision;
    setMaxListeners(0, this.#lost.signal);
    this.#onSessionLost = (): void => this.lose("session", session.lost.reason);
    session.lost.addEventListener("abort", this.#onSessionLost, { once: true });
    if (session.lost.aborted) this.#onSessionLost();
    else inBackground(session.client.runtime, () => this.#watchKey(revision));
  }

  get client(): Client {
    return this.session.client;
  }

  /** Aborts with an {@link OwnershipLostError} before another can own the name. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Whether we own the name as far as this process knows. Checks the clock, not the store. */
  isHeld(): boolean {
    return this.session.isAlive() && !this.#lost.signal.aborted;
  }

  /**
   * Condition for transactions: true only while this ownership lasts, decided by the store.
   *
   * @example
   * ```ts
   * import { connect, op } from "@quorate/client";
   * import { Mutex, openSession } from "@quorate/recipes";
   *
   * await using client = connect({ endpoints: ["127.0.0.1:2379"] });
   * await using session = await openSession(client);
   * await using lock = await new Mutex("job-lock").lock(session);
   * const written = await client.txn().if(lock.guard()).then(op.put("job", "done")).commit();
   * if (!written.succeeded) throw new Error("no longer the owner");
   * ```
   */
  guard(): Comparison {
    return compare.createRevision(this.key, "==", this.token);
  }

  /** A transaction that already has {@link Ownership.guard} as its condition. */
  txn(): Txn {
    return this.client.txn().if(this.guard());
  }

  /** Asks the store whether the key is still ours. The answer may be outdated on arrival. */
  async verify(options: CallOptions = {}): Promise<boolean> {
    checkOptions(`verify "${this.key}"`, options, callOptionNames);
    return (await this.#look(options)) !== undefined && this.isHeld();
  }

  /** The key and the token, for `JSON.stringify`. */
  toJSON(): { readonly key: string; readonly token: number } {
    return { key: this.key, token: this.token };
  }

  /** Unlocks or resigns. If that fails, it is retried for as long as the session lives. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.lose("released");
    await abandonPlace(this.#place);
  }

  /**
   * Gives the name to the next in the queue; `lost` fires. Idempotent.
   *
   * @throws The store's error if it could not remove the key.
   */
  protected async release(): Promise<void> {
    this.lose("released");
    await leaveQueue(this.#place);
  }

  /** @internal */
  lose(reason: OwnershipLoss, cause?: unknown): void {
    if (this.#lost.signal.aborted) return;
    this.session.lost.removeEventListener("abort", this.#onSessionLost);
    this.#lost.abort(new OwnershipLostError(this.key, reason, cause));
  }

  /** Checks our key. Returns the store revision of the check, or undefined if the key is lost. */
  async #look(options: CallOptions): Promise<number | undefined> {
    if (!this.isHeld()) return undefined;
    const { kvs, revision } = await this.client.range(this.key, { ...options, keysOnly: true });
    if (kvs[0]?.createRevision === this.token) return revision;
    this.lose("key");
    return undefined;
  }

  /** Notices when somebody else removes the key, or when a restored store no longer has it. */
  async #watchKey(fromRevision: number): Promise<void> {
    const signal = AbortSignal.any([this.#lost.signal, this.client.closed]);
    let revision: number | undefined = fromRevision;
    while (!signal.aborted) {
      try {
        revision ??= await this.#look({ signal });
        if (revision === undefined) return;
        const options = { startRevision: revision + 1, resumptions: true, signal };
        await using watcher = this.client.watch(this.key, { ...options, only: "deletes" });
        const { value: batch } = await watcher.batches().next();
        if (batch?.kind === "events") this.lose("key");
        // The watch has had a break, in which the store may have been restored.
        revision = undefined;
      } catch {
        // The history may be compacted or replaced, so only a read of the key tells where to go on.
        revision = undefined;
        await sleep(this.client.runtime.timers, recheckMillis, signal);
      }
    }
  }
}
