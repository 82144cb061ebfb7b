import { maxGrantedLeases, services } from "@quorate/api";
import type { Client } from "../client.ts";
import { ifStated } from "../identity/probe.ts";

/**
 * Grants leases with one call of `Catalog.Grant` if they are asked for at the same moment. None
 * waits for others.
 */
export class LeaseBatches {
  readonly #client: Client;
  #ttls: number[] = [];
  #ids: Promise<readonly bigint[]> | undefined;
  /** False once the store has lacked the method, as etcd does. */
  #isServed = true;

  constructor(client: Client) {
    this.#client = client;
  }

  /** @returns The id of a new lease. @throws What `LeaseClient.grant` throws. */
  async grant(ttlSeconds: number): Promise<bigint> {
    if (this.#ids === undefined || this.#ttls.length === maxGrantedLeases)
      this.#ids = Promise.resolve((this.#ttls = [])).then((ttls) => this.#send(ttls));
    const place = this.#ttls.push(ttlSeconds) - 1;
    return (await this.#ids)[place] || (await this.#client.lease.grant(ttlSeconds)).id;
  }

  /** @returns The ids of the leases. One that is missing or 0 needs a call of its own. */
  async #send(ttls: readonly number[]): Promise<readonly bigint[]> {
    this.#ids = undefined;
    if (ttls.length === 1 || !this.#isServed) return [];
    const { transport } = this.#client.wire;
    const call = transport.unary(services.catalog.grant, { ttls }, { requireLeader: true });
    const response = await ifStated(call);
    this.#isServed = response !== undefined;
    return response?.lease ?? [];
  }
}
