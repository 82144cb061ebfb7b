/**
 * Decides when the rows of an expired token may go. A secret cannot be read again, so a deletion
 * by a wrong clock would be final. It therefore takes two witnesses: the writer's clock says that
 * the token has expired, and the store has counted its lifetime down with a lease, which no setting
 * of a clock affects.
 *
 * ```text
 * expiries/<time>/<id>    `counted` once there has been such a lease; otherwise empty
 * lifetimes/<id>          empty, under that lease
 * ```
 *
 * A token that is created with a TTL is counted from then. Any other is counted from when it first
 * seems expired: one with a date, of 0.6.0, or whose rows were written again after its count.
 */
import { type Client, compare, op } from "@quorate/client";
import type { AclRows } from "./acl-rows.ts";
import type { Token } from "./records.ts";

const counted = "counted";
/**
 * The least count that begins late. The lifetime of a token with a date was taken from its
 * creator's clock, which may have been set to any time zone.
 */
const dayMillis = 86_400_000;
/** The longest TTL of a lease. */
const maxSeconds = 9e9;
/** Tokens that one change removes, or begins to count. */
const maxPurged = 20;

/** The counts of the tokens' lifetimes. `store` is a client that may write the rows. */
export class TokenLifetimes {
  readonly #rows: AclRows;

  constructor(rows: AclRows) {
    this.#rows = rows;
  }

  /** The key of the row by which a token's expiry is found. */
  expiryKey(id: string, expiresMillis: number): string {
    return `${this.#expiriesAt(expiresMillis)}/${id}`;
  }

  /** Has the store count down from now, unless the token is deleted meanwhile. */
  async count(store: Client, { id, expiresMillis }: Token, millis: number): Promise<void> {
    if (expiresMillis === undefined) return;
    const key = this.expiryKey(id, expiresMillis);
    const { id: lease } = await store.lease.grant(Math.min(Math.ceil(millis / 1_000), maxSeconds));
    const { succeeded } = await store
      .txn()
      .if(compare.value(key, "==", ""))
      .then(op.put(key, counted), op.put(this.#lifetimeKey(id), "", { lease }))
      .commit();
    if (!succeeded) await store.lease.revoke(lease);
  }

  /** Ends the count of a token that has been deleted. */
  async end(store: Client, id: string): Promise<void> {
    const row = await this.#rows.client.get(this.#lifetimeKey(id));
    if (row !== undefined && row.lease !== 0n) await store.lease.revoke(row.lease);
  }

  /** Revokes some of the tokens whose time is over. O(tokens that seem expired). */
  async purge(store: Client, revoke: (id: string) => Promise<void>): Promise<void> {
    const rows = this.#rows;
    const { client } = rows;
    const end = this.#expiriesAt(client.runtime.clock.wallMillis());
    const { kvs } = await client.getAll({ begin: this.#expiriesAt(0), end });
    if (kvs.length === 0) return;
    const lifetimes = await client.getAll({ prefix: this.#lifetimeKey("") });
    const running = new Set(lifetimes.kvs.map((kv) => kv.keyText()));
    const due = kvs
      .map((row) => ({ row, id: row.keyText().slice(end.length + 1) }))
      .filter(({ id }) => !running.has(this.#lifetimeKey(id)));
    for (const { row, id } of due.slice(0, maxPurged)) {
      const token = await rows.read(() => rows.stored("tokens", id));
      const { expiresMillis = NaN, createdMillis = 0 } = token ?? {};
      if (token === undefined || row.keyText() !== this.expiryKey(id, expiresMillis))
        await store.delete(row.key);
      else if (row.text() === counted) await revoke(id);
      else await this.count(store, token, Math.max(expiresMillis - createdMillis, dayMillis));
    }
  }

  #expiriesAt(millis: number): string {
    return `${this.#rows.root}expiries/${String(Math.ceil(millis)).padStart(16, "0")}`;
  }

  #lifetimeKey(id: string): string {
    return `${this.#rows.root}lifetimes/${id}`;
  }
}
