/**
 * The way of samples through one instance: it takes inputs, closes windows when their time has come, and
 * puts the results into the queue.
 *
 * ```text
 * inputs ─► aggregation and its journal ─► flush queue ─► receivers     only while it leads
 *                ▲           └── originals ────┘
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
  Scratch,
  type SeriesBatch,
  type SeriesKey,
} from "@quorate/samples";
import type { Aggregation, AggregationOptions } from "../aggregate/aggregation.ts";
import { ClosingTimes } from "./closing-times.ts";
import { InputTally } from "./input-tally.ts";
import type { MetricTypes } from "../aggregate/matching/series-type.ts";
import { filterFlush } from "../storage/filter-flush.ts";
import { type Flush, passThroughWindow, type PassThroughProgress } from "../model/flush.ts";
import type { FlushQueue } from "../storage/flush-queue.ts";
import { PassThroughWriter } from "../remote-write/pass-through/pass-through-writer.ts";
import type { Ownership } from "../model/ownership.ts";
import { DiskWatch } from "../storage/disk-watch.ts";
import { DurableAggregation } from "../storage/durable-aggregation.ts";
import type { TransferredState, SavedState } from "../storage/saved-state.ts";
import { SteadyClock } from "./steady-clock.ts";

/** Options of {@link Pipeline}. */
export interface PipelineOptions extends Omit<AggregationOptions, "rules" | "ownership"> {
  /** A directory for this instance alone. Without it, a restart loses what is not sent. */
  readonly dataDirectory: string | undefined;
}

/** What a {@link Pipeline} works with. */
export interface PipelineDependencies extends Pick<AggregationOptions, "rules"> {
  readonly client: Client;
  readonly files: FileSystem;
  readonly logger: Logger;
  readonly queue: FlushQueue;
  readonly ownership: Ownership;
  /** @default one of its own */
  readonly clock?: SteadyClock;
  /** Gets each input. @default none */
  readonly taps?:
    | { offer(tenant: string, batch: SeriesBatch, types: MetricTypes): void }
    | undefined;
  /** Whether rules and shards are those that hold now. If not, senders have to wait. */
  hasCurrentRules(): boolean;
  /** Called when it begins to wait for its disk. */
  readonly onDiskProblem?: () => void;
}

/** An input that must be sent again later. */
export class NotReadyError extends Error {
  override readonly name = "NotReadyError";
}

/** How often it is noted how far the originals are. */
const passThroughStepMillis = 5_000;
/** How often windows are looked at, at least, also several times in each lateness. */
const tickMillis = 500;
/** How often results with the same labels are searched for. */
const searchMillis = 30_000;

