/**
 * One aggregator instance. It follows the placement, keeps its copy of the log, and hands each
 * request to the leader of its shard set, which may be itself.
 *
 * ```text
 * placement ─► shard set 2: a3, a4 ─► a4 leads: makes the entries, and sends to the receivers
 *                                     a3 follows: applies them, and passes its requests on to a4
 * ```
 */
import type { Client } from "@quorate/client";
import type { StoredPlacement } from "@quorate/placement";
import { type FileSystem, type Logger, sleep, within } from "@quorate/platform";
import type { Matcher } from "@quorate/rule-store";
import type { InputCounts, SeriesBatch } from "@quorate/samples";
import { kinds } from "../budgets/places.ts";
import { Entrance, type Inspect, type Request } from "../entrance/entrance.ts";
import type { SenderInput } from "../model/backoff.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import {
  compressedOf,
  countsOf,
  noSamples,
  type Receipt,
  type RoutedPart,
  type Watermark,
} from "../model/routed-part.ts";
import { nextTick } from "../model/next-tick.ts";
import { requestMillis, retryMillis, tickMillis } from "../model/times.ts";
import { configOf } from "../pipeline/config.ts";
import { Log, type LogOptions } from "../pipeline/log.ts";
import { Senders } from "../pipeline/senders.ts";
import type { Counter, Taps } from "../pipeline/sequencer.ts";
import { SteadyClock } from "../pipeline/steady-clock.ts";
import { warmUp } from "../pipeline/warm-up.ts";
import type { Config } from "../storage/entry.ts";
import { KeptFields } from "../storage/kept-fields.ts";
import type { TransferredState } from "../storage/saved-state.ts";
import { decodeState } from "../storage/state-format.ts";
import type { ResultReceiver } from "./delivery.ts";
import { type KeptSet, readKeptSet } from "./in-sync.ts";
import { Leadership, type LeadershipDependencies, type LeadershipOptions } from "./leadership.ts";
import type { FollowerMessage, LeaderMessage, Peers, StateQuery } from "./peers.ts";
import { ShardSet } from "./shard-set.ts";
import { StoreWatch, type StoreWatchOptions } from "./store-watch.ts";

export interface ReplicaOptions extends LogOptions, LeadershipOptions, StoreWatchOptions {
  /** How long a leader may be silent before a follower takes over. */
  readonly ttlSeconds: number;
  readonly dataDirectory: string;
}

export interface ReplicaDependencies {
  readonly client: Client;
  readonly files: FileSystem;
  readonly logger: Logger;
  /**
   * Watches the rules. Whoever creates the matcher must call {@link Replica.onRules} after each
   * change.
   */
  readonly matcher: Matcher;
  /** The receivers of results; at least one. */
  readonly receivers: readonly ResultReceiver[];
  readonly peers: Peers;
  /** @default none */
  readonly taps?: Taps;
  /**
   * Counts the series that senders write here. Routers count those of their parts. @default none
   */
  readonly counter?: Counter | undefined;
  /** Whether to run `warm-up.ts` before accepting samples. @default false */
  readonly warmsUp?: boolean;
  /** Called if the instance starts without the store, with the rules that it knows. */
  readonly onRecall?: ((config: Config) => void) | undefined;
}

/**
 * The warm-up is skipped if the replay of the journal has done this much work, and so compiled the
 * same code.
 */
const warmWork = 50_000;

export class Replica {
  readonly senders: Senders;
  readonly watch: StoreWatch;
  /** The log; undefined until the rules and the placement have been read. */
  log: Log | undefined;
  /** The shard set; undefined while starting, and if the placement does not list this instance. */
  shardSet: ShardSet | undefined;
  readonly #options: ReplicaOptions;
  readonly #dependencies: ReplicaDependencies;
  readonly #closed = new AbortController();
  readonly #entrance: Entrance;
  readonly #setFile: KeptFields;
  #url = "";
  /**
   * The shard set that this instance works in, and the last placement that assigns it to that set.
   */
  #place: { readonly shardSet: number | undefined; readonly stored: StoredPlacement | undefined } =
    {
      shardSet: undefined,
      stored: undefined,
    };
  /**
   * The term of an instance that the placement does not list. It ingests, to be ready for a new
   * shard set.
   */
  #alone: { readonly leadership: Leadership; readonly done: Promise<void> } | undefined;
  #tasks: Promise<unknown> = Promise.resolve();
  /** The last change of shard set or placement; undefined until the instance has first joined. */
  #joined: Promise<void> | undefined;
  /** The batch of StatsD lines that was offered last. Never rejects. */
  #lastLines: Promise<unknown> = Promise.resolve();

