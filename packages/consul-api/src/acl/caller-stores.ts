import type { AuthOptions, Client } from "@quorate/client";

const maxStores = 1_000;
/** Longer than any blocking query. */
const idleMillis = 15 * 60_000;

/** The clients that act for callers. Each has a connection of its own. */
export class CallerStores {
  readonly #client: Client;
  /** What was used last stands last. */
  readonly #stores = new Map<string, { readonly store: Client; readonly usedMillis: number }>();

  constructor(client: Client) {
    this.#client = client;
  }

  /** The same client for the same login, until it is closed for being idle. */
  get(login: AuthOptions): Client {
    const key = `${login.user}\0${login.password}`;
    const store = this.#stores.get(key)?.store ?? this.#client.withUser(login);
    this.#stores.delete(key);
    this.#stores.set(key, { store, usedMillis: this.#client.runtime.clock.monotonicMillis() });
    if (this.#stores.size > maxStores) this.closeIdle();
    return store;
  }

  /** Closes those that are idle or too many. */
  closeIdle(): void {
    const sinceMillis = this.#client.runtime.clock.monotonicMillis() - idleMillis;
    for (const [key, { store, usedMillis }] of this.#stores) {
      if (usedMillis > sinceMillis && this.#stores.size <= maxStores) return;
      store.close();
      this.#stores.delete(key);
    }
  }

  close(): void {
    for (const { store } of this.#stores.values()) store.close();
    this.#stores.clear();
  }
}
