/**
 * The path of samples through one instance: it ingests requests, closes windows when they are due, and
 * queues the results.
 *
 * ```text
 * inputs ─► aggregation and its journal ─► flush queue ─► receivers     only while it leads
 *                ▲           └─ pass-through ──┘
 *              rules
 * ```
 */
import type { Client } from "@quorate/client";
import {
  type FileSystem,
  FileSystemError,
  type Logger,
  messageOf,
  sleep,
  type Timer,
} from "@quorate/platform";
import { inSpan } from "@quorate/platform/tracing";
import {
  type InputCounts,
  type PackedInput,
  readBatch,
  rereadBatch,
  Scratch,
  type SeriesBatch,
  type SeriesKey,
} from "@quorate/samples";
import type { Aggregation, AggregationOptions } from "../aggregate/aggregation.ts";
import { findIncomplete } from "../aggregate/completeness.ts";
import type { Arrival } from "../aggregate/ingester.ts";
import { Budgets } from "../budgets/budgets.ts";
import { type BatchOrigin, gatePassThrough, gateResults } from "../budgets/gates.ts";
import { InputGuard } from "../budgets/input-guard.ts";
import { PlacesFile } from "../storage/places-file.ts";
import { partsOfFlush, TotalsExchange } from "./totals-exchange.ts";
import { ClosingTimes } from "./closing-times.ts";
import { InputTally } from "./input-tally.ts";
import { LastFlushes } from "./last-flushes.ts";
import type { MetricTypes } from "../aggregate/matching/series-type.ts";
import { filterFlush } from "../storage/filter-flush.ts";
import { type Flush, passThroughWindow, type PassThroughProgress } from "../model/flush.ts";
import type { FlushQueue } from "../storage/flush-queue.ts";
import { PassThroughWriter } from "../remote-write/pass-through/pass-through-writer.ts";
import type { Ownership } from "../model/ownership.ts";
import { DiskWatch } from "../storage/disk-watch.ts";
import { DurableAggregation } from "../storage/durable-aggregation.ts";
import type { TransferredState, SavedState } from "../storage/saved-state.ts";
import type { RoutedPart, RoutedSamples } from "../model/routed-part.ts";
import { uncompress } from "../storage/state-format.ts";
import { SteadyClock } from "./steady-clock.ts";

export interface PipelineOptions extends Omit<AggregationOptions, "rules" | "ownership"> {
  /**
   * The data directory, which no other instance may use. Without one, a restart loses all that was not
   * sent.
   */
  readonly dataDirectory: string | undefined;
  /** Whether a window is closed before its lateness is over, once all its samples have arrived. @default false */
  readonly closesEarly?: boolean;
}

export interface PipelineDependencies extends Pick<AggregationOptions, "rules"> {
  readonly client: Client;
  readonly files: FileSystem;
  readonly logger: Logger;
  readonly queue: FlushQueue;
  readonly ownership: Ownership;
  /** @default a new `SteadyClock` on the client's clock */
  readonly clock?: SteadyClock;
  /** Gets each batch, to list the arriving series for `/arrivals`. @default none */
  readonly taps?:
    | { offer(tenant: string, batch: SeriesBatch, types: MetricTypes): void }
    | undefined;
  /** Counts the series that senders write. Routers count those of their parts. @default none */
  readonly counter?: Counter | undefined;
  /** Whether the known rules and placement are certainly current. If not, senders are asked to retry. */
  hasCurrentRules(): boolean;
  /** Called when a write to the data directory starts failing. */
  readonly onDiskProblem?: () => void;
  /** The end of the last window of a length that may be closed, while this instance follows. @default no limit */
  readonly closingLimit?: (windowMillis: number) => number;
}

interface Counter {
  add(tenant: string, batch: SeriesBatch): SeriesBatch;
  createEmpty(): Counter;
}

/** The instance cannot ingest a request now. The sender gets status 503, and retries. */
export class NotReadyError extends Error {
  override readonly name = "NotReadyError";
}

/** Interval between progress records for pass-through samples. */
const passThroughStepMillis = 5_000;
/** The longest interval between two checks for windows to close. A short lateness makes it shorter. */
const tickMillis = 500;
/** Interval between searches for colliding output series. */
const searchMillis = 30_000;
/** The longest that a window which is due waits for `closingLimit`. Open windows take memory. */
const limitPatienceMillis = 60_000;

