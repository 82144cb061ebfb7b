/**
 * Whose rights in the store are used for keys. An agent that may write all keys acts as itself, so
 * that its callers need no permission for lock delays and sessions. Any other acts as the caller.
 */
import { type Client, EtcdError, op } from "@quorate/client";
import type { Caller } from "../acl/caller.ts";
import type { KvRows } from "./kv-rows.ts";
import { withRightsFor } from "./nested-rights.ts";

/** The way to the keys for one request. */
export interface KeyAccess {
  readonly client: Client;
  /** Whether it keeps the rows of `held/`. */
  readonly hasHints: boolean;
  /** Whether it may take a key from an ended session. */
  mayFree(key: string): boolean;
}

const recheckMillis = 30_000;

/** Knows what the agent's own user may do. */
export class KeyRights {
  readonly #client: Client;
  readonly #rows: KvRows;
  #own: KeyAccess | undefined;
  #checkedMillis = -Infinity;

  constructor(client: Client, rows: KvRows) {
    this.#client = client;
    this.#rows = rows;
  }

  /** The agent's own access; undefined if it may not write all keys. */
  get own(): KeyAccess | undefined {
    const isDue =
      this.#client.runtime.clock.monotonicMillis() > this.#checkedMillis + recheckMillis;
    // A permission that was taken away shows by itself, but not one that was granted.
    if (isDue && this.#own?.hasHints !== true) this.check().catch(() => undefined);
    return this.#own;
  }

  /** Does work for a caller, and once more if the agent has just lost its own permission. */
  async use<Result>(caller: Caller, work: (access: KeyAccess) => Promise<Result>): Promise<Result> {
    const { own } = this;
    try {
      return await work(own ?? accessOf(caller));
    } catch (error) {
      if (own === undefined || !isDenial(error)) throw error;
      if (this.#own === own) await this.check();
      return await work(this.#own ?? accessOf(caller));
    }
  }

  /** Asks the store. @throws Its errors. */
  async check(): Promise<void> {
    const client = this.#client;
    this.#checkedMillis = client.runtime.clock.monotonicMillis();
    const hasHints = await this.#mayWrite(["kv", "delays", "held"]);
    const hasKeys = hasHints || (await this.#mayWrite(["kv", "delays"]));
    this.#own = hasKeys ? { client, hasHints, mayFree: () => true } : undefined;
  }

  async #mayWrite(kinds: readonly ("kv" | "delays" | "held")[]): Promise<boolean> {
    const steps = kinds.map((kind) =>
      op.delete({ prefix: this.#rows.keyOf(kind, "") }, { previous: true }),
    );
    try {
      await withRightsFor(this.#client, steps).commit();
      return true;
    } catch (error) {
      if (isDenial(error)) return false;
      throw error;
    }
  }
}

function accessOf(caller: Caller): KeyAccess {
  const mayFree = (key: string): boolean => caller.can("write", "key", key);
  return { client: caller.store, hasHints: false, mayFree };
}

function isDenial(error: unknown): boolean {
  return error instanceof EtcdError && error.code === "permission-denied";
}
