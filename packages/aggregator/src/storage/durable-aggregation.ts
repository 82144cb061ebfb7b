import { type FileSystem, type Logger, messageOf, nextTurn, type Timers } from "@quorate/platform";
import { readBatch, rereadBatch, Scratch, type SeriesBatch } from "@quorate/samples";
import { compressSync } from "snappy";
import { Aggregation, type AggregationOptions, type Emit } from "../aggregate/aggregation.ts";
import { findCollisions } from "../aggregate/collisions.ts";
import { type Arrival, Ingester, type IngestResult } from "../aggregate/ingester.ts";
import type { Flush } from "../model/flush.ts";
import type { Share } from "../model/routed-part.ts";
import { RemoteWriteFlushBuilder } from "./remote-write-flush-builder.ts";
import { Journal } from "./journal.ts";
import { Lock } from "./lock.ts";
import { Restorer } from "./restorer.ts";
import type { SavedState, Totals } from "./saved-state.ts";
import { snapshotOf } from "./snapshot.ts";
import { type JournalEntry, StateFormatError, uncompress } from "./state-format.ts";

export interface DurableDependencies {
  readonly files: FileSystem;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Queues the results of a closed window. After a restart, the same window may be pushed again. */
  push(flush: Flush): Promise<unknown>;
  /** Wraps the callback that takes the results of a window, to hold some of them back. */
  gate(emit: Emit): Emit;
}

/**
 * A checkpoint is due when the journal has more than `minJournalSamples` and more than 1.5 samples per
 * series, or more than `maxJournalBytes`. A sample whose row needed a hash lookup counts twice, because
 * it takes twice as long to replay.
 */
const minJournalSamples = 1_500_000;
const maxJournalBytes = 256 * 1024 * 1024;

/**
 * An aggregation that survives a crash of its process: every change is appended to the journal, in
 * order. Samples can be ingested at any time. Closing windows, forgetting series and reading the state
 * exclude each other by a lock.
 */
export class DurableAggregation {
  /** The shard set that this state belongs to. It is saved with the next checkpoint. */
  shardSet: number | undefined;
  /** When samples were last ingested, by this process or by the one before a restart. */
  receivedMillis: number | undefined;
  /** Whether the state was migrated from the older checkpoint format 1. */
  isMigrated = false;
  /** The number of samples replayed from the journal at the start. */
  replayedSamples = 0;
  readonly #options: AggregationOptions;
  readonly #dependencies: DurableDependencies;
  readonly #lock = new Lock();
  #aggregation: Aggregation;
  #ingester: Ingester;
  #journal: Journal | undefined;
  #journalSamples = 0;

  constructor(options: AggregationOptions, dependencies: DurableDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#aggregation = new Aggregation(options);
    this.#ingester = new Ingester(this.#aggregation);
  }

  /** The current aggregation. {@link DurableAggregation.replace} swaps it for another object. */
  get aggregation(): Aggregation {
    return this.#aggregation;
  }

