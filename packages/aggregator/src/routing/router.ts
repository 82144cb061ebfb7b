/**
 * An instance in the role of a router. It keeps no series: it splits each request among the shard
 * sets, and confirms it when they have their parts.
 *
 * ```text
 * sender ─► router ─┬─► shard set 1: a1, a2 ─► receivers
 *                   └─► shard set 2: a3, a4 ─►
 * ```
 */
import { type Client, type KeyValue, Mirror } from "@quorate/client";
import { type Placement, presencePrefix, type RouteStatus } from "@quorate/placement";
import { type Logger, messageOf, parseFields, sleep, within } from "@quorate/platform";
import type { Matcher } from "@quorate/rule-store";
import type { InputCounts, SeriesBatch } from "@quorate/samples";
import { MetricTypes } from "../aggregate/matching/series-type.ts";
import { Entrance, type Inspect, type Request } from "../entrance/entrance.ts";
import type { SenderInput } from "../model/backoff.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import { compressedOf, countsOf, noSamples, withoutRejected } from "../model/routed-part.ts";
import {
  goneEntranceMillis,
  heartbeatMillis,
  lostMillis,
  retryMillis,
  tickMillis,
} from "../model/times.ts";
import type { Counter, Taps } from "../pipeline/sequencer.ts";
import { SteadyClock } from "../pipeline/steady-clock.ts";
import { Link, type Target } from "../replication/link.ts";
import type { Peers } from "../replication/peers.ts";
import { StoreWatch, type StoreWatchOptions } from "../replication/store-watch.ts";
import type { Config } from "../storage/entry.ts";
import { ReplicaSet, Route } from "./replica-set.ts";
import { type Split, Splitter } from "./splitter.ts";

export interface RouterDependencies extends Pick<Peers, "connect"> {
  readonly taps?: Taps;
  readonly counter?: Counter | undefined;
  readonly client: Client;
  readonly logger: Logger;
  /**
   * Watches the rules. Whoever creates the matcher must call {@link Router.onRules} after each
   * change.
   */
  readonly matcher: Matcher;
  /** The rules with which a worker's instance has started without the store, if it does. */
  readonly recalled?: Promise<Config> | undefined;
}

export interface RouterOptions extends StoreWatchOptions {
  readonly id: string;
  /** What happens to a request with samples for a shard set that is down. @default "retry" */
  readonly downShardSet?: "retry" | "drop" | undefined;
}

const heartbeatTicks = heartbeatMillis / tickMillis;
/** A silent leader is noticed after five seconds, and by default replaced within ten more. */
const failoverMillis = 10_000;

export class Router {
  readonly watch: StoreWatch;
  /** Counts since the start, for the metrics. */
  readonly tally = { samples: 0, retriedRequests: 0, droppedSamples: 0 };
  readonly #options: RouterOptions;
  readonly #dependencies: RouterDependencies;
  readonly #clock: SteadyClock;
  readonly #closed = new AbortController();
  readonly #entrance: Entrance;
  readonly #types = new MetricTypes();
  readonly #sets = new Map<number, ReplicaSet>();
  /**
   * The URLs of the instances that have registered in the store, by id; undefined until they are
   * read.
   */
  #present: ReadonlyMap<string, string> | undefined;
  #gone: readonly number[] = [];
  /** When the store was last silent. */
  #silentMillis = 0;
  /** The monotonic time of the last heartbeat with a watermark, or else of the start. */
  #readyMillis: number;
  #splitter: Splitter | undefined;
  /** The newest timestamp in the requests that were confirmed since the last heartbeat. */
  #newestMillis: number | undefined;
  #tasks: readonly Promise<void>[] = [];

  constructor(options: RouterOptions, dependencies: RouterDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#clock = new SteadyClock(dependencies.client.runtime.clock);
    this.#readyMillis = this.#clock.monotonicMillis();
    this.watch = new StoreWatch(options, { ...dependencies, clock: this.#clock });
    this.#entrance = new Entrance(`router ${options.id}`, {
      ...dependencies.client.runtime,
      clock: this.#clock,
      counter: dependencies.counter,
      passOn: (request) => this.#route(request),
    });
  }

