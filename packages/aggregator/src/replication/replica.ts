/**
 * One aggregator instance. It follows the placement, keeps its copy of the log, and hands each request to the
 * leader of its shard set, which may be itself.
 *
 * ```text
 * placement ─► shard set 2: a3, a4 ─► a4 leads: makes the entries, and sends to the receivers
 *                                     a3 follows: applies them, and passes its requests on to a4
 * ```
 */
import type { Client } from "@quorate/client";
import type { StoredPlacement } from "@quorate/placement";
import { type FileSystem, type Logger, sleep } from "@quorate/platform";
import type { Matcher } from "@quorate/rule-store";
import { type InputCounts, type PackedInput, readBatch, Scratch } from "@quorate/samples";
import { kinds } from "../budgets/places.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import {
  compressedOf,
  countsOf,
  type Receipt,
  type RoutedPart,
  withoutRejected,
} from "../model/routed-part.ts";
import { requestMillis, tickMillis } from "../model/times.ts";
import { configOf } from "../pipeline/config.ts";
import { Log, type LogOptions } from "../pipeline/log.ts";
import { Senders } from "../pipeline/senders.ts";
import type { Counter, Taps } from "../pipeline/sequencer.ts";
import { SteadyClock } from "../pipeline/steady-clock.ts";
import { warmUp } from "../pipeline/warm-up.ts";
import type { Config } from "../storage/entry.ts";
import type { TransferredState } from "../storage/saved-state.ts";
import { decodeState } from "../storage/state-format.ts";
import type { ResultReceiver } from "./delivery.ts";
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
  /** Watches the rules. Whoever creates the matcher must call {@link Replica.onRules} after each change. */
  readonly matcher: Matcher;
  /** The receivers of results; at least one. */
  readonly receivers: readonly ResultReceiver[];
  readonly peers: Peers;
  /** Whether a sender that reorders its requests, such as vmagent, has written here lately. */
  readonly expectsDisorder?: () => boolean;
  /** @default none */
  readonly taps?: Taps;
  /** Counts the series that senders write here. Routers count those of their parts. @default none */
  readonly counter?: Counter | undefined;
  /** Whether to run `warm-up.ts` before accepting samples. @default false */
  readonly warmsUp?: boolean;
}