/** Ingests requests, closes windows on time, and queues the results. */
export class Pipeline {
  readonly tally: InputTally = new InputTally();
  readonly clock: SteadyClock;
  readonly totals: TotalsExchange;
  readonly lastFlushes: LastFlushes;
  readonly budgets: Budgets;
  readonly #placesFile: PlacesFile | undefined;
  readonly #options: PipelineOptions;
  readonly #dependencies: PipelineDependencies;
  readonly #durable: DurableAggregation;
  readonly #disk: DiskWatch;
  readonly #closingTimes: ClosingTimes;
  readonly #passThrough: PassThroughWriter;
  readonly #scratch = new Scratch();
  readonly #finished = new Map<number, number>();
  readonly #latest = new Map<number, Flush>();
  /** For each window length, the first row that was not complete in the window that ends at `endMillis`. */
  readonly #incomplete = new Map<number, { readonly endMillis: number; readonly row: number }>();
  #passThroughProgress: PassThroughProgress = { untilMillis: -Infinity, lastEndMillis: -Infinity };
  /** The time up to which all samples are assumed to have arrived, as of the last tick. */
  #closableMillis = -Infinity;
  #forgottenMillis = -Infinity;
  #searchedMillis = -Infinity;
  #collisions: readonly string[] = [];
  #timer: Timer | undefined;
  /** The background work that a tick has started, such as closing windows; undefined when there is none. */
  #work: Promise<void> | undefined;
  #isFailing = false;
  #isReady = false;
  #isClosed = false;

