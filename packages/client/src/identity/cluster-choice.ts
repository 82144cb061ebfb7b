/**
 * Keeps a client with one cluster, although its endpoints may lead to several.
 *
 * Every response names its cluster. That is too late for a write, so the client first asks each new
 * connection for its cluster. When it finds a cluster other than its own:
 *
 *   the other reports a later generation, from a recovery   switch to it, and never return
 *   some endpoint still serves the client's cluster         refuse the other
 *   none does                                               switch to the other
 */
import { messageOf, onAbort, sleep, within } from "@quorate/platform";

import type { Channel, ChannelCall } from "../endpoints/channel.ts";
import type { Endpoint } from "../endpoints/endpoint.ts";
import type { EndpointSet } from "../endpoints/endpoint-set.ts";
import { EtcdError, ServerError } from "../errors.ts";
import { isOtherCluster, KnownStore, type StoreState } from "./known-store.ts";
import { Probe } from "./probe.ts";
import type { ResolvedOptions } from "../resolved-options.ts";
import type { ResponseTimes } from "../calls/response-times.ts";
import type { RetryBudget } from "../calls/retry-budget.ts";
import type { Runtime } from "../runtime.ts";
import { statusCode } from "../calls/status-code.ts";

/** The transport whose endpoints are searched, and whose credentials are used. */
interface Owner {
  readonly endpoints: EndpointSet;
  readonly options: ResolvedOptions;
  readonly runtime: Runtime;
  readonly responseTimes: ResponseTimes;
  readonly budget: RetryBudget;
  readonly token: string | undefined;
  readonly closedSignal: AbortSignal;
}

/** A program's own checks of whether a store may be used; see `StoreGuard`. @internal */
export interface StoreJudge {
  /** Resolves when the client knows the cluster from before the program's start. */
  readonly recalled: Promise<void>;
  /** Why a server must not be used; undefined if it may. */
  objection(probe: Probe, found: StoreState): Promise<string | undefined>;
}

/**
 * Connections tried per endpoint when looking for the client's cluster. The endpoint may be a load
 * balancer, or its cluster may be in an election.
 */
const searchAttempts = 5;
const electionMillis = 1_000;
/** How long an endpoint that was refused is not asked again. */
const refusalMillis = 1_000;

/** The cluster of a client, and of the clients that it has made for other users. @internal */
export class ClusterChoice {
  readonly known: KnownStore = new KnownStore();
  judge: StoreJudge | undefined;
  /** Incremented whenever all connections have to be checked again. */
  epoch = 0;
  /** Why the judge has refused a server, until a trusted one responds. */
  problem: string | undefined;
  /** Whether the endpoints led to several clusters when they were last compared. */
  isSplit = false;
  readonly #owner: Owner;
  readonly #listeners = new Set<(isReplaced: boolean) => void>();
  readonly #checks = new WeakMap<
    Endpoint,
    { refusal: Promise<string | undefined>; untilMillis: number }
  >();
  /**
   * The clusters that the client has left for a recovered cluster, each with the generation of that
   * recovery.
   */
  readonly #superseded = new Map<bigint, number>();
  /**
   * The highest generation that the client's cluster has reported. It is queried only if another
   * cluster appears.
   */
  #generation = 0;
  readonly #calls = new Set<ChannelCall>();
  #hasMetOther = false;
  #logged: string | undefined;

