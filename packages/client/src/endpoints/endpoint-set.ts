import { Endpoint } from "./endpoint.ts";
import type { ResolvedOptions } from "../resolved-options.ts";
import { RetryBudget } from "../calls/retry-budget.ts";
import type { Runtime } from "../runtime.ts";

/**
 * The endpoints of one cluster, and which of them is in use.
 *
 * A client keeps one endpoint until it fails, so it holds one connection, not one for each member.
 * It starts with a random one, which spreads many clients over the cluster. Example with a, b and
 * c:
 *
 *   start at b              all calls go to b
 *   b fails                 b is penalised for 250 ms, calls go to c
 *   c and a fail too        all are penalised: take the one whose penalty ends first
 *
 * A synchronisation replaces the list with what the members advertise. That may be incomplete, as
 * in a young cluster, or not reachable from here. So the endpoints that the client was given are
 * kept in reserve and tried again when all others fail.
 * @internal
 */
export class EndpointSet {
  readonly #create: (name: string) => Endpoint;
  readonly #runtime: Runtime;
  #endpoints: Endpoint[];
  #current: number;
  #given: readonly string[];
  /** Endpoints the client was given that are not in the current list. */
  #reserve: readonly string[] = [];

  constructor(
    options: ResolvedOptions,
    runtime: Runtime,
    budget: RetryBudget = new RetryBudget(runtime),
  ) {
    this.#create = (name) => new Endpoint(name, options, runtime, budget);
    this.#runtime = runtime;
    this.#given = options.endpoints;
    this.#endpoints = options.endpoints.map(this.#create);
    this.#current = runtime.random.nextInt(this.#endpoints.length);
  }

  get size(): number {
    return this.#endpoints.length;
  }

  get names(): readonly string[] {
    return this.#endpoints.map((endpoint) => endpoint.name);
  }

  /** Whether some endpoint has neither accepted nor refused a connection in time. */
  get isSlowToConnect(): boolean {
    return this.#endpoints.some((endpoint) => endpoint.isSlowToConnect);
  }

  /** The endpoint to use now. Moves on if the current one is penalised. */
  pick(): Endpoint {
    for (let step = 0; step < this.#endpoints.length; step += 1) {
      const index = (this.#current + step) % this.#endpoints.length;
      const endpoint = this.#at(index);
      if (endpoint.isPenalised) continue;
      this.#current = index;
      return endpoint;
    }
    if (this.#reserve.length > 0) return this.#takeReserve();
    const soonest = this.#endpoints.reduce((best, endpoint) =>
      endpoint.penaltyUntilMillis < best.penaltyUntilMillis ? endpoint : best,
    );
    this.#current = this.#endpoints.indexOf(soonest);
    return soonest;
  }

  /**
   * Waits for a connection to the picked endpoint, or to one that was too slow before and has gone
   * on connecting. Otherwise a client of distant members would move on before each of them is
   * ready.
   *
   * @param connect - Waits for one endpoint.
   * @returns Undefined if none is connected by the time that the picked one fails.
   */
  async connectAny(
    picked: Endpoint,
    signal: AbortSignal | undefined,
    connect: (endpoint: Endpoint, signal: AbortSignal | undefined) => Promise<boolean>,
  ): Promise<Endpoint | undefined> {
    const isWaitedFor = (each: Endpoint): boolean => each.isSlowToConnect && each !== picked;
    if (!this.#endpoints.some(isWaitedFor))
      return (await connect(picked, signal)) ? picked : undefined;
    const over = new AbortController();
    const either = AbortSignal.any([signal, over.signal].filter((each) => each !== undefined));
    const { promise, resolve, reject } = Promise.withResolvers<Endpoint | undefined>();
    for (const endpoint of [picked, ...this.#endpoints.filter(isWaitedFor)]) {
      connect(endpoint, either).then((isUp) => {
        if (isUp || endpoint === picked) resolve(isUp ? endpoint : undefined);
      }, reject);
    }
    const first = await promise.finally(() => over.abort());
    if (first !== undefined && first !== picked) this.prefer(first);
    return first;
  }

  /** Makes an endpoint the one in use, because it has responded after all. */
  prefer(endpoint: Endpoint): void {
    endpoint.noteSuccess();
    const index = this.#endpoints.indexOf(endpoint);
    if (index >= 0) this.#current = index;
  }

  /** Finds an endpoint by name, for calls about one member. */
  find(name: string): Endpoint | undefined {
    return this.#endpoints.find((endpoint) => endpoint.name === name);
  }

  /** Records a failure, so that the next `pick` chooses another endpoint. */
  fail(endpoint: Endpoint): void {
    endpoint.noteFailure();
    // The pause before a retry can outlast the penalty, so the penalty alone would not move on.
    if (endpoint === this.#at(this.#current)) this.#current = (this.#current + 1) % this.size;
    this.#runtime.logger?.debug("Endpoint failed", { endpoint: endpoint.name });
  }

  /**
   * Replaces the list. Endpoints in both lists keep their connection; removed ones are closed.
   *
   * @param names - An empty list is ignored: a client without endpoints could never recover.
   */
  replace(names: readonly string[]): void {
    if (names.length === 0) return;
    const currentName = this.#at(this.#current).name;
    const known = new Map(this.#endpoints.map((endpoint) => [endpoint.name, endpoint]));
    this.#endpoints = names.map((name) => {
      const endpoint = known.get(name) ?? this.#create(name);
      known.delete(name);
      return endpoint;
    });
    for (const gone of known.values()) gone.close();
    this.#reserve = this.#given.filter((name) => !names.includes(name));
    const index = this.#endpoints.findIndex((endpoint) => endpoint.name === currentName);
    this.#current = index >= 0 ? index : this.#runtime.random.nextInt(this.#endpoints.length);
  }

  /** Replaces the list, and the endpoints that the client was given. */
  reset(names: readonly string[]): void {
    this.#given = names;
    this.replace(names);
  }

  close(): void {
    for (const endpoint of this.#endpoints) endpoint.close();
  }

  #takeReserve(): Endpoint {
    const index = this.#endpoints.length;
    for (const name of this.#reserve) {
      this.#endpoints.push(this.#create(name));
    }
    this.#runtime.logger?.debug("Endpoints from the start are used again", {
      endpoints: this.#reserve.join(),
    });
    this.#reserve = [];
    this.#current = index;
    return this.#at(index);
  }

  #at(index: number): Endpoint {
    const endpoint = this.#endpoints[index];
    if (endpoint === undefined) throw new Error(`Cannot find endpoint ${index}: out of range`);
    return endpoint;
  }
}
