/**
 * An instance in the role of a router. It keeps no series: it splits each request among the shard sets, and
 * confirms it when they have their parts.
 *
 * ```text
 * sender ─► router ─┬─► shard set 1: a1, a2 ─► receivers
 *                   └─► shard set 2: a3, a4 ─►
 * ```
 */
import { type Client, type KeyValue, Mirror } from "@quorate/client";
import { type Placement, shardSetPrefix, type StoredPlacement } from "@quorate/placement";
import { presencePrefix, type RouteStatus } from "@quorate/placement/internal";
import { type Logger, messageOf, parseFields, sleep } from "@quorate/platform";
import type { Matcher } from "@quorate/rule-store";
import {
  type InputCounts,
  type PackedInput,
  readBatch,
  Scratch,
  type SeriesBatch,
} from "@quorate/samples";
import { MetricTypes } from "../aggregate/matching/series-type.ts";
import type { RoutedPart } from "../model/routed-part.ts";
import { NotReadyError, type PipelineDependencies } from "../pipeline/pipeline.ts";
import { SteadyClock } from "../pipeline/steady-clock.ts";
import { BacklogMark } from "../replica/backlog-marks.ts";
import { StoreWatch, type StoreWatchOptions } from "../replica/store-watch.ts";
import { Link, type LinkDependencies, maxBacklogMillis, type Target, tickMillis } from "./link.ts";
import { ReplicaSet } from "./replica-set.ts";
import { compressedOf, type Split, Splitter } from "./splitter.ts";

export interface RouterOptions extends StoreWatchOptions {
  /** The most bytes that wait in memory for all instances that are down. @default 512 MiB */
  readonly maxBacklogBytes?: number;
}

export interface RouterDependencies
  extends Pick<LinkDependencies, "connect">, Pick<PipelineDependencies, "taps" | "counter"> {
  readonly client: Client;
  readonly logger: Logger;
  /** Watches the rules. Whoever creates the matcher must call {@link Router.onRules} after each change. */
  readonly matcher: Matcher;
  /** Whether a sender that reorders its requests, such as vmagent, has been seen lately. */
  readonly expectsDisorder?: () => boolean;
}

/** The default of {@link RouterOptions.maxBacklogBytes}. */
export const defaultBacklogBytes: number = 512 * 1024 * 1024;

const heartbeatTicks = 1_000 / tickMillis;
/** The pause before a failed watch of the instances is tried again. */
const retryMillis = 1_000;
/** After an outage of the store, instances accept samples again within this time. */
const recoveryMillis = 10_000;
const noBytes = new Uint8Array();

export class Router {
  readonly watch: StoreWatch;
  /** Counts since the start, for the metrics. */
  readonly tally = { samples: 0, retriedRequests: 0, deposedLeaders: 0 };
  readonly #options: RouterOptions;
  readonly #dependencies: RouterDependencies;
  readonly #clock: SteadyClock;
  /** Names this process in its parts and its backlog marks. */
  readonly #name: string;
  readonly #closed = new AbortController();
  readonly #scratch = new Scratch();
  readonly #types = new MetricTypes();
  readonly #sets = new Map<number, ReplicaSet>();
  /** The instances that have registered in the store, with the monotonic time at which they left, if they have. */
  readonly #present = new Map<string, { readonly url: string; leftMillis: number }>();
  #gone: readonly number[] = [];
  /** The last monotonic time at which this router waited for the store. */
  #cutOffMillis = -Infinity;
  #splitter: Splitter | undefined;
  /** The newest timestamp in the requests that were confirmed since the last heartbeat. */
  #newestMillis: number | undefined;
  #tasks: readonly Promise<void>[] = [];