/** The warm-up is skipped if the replay of the journal has done this much work, and so compiled the same code. */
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
  readonly #scratch = new Scratch();
  #url = "";
  /** The shard set that this instance works in, and the last placement that gives it that one. */
  #place: { readonly shardSet: number | undefined; readonly stored: StoredPlacement | undefined } =
    {
      shardSet: undefined,
      stored: undefined,
    };
  /** The term of an instance that the placement does not list. It ingests, to be ready for a new shard set. */
  #alone: { readonly leadership: Leadership; readonly done: Promise<void> } | undefined;
  #tasks: Promise<unknown> = Promise.resolve();
  #joined: Promise<void> = Promise.resolve();
  /** The batch of StatsD lines that was offered last. Never rejects. */
  #lastLines: Promise<unknown> = Promise.resolve();

  constructor(options: ReplicaOptions, dependencies: ReplicaDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    const clock = new SteadyClock(dependencies.client.runtime.clock);
    this.senders = new Senders(options.latenessMillis, clock);
    this.watch = new StoreWatch(options, { ...dependencies, clock });
  }

  /** Whether the instance is in sync and accepts samples. */
  get isReady(): boolean {
    const isPlaced = this.shardSet?.isReady ?? this.#alone?.leadership.sequencer !== undefined;
    return isPlaced && this.log?.diskProblem === undefined && this.watch.isCurrent();
  }

  /** The number of this instance's shard set: 0 without a placement, undefined if the placement does not list it. */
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
   * Reads rules and placement, restores the log, and joins the shard set. Resolves once the instance accepts
   * samples, or can only wait for replicas that do not run.
   *
   * @param url - The URL at which the other replicas reach this instance.
   */
  async start(url: string): Promise<void> {
    const { client, warmsUp } = this.#dependencies;
    const { timers, random } = client.runtime;
    const { signal } = this.#closed;
    const placements = this.watch.placements(signal);
    if ((await placements.next()).done === true) return;
    [this.#url, this.#place] = [
      url,
      { shardSet: this.shardSetNumber, stored: this.watch.placement },
    ];
    const parts = { ...this.#dependencies, timers, random, clock: this.senders.clock };
    const log = await Log.open(this.#options, { ...parts, currentConfig: () => this.#config() });
    this.log = log;
    if (warmsUp === true && log.state.work < warmWork) await warmUp(this.#options, parts);
    if (signal.aborted) return;
    this.#join(log);
    this.#tasks = Promise.all([this.#followPlacement(placements, log), this.#maintain(log)]);
    while (
      !this.isReady &&
      this.shardSet?.isStranded !== true &&
      (await sleep(timers, 10, signal))
    );
    if (this.isReady)
      this.#dependencies.logger.info("Ready", { series: log.state.aggregation.seriesCount });
  }

  /** The caller must call it after each change of rules. */
  onRules(): void {
    this.leadership?.configure();
  }

  /**
   * Ingests a sender's request. When the promise resolves, all replicas that are in sync have the accepted samples.
   *
   * @throws NotReadyError if the sender should retry later; InputError if the request is malformed.
   */
  async write(input: PackedInput): Promise<InputCounts> {
    const { counter, taps, expectsDisorder } = this.#dependencies;
    const { source, tenant = "" } = input;
    const canRepeat = input.format !== "statsd";
    if (this.log === undefined) throw new NotReadyError(this.watch.problem ?? starting);
    const receivedMillis = input.receivedMillis - this.senders.clock.stepMillis();
    const read = readBatch({ ...input, receivedMillis }, { scratch: this.#scratch });
    const batch = counter?.add(tenant, read) ?? read;
    const isPlain = batch.compressed !== undefined;
    const samples = { use: "all", source, tenant, canRepeat, isPlain } as const;
    const origin = { samples, isDirect: true, expectsDisorder: expectsDisorder?.() || undefined };
    const sequencer = this.leadership?.sequencer;
    if (sequencer !== undefined && (canRepeat || this.#alone !== undefined))
      return await sequencer.write(batch, origin);
    if (sequencer === undefined)
      taps?.offer(tenant, batch, this.log.state.aggregation.binder.types);
    const counts = countsOf(batch);
    this.senders.tally.addSkipped(batch);
    const part = { ...origin, shardSet: this.#place.shardSet, compressed: compressedOf(batch) };
    // No sender waits for StatsD lines, so they can wait for the next leader.
    const waitMillis = requestMillis + (canRepeat ? 0 : this.#options.ttlSeconds * 1_000);
    const receipt = await this.#submit(part, waitMillis);
    return withoutRejected(counts, [receipt.counts]);
  }

  /** Ingests what a router or a follower has sent, with the promises of {@link Replica.write}. */
  async writePart(part: RoutedPart): Promise<Receipt> {
    if (part.shardSet !== this.#place.shardSet)
      throw new NotReadyError(`this instance is not in shard set ${part.shardSet}`);
    return await this.#submit(part, requestMillis);
  }

  /** Streams the log to a follower. */
  async *serveLog(
    messages: AsyncIterable<FollowerMessage>,
  ): AsyncGenerator<readonly LeaderMessage[]> {
    const leader = this.shardSet?.leadership?.leader;
    if (leader === undefined) yield [{ kind: "refused", reason: "it does not lead" }];
    else yield* leader.serve(messages);
  }

  /** Streams a part of the state to another instance. @throws NotReadyError */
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
    await this.#leave(true);
    await this.log?.close();
  }

  async #submit(part: RoutedPart, waitMillis: number): Promise<Receipt> {
    const { clock, random } = this.#dependencies.client.runtime;
    const submit = (make: () => RoutedPart, millis: number): Promise<Receipt> =>
      this.shardSet?.submit(make, millis) ?? Promise.reject(new NotReadyError(starting));
    if (part.samples?.canRepeat !== false || part.lines !== undefined)
      return await submit(() => part, waitMillis);
    const arrivedMillis = clock.monotonicMillis();
    const id = { entrance: this.#options.id, serial: Number(random.nextBigUint64() >> 11n) };
    const ageMillis = (): number => clock.monotonicMillis() - arrivedMillis;
    // The leader knows only the last batch of each replica, so the next one waits until that is settled.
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
    const { matcher, receivers } = this.#dependencies;
    return configOf(this.#options, {
      rules: matcher.rules,
      placement: this.#place.stored?.placement,
      shardSet: this.#place.shardSet,
      receivers: receivers.map(({ name }) => name),
    });
  }

  async #maintain(log: Log): Promise<void> {
    while (await sleep(this.#dependencies.client.runtime.timers, tickMillis, this.#closed.signal))
      log.maintain();
  }

  async #followPlacement(
    placements: AsyncIterable<StoredPlacement | undefined>,
    log: Log,
  ): Promise<void> {
    for await (const _ of placements) {
      // Leaving a shard set takes a moment, in which the watch must go on.
      this.#joined = this.#joined.then(async () => {
        const isMoved = this.shardSetNumber !== this.#place.shardSet;
        const former = this.shardSet;
        // A leader cannot write to a shard set that it is no longer in. Its key goes, and a follower takes over.
        if (isMoved) await this.#leave(false).then(() => log.idle());
        this.#place = { shardSet: this.shardSetNumber, stored: this.watch.placement };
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

  #join(log: Log, former?: ShardSet): void {
    const { logger } = this.#dependencies;
    const { shardSet, stored } = this.#place;
    const dependencies: LeadershipDependencies = {
      ...this.#dependencies,
      log,
      senders: this.senders,
      hasCurrentRules: () => this.watch.isCurrent(),
      config: () => this.#config(),
    };
    if (shardSet === undefined) {
      const { id } = this.#options;
      logger.warn("This instance makes no metrics: the placement does not have its id", { id });
      const term = Math.max(log.term + 1, Math.floor(this.senders.clock.wallMillis()));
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
      formerSet: former?.keys.known,
      placementRevision: () => this.#place.stored?.revision ?? 0,
    };
    this.shardSet = new ShardSet(options, dependencies);
  }
}

const starting = "this instance is starting or stopping";