  /**
   * Why this router accepts no samples at all; undefined if it does, as far as the instances take
   * them.
   */
  get problem(): string | undefined {
    const { problem, placement } = this.watch;
    if (problem !== undefined) return problem;
    if (this.#tasks.length === 0 || this.#closed.signal.aborted || !this.watch.isCurrent())
      return "this router is starting or stopping";
    if (placement === undefined) return undefined;
    if ((placement.placement.wholeHistogramsMillis ?? Infinity) <= this.#clock.wallMillis())
      return undefined;
    return 'the placement is from an earlier release, expected "quoratectl aggregator placement upgrade"';
  }

  /** Why some shard sets take no samples. */
  get setProblems(): readonly string[] {
    return [...this.#sets].flatMap(([number, { problem }]) =>
      this.#gone.includes(number) ? [] : (problem ?? []),
    );
  }

  /**
   * Whether every shard set has acknowledged the last part. A set that has not responded yet has no
   * `problem`, but has not acknowledged either.
   */
  get isConfirmed(): boolean {
    return [...this.#sets.values()].every(({ routes }) =>
      routes.some(({ receipt }) => receipt !== undefined),
    );
  }

  get routes(): readonly RouteStatus[] {
    return this.#routes()
      .map(({ status }) => status)
      .filter(({ shardSet }) => !this.#gone.includes(shardSet));
  }

  get #isGone(): boolean {
    return this.#clock.monotonicMillis() - this.#readyMillis > goneEntranceMillis;
  }

  /** Reads the rules and the placement, and follows them from then on. */
  async start(): Promise<void> {
    const placements = this.watch.placements(this.#closed.signal);
    const first = placements.next();
    const recalled = this.#dependencies.recalled?.then((config) => this.watch.recall(config));
    if ((await Promise.race([first, recalled ?? first]))?.done === true) return;
    this.#onPlacement();
    this.#tasks = [this.#follow(first, placements), this.#watchInstances(), this.#tick()];
  }

  /** Forgets the cached matches. The caller must call it after each change of rules. */
  onRules(): void {
    this.#splitter = undefined;
  }

  /** Ingests a sender's request; see {@link Entrance.write}. */
  async write(input: SenderInput, inspect?: Inspect): Promise<InputCounts> {
    try {
      // Windows have stopped waiting for a router that is gone. Its refusals must not delay them
      // when it returns.
      const problem = this.#isGone && input.format !== "statsd" ? this.problem : undefined;
      if (problem !== undefined) throw new NotReadyError(problem);
      return await this.#entrance.write(input, inspect);
    } catch (error) {
      if (error instanceof NotReadyError) this.tally.retriedRequests += 1;
      throw error;
    }
  }

  /** Whether some shard set may pass samples through. */
  get passesOriginals(): boolean {
    return this.#splitter?.passesOriginals ?? false;
  }

  async close(): Promise<void> {
    const wasReady = this.problem === undefined;
    this.#closed.abort();
    await Promise.all(this.#tasks);
    this.#entrance.isStopping = true;
    if (wasReady) {
      const last = {
        watermark: this.#entrance.watermark,
        revisions: this.watch.revisions,
        compressed: noSamples,
      };
      const sent = [...this.#routes()].map(({ link }) =>
        link.send({ ...last, shardSet: link.target.shardSet }),
      );
      await within(this.#dependencies.client.runtime.timers, tickMillis, Promise.allSettled(sent));
    }
    for (const { link } of this.#routes()) link.close();
  }

  async #route({ batch, samples, receivedMillis, newestMillis }: Request): Promise<InputCounts> {
    const { canRepeat, tenant } = samples;
    if (canRepeat && batch.sampleCount > 0) this.#clock.observe(newestMillis, batch.sampleCount);
    const counts = countsOf(batch);
    const splits = this.#split(batch, canRepeat, receivedMillis);
    this.#dependencies.taps?.offer(tenant, batch, this.#types);
    const head = {
      // Senders write to the workers of every machine.
      isSingle: this.#options.fixedPlacement === undefined,
      // A leader without the store must not accept parts that were split by a placement it does not
      // have.
      revisions: this.watch.revisions,
      watermark: this.#entrance.watermark,
    };
    const sent = splits.map((split) => {
      const { shardSet, isEarly: _, compressed, samples: count, ...share } = split;
      if (this.#isDropped(shardSet)) return Promise.resolve(undefined);
      const part = { ...head, shardSet, samples: { ...share, ...samples }, compressed };
      const confirmed = this.#setOf(shardSet).send(part, count);
      if (this.#isNeeded(split)) return confirmed;
      confirmed.catch(() => undefined);
      return Promise.resolve(undefined);
    });
    const dropped = splits.filter((each) => this.#isDropped(each.shardSet) && !each.isEarly);
    const outcomes = await Promise.all(sent);
    for (const each of dropped) this.tally.droppedSamples += each.samples;
    this.tally.samples += counts.samples + counts.histograms;
    if (newestMillis > (this.#newestMillis ?? -Infinity)) this.#newestMillis = newestMillis;
    return withoutRejected(counts, outcomes);
  }

  /**
   * @throws NotReadyError before anything is sent, so that each retry does not repeat the other
   *   parts.
   */
  #split(batch: SeriesBatch, canRepeat: boolean, receivedMillis: number): readonly Split[] {
    const refuse = (problem: string | undefined): void => {
      if (problem !== undefined) throw new NotReadyError(problem);
    };
    // StatsD samples are routed even without current rules, because their senders never retry.
    if (canRepeat || this.#tasks.length === 0) refuse(this.problem);
    const placement = this.watch.placement?.placement;
    const splits =
      placement === undefined
        ? [
            {
              shardSet: 0,
              use: "all",
              compressed: compressedOf(batch),
              samples: batch.sampleCount,
            } as const,
          ]
        : this.#splitterOf(placement).split(batch, canRepeat, receivedMillis);
    if (canRepeat)
      for (const split of splits)
        if (this.#isNeeded(split) && !this.#isDropped(split.shardSet))
          refuse(this.#setOf(split.shardSet).problem);
    return splits;
  }

  /**
   * Whether a request must wait for a part. A shard set that is about to get shards need not have
   * been started yet.
   */
  #isNeeded({ shardSet, isEarly }: Split): boolean {
    return isEarly !== true || this.#isRegistered(this.#setOf(shardSet));
  }

  /**
   * Whether a shard set's samples are dropped, so that senders can keep writing to the other sets.
   * Samples are not dropped during a change of leader.
   */
  #isDropped(shardSet: number): boolean {
    if (this.#options.downShardSet !== "drop") return false;
    const { problem, downMillis = Infinity } = this.#setOf(shardSet);
    if (problem === undefined || this.#clock.wallMillis() - downMillis < failoverMillis)
      return false;
    return [...this.#sets.values()].some((other) => other.problem === undefined);
  }

  #isRegistered({ routes }: ReplicaSet): boolean {
    return routes.some(({ link }) => this.#present?.has(link.target.id) !== false);
  }

  #splitterOf(placement: Placement): Splitter {
    this.#splitter ??= new Splitter(this.watch.rules, placement, this.#gone);
    this.#splitter.passesOriginals = ![...this.#sets.values()].every(({ routes }) =>
      routes.some(({ receipt }) => receipt?.dropsOriginals === true),
    );
    return this.#splitter;
  }

  /**
   * Notes the shard sets that have given all their shards away, and are stopped or lost. Late
   * samples must not wait for them.
   */
  #findGone(): void {
    const nowMillis = this.#clock.wallMillis();
    const staying = this.watch.placement?.placement.instances.filter(({ shards }) =>
      shards.some(({ cutoffMillis = Infinity }) => cutoffMillis > nowMillis),
    );
    // A shard set may be down only because the store is.
    if (this.watch.isSilent) this.#silentMillis = nowMillis;
    const gone = [...this.#sets].flatMap(([number, set]) => {
      if (set.problem === undefined) set.downMillis = undefined;
      else set.downMillis ??= nowMillis;
      const waitMillis = this.#isRegistered(set) ? lostMillis : 0;
      const hasLeft = staying?.every(({ shardSet }) => shardSet !== number) === true;
      const sinceMillis = Math.max(set.downMillis ?? Infinity, waitMillis && this.#silentMillis);
      return hasLeft && nowMillis - sinceMillis >= waitMillis ? number : [];
    });
    if (gone.join() !== this.#gone.join()) {
      this.#gone = gone;
      this.#splitter = undefined;
    }
  }

  #setOf(shardSet: number): ReplicaSet {
    const set = this.#sets.get(shardSet) ?? new ReplicaSet(shardSet);
    this.#sets.set(shardSet, set);
    return set;
  }

  #routes(): readonly Route[] {
    return [...this.#sets.values()].flatMap(({ routes }) => routes);
  }

  async #follow(first: Promise<unknown>, placements: AsyncIterable<unknown>): Promise<void> {
    await first;
    this.#onPlacement();
    for await (const _ of placements) this.#onPlacement();
  }

  #onPlacement(): void {
    this.#splitter = undefined;
    this.#updateLinks();
    this.#findGone();
  }

  /** Links to the instances of the placement, or without one to all that have registered. */
  #updateLinks(): void {
    const { logger, connect } = this.#dependencies;
    const targets: readonly Target[] =
      this.watch.placement?.placement.instances ??
      [...(this.#present ?? [])].map(([id, url]) => ({ id, url, shardSet: 0 }));
    const nameOf = ({ id, url, shardSet }: Target): string => `${shardSet} ${id} ${url}`;
    const former = new Map(this.#routes().map((route) => [nameOf(route.link.target), route]));
    for (const set of this.#sets.values()) set.routes = [];
    for (const { id, url, shardSet } of targets) {
      const target = { id, url, shardSet };
      const route =
        former.get(nameOf(target)) ??
        new Route(new Link(target, { clock: this.#clock, connect }), logger, this.watch);
      former.delete(nameOf(target));
      this.#setOf(shardSet).routes = [...this.#setOf(shardSet).routes, route];
    }
    for (const { link } of former.values()) link.close();
    for (const [shardSet, { routes }] of this.#sets)
      if (routes.length === 0) this.#sets.delete(shardSet);
  }

  async #watchInstances(): Promise<void> {
    const { client, logger } = this.#dependencies;
    const { signal } = this.#closed;
    const range = { prefix: presencePrefix(this.#options.prefix) };
    const parse = (kv: KeyValue): Readonly<Record<string, unknown>> => parseFields(kv.text());
    do {
      try {
        const mirror = new Mirror(client, range, { parse, signal });
        for await (const _ of mirror) {
          const rows = [...mirror.rows.values()].filter(({ url }) => typeof url === "string");
          this.#present = new Map(rows.map(({ id, url }) => [String(id), String(url)]));
          this.#updateLinks();
        }
      } catch (error) {
        if (!signal.aborted)
          logger.warn("Cannot follow the instances", { reason: messageOf(error) });
      }
    } while (!client.closed.aborted && (await sleep(client.runtime.timers, retryMillis, signal)));
  }

  async #tick(): Promise<void> {
    const { client } = this.#dependencies;
    for (
      let ticks = 0;
      await sleep(client.runtime.timers, tickMillis, this.#closed.signal);
      ticks++
    ) {
      for (const { link } of this.#routes()) link.tick();
      this.watch.tick();
      if (this.problem !== undefined && !this.#isGone) this.#entrance.refuseAgain();
      if (ticks % heartbeatTicks !== 0) continue;
      this.#findGone();
      const windowsMillis = [...(this.#splitter?.windowsMillis ?? [])];
      const newestMillis =
        this.#newestMillis && Math.min(this.#newestMillis, this.#clock.wallMillis());
      this.#newestMillis = undefined;
      const { revisions } = this.watch;
      const { watermark, expectsDisorder } = this.#entrance;
      const news = { windowsMillis, newestMillis, watermark, expectsDisorder };
      // A load balancer keeps senders away from a router that is not ready, so windows must not
      // count on it.
      const isReady = this.problem === undefined;
      if (isReady) this.#readyMillis = watermark.sentMillis;
      const part = { ...(isReady && news), revisions, compressed: noSamples };
      for (const route of this.#routes())
        route.notify({ ...part, shardSet: route.link.target.shardSet });
    }
  }
}
