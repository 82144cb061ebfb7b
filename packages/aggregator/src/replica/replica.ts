/**
 * The role of one instance in the cluster: which shards it owns, which replicas own the same ones, and which
 * of them sends the results.
 *
 * ```text
 * placement ─► shard set 2: a3, a4 ─► election ─► a4 leads: sends what is in its queue
 *                                                 a3: drops what a4 has sent
 * ```
 */
import { type CallOptions, type Client } from "@quorate/client";
import { type FileSystem, type Logger, messageOf, parseFields, sleep } from "@quorate/platform";
import { type Matcher } from "@quorate/rule-store";
import { type Instance, shardSetPrefix, type StoredPlacement } from "@quorate/placement";
import type { InputCounts, PackedInput } from "@quorate/samples";
import type { TransferredState } from "../storage/saved-state.ts";
import type { SeriesTaps } from "../input/series-taps.ts";
import {
  Pipeline,
  type PipelineDependencies,
  type PipelineOptions,
  NotReadyError,
} from "../pipeline/pipeline.ts";
import { passThroughWindow } from "../model/flush.ts";
import type { Receipt, RoutedPart } from "../model/routed-part.ts";
import { FlushQueue } from "../storage/flush-queue.ts";
import type { PassThroughDelays } from "../remote-write/pass-through/pass-through-feed.ts";
import { SteadyClock } from "../pipeline/steady-clock.ts";
import { warmUp } from "../pipeline/warm-up.ts";
import { Ownership } from "../model/ownership.ts";
import { type ComparisonStatus, encodeCandidate } from "@quorate/placement/internal";
import { BudgetSync, type FetchPlaces } from "./budget-sync.ts";
import { watchBacklogMarks } from "./backlog-marks.ts";
import { BacklogMerger } from "./backlog-merger.ts";
import { type FetchLastFlush, Handover } from "./handover.ts";
import type { Peers } from "./peers.ts";
import { Reconciler } from "./reconciler.ts";
import { type ResultReceiver, ShardSet } from "./shard-set.ts";
import { StoreWatch, type StoreWatchOptions } from "./store-watch.ts";

export interface ReplicaOptions extends PipelineOptions, PassThroughDelays, StoreWatchOptions {
  /** The instance's name in placements and elections. */
  readonly id: string;
  /** The TTL of the election's lease: how long a leader may be silent before another replica takes over. */
  readonly ttlSeconds: number;
  readonly dataDirectory: string;
}

export interface ReplicaDependencies extends Pick<PipelineDependencies, "counter">, Peers {
  readonly client: Client;
  readonly files: FileSystem;
  readonly logger: Logger;
  /**
   * Watches the rules in etcd or Quorate. Whoever creates the matcher must call {@link Replica.onRules}
   * after each change.
   */
  readonly matcher: Matcher;
  /** The receivers of results; at least one. */
  readonly receivers: readonly ResultReceiver[];
  /** Whether a sender that reorders its requests, such as vmagent, has been seen lately. */
  readonly expectsDisorder?: () => boolean;
  /** Gets each batch, to list the arriving series for `/arrivals`. @default none */
  readonly taps?: SeriesTaps;
  /** Whether to run `warm-up.ts` before accepting samples. @default false */
  readonly warmsUp?: boolean;
  /** Reads the series that another instance's budgets have admitted. @default each decides alone */
  readonly fetchPlaces?: FetchPlaces;
  /** Reads the last results of a shard's former owner. @default each total that moves begins with a 0 */
  readonly fetchLastFlush?: FetchLastFlush;
  /** Reads the state of another replica. */
  fetchState(url: string, signal: AbortSignal): AsyncIterable<TransferredState>;
}

/** The value of an instance's key in the election, by which others find the leader. */
export interface Candidate {
  readonly id: string;
  readonly url: string;
}

/**
 * The warm-up is skipped if at least this many samples were replayed from the journal, since V8 has then
 * compiled the ingestion path already.
 */
const warmSamples = 50_000;
/** The pause before a failed state transfer is tried again. */
const retryMillis = 1_000;
/** How long after a router's last message an instance counts as routed. */
const routedMillis = 600_000;
/** Failures to insert a backlog are logged once, unless they are this far apart. */
const incidentMillis = 60_000;

/**
 * One aggregator instance in its cluster. It watches the placement in etcd or Quorate, joins the shard
 * set that the placement gives it, and takes part in that set's leader election.
 */