  constructor(options: RouterOptions, dependencies: RouterDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#clock = new SteadyClock(dependencies.client.runtime.clock);
    this.#name = dependencies.client.runtime.random.nextBigUint64().toString(36);
    this.watch = new StoreWatch(options, { ...dependencies, clock: this.#clock });
  }

  /** Why this router accepts no samples at all; undefined if it does, as far as the instances take them. */
  get problem(): string | undefined {
    const { problem, placement } = this.watch;
    if (problem !== undefined) return problem;
    if (this.#tasks.length === 0 || this.#closed.signal.aborted)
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

  get routes(): readonly RouteStatus[] {
    return this.#links()
      .map(({ status }) => status)
      .filter(({ shardSet }) => !this.#gone.includes(shardSet));
  }

  /** Reads the rules and the placement, and follows them from then on. */
  async start(): Promise<void> {
    const placements = this.watch.placements(this.#closed.signal);
    if ((await placements.next()).done === true) return;
    this.#onPlacement();
    this.#tasks = [this.#follow(placements), this.#watchInstances(), this.#tick()];
  }

  /** Forgets the cached matches. The caller must call it after each change of rules. */
  onRules(): void {
    this.#splitter = undefined;
  }

  /**
   * Routes a request. When the promise resolves, each shard set has its part safely.
   *
   * @throws NotReadyError if the sender should retry later; InputError if the request is malformed.
   */
  async write(input: PackedInput): Promise<InputCounts> {
    const { source, tenant = "" } = input;
    const canRepeat = input.format !== "statsd";
    const receivedMillis = input.receivedMillis - this.#clock.stepMillis();
    const read = readBatch({ ...input, receivedMillis }, { scratch: this.#scratch });
    const batch = this.#dependencies.counter?.add(tenant, read) ?? read;
    // The batch is valid only until the next request is read, so all that is needed of it is read at once.
    const { oldestMillis, newestMillis } = timesOf(batch);
    if (canRepeat && batch.sampleCount > 0) this.#clock.observe(newestMillis, batch.sampleCount);
    const counts = countsOf(batch);
    const isPlain = batch.compressed !== undefined;
    try {
      const splits = this.#split(batch, canRepeat, receivedMillis);
      this.#dependencies.taps?.offer(tenant, batch, this.#types);
      const sent = splits.map(
        async ({ shardSet, isEarly, compressed, samples: count, ...share }) => {
          const samples = { ...share, tenant, source, canRepeat, isPlain };
          const confirmed = this.#setOf(shardSet).send({ shardSet, samples, compressed }, count);
          return await (isEarly === true
            ? confirmed.then(
                () => undefined,
                () => undefined,
              )
            : confirmed);
        },
      );
      this.#boundBacklogs();
      const outcomes = await Promise.all(sent);
      this.tally.samples += counts.samples + counts.histograms;
      if (newestMillis > (this.#newestMillis ?? -Infinity)) this.#newestMillis = newestMillis;
      return withoutRejected(counts, outcomes);
    } catch (error) {
      this.tally.retriedRequests += 1;
      // The sender holds back the samples of all shard sets now, so their windows must wait for it.
      if (canRepeat && oldestMillis < Infinity) {
        this.#notifyAll({ held: { source, oldestMillis } });
        for (const set of this.#sets.values()) set.noteHeld();
      }
      throw error;
    }
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await Promise.all(this.#tasks);
    for (const link of this.#links()) link.close();
  }

  /** @throws NotReadyError before anything is sent, so that each retry does not repeat the other parts. */
  #split(batch: SeriesBatch, canRepeat: boolean, receivedMillis: number): readonly Split[] {
    const refuse = (problem: string | undefined): void => {
      if (problem !== undefined) throw new NotReadyError(`Cannot accept samples: ${problem}`);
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
      for (const { shardSet, isEarly } of splits)
        if (isEarly !== true) refuse(this.#setOf(shardSet).problem);
    return splits;
  }

  #splitterOf(placement: Placement): Splitter {
    this.#splitter ??= new Splitter(this.#dependencies.matcher.rules, placement, this.#gone);
    this.#splitter.passesOriginals = !this.#links().every((link) => link.dropsOriginals);
    return this.#splitter;
  }

  /** Notes the shard sets that have given all their shards away and are down. Late samples must not wait for them. */
  #findGone(): void {
    const nowMillis = this.#clock.wallMillis();
    const monotonicMillis = this.#clock.monotonicMillis();
    if (this.watch.problem !== undefined) this.#cutOffMillis = monotonicMillis;
    // Instances accept nothing without the store either, and may find it again later than this router.
    const isSure = monotonicMillis - this.#cutOffMillis > recoveryMillis;
    const instances = isSure ? this.watch.placement?.placement.instances : undefined;
    const staying = instances?.filter(({ shards }) =>
      shards.some(({ cutoffMillis = Infinity }) => cutoffMillis > nowMillis),
    );
    const gone = [...this.#sets].flatMap(([number, { problem }]) =>
      problem !== undefined && staying?.every(({ shardSet }) => shardSet !== number) === true
        ? number
        : [],
    );
    if (gone.join() !== this.#gone.join()) [this.#gone, this.#splitter] = [gone, undefined];
  }

  #setOf(shardSet: number): ReplicaSet {
    let set = this.#sets.get(shardSet);
    if (set === undefined) {
      const needsLeader = (): boolean =>
        this.#options.fixedPlacement === undefined && this.watch.oldRulesMillis === undefined;
      const onDeposed = (): void => void (this.tally.deposedLeaders += 1);
      const createMark = (id: string): BacklogMark =>
        new BacklogMark(this.#dependencies.client, {
          prefix: this.#options.prefix,
          id,
          router: this.#name,
        });
      const prefix = shardSetPrefix(this.#options.prefix, shardSet);
      set = new ReplicaSet(shardSet, prefix, {
        ...this.#dependencies,
        needsLeader,
        onDeposed,
        createMark,
      });
      this.#sets.set(shardSet, set);
    }
    return set;
  }

  #links(): readonly Link[] {
    return [...this.#sets.values()].flatMap(({ links }) => links);
  }

  #notifyAll(news: Omit<RoutedPart, "shardSet" | "compressed">): void {
    for (const link of this.#links())
      link.notify({ ...news, shardSet: link.target.shardSet, compressed: noBytes });
  }

  /** Drops the oldest parts of the longest backlogs, until all of them fit. */
  #boundBacklogs(): void {
    const { maxBacklogBytes = defaultBacklogBytes } = this.#options;
    const links = this.#links();
    while (links.reduce((sum, link) => sum + link.backlogBytes, 0) > maxBacklogBytes)
      links
        .reduce((one, other) => (one.backlogBytes < other.backlogBytes ? other : one))
        .dropOldest();
  }

  async #follow(placements: AsyncIterable<StoredPlacement | undefined>): Promise<void> {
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
      [...this.#present].map(([id, { url }]) => ({ id, url, shardSet: 0 }));
    const nameOf = ({ id, url, shardSet }: Target): string => `${shardSet} ${id} ${url}`;
    const former = new Map(this.#links().map((link) => [nameOf(link.target), link]));
    for (const set of this.#sets.values()) set.links = [];
    for (const { id, url, shardSet } of targets) {
      const target = { id, url, shardSet };
      const link =
        former.get(nameOf(target)) ??
        new Link(target, { clock: this.#clock, router: this.#name, logger, connect });
      former.delete(nameOf(target));
      this.#setOf(shardSet).links = [...this.#setOf(shardSet).links, link];
    }
    for (const link of former.values()) link.close();
    for (const [shardSet, { links }] of this.#sets)
      if (links.length === 0) this.#sets.delete(shardSet);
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
          // An instance that has stopped keeps its backlog for a while, as it is probably being restarted.
          const nowMillis = this.#clock.monotonicMillis();
          for (const each of this.#present.values())
            each.leftMillis = Math.min(each.leftMillis, nowMillis);
          for (const { id, url } of mirror.rows.values())
            if (typeof id === "string" && typeof url === "string")
              this.#present.set(id, { url, leftMillis: Infinity });
          this.#updateLinks();
        }
      } catch (error) {
        if (!signal.aborted)
          logger.warn("Cannot follow the instances", { reason: messageOf(error) });
      }
    } while (!client.closed.aborted && (await sleep(client.runtime.timers, retryMillis, signal)));
  }

  async #tick(): Promise<void> {
    const { client, expectsDisorder } = this.#dependencies;
    for (
      let ticks = 0;
      await sleep(client.runtime.timers, tickMillis, this.#closed.signal);
      ticks++
    ) {
      for (const set of this.#sets.values()) set.tick();
      if (ticks % heartbeatTicks !== 0) continue;
      this.#findGone();
      const windowsMillis = [...(this.#splitter?.windowsMillis ?? [])];
      const newestMillis =
        this.#newestMillis && Math.min(this.#newestMillis, this.#clock.wallMillis());
      this.#newestMillis = undefined;
      this.#notifyAll({ windowsMillis, newestMillis, expectsDisorder: expectsDisorder?.() });
      for (const [id, { leftMillis }] of this.#present) {
        if (this.#clock.monotonicMillis() - leftMillis < maxBacklogMillis) continue;
        this.#present.delete(id);
        this.#updateLinks();
      }
    }
  }
}

function timesOf({ numbers, sampleCount }: SeriesBatch): {
  readonly oldestMillis: number;
  readonly newestMillis: number;
} {
  let [oldestMillis, newestMillis] = [Infinity, -Infinity];
  for (let at = 0; at < sampleCount; at++) {
    const atMillis = numbers[2 * at] ?? 0;
    if (atMillis < oldestMillis) oldestMillis = atMillis;
    if (atMillis > newestMillis) newestMillis = atMillis;
  }
  return { oldestMillis, newestMillis };
}

function countsOf({ sampleCount, histograms, exemplarCount, skipped }: SeriesBatch): InputCounts {
  const samples = sampleCount - histograms.size;
  return { samples, histograms: histograms.size, exemplars: exemplarCount, skipped };
}

/** Subtracts what the shard sets have rejected. A sample that two of them have rejected counts twice. */
function withoutRejected(
  counts: InputCounts,
  outcomes: readonly (InputCounts | undefined)[],
): InputCounts {
  const rejected = outcomes.flatMap((each) => each?.skipped ?? []);
  if (rejected.length === 0) return counts;
  const count = rejected.reduce((sum, each) => sum + each.count, 0);
  return {
    ...counts,
    samples: Math.max(0, counts.samples - count),
    histograms: Math.max(0, counts.histograms - Math.max(0, count - counts.samples)),
    skipped: [...counts.skipped, ...rejected],
  };
}