  constructor(options: PipelineOptions, dependencies: PipelineDependencies) {
    const { client, queue, files, logger, rules, ownership } = dependencies;
    const { timers } = client.runtime;
    const { latenessMillis } = options;
    this.#options = options;
    this.#dependencies = dependencies;
    this.clock = dependencies.clock ?? new SteadyClock(client.runtime.clock);
    this.#disk = new DiskWatch(options.dataDirectory ?? "", files, logger);
    this.#closingTimes = new ClosingTimes(latenessMillis, this.clock);
    this.#passThrough = new PassThroughWriter({ queue, clock: this.clock, timers, latenessMillis });
    this.lastFlushes = new LastFlushes(ownership, () => this.aggregation.outputs);
    const push = (flush: Flush): Promise<unknown> => {
      this.#latest.set(flush.windowMillis, flush);
      this.lastFlushes.offer(flush);
      return queue.push(flush);
    };
    const { clock } = this;
    const { maxSeries, dataDirectory } = options;
    const budgets = (this.budgets = new Budgets({ maxSeries, clock, rules, ownership }));
    if (dataDirectory !== undefined)
      this.#placesFile = new PlacesFile(dataDirectory, budgets.ledger, { files, clock, logger });
    const guard = new InputGuard(budgets, maxSeries);
    this.#durable = new DurableAggregation(
      { ...options, rules, ownership, admitsInput: guard.admits.bind(guard) },
      { files, timers, logger, push, gate: (emit) => gateResults(budgets, emit) },
    );
    this.totals = new TotalsExchange(this.#durable, queue, this.#finished);
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** Why the data directory cannot be written; undefined if it can. */
  get diskProblem(): string | undefined {
    return this.#disk.problem;
  }

  get aggregation(): Aggregation {
    return this.#durable.aggregation;
  }

  /** The results of the last window of each length. */
  get latest(): readonly Flush[] {
    return [...this.#latest.values()];
  }

  /** Each window length, with the window end up to which all results have been queued. */
  get finished(): readonly (readonly [windowMillis: number, endMillis: number])[] {
    return [...this.#finished];
  }

  /** Warnings about output series with the same labels, as of the last search. */
  get collisions(): readonly string[] {
    return this.#collisions;
  }

  get passThroughProgress(): PassThroughProgress {
    return this.#passThroughProgress;
  }

  /**
   * Restores the state from the data directory, and starts the timer that closes windows.
   *
   * @returns `receivedMillis` is the time at which the previous process last ingested samples, if it did.
   */
  async start(): Promise<Pick<DurableAggregation, "replayedSamples" | "receivedMillis">> {
    const { dataDirectory } = this.#options;
    // The replay of the journal closes windows again, whose results must pass the budgets.
    await this.#placesFile?.load();
    if (dataDirectory !== undefined) await this.#durable.open(dataDirectory);
    this.#noteRestored();
    this.#schedule();
    const { replayedSamples, receivedMillis } = this.#durable;
    return { replayedSamples, receivedMillis };
  }

  /**
   * Makes sure that this instance has the state of its shard set, and starts accepting samples. If
   * replicas had different totals, a receiver would see a false increase after a change of leader.
   *
   * @param shardSet - Undefined if the placement does not list this instance.
   * @param others - Fetches the state of another replica, if there is one. Called if this instance has
   *   no state for the shard set, or only one migrated from checkpoint format 1.
   * @throws Error if the transfer failed; call `join` again then.
   */
  async join(
    shardSet: number | undefined,
    others: (hasOwn: boolean) => Promise<AsyncIterable<TransferredState> | undefined>,
  ): Promise<void> {
    const durable = this.#durable;
    const hasOwn = durable.shardSet === shardSet;
    // The release that wrote checkpoint format 1 counted a counter's first value differently. So
    // replicas' totals may differ, and a migrated state is replaced by the leader's too.
    if (!hasOwn || durable.isMigrated) {
      // A state from before the first placement covers all shards. It is kept, and only the queued
      // results that belong to other shard sets are removed.
      if (!hasOwn && durable.shardSet === 0) await this.#leaveToOthers();
      else {
        // Stops accepting samples: the copied state might not include what is acknowledged from now on.
        this.#isReady = false;
        const state = await others(hasOwn);
        if (state !== undefined) await this.#replaceState(hasOwn ? await begun(state) : state);
      }
      durable.isMigrated = false;
      durable.shardSet = shardSet;
      await durable.checkpoint();
    }
    if (this.#isReady) return;
    this.#isReady = true;
    this.#dependencies.logger.info("Ready", { series: this.aggregation.seriesCount });
  }

  /** Clears the cached rule matches. The caller must call it after each change of rules or shards. */
  onChange(): void {
    this.aggregation.binder.invalidate();
    this.budgets.invalidate();
  }

  /** Says whether a router has confirmed samples that it still has to deliver. Windows wait meanwhile. */
  awaitBacklog(isOwed: boolean): void {
    this.#closingTimes.awaitBacklog(isOwed);
  }

  /**
   * Ingests a request. When the promise resolves, the accepted samples survive a crash of this process.
   *
   * @throws NotReadyError if the sender should retry later; InputError if the request is malformed.
   */
  async write(input: PackedInput): Promise<InputCounts> {
    const { source, tenant = "" } = input;
    const canRepeat = input.format !== "statsd";
    this.#checkReady(canRepeat);
    this.#closingTimes.heardFrom("sender");
    const steadyMillis = input.receivedMillis - this.clock.stepMillis();
    const isSteady = steadyMillis === input.receivedMillis;
    const steady = isSteady ? input : { ...input, receivedMillis: steadyMillis };
    const read = readBatch(steady, { scratch: this.#scratch });
    const batch = this.#dependencies.counter?.add(tenant, read) ?? read;
    return await this.#ingest(
      batch,
      { use: "all", source, tenant, canRepeat, isRouted: false },
      input.receivedMillis,
    );
  }

  /**
   * Ingests what a router has sent, with the promises of {@link Pipeline.write}.
   *
   * @param isOvertaken - Whether the part is from a backlog, and later parts may have been ingested before it.
   * @returns Undefined if the part has no samples.
   */
  async writePart(part: RoutedPart, isOvertaken = false): Promise<InputCounts | undefined> {
    const { shardSet, samples, compressed, windowsMillis = [], held, newestMillis } = part;
    this.#checkReady(samples?.canRepeat ?? true);
    if (shardSet !== 0 && shardSet !== this.#durable.shardSet)
      throw new NotReadyError(
        `Cannot accept samples: this instance is not in shard set ${shardSet} yet`,
      );
    this.#closingTimes.heardFrom("router");
    for (const windowMillis of windowsMillis) this.aggregation.outputs.scheduleOf(windowMillis);
    if (newestMillis !== undefined) this.#closingTimes.heardOf(newestMillis);
    if (held !== undefined) this.#closingTimes.hold(held.source, held.oldestMillis);
    if (samples === undefined) return undefined;
    const batch = rereadBatch(uncompress(compressed, this.#scratch), this.#scratch);
    const mayForward = samples.isPlain || samples.use === "results";
    const receivedMillis = this.#dependencies.client.runtime.clock.wallMillis();
    return await this.#ingest(
      mayForward ? { ...batch, compressed } : batch,
      { ...samples, isRouted: true, isOvertaken: isOvertaken || undefined },
      receivedMillis,
      compressed,
    );
  }

  async #ingest(
    batch: SeriesBatch,
    origin: Omit<RoutedSamples, "isPlain"> & BatchOrigin & Pick<Arrival, "isOvertaken">,
    wallMillis: number,
    packed?: Uint8Array,
  ): Promise<InputCounts> {
    const { source, tenant, canRepeat, isOvertaken } = origin;
    // After a jump of the system clock, it is not known at first whether the old or the new time is
    // right. The later of the two decides which samples are rejected as too far in the future.
    const receivedMillis = Math.max(wallMillis - this.clock.stepMillis(), wallMillis);
    let ingested;
    try {
      ingested = this.#durable.ingest(
        batch,
        { tenant, receivedMillis, canRepeat, isOvertaken },
        origin,
        packed,
      );
    } catch (error) {
      throw error instanceof FileSystemError ? this.#waitForDisk(error) : error;
    }
    ingested = gatePassThrough(this.budgets, batch, ingested, origin);
    const counts = this.tally.add(source, batch, ingested, wallMillis);
    this.#dependencies.taps?.offer(tenant, batch, this.aggregation.binder.types);
    if (ingested.newestMillis > -Infinity) {
      if (canRepeat) this.clock.observe(ingested.newestMillis, batch.sampleCount);
      this.#closingTimes.received(source, ingested.newestMillis);
    }
    if (ingested.oldestMillis < Infinity) this.#closingTimes.observeDelay(ingested.oldestMillis);
    const passThrough = ingested.passThrough.finish(this.#scratch);
    if (passThrough === undefined) return counts;
    const saved = this.#passThrough.add(
      tenant,
      passThrough,
      this.#cutoverAhead(ingested.newestMillis),
    );
    try {
      await saved;
    } catch (error) {
      throw this.#waitForDisk(error);
    }
    return counts;
  }

  /**
   * Streams the state and the queued results to a new replica. Senders deliver to each replica
   * separately, so this first waits for the lateness: by then it has all samples that the other replica
   * may have acknowledged and lost.
   */
  async *state(): AsyncGenerator<TransferredState> {
    const { client, queue } = this.#dependencies;
    const askedMillis = this.#closingTimes.nowMillis;
    // Senders may be held back by the very replica that asks, and then would never let the wait end.
    const isOver = (): boolean =>
      this.#closingTimes.isStalled() &&
      this.#closingTimes.nowMillis > askedMillis + this.#options.latenessMillis;
    while (this.#closableMillis < askedMillis && !isOver()) {
      if (this.#isClosed)
        throw new NotReadyError("Cannot transfer the state: this instance is stopping");
      yield { part: "waiting" };
      await sleep(client.runtime.timers, tickMillis);
    }
    yield* this.#durable.parts();
    for await (const flush of queue.all()) yield* partsOfFlush(flush);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#work;
    await this.#passThrough.settled();
    if (this.#isReady) await this.#durable.checkpoint();
    if (this.#isReady) await this.#placesFile?.save();
    await this.#durable.close();
  }

  #checkReady(canRepeat: boolean): void {
    const problem = this.#problem(canRepeat);
    if (problem !== undefined) throw new NotReadyError(`Cannot accept samples: ${problem}`);
  }

  /**
   * A move of shards to this instance that the timestamps of samples have reached before its own clock. Their
   * flush must end after it, since only such flushes wait for the last samples of the former owner.
   */
  #cutoverAhead(newestMillis: number): number {
    const nowMillis = Math.floor(this.clock.wallMillis());
    if (newestMillis < nowMillis) return -Infinity;
    const { formerOwners, formerPassThroughOwners } = this.#dependencies.ownership;
    // A sender whose clock is far ahead must not hold back the samples of all others.
    const reachedMillis = Math.min(newestMillis, nowMillis + this.#options.latenessMillis);
    const cutovers = [...formerOwners, ...formerPassThroughOwners].map(
      (each) => each.cutoverMillis,
    );
    return Math.max(...cutovers.filter((millis) => millis <= reachedMillis));
  }

  /** Why samples cannot be accepted now; undefined if they can. */
  #problem(canRepeat: boolean): string | undefined {
    if (!this.#isReady || this.#isClosed) return "this instance is starting or stopping";
    // StatsD samples are accepted even without current rules or a working disk, because their senders
    // never retry.
    if (canRepeat && !this.#dependencies.hasCurrentRules())
      return "this instance waits for the store to confirm its rules, which may have changed";
    if (canRepeat && this.diskProblem !== undefined)
      return `this instance waits for its disk (${this.diskProblem})`;
    return this.#dependencies.queue.isFull ? "the receivers do not accept the results" : undefined;
  }

  /** Stops closing windows until the disk works again, because senders hold back samples meanwhile. */
  #waitForDisk(error: unknown): unknown {
    if (this.#disk.fail(error)) this.#dependencies.onDiskProblem?.();
    return error;
  }

  /**
   * Removes the results that now belong to other shard sets from the queue. If two sets sent the same
   * series, the receiver would reject the slower one's samples as out of order.
   */
  async #leaveToOthers(): Promise<void> {
    const { ownership, queue } = this.#dependencies;
    // Pass-through samples from before the change may still be on their way into the queue.
    await this.#passThrough.settled();
    for await (const flush of queue.all()) {
      const { windowMillis, endMillis } = flush;
      const isOwn = (key: SeriesKey): boolean =>
        windowMillis === passThroughWindow
          ? ownership.passesThrough(endMillis)
          : ownership.owns(key, endMillis - windowMillis);
      const own = filterFlush(flush, isOwn);
      if (own !== flush) await queue.replace(own);
    }
  }

  /** Replaces the state and the queue with those of another replica. */
  async #replaceState(state: AsyncIterable<TransferredState>): Promise<void> {
    await this.#work;
    await this.#clear();
    try {
      await this.#durable.replace(this.#queueResults(state));
    } catch (error) {
      await this.#clear();
      throw error;
    }
    this.#noteRestored();
  }

  /** Empties the state, on disk too. If the process ends now, the next one asks a replica for its state. */
  async #clear(): Promise<void> {
    await this.#durable.replace([]);
    this.#finished.clear();
    this.#latest.clear();
    await this.#dependencies.queue.clear();
    await this.#durable.checkpoint();
  }

  /** Queues the unsent results in a transferred state, and yields its other parts. */
  async *#queueResults(state: AsyncIterable<TransferredState>): AsyncGenerator<SavedState> {
    let requests: Uint8Array[] = [];
    for await (const part of state) {
      if (part.part === "waiting" || part.part === "totals" || part.part === "places") continue;
      if (part.part !== "results") {
        yield part;
        continue;
      }
      requests.push(...part.results.requests);
      if (part.hasMore) continue;
      await this.#dependencies.queue.push({ ...part.results, requests });
      requests = [];
    }
  }

  /**
   * Adopts the progress of a restored state: the results of all its closed windows are in the queue, or
   * were sent.
   */
  #noteRestored(): void {
    const { closed } = this.aggregation;
    for (const [windowMillis, endMillis] of closed) this.#finished.set(windowMillis, endMillis);
    const closedMillis = Math.max(...closed.map(([, endMillis]) => endMillis));
    this.#closingTimes.restored(closedMillis, this.#durable.receivedMillis ?? Infinity);
  }

  /**
   * Schedules the next tick. Ticks continue during long work, which `ClosingTimes` would otherwise take
   * for an interruption.
   */
  #schedule(): void {
    const { timers } = this.#dependencies.client.runtime;
    const millis = Math.min(tickMillis, this.#options.latenessMillis / 4);
    this.#timer = timers.setTimer(millis, () => {
      this.#schedule();
      if (this.diskProblem !== undefined)
        this.#work ??= this.#disk.probe().finally(() => (this.#work = undefined));
      // No window is closed while senders are asked to retry, since they still hold samples for it.
      if (this.#problem(true) !== undefined) return;
      this.#closableMillis = this.#closingTimes.closableMillis();
      this.#work ??= this.#tryWork(this.#closableMillis).finally(() => (this.#work = undefined));
    });
  }

  async #tryWork(closableMillis: number): Promise<void> {
    try {
      if (this.#options.passesOriginals) await this.#notePassThroughProgress(closableMillis);
      await this.#closeDue(closableMillis);
      await this.#searchCollisions(closableMillis);
      this.budgets.maintain();
      if (this.#placesFile?.isDue === true) await this.#placesFile.save();
      if (this.#durable.needsCheckpoint) await this.#durable.checkpoint();
      this.#isFailing = false;
    } catch (error) {
      // A full disk may have room later. Any other error is a bug, and ends the process.
      if (!(error instanceof FileSystemError)) throw error;
      const fields = { reason: messageOf(error) };
      if (!this.#isFailing)
        this.#dependencies.logger.error("Cannot write to the data directory", fields);
      this.#isFailing = true;
    }
  }

  async #notePassThroughProgress(closableMillis: number): Promise<void> {
    // After a restart the queue may hold pass-through samples that the writer does not know of. They
    // arrived before now, so the last flush is assumed to end no earlier than now.
    const lastEndMillis = Math.max(this.#passThrough.lastEndMillis, this.clock.wallMillis());
    await this.#passThrough.settled();
    const untilMillis = Math.floor(closableMillis / passThroughStepMillis) * passThroughStepMillis;
    this.#passThroughProgress = { untilMillis, lastEndMillis };
  }

  async #searchCollisions(closableMillis: number): Promise<void> {
    if (this.#isClosed || !(closableMillis - this.#searchedMillis >= searchMillis)) return;
    this.#searchedMillis = closableMillis;
    const before = new Set(this.#collisions);
    this.#collisions = await this.#durable.collisions(closableMillis);
    for (const problem of this.#collisions.filter((each) => !before.has(each)))
      this.#dependencies.logger.warn("Results have the same labels", { problem });
  }

  /** The windows that are complete before their lateness is over: the end of the next one, by length. */
  async #completeWindows(closableMillis: number): Promise<ReadonlyMap<number, number>> {
    const complete = new Map<number, number>();
    if (this.#options.closesEarly !== true) return complete;
    const earlyMillis = this.#closingTimes.earlyMillis();
    for (const [windowMillis, closedMillis] of this.aggregation.closed) {
      const endMillis = closedMillis + windowMillis;
      if (endMillis <= closableMillis || endMillis > earlyMillis) continue;
      const known = this.#incomplete.get(windowMillis);
      const fromRow = known?.endMillis === endMillis ? known.row : 0;
      const row = await this.#durable.exclusively((aggregation) =>
        findIncomplete(aggregation, { windowMillis, endMillis }, fromRow),
      );
      if (row === undefined) complete.set(windowMillis, endMillis);
      else this.#incomplete.set(windowMillis, { endMillis, row });
    }
    return complete;
  }

  async #closeDue(closableMillis: number): Promise<void> {
    const { tracer } = this.#dependencies.client.runtime;
    const complete = await this.#completeWindows(closableMillis);
    const untilMillis = (windowMillis: number): number => {
      const limitMillis = this.#dependencies.closingLimit?.(windowMillis) ?? Infinity;
      const dueMillis = Math.min(complete.get(windowMillis) ?? closableMillis, limitMillis);
      return Math.max(dueMillis, closableMillis - limitPatienceMillis);
    };
    for (let due; !this.#isClosed && (due = this.aggregation.nextDue(untilMillis));) {
      const { windowMillis, endMillis } = due;
      await inSpan(tracer, "close windows", { windowMillis, endMillis }, () =>
        this.#durable.closeWindows(windowMillis, endMillis),
      );
      this.#finished.set(windowMillis, endMillis);
    }
    if (
      this.#isClosed ||
      !(closableMillis - this.#forgottenMillis > this.#options.seriesTtlMillis / 4)
    )
      return;
    this.#forgottenMillis = closableMillis;
    await this.#durable.forget(closableMillis);
  }
}

/**
 * Waits for the first part of a transfer, so that an instance discards its own state only once the other
 * replica responds.
 */
async function begun<Part>(parts: AsyncIterable<Part>): Promise<AsyncIterable<Part>> {
  const iterator = parts[Symbol.asyncIterator]();
  const first = await iterator.next();
  return (async function* () {
    if (first.done === true) return;
    yield first.value;
    yield* { [Symbol.asyncIterator]: () => iterator };
  })();
}