export class Replica {
  readonly comparison: ComparisonStatus = {
    flushes: 0,
    differingFlushes: 0,
    differingInARow: 0,
    adoptedTotals: 0,
    restartedTotals: 0,
  };
  readonly #options: ReplicaOptions;
  readonly #dependencies: ReplicaDependencies;
  readonly #ownership: Ownership;
  /** A clock without jumps. A jump of the wall clock could make a future move of shards look long past. */
  readonly #clock: SteadyClock;
  readonly #watch: StoreWatch;
  readonly #merger: BacklogMerger;
  readonly #closed = new AbortController();
  #queue: FlushQueue | undefined;
  #pipeline: Pipeline | undefined;
  #shardSet: ShardSet | undefined;
  #followed: Promise<void> = Promise.resolve();
  #joined: Promise<void> = Promise.resolve();
  #synced: Promise<void> = Promise.resolve();
  #marksWatched: Promise<void> | undefined;
  /** Whether a router has marked this instance as lacking samples. */
  #isMarked = false;
  /** When this instance last failed to insert samples of a backlog. The windows that were open then may be wrong. */
  #incompleteMillis = -Infinity;
  #url = "";
  #startProblem: string | undefined;
  /** The monotonic times of a router's last message, and of its last word that a sender reorders requests. */
  readonly #routed = { heardMillis: -Infinity, disorderMillis: -Infinity };