  /** Whether the journal has become too slow to replay, or too large. */
  get needsCheckpoint(): boolean {
    const maxSamples = Math.max(minJournalSamples, 1.5 * this.#aggregation.seriesCount);
    return this.#journalSamples > maxSamples || (this.#journal?.sizeBytes ?? 0) > maxJournalBytes;
  }

  /**
   * Restores the state from the data directory. If that is damaged, the aggregation begins empty and
   * without a shard set, which makes the instance fetch the state of a replica.
   *
   * @throws StateFormatError if a later release wrote the state.
   */
  async open(directory: string): Promise<void> {
    const { files, logger } = this.#dependencies;
    const journal = await Journal.open(files, directory, logger);
    try {
      await this.#replay(journal);
    } catch (error) {
      if (!(error instanceof StateFormatError) || error.isLater) throw error;
      const outcome = "it fetches the state of a replica; without one, open windows are lost";
      logger.error("The state of this instance is damaged", { reason: messageOf(error), outcome });
      this.#use(new Aggregation(this.#options));
      this.shardSet = undefined;
    }
    this.#journal = journal;
    if (this.shardSet === undefined) return await this.checkpoint();
    // Accept samples right away, and only mark a checkpoint as due.
    await journal.resume();
    this.#journalSamples = Infinity;
  }

  /**
   * Aggregates a batch and appends it to the journal. On return, it survives a crash of the process.
   *
   * @param packed - The batch's bytes compressed with Snappy, if the caller has them.
   */
  ingest(batch: SeriesBatch, arrival: Arrival, share?: Share, packed?: Uint8Array): IngestResult {
    const { index } = this.#aggregation.table;
    const searchedBefore = index.searchedRows;
    const ingested = this.#ingester.ingest(batch, arrival, share);
    if (ingested.isWithoutEffect || this.#journal === undefined) return ingested;
    this.receivedMillis = arrival.receivedMillis;
    const compressed = packed ?? batch.compressed ?? compressSync(batch.bytes);
    this.#journal.append({ kind: "batch", compressed, ...arrival });
    this.#journalSamples += batch.sampleCount + index.searchedRows - searchedBefore;
    return ingested;
  }

  /** Closes all windows of one length that end by `lastEndMillis`, and pushes their results as flushes. */
  async closeWindows(windowMillis: number, lastEndMillis: number): Promise<void> {
    using _ = await this.#lock.acquire();
    const aggregation = this.#aggregation;
    for (let next; (next = aggregation.nextEnd(windowMillis, lastEndMillis)) !== undefined;) {
      await this.#inSlices(aggregation.prepareClose(windowMillis, next));
      // Samples for an earlier window may have arrived during the preparation.
      const endMillis = Math.min(next, aggregation.nextEnd(windowMillis, lastEndMillis) ?? next);
      const builder = new RemoteWriteFlushBuilder({ windowMillis, endMillis });
      this.#journal?.append({ kind: "close", windowMillis, endMillis });
      const emit = this.#dependencies.gate(builder.add.bind(builder));
      await this.#inSlices(aggregation.close(windowMillis, endMillis, emit));
      const flush = builder.finish();
      if (flush.samples > 0) await this.#dependencies.push(flush);
    }
  }

  /** Runs {@link Aggregation.forget}, and records that in the journal. */
  async forget(closedMillis: number): Promise<void> {
    using _ = await this.#lock.acquire();
    this.#journal?.append({ kind: "forget", closedMillis });
    await this.#inSlices(this.#aggregation.forget(closedMillis));
  }

  /** Runs {@link findCollisions} in slices, so that input goes on meanwhile. */
  async collisions(atMillis: number): Promise<readonly string[]> {
    using _ = await this.#lock.acquire();
    return await this.#inSlices(findCollisions(this.#aggregation, atMillis));
  }

  /** Saves the state and begins a new journal. */
  async checkpoint(): Promise<void> {
    using _ = await this.#lock.acquire();
    const snapshot = (): Iterable<SavedState> => {
      this.#journalSamples = 0;
      return snapshotOf(this.#aggregation, this);
    };
    await this.#journal?.checkpoint(snapshot, () => nextTurn(this.#dependencies.timers));
  }

  /** Yields a snapshot of the state in parts. It is taken when the first part is requested. */
  async *parts(): AsyncGenerator<SavedState> {
    using _ = await this.#lock.acquire();
    yield* snapshotOf(this.#aggregation, this);
  }

  /**
   * Replaces the state with the given one, and unsets the shard set. The caller must not ingest samples
   * until the promise resolves.
   */
  async replace(parts: AsyncIterable<SavedState> | readonly SavedState[]): Promise<void> {
    const restorer = new Restorer(this.#options);
    for await (const part of parts) restorer.add(part);
    using _ = await this.#lock.acquire();
    this.#use(restorer.finish());
    this.shardSet = undefined;
  }

  /** Runs a long operation on the aggregation, during which no window is closed and no checkpoint made. */
  async exclusively<Result>(
    steps: (aggregation: Aggregation) => Iterator<undefined, Result>,
  ): Promise<Result> {
    using _ = await this.#lock.acquire();
    return await this.#inSlices(steps(this.#aggregation));
  }

  /** Continues from other totals. Call it only within {@link DurableAggregation.exclusively}. */
  adopt(totals: Totals): void {
    this.#journal?.append({ kind: "totals", ...totals });
    adoptTotals(this.#aggregation, totals);
  }

  async close(): Promise<void> {
    using _ = await this.#lock.acquire();
    await this.#journal?.close();
  }

  #use(aggregation: Aggregation): void {
    this.#aggregation = aggregation;
    this.#ingester = new Ingester(aggregation);
  }

  async #replay(journal: Journal): Promise<void> {
    let restorer: Restorer | undefined = new Restorer(this.#options);
    const scratch = new Scratch();
    const finishState = (): void => {
      if (restorer === undefined) return;
      this.#use(restorer.finish());
      this.shardSet = restorer.head?.shardSet;
      this.receivedMillis = restorer.head?.receivedMillis;
      this.isMigrated = restorer.isMigrated;
      restorer = undefined;
    };
    for await (const part of journal.read()) {
      if (part.kind === "state") restorer?.add(part.state);
      else {
        finishState();
        await this.#redo(part, scratch);
      }
    }
    finishState();
  }

  async #redo(entry: JournalEntry, scratch: Scratch): Promise<void> {
    switch (entry.kind) {
      case "batch": {
        const batch = rereadBatch(uncompress(entry.compressed, scratch), scratch);
        this.receivedMillis = entry.receivedMillis;
        this.replayedSamples += batch.sampleCount;
        this.#ingester.ingest(batch, entry);
        break;
      }
      case "input": {
        this.isMigrated = true;
        const { format, receivedMillis } = entry.input;
        const arrival = { tenant: "", receivedMillis, canRepeat: format !== "statsd" };
        this.#ingester.ingest(readBatch(entry.input, { isConfirmed: true }), arrival);
        break;
      }
      case "close":
        await this.closeWindows(entry.windowMillis, entry.endMillis);
        break;
      case "totals":
        adoptTotals(this.#aggregation, entry);
        break;
      case "forget":
        await this.forget(entry.closedMillis);
    }
  }

  /** Runs a generator to its end, yielding to the event loop between steps. The first step runs at once. */
  async #inSlices<Result>(steps: Iterator<undefined, Result>): Promise<Result> {
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      await nextTurn(this.#dependencies.timers);
    }
  }
}

function adoptTotals(aggregation: Aggregation, totals: Totals): void {
  const schedule = aggregation.outputs.scheduleOf(totals.windowMillis);
  if (schedule.groups.length === 0) schedule.closedMillis = totals.closedMillis;
  for (const { level, totals: each } of totals.outputs)
    aggregation.outputs.obtain(each.plan, level).adopt(each);
  schedule.digests = totals.digests ?? schedule.digests;
  aggregation.noteClosed();
}