/** See the head of the file. */
export class Pipeline {
  readonly tally: InputTally = new InputTally();
  readonly clock: SteadyClock;
  readonly #options: PipelineOptions;
  readonly #dependencies: PipelineDependencies;
  readonly #durable: DurableAggregation;
  readonly #disk: DiskWatch;
  readonly #closingTimes: ClosingTimes;
  readonly #passThrough: PassThroughWriter;
  readonly #scratch = new Scratch();
  readonly #finished = new Map<number, number>();
  readonly #latest = new Map<number, Flush>();
  #passThroughProgress: PassThroughProgress = { untilMillis: -Infinity, lastEndMillis: -Infinity };
  /** Up to when everything has come in, as of the last look. */
  #closableMillis = -Infinity;
  #forgottenMillis = -Infinity;
  #searchedMillis = -Infinity;
  #collisions: readonly string[] = [];
  #timer: Timer | undefined;
  /** What the last tick has begun, until it is done. */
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
    const push = (flush: Flush): Promise<unknown> => {
      this.#latest.set(flush.windowMillis, flush);
      return queue.push(flush);
    };
    this.#durable = new DurableAggregation(
      { ...options, rules, ownership },
      { files, timers, logger, push },
    );
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** Why its data directory takes no samples; undefined if it does. */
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

  /** Lengths of windows, each with the end up to which all results were put in the queue. */
  get finished(): readonly (readonly [windowMillis: number, endMillis: number])[] {
    return [...this.#finished];
  }

  /** Warnings of results with the same labels, as of the last search. */
  get collisions(): readonly string[] {
    return this.#collisions;
  }

  get passThroughProgress(): PassThroughProgress {
    return this.#passThroughProgress;
  }

  /** Restores what an earlier process knew. */
  async start(): Promise<{ readonly replayedSamples: number }> {
    const { dataDirectory } = this.#options;
    if (dataDirectory !== undefined) await this.#durable.open(dataDirectory);
    this.#noteRestored();
    this.#schedule();
    return { replayedSamples: this.#durable.replayedSamples };
  }

  /**
   * Makes sure that it goes on from where its replicas are, and takes inputs from then on. Totals
   * would differ otherwise, which a receiver takes for growth when another one leads.
   *
   * @param shardSet - Undefined if it makes no metrics.
   * @param others - The state of a replica, if there is one that knows more than a new one. Asked
   *   if this one comes from elsewhere, or has a state of its own in format 1.
   * @throws Error if that state did not arrive; then this has to be called again.
   */
  async join(
    shardSet: number | undefined,
    others: (hasOwn: boolean) => Promise<AsyncIterable<TransferredState> | undefined>,
  ): Promise<void> {
    const durable = this.#durable;
    const hasOwn = durable.shardSet === shardSet;
    // The release that wrote format 1 counted first values otherwise, so totals may have drifted apart.
    if (!hasOwn || durable.isMigrated) {
      // Without a placement, everybody has everything.
      if (!hasOwn && durable.shardSet === 0) await this.#leaveToOthers();
      else {
        // What is confirmed from now on, the other one may not have yet.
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

  /** Must be called when rules or shards have changed. */
  onChange(): void {
    this.aggregation.binder.invalidate();
  }

  /**
   * Takes an input. When it returns, what it counts as written survives this process.
   *
   * @throws NotReadyError if the sender should try again later; InputError if it is damaged.
   */
  async write(input: PackedInput): Promise<InputCounts> {
    const { source, tenant = "" } = input;
    const canRepeat = input.format !== "statsd";
    const problem = this.#problem(canRepeat);
    if (problem !== undefined) throw new NotReadyError(`Cannot take samples: ${problem}`);
    const steadyMillis = input.receivedMillis - this.clock.stepMillis();
    const isSteady = steadyMillis === input.receivedMillis;
    const steady = isSteady ? input : { ...input, receivedMillis: steadyMillis };
    const batch = readBatch(steady, { scratch: this.#scratch });
    // Until a step of the clock is followed, either time may be the right one.
    const receivedMillis = Math.max(steadyMillis, input.receivedMillis);
    let ingested;
    try {
      ingested = this.#durable.ingest(batch, { tenant, receivedMillis, canRepeat });
    } catch (error) {
      throw error instanceof FileSystemError ? this.#waitForDisk(error) : error;
    }
    const counts = this.tally.add(source, batch, ingested, input.receivedMillis);
    this.#dependencies.taps?.offer(tenant, batch, this.aggregation.binder.types);
    if (ingested.newestMillis > -Infinity) {
      if (canRepeat) this.clock.observe(ingested.newestMillis, batch.sampleCount);
      this.#closingTimes.received(source, ingested.newestMillis);
    }
    const passThrough = ingested.passThrough.finish(this.#scratch);
    if (passThrough === undefined) return counts;
    const saved = this.#passThrough.add(tenant, passThrough);
    try {
      await saved;
    } catch (error) {
      throw this.#waitForDisk(error);
    }
    return counts;
  }

  /**
   * Everything another replica needs to go on from here. Senders deliver to each replica in its own
   * time, so this one first waits for all that the other one may have confirmed and lost.
   */
  async *state(): AsyncGenerator<TransferredState> {
    const { client, queue } = this.#dependencies;
    const askedMillis = this.#closingTimes.nowMillis;
    while (this.#closableMillis < askedMillis) {
      if (this.#isClosed) throw new NotReadyError("Cannot pass the state on: this instance stops");
      yield { part: "waiting" };
      await sleep(client.runtime.timers, tickMillis);
    }
    yield* this.#durable.parts();
    for await (const { requests, ...results } of queue.all()) {
      for (const [index, request] of requests.entries()) {
        const hasMore = index < requests.length - 1;
        yield { part: "results", results: { ...results, requests: [request] }, hasMore };
      }
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#work;
    await this.#passThrough.settled();
    if (this.#isReady) await this.#durable.checkpoint();
    await this.#durable.close();
  }

  /** Why samples have to wait; undefined if they need not. */
  #problem(canRepeat: boolean): string | undefined {
    if (!this.#isReady || this.#isClosed) return "this instance is starting or stopping";
    // Nobody repeats a datagram.
    if (canRepeat && !this.#dependencies.hasCurrentRules())
      return "this instance cannot read the store, and rules may have changed meanwhile";
    if (canRepeat && this.diskProblem !== undefined)
      return `this instance waits for its disk (${this.diskProblem})`;
    return this.#dependencies.queue.isFull ? "the receivers do not accept the results" : undefined;
  }

  /** Windows would be closed without the samples that senders have to keep meanwhile. */
  #waitForDisk(error: unknown): unknown {
    if (this.#disk.fail(error)) this.#dependencies.onDiskProblem?.();
    return error;
  }

  /**
   * Takes results of other shard sets out of the queue. If two of them sent the same series, the
   * faster one would have the receiver refuse what the other one still has.
   */
  async #leaveToOthers(): Promise<void> {
    const { ownership, queue } = this.#dependencies;
    // Samples that came before the change may still be on their way into the queue.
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

  /** Replaces everything. What came here meanwhile is sent again, or known to the other replica. */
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

  /** A process that ends after this begins with nothing, and looks for another replica. */
  async #clear(): Promise<void> {
    await this.#durable.replace([]);
    this.#finished.clear();
    this.#latest.clear();
    await this.#dependencies.queue.clear();
    await this.#durable.checkpoint();
  }

  /** Puts the results among the parts of a state into the queue, and gives the others. */
  async *#queueResults(state: AsyncIterable<TransferredState>): AsyncGenerator<SavedState> {
    let requests: Uint8Array[] = [];
    for await (const part of state) {
      if (part.part === "waiting") continue;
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

  /** Of a state, all results are in the queue that came with it. */
  #noteRestored(): void {
    const { closed } = this.aggregation;
    for (const [windowMillis, endMillis] of closed) this.#finished.set(windowMillis, endMillis);
    const closedMillis = Math.max(...closed.map(([, endMillis]) => endMillis));
    this.#closingTimes.restored(closedMillis, this.#durable.receivedMillis ?? Infinity);
  }

  /** Ticks go on during long work, which would look like an interruption otherwise. */
  #schedule(): void {
    const { timers } = this.#dependencies.client.runtime;
    const millis = Math.min(tickMillis, this.#options.latenessMillis / 4);
    this.#timer = timers.setTimer(millis, () => {
      this.#schedule();
      if (this.diskProblem !== undefined)
        this.#work ??= this.#disk.probe().finally(() => (this.#work = undefined));
      // Senders have to deliver first what was refused.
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
      if (this.#durable.needsCheckpoint) await this.#durable.checkpoint();
      this.#isFailing = false;
    } catch (error) {
      // A full disk may have room later; anything else is a defect.
      if (!(error instanceof FileSystemError)) throw error;
      const fields = { reason: messageOf(error) };
      if (!this.#isFailing)
        this.#dependencies.logger.error("Cannot write to the data directory", fields);
      this.#isFailing = true;
    }
  }

  async #notePassThroughProgress(closableMillis: number): Promise<void> {
    // After a restart, there may be some in the queue and none since.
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

  async #closeDue(closableMillis: number): Promise<void> {
    const { tracer } = this.#dependencies.client.runtime;
    for (let due; !this.#isClosed && (due = this.aggregation.nextDue(closableMillis));) {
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

/** The same parts, once the first has come: a replica that is gone then costs nobody their own state. */
async function begun<Part>(parts: AsyncIterable<Part>): Promise<AsyncIterable<Part>> {
  const iterator = parts[Symbol.asyncIterator]();
  const first = await iterator.next();
  return (async function* () {
    if (first.done === true) return;
    yield first.value;
    yield* { [Symbol.asyncIterator]: () => iterator };
  })();
}