  constructor(options: ReplicaOptions, dependencies: ReplicaDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#ownership = new Ownership(options.id);
    this.#clock = new SteadyClock(dependencies.client.runtime.clock);
    this.#watch = new StoreWatch(options, { ...dependencies, clock: this.#clock });
    this.#merger = new BacklogMerger({
      clock: this.#clock,
      timers: dependencies.client.runtime.timers,
      ingest: (part, isOvertaken) => this.#ingestPart(part, isOvertaken),
    });
  }

  /** Whether the instance accepts samples. */
  get isReady(): boolean {
    return (
      this.#pipeline?.isReady === true &&
      this.#pipeline.diskProblem === undefined &&
      this.#watch.isCurrent()
    );
  }

  /** Why the known rules or placement may be outdated; undefined if they are current. */
  get storeProblem(): string | undefined {
    return this.#watch.problem;
  }

  /** How long the store has been silent, if the instance has stopped waiting and uses the rules that it has. */
  get oldRulesMillis(): number | undefined {
    return this.#watch.oldRulesMillis;
  }

  /** Why the last attempt to get the leader's state has failed, until one succeeds. */
  get startProblem(): string | undefined {
    return this.#startProblem;
  }

  /** The ingestion pipeline; undefined until the rules and the placement have been read. */
  get pipeline(): Pipeline | undefined {
    return this.#pipeline;
  }

  get queue(): FlushQueue | undefined {
    return this.#queue;
  }

  /** The shard set; undefined while starting, and if the placement does not list this instance. */
  get shardSet(): ShardSet | undefined {
    return this.#shardSet;
  }

  /** The placement that this instance follows; undefined if there is none. */
  get placement(): StoredPlacement | undefined {
    return this.#watch.placement;
  }

  /**
   * The number of this instance's shard set: 0 without a placement, undefined if the placement does not
   * list the instance.
   */
  get shardSetNumber(): number | undefined {
    return this.#ownership.shardSet;
  }

  /**
   * Reads rules and placement, restores or fetches the state, and joins the election.
   *
   * @param url - The URL at which the other replicas reach this instance.
   */
  async start(url: string): Promise<void> {
    const { client, files, logger, matcher } = this.#dependencies;
    const { dataDirectory } = this.#options;
    this.#url = url;
    const clock = this.#clock;
    const placements = this.#watch.placements(this.#closed.signal);
    const first = await placements.next();
    if (first.done !== true) this.#ownership.update(first.value?.placement);
    const queue = await FlushQueue.open(
      { directory: `${dataDirectory}/results` },
      { files, clock, logger },
    );
    this.#queue = queue;
    this.#pipeline = new Pipeline(this.#options, {
      client,
      files,
      logger,
      queue,
      clock,
      rules: () => matcher.rules,
      ownership: this.#ownership,
      taps: this.#dependencies.taps,
      counter: this.#dependencies.counter,
      hasCurrentRules: () => this.#watch.isCurrent(),
      closingLimit: (windowMillis) => this.#shardSet?.closingLimit(windowMillis) ?? Infinity,
      // Resigns, so that a replica with a working disk can send the results.
      onDiskProblem: () => void this.#shardSet?.resign().catch(() => undefined),
    });
    const onMarks = (routers: ReadonlySet<string>): void => {
      this.#isMarked = routers.size > 0;
      this.#pipeline?.awaitBacklog(this.#isMarked);
      this.#merger.setMarked(routers);
    };
    this.#marksWatched = watchBacklogMarks(
      this.#options,
      this.#dependencies,
      onMarks,
      this.#closed.signal,
    );
    const { replayedSamples, receivedMillis = -Infinity } = await this.#pipeline.start();
    this.#merger.restored(receivedMillis);
    if (this.#dependencies.warmsUp === true && replayedSamples < warmSamples)
      await warmUp(this.#options, this.#dependencies);
    this.#joined = this.#join(this.#pipeline, queue, this.#ownership.shardSet);
    this.#followed = this.#followPlacement(placements, this.#pipeline, queue);
    this.#synced = this.#syncBudgets(this.#pipeline);
    await this.#joined;
  }

  /** Clears the cached rule matches. The caller must call it after each change of rules. */
  onRules(): void {
    this.#pipeline?.onChange();
  }

  /** Ingests a request; see {@link Pipeline.write}. */
  async write(input: PackedInput): Promise<InputCounts> {
    const { storeProblem } = this;
    // StatsD samples are accepted even without current rules, because their senders never retry.
    if (storeProblem !== undefined && input.format !== "statsd") {
      throw new NotReadyError(`Cannot accept samples without the current rules: ${storeProblem}`);
    }
    if (this.#pipeline === undefined) {
      throw new NotReadyError("Cannot accept samples: this instance is starting");
    }
    return await this.#pipeline.write(input);
  }

  /** Ingests what a router has sent; see {@link Pipeline.writePart}. */
  writePart(part: RoutedPart): Promise<Receipt> {
    return this.#merger.add(part);
  }

  /** Whether the store has not confirmed the rules and the placement lately, so that a call may hang. */
  get isStoreSilent(): boolean {
    return this.#watch.isSilent;
  }

  /** The present leader of the shard set, if any. @throws EtcdError if the election cannot be read. */
  async leader(options: CallOptions = {}): Promise<Candidate | undefined> {
    const leader = await this.#shardSet?.election.leader(options);
    return leader === undefined ? undefined : parseCandidate(leader.value.text());
  }

  /** Gives up the leadership, and saves the state for the next start. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#marksWatched;
    await this.#followed.catch(() => undefined);
    await this.#synced;
    await this.#shardSet?.close();
    await this.#joined;
    await this.#pipeline?.close();
    this.#merger.close();
    await this.#queue?.close();
  }

  async #ingestPart(part: RoutedPart, isOvertaken: boolean): Promise<Receipt> {
    if (this.#pipeline === undefined)
      throw new NotReadyError("Cannot accept samples: this instance is starting");
    const nowMillis = this.#clock.monotonicMillis();
    this.#routed.heardMillis = nowMillis;
    this.#ownership.isRouted = true;
    if (part.expectsDisorder === true) this.#routed.disorderMillis = nowMillis;
    const { rejected } = this.#pipeline.tally;
    const rejectedBefore = rejected.outOfOrder;
    const written = this.#pipeline.writePart(part, isOvertaken);
    if (isOvertaken && rejected.outOfOrder > rejectedBefore) this.#noteIncomplete();
    const counts = await written;
    const isLeading = this.#shardSet?.isLeading === true;
    // The window of an instance's very first sample is skipped, so any sample is of use until then.
    const hasBegun = this.#pipeline.aggregation.tracker.beganMillis < Infinity;
    const receipt = { isLeading, dropsOriginals: !this.#options.passesOriginals && hasBegun };
    return counts?.skipped.length ? { ...receipt, counts } : receipt;
  }

  #noteIncomplete(): void {
    const nowMillis = this.#clock.wallMillis();
    if (nowMillis - this.#incompleteMillis > incidentMillis)
      this.#dependencies.logger.warn("Cannot insert a router's backlog among newer samples", {
        outcome: "this replica leaves its open windows to another one, if there is one",
      });
    this.#incompleteMillis = nowMillis;
  }

  async #syncBudgets({ budgets }: Pipeline): Promise<void> {
    const { client, logger, fetchPlaces } = this.#dependencies;
    if (fetchPlaces === undefined) return;
    const isLeading = (): boolean => this.#shardSet?.isLeading === true;
    const parts = { client, logger, budgets, ownership: this.#ownership, fetchPlaces, isLeading };
    await new BudgetSync(this.#options.prefix, this.#url, parts).run(this.#closed.signal);
  }

  async #followPlacement(
    placements: AsyncIterable<StoredPlacement | undefined>,
    pipeline: Pipeline,
    queue: FlushQueue,
  ): Promise<void> {
    for await (const stored of placements) {
      const before = this.#ownership.shardSet;
      this.#ownership.update(stored?.placement);
      pipeline.onChange();
      // Joining another shard set can take long. It runs in the background, so that further changes are
      // still seen in time.
      const { shardSet } = this.#ownership;
      if (shardSet !== before)
        this.#joined = this.#joined.then(() => this.#join(pipeline, queue, shardSet));
    }
  }

  /** Joins the shard set `wanted`, fetching its state if needed, and retries until that succeeds. */
  async #join(pipeline: Pipeline, queue: FlushQueue, wanted: number | undefined): Promise<void> {
    const { client, logger } = this.#dependencies;
    const { signal } = this.#closed;
    await this.#shardSet?.close();
    // If the placement has changed again meanwhile, the state fits neither shard set, so it is assigned
    // to none.
    const isCurrent = wanted === this.#ownership.shardSet;
    const number = isCurrent ? wanted : undefined;
    const shardSet = isCurrent ? this.#createShardSet(pipeline, queue) : undefined;
    this.#shardSet = shardSet;
    while (!signal.aborted) {
      try {
        await pipeline.join(number, (hasOwn) => this.#stateOfLeader(shardSet, hasOwn));
        this.#startProblem = undefined;
        shardSet?.start();
        return;
      } catch (error) {
        this.#startProblem = messageOf(error);
        if (!signal.aborted) logger.warn("Cannot get the state", { reason: String(error) });
        await sleep(client.runtime.timers, retryMillis, signal);
      }
    }
  }

  #createShardSet(pipeline: Pipeline, queue: FlushQueue): ShardSet | undefined {
    const { client, logger, receivers, expectsDisorder, fetchLastFlush } = this.#dependencies;
    const { id, prefix, ttlSeconds, latenessMillis, originalsDelayMillis } = this.#options;
    const { shardSet } = this.#ownership;
    if (shardSet === undefined) {
      logger.warn("This instance makes no metrics: the placement does not have its id", { id });
      return undefined;
    }
    const options = {
      prefix: shardSetPrefix(prefix, shardSet),
      self: encodeCandidate(id, this.#url),
    };
    const parts = { client, logger, ownership: this.#ownership, lastFlushes: pipeline.lastFlushes };
    const isRecent = (millis: number): boolean =>
      this.#clock.monotonicMillis() - millis < routedMillis;
    return new ShardSet(
      { ...options, id, ttlSeconds, latenessMillis, originalsDelayMillis },
      {
        client,
        logger,
        queue,
        receivers,
        awaitsBacklog: () => this.#isMarked,
        incompleteMillis: () => this.#incompleteMillis,
        expectsDisorder: () =>
          isRecent(this.#routed.disorderMillis) || expectsDisorder?.() === true,
        reconciler: new Reconciler(options.prefix, this.#url, {
          client,
          logger,
          totals: pipeline.totals,
          peers: this.#dependencies,
          comparison: this.comparison,
          latenessMillis,
        }),
        handover: fetchLastFlush && new Handover(prefix, { ...parts, fetchLastFlush }),
        clock: this.#clock,
        windows: () => pipeline.finished,
        passThroughProgress: () => pipeline.passThroughProgress,
        formerOwners: (windowMillis) => {
          const { formerOwners, formerPassThroughOwners } = this.#ownership;
          // Routers spread pass-through samples by shard, so those move with the shards as results do.
          const passing = isRecent(this.#routed.heardMillis) ? formerOwners : [];
          const found =
            windowMillis === passThroughWindow
              ? [...formerPassThroughOwners, ...passing]
              : formerOwners;
          return found.map((former) => ({
            prefix: shardSetPrefix(prefix, former.shardSet),
            cutoverMillis: former.cutoverMillis,
          }));
        },
      },
    );
  }

  /**
   * Fetches the leader's state, which has what a new replica has missed; undefined if there is no leader
   * to ask.
   */
  async #stateOfLeader(
    shardSet: ShardSet | undefined,
    hasOwn: boolean,
  ): Promise<AsyncIterable<TransferredState> | undefined> {
    const text = await shardSet?.predecessor(hasOwn, isNewcomer(this.#options.id, this.placement));
    const leader = text === undefined ? undefined : parseCandidate(text);
    return leader && this.#dependencies.fetchState(leader.url, this.#closed.signal);
  }
}

/** Whether an instance has joined a shard set that had shards before. */
function isNewcomer(id: string, stored: StoredPlacement | undefined): boolean {
  const instances = stored?.placement.instances ?? [];
  const own = instances.find((each) => each.id === id);
  const sinceOf = ({ shards }: Instance): number =>
    shards.reduce((first, { cutoverMillis }) => Math.min(first, cutoverMillis), Infinity);
  return instances.some((each) => each.shardSet === own?.shardSet && sinceOf(each) < sinceOf(own));
}

/** Parses the value of an election key; undefined if another program wrote it. */
function parseCandidate(text: string): Candidate | undefined {
  const { id, url } = parseFields(text);
  return typeof id === "string" && typeof url === "string" ? { id, url } : undefined;
}
