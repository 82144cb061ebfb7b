/** The leases of sessions. Grants of one turn of the event loop share a call, and so do renewals. */
import { maxGrantedLeases } from "@quorate/api";
import { type Client, LeaseBatches } from "@quorate/client";
import type { Patience } from "../reads/patience.ts";
import { SharedCalls } from "../reads/shared-calls.ts";

/** Grants and renews leases. Its methods throw HttpError 503 and errors of the store. */
export class SessionLeases {
  readonly #client: Client;
  readonly #grants: SharedCalls<number, readonly bigint[]>;
  readonly #renewals = new SharedCalls<bigint, ReadonlyMap<bigint, number>>({
    maxItems: maxGrantedLeases,
    send: (client, leases, call) => client.lease.keepAliveAll(leases, call),
    slice: (ttls) => ttls,
  });

  constructor(client: Client) {
    const batches = new LeaseBatches(client);
    this.#client = client;
    this.#grants = new SharedCalls({
      maxItems: maxGrantedLeases,
      send: (_, ttls, call) => batches.grantAll(ttls, call),
      slice: (leases, begin, end) => leases.slice(begin, end),
    });
  }

  async grant(ttlSeconds: number, call: Patience["call"]): Promise<bigint> {
    const [lease] = await this.#grants.send(this.#client, [ttlSeconds], call);
    if (lease === undefined) throw new Error("The store has granted no lease");
    return lease;
  }

  /** @returns False if the lease has ended. */
  async renew(lease: bigint, call: Patience["call"]): Promise<boolean> {
    const ttls = await this.#renewals.send(this.#client, [lease], call);
    return (ttls.get(lease) ?? 0) > 0;
  }
}