  constructor(owner: Owner) {
    this.#owner = owner;
    onAbort(owner.closedSignal, () => {
      for (const call of this.#calls) call.cancel();
    });
  }

  /**
   * @param listener - Must close its streams. With `isReplaced`, its state belongs to another
   *   cluster.
   */
  listen(listener: (isReplaced: boolean) => void, closed: AbortSignal): void {
    this.#listeners.add(listener);
    onAbort(closed, () => this.#listeners.delete(listener));
  }

  /**
   * Whether a call has to wait for {@link ClusterChoice.refusalOf}.
   *
   * @param isBlind - Whether it is too late, or impossible, to tell the cluster from the response.
   */
  mustCheck(endpoint: Endpoint, isBlind: boolean): boolean {
    if (endpoint.isCheckedIn(this.epoch)) return false;
    if (this.judge !== undefined || this.#hasMetOther) return true;
    return isBlind && this.known.state.clusterId !== 0n;
  }

  /**
   * Whether a response comes from the client's cluster. If not, this starts choosing between the
   * two clusters.
   */
  accepts(header: StoreState | undefined, endpoint: Endpoint): boolean {
    if (header === undefined) return true;
    if (isOtherCluster(header, this.known.state)) {
      this.#hasMetOther = true;
      endpoint.noteChecked(undefined);
      void this.refusalOf(endpoint, header);
      return false;
    }
    this.known.note(header);
    if (this.judge === undefined) endpoint.noteChecked(this.epoch);
    else if (endpoint.isCheckedIn(this.epoch)) this.problem = undefined;
    return true;
  }

  /**
   * Checks the connection of an endpoint, and switches to its cluster if necessary.
   *
   * @param seen - From a response on this connection.
   * @returns Why it must not be used; undefined if it may.
   */
  refusalOf(endpoint: Endpoint, seen?: StoreState): Promise<string | undefined> {
    const { clock } = this.#owner.runtime;
    const last = this.#checks.get(endpoint);
    if (last !== undefined && clock.monotonicMillis() < last.untilMillis) return last.refusal;
    const { name, channel } = endpoint;
    const { connections } = endpoint.channel;
    const onHeard = (): void => void (channel === endpoint.channel && endpoint.noteHeard());
    const refusal = this.#decide(this.#probe(name, channel, false, onHeard), seen).then(
      (reason) => {
        check.untilMillis = reason === undefined ? 0 : clock.monotonicMillis() + refusalMillis;
        if (channel !== endpoint.channel || connections !== channel.connections) return reason;
        if (reason === undefined) endpoint.noteChecked(this.epoch);
        else this.#refuse(endpoint, reason);
        return reason;
      },
      (error: unknown) => {
        check.untilMillis = 0;
        return messageOf(error);
      },
    );
    const check = { refusal, untilMillis: Infinity };
    this.#checks.set(endpoint, check);
    return refusal;
  }

  /** Makes all streams leave their connections, and has each connection checked again. */
  doubt(isReplaced: boolean = false): void {
    this.epoch += 1;
    for (const listener of [...this.#listeners]) listener(isReplaced);
  }

  /**
   * Looks at all endpoints: for a second cluster, and for a recovery while the former cluster still
   * serves.
   *
   * @param isAnew - Whether to ask on new connections, which a load balancer may lead elsewhere.
   *   Otherwise the client's own are opened and asked, and a member is spared the handshake from
   *   then on.
   */
  async survey(isAnew: boolean = true): Promise<void> {
    const ids = new Set<bigint>();
    const visit = async (probe: Probe, found: StoreState): Promise<void> => {
      ids.add(found.clusterId);
      const known = this.known.state;
      if (isOtherCluster(found, known) && (await generationOf(probe)) > this.#generation)
        await this.#decide(probe, found);
    };
    const { endpoints, budget } = this.#owner;
    const look = async (name: string): Promise<void> => {
      const own = isAnew ? undefined : endpoints.find(name)?.channel;
      await this.#visit(name, visit, own).catch(async () => {
        if (own !== undefined && own.isShakingHands !== true && budget.spendOnConnection())
          await this.#visit(name, visit);
      });
    };
    await Promise.allSettled(endpoints.names.map(look));
    if (ids.size > 1 && !this.isSplit)
      this.#owner.runtime.logger?.error(
        'The endpoints lead to several clusters; correct them, or run "quoratectl recover"',
        { clusters: [...ids].map(idOf).join(), used: idOf(this.known.state.clusterId) },
      );
    this.isSplit = ids.size > 1;
    if (!this.isSplit && this.problem === undefined) this.#logged = undefined;
  }

  async #decide(probe: Probe, seen: StoreState | undefined): Promise<string | undefined> {
    const { judge } = this;
    await judge?.recalled;
    let found: StoreState | undefined;
    try {
      // Some of etcd's responses have no revision.
      found = seen !== undefined && seen.revision > 0 ? seen : await probe.identify();
    } catch (error) {
      if (!(error instanceof EtcdError) || error.isTransient) throw error;
      // Only a store that still waits for its users denies an empty transaction.
      const isClosed =
        error instanceof ServerError && error.grpcCode === statusCode.permissionDenied;
      if (isClosed && judge !== undefined) return this.#object(this.#closedProblem(error));
    }
    const known = this.known.state;
    // A server that does not reveal its cluster will refuse the call too, or name its cluster in
    // the response.
    found ??= known;
    const isOther = isOtherCluster(found, known);
    this.#hasMetOther ||= isOther;
    const own = idOf(known.clusterId);
    const other = idOf(found.clusterId);
    const objection = await judge?.objection(probe, found);
    if (objection !== undefined) return this.#object(objection);
    const generation = isOther ? await generationOf(probe) : 0;
    if (isOther && generation < (this.#superseded.get(found.clusterId) ?? 0))
      return `The endpoint serves cluster ${other}, which a recovery has replaced with ${own}`;
    if (generation > this.#generation) await this.#askGeneration(known);
    if (known.clusterId !== this.known.state.clusterId) return await this.#decide(probe, found);
    const isRecovery = generation > this.#generation;
    if (isOther && !isRecovery && (await this.#isServed(known))) {
      this.isSplit = true;
      return `The endpoint serves cluster ${other}, expected ${own}, which serves too; correct the endpoints, or run "quoratectl recover"`;
    }
    if (known.clusterId !== this.known.state.clusterId) return await this.#decide(probe, found);
    if (!isOther) {
      this.known.note(found);
      return undefined;
    }
    if (isRecovery) this.#superseded.set(known.clusterId, generation);
    this.#generation = generation;
    this.#owner.runtime.logger?.warn("Changing over to another cluster", {
      from: own,
      to: other,
      isRecovery,
    });
    this.known.replace(found);
    this.doubt(true);
    return undefined;
  }

  #closedProblem({ message }: Error): string {
    const { clusterId } = this.known.state;
    const advice = `. If cluster ${idOf(clusterId)} has lost its data, run "quoratectl recover" instead`;
    return `The store does not admit this program yet: ${message}${clusterId === 0n ? "" : advice}`;
  }

  #object(problem: string): string {
    this.problem = problem;
    return problem;
  }

  #refuse(endpoint: Endpoint, reason: string): void {
    if (reason !== this.#logged)
      this.#owner.runtime.logger?.error("An endpoint is not used", {
        endpoint: endpoint.name,
        reason,
      });
    this.#logged = reason;
    // A load balancer may lead the next connection to the right cluster.
    endpoint.reconnect();
  }

  /**
   * Asks the members of the client's cluster for its generation, with or without a leader. Slow
   * ones are skipped.
   */
  async #askGeneration({ clusterId }: StoreState): Promise<void> {
    const { endpoints, options, runtime, closedSignal } = this.#owner;
    const ask = async (name: string): Promise<void> => {
      const channel = endpoints.find(name)?.channel;
      if (!(await channel?.connect(options.connectMillis, closedSignal)) || !channel) return;
      const { header, generation = 0 } = (await this.#probe(name, channel, false).history()) ?? {};
      if (header?.clusterId === clusterId && clusterId === this.known.state.clusterId)
        this.#generation = Math.max(this.#generation, generation);
    };
    await within(
      runtime.timers,
      options.connectMillis,
      Promise.allSettled(endpoints.names.map(ask)),
    );
  }

  /** Whether any endpoint leads to a member of this cluster that has a leader. */
  async #isServed({ clusterId }: StoreState): Promise<boolean> {
    const { endpoints, runtime, closedSignal } = this.#owner;
    let isServed = false;
    const search = async (name: string): Promise<void> => {
      for (let attempt = 0; attempt < searchAttempts && !isServed; attempt += 1) {
        try {
          await this.#visit(name, (_, found) => void (isServed ||= found.clusterId === clusterId));
        } catch (error) {
          if (!(error instanceof ServerError && error.code === "no-leader")) return;
          await sleep(runtime.timers, electionMillis, closedSignal);
        }
      }
    };
    await Promise.all(endpoints.names.map(search));
    return isServed;
  }

  /**
   * Asks an endpoint for its cluster on the given connection, or else on a new one.
   * @throws If it does not say.
   */
  async #visit(
    name: string,
    use: (probe: Probe, found: StoreState) => Promise<void> | void,
    given?: Channel,
  ): Promise<void> {
    const { options, runtime, closedSignal, responseTimes } = this.#owner;
    const channel = given ?? runtime.createChannel(name, options, runtime);
    const waitMillis = options.connectMillis + 3 * responseTimes.usualMillis;
    try {
      const probe = this.#probe(name, channel, true);
      const isUp = !closedSignal.aborted && (await channel.connect(waitMillis, closedSignal));
      const found = isUp ? await probe.identify() : undefined;
      if (found === undefined) throw new Error(`Cannot tell the cluster of ${name}`);
      await use(probe, found);
    } finally {
      if (given === undefined) channel.close();
    }
  }

  #probe(endpoint: string, channel: Channel, requireLeader: boolean, onHeard?: () => void): Probe {
    const { token, options } = this.#owner;
    return new Probe({
      endpoint,
      channel,
      token,
      login: options.auth,
      requireLeader,
      onHeard,
      calls: this.#calls,
    });
  }
}

async function generationOf(probe: Probe): Promise<number> {
  return (await probe.history())?.generation ?? 0;
}

/** A cluster id as the tools print it. @internal */
export function idOf(clusterId: bigint): string {
  return clusterId.toString(16);
}