  constructor(options: ReplicaOptions, dependencies: ReplicaDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#setFile = new KeptFields(dependencies.files, options.dataDirectory, "in-sync");
    const clock = new SteadyClock(dependencies.client.runtime.clock);
    this.senders = new Senders(options.latenessMillis, clock);
    this.watch = new StoreWatch(options, { ...dependencies, clock });
    this.#entrance = new Entrance(options.id, {
      ...dependencies.client.runtime,
      clock,
      counter: dependencies.counter,
      passOn: (request) => this.#passOn(request),
    });
  }

  /** Whether the instance is in sync and accepts samples. */
  get isReady(): boolean {
    const isPlaced = this.shardSet?.isReady ?? this.#alone?.leadership.sequencer !== undefined;
    return isPlaced && this.log?.diskProblem === undefined && !this.waitsForStore;
  }

  /**
   * Whether only the store can let this instance accept samples. A follower needs no rules of its
   * own.
   */
  get waitsForStore(): boolean {
    const { leadership, watch, shardSet } = this;
    if (leadership === undefined) return watch.isSilent && shardSet?.isFollowing !== true;
    return !watch.isCurrent() || (watch.isSilent && leadership.leader.missing.length > 0);
  }

  /** Why the instance waits for the store, if it does. */
  get storeProblem(): string | undefined {
    if (this.watch.problem !== undefined || !this.waitsForStore) return this.watch.problem;
    const missing = this.leadership?.leader.missing.join(" and ") ?? "the leader";
    return `neither the store nor ${missing} responds, expected one of them`;
  }

  /**
   * The number of this instance's shard set: 0 without a placement, undefined if the placement does
   * not list it.
   */
  get shardSetNumber(): number | undefined {
    const { placement } = this.watch.placement ?? {};
    if (placement === undefined) return 0;
    return placement.instances.find(({ id }) => id === this.#options.id)?.shardSet;
  }

  /** The term in which this instance makes the entries of its log, if it does. */
  get leadership(): Leadership | undefined {
    return this.shardSet?.leadership ?? this.#alone?.leadership;
  }

  /**
   * Reads rules and placement, restores the log, and joins the shard set. Resolves once the
   * instance accepts samples, or can only wait for replicas that do not run.
   *
   * @param url - The URL at which the other replicas reach this instance.
   */
  async start(url: string): Promise<void> {
    const { client, warmsUp, onRecall } = this.#dependencies;
    const { timers, random } = client.runtime;
    const { signal } = this.#closed;
    // The watch goes on during a long restore, so that its last confirmation stays recent.
    const following = this.#followPlacement();
    const first = Promise.race([this.watch.read.then(() => true), following.then(() => false)]);
    const kept = await readKeptSet(this.#setFile);
    const read = await (kept === undefined ? first : within(timers, retryMillis, first));
    if (signal.aborted || read === false) return;
    this.#url = url;
    this.#takePlace();
    const parts = { ...this.#dependencies, timers, random, clock: this.senders.clock };
    const log = await Log.open(this.#options, { ...parts, currentConfig: () => this.#config() });
    this.log = log;
    const { config } = log.state;
    if (read === undefined && config !== undefined && config.shardSet === kept?.shardSet) {
      this.watch.recall(config);
      onRecall?.(config);
    } else await first;
    // Without the store, the whole shard set waits for this replica.
    if (warmsUp === true && read !== undefined && log.state.work < warmWork)
      await warmUp(this.#options, parts);
    if (signal.aborted) return;
    this.#takePlace();
    this.#join(log, undefined, kept);
    this.#joined = Promise.resolve();
    this.#tasks = Promise.all([following, this.#maintain(log)]);
    while (
      !this.isReady &&
      this.shardSet?.isStranded !== true &&
      !this.watch.isAway &&
      (await sleep(timers, 10, signal))
    );
    if (this.isReady)
      this.#dependencies.logger.info("Ready", { series: log.state.aggregation.seriesCount });
  }

  /** The caller must call it after each change of rules. */
  onRules(): void {
    this.leadership?.configure();
  }

  /** Ingests a sender's request; see {@link Entrance.write}. */
  async write(input: SenderInput, inspect?: Inspect): Promise<InputCounts> {
    if (this.log === undefined) throw new NotReadyError(this.watch.problem ?? starting);
    return await this.#entrance.write(input, inspect);
  }

  /** Ingests a part from a router or a follower, with the guarantees of {@link Replica.write}. */
  async writePart(part: RoutedPart): Promise<Receipt> {
    this.watch.hear(part.revisions);
    if (part.shardSet !== this.#place.shardSet)
      throw new NotReadyError(`this instance is not in shard set ${part.shardSet}`);
    const receipt = await this.#submit(part, requestMillis);
    return part.revisions === undefined ? receipt : { ...receipt, revisions: this.watch.revisions };
  }

  /** Streams the log to a follower. */
  async *serveLog(
    messages: AsyncIterable<FollowerMessage>,
  ): AsyncGenerator<readonly LeaderMessage[]> {
    const leader = this.shardSet?.leadership?.leader;
    if (leader !== undefined) return yield* leader.serve(messages, this.#place.shardSet);
    const first = await messages[Symbol.asyncIterator]().next();
    if (first.done !== true && first.value.kind === "hello")
      this.shardSet?.hear(first.value.replica);
    yield [{ kind: "refused", reason: "it does not lead" }];
  }

  /** Streams the state, or a part of it. @throws NotReadyError */
  async *serve(query: StateQuery): AsyncGenerator<TransferredState> {
    const { log } = this;
    if (log === undefined || log.isEmpty) throw new NotReadyError(starting);
    const { budgets, lastFlushes } = log.state;
    if (query.kind === "last results")
      return yield* lastFlushes.serve(query.windowMillis, query.afterMillis);
    if (query.kind === "places") {
      const isWanted = (_: unknown, kind: number): boolean =>
        query.places === "all" || kind === kinds.direct;
      yield { part: "types", types: log.state.aggregation.binder.types.exceptions };
      return yield* budgets.ledger.save([...budgets.ledger.pools.values()], isWanted);
    }
    for (;;) {
      const parts = await log.copy(() => undefined);
      if (parts !== undefined) {
        for await (const encoded of parts) yield decodeState(encoded);
        return;
      }
      yield { part: "waiting" };
      if (!(await sleep(this.#dependencies.client.runtime.timers, tickMillis, this.#closed.signal)))
        throw new NotReadyError(starting);
    }
  }

  /** Hands over to a follower, and saves the state for the next start. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#tasks.catch(() => undefined);
    await this.#joined;
    await this.#announceStop();
    const { keys } = this.shardSet ?? {};
    await this.#leave(true);
    await this.#setFile.idle();
    // A leader that could not hand over will resume, and its followers may lack its last entries.
    const { leader, members = [] } = keys?.kept ?? {};
    await this.log?.close(leader === this.log.replica && members.length > 1);
  }

  /**
   * Tells the present and the next leader that this entrance stops. If that fails, they wait as
   * after a crash.
   */
  async #announceStop(): Promise<void> {
    this.#entrance.isStopping = true;
    const watermark = this.#watermark();
    if (watermark === undefined) return;
    const part = { shardSet: this.#place.shardSet, watermark, compressed: noSamples };
    const sent = this.#submit(part, tickMillis).catch(() => undefined);
    await within(this.#dependencies.client.runtime.timers, tickMillis, sent);
    this.leadership?.leader.beat();
  }

  /** Passes a whole request to this replica's shard set. */
  async #passOn({ batch, samples }: Request): Promise<InputCounts> {
    const { taps } = this.#dependencies;
    const types = this.log?.state.aggregation.binder.types;
    if (this.leadership?.sequencer === undefined && types)
      taps?.offer(samples.tenant, batch, types);
    const counts = countsOf(batch);
    this.senders.tally.addSkipped(batch);
    const part: RoutedPart = {
      shardSet: this.#place.shardSet,
      samples: { ...samples, use: "all" },
      compressed: compressedOf(batch),
      watermark: this.#entrance.watermark,
      expectsDisorder: this.#entrance.expectsDisorder || undefined,
    };
    // No sender waits for StatsD lines, so they can wait for the next leader.
    const waitMillis = requestMillis + (samples.canRepeat ? 0 : this.#options.ttlSeconds * 1_000);
    const { counts: left } = await this.#submit(part, waitMillis, batch);
    return left ? { ...left, skipped: [...counts.skipped, ...left.skipped] } : counts;
  }

  /** @param batch - The part's samples, if they have just been read here. */
  async #submit(part: RoutedPart, waitMillis: number, batch?: SeriesBatch): Promise<Receipt> {
    const { clock, random } = this.#dependencies.client.runtime;
    const submit = (make: () => RoutedPart, millis: number, read?: SeriesBatch): Promise<Receipt> =>
      this.shardSet?.submit(make, millis, read) ??
      this.#alone?.leadership.sequencer?.write(make(), read) ??
      Promise.reject(new NotReadyError(starting));
    if (part.samples?.canRepeat !== false || part.lines !== undefined)
      return await submit(() => part, waitMillis, batch);
    const arrivedMillis = clock.monotonicMillis();
    const id = { entrance: this.#options.id, serial: Number(random.nextBigUint64() >> 11n) };
    const ageMillis = (): number => clock.monotonicMillis() - arrivedMillis;
    // The leader knows only the last batch of each replica, so the next one waits until that is
    // settled.
    const receipt = this.#lastLines.then(() =>
      submit(
        () => ({ ...part, lines: { ...id, ageMillis: ageMillis() } }),
        waitMillis - ageMillis(),
      ),
    );
    this.#lastLines = receipt.catch(() => undefined);
    return await receipt;
  }

  #config(): Config {
    const { receivers } = this.#dependencies;
    return configOf(this.#options, {
      rules: this.watch.rules,
      revisions: [this.watch.revisions[0], this.#place.stored?.revision ?? 0],
      placement: this.#place.stored?.placement,
      shardSet: this.#place.shardSet,
      receivers: receivers.map(({ name }) => name),
    });
  }

  async #maintain(log: Log): Promise<void> {
    while (await nextTick(this.#dependencies.client.runtime.timers, this.#closed.signal)) {
      this.watch.tick();
      log.maintain();
      const watermark = this.#watermark();
      if (watermark !== undefined)
        this.shardSet?.notify({ shardSet: this.#place.shardSet, watermark, compressed: noSamples });
    }
  }

  /**
   * A replica that no sender writes to has no watermark: a silent router's senders cannot fail over
   * to it.
   */
  #watermark(): Watermark | undefined {
    return this.#entrance.isUsed ? this.#entrance.watermark : undefined;
  }

  #takePlace(): void {
    this.#place = { shardSet: this.shardSetNumber, stored: this.watch.placement };
  }

  async #followPlacement(): Promise<void> {
    for await (const _ of this.watch.placements(this.#closed.signal)) {
      const { log } = this;
      if (log === undefined || this.#joined === undefined) continue;
      // Leaving a shard set takes a moment, in which the watch must go on.
      this.#joined = this.#joined.then(async () => {
        const isMoved = this.shardSetNumber !== this.#place.shardSet;
        const former = this.shardSet;
        // A leader cannot write to a shard set that it has left. Its key is deleted, and a follower
        // takes over.
        if (isMoved) await this.#leave(false).then(() => log.idle());
        this.#takePlace();
        if (isMoved) this.#join(log, former);
        else this.leadership?.configure();
      });
    }
  }

  async #leave(resigns: boolean): Promise<void> {
    await this.shardSet?.close(resigns);
    this.#alone?.leadership.leader.end();
    await this.#alone?.done;
    this.shardSet = this.#alone = undefined;
  }

  #join(log: Log, former?: ShardSet, keptSet?: KeptSet): void {
    const { logger } = this.#dependencies;
    const { shardSet, stored } = this.#place;
    const dependencies: LeadershipDependencies = {
      ...this.#dependencies,
      log,
      senders: this.senders,
      watch: this.watch,
      hasCurrentRules: () => this.watch.isCurrent(),
      config: () => this.#config(),
      watermark: () => this.#watermark(),
    };
    if (shardSet === undefined) {
      const { id } = this.#options;
      logger.warn("This instance makes no metrics: the placement does not have its id", { id });
      const term = Math.floor(Math.max(log.term + 1, this.senders.clock.wallMillis()));
      const set = { term, leader: log.replica, url: this.#url, members: [log.replica] };
      const leadership = new Leadership(
        this.#options,
        { set, previous: undefined },
        undefined,
        dependencies,
      );
      this.#alone = { leadership, done: leadership.run() };
      return;
    }
    const instances = stored?.placement.instances.filter((each) => each.shardSet === shardSet);
    const options = {
      ...this.#options,
      url: this.#url,
      shardSet,
      ids: stored?.version === 1 ? (instances ?? []).map(({ id }) => id) : [],
      setFile: this.#setFile,
      keptSet,
      formerSet: former?.keys.known,
      placementRevision: () => this.#place.stored?.revision ?? 0,
    };
    this.shardSet = new ShardSet(options, dependencies);
  }
}

const starting = "this instance is starting or stopping";
