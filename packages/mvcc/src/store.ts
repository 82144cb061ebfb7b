import {
  type Clock,
  type Logger,
  type Memory,
  messageOf,
  noopLogger,
  ReadBudget,
  sleep,
  type Timers,
  unlimitedMemory,
} from "@quorate/platform";
import { assert } from "@quorate/encoding";
import { metaKeys, type Backend, type OpenSnapshot } from "./backend/backend.ts";
import { Compactor } from "./compactor.ts";
import { CompactedError, FutureRevisionError } from "./errors.ts";
import { hashVersions, type HashBounds, type HashSource } from "./hash-kv.ts";
import { KeyCache } from "./key-cache.ts";
import type { KeyIndex } from "./key-index/key-index.ts";
import { rangeEndNone, type Key } from "./key.ts";
import { KeyOrderCursor } from "./key-order-cursor.ts";
import { isInKeyOrder } from "./range-order.ts";
import { newest, RangeReader, type RangeSource } from "./range-reader.ts";
import type { KeyVersion, RangeCursor, RangeQuery, RangeResult } from "./range.ts";
import { readRange } from "./read-range.ts";
import { rebuild, writeRevision, type RebuiltState } from "./rebuild.ts";
import { toRevision, type Revision } from "./revision.ts";
import { SortedCursor } from "./sorted-cursor.ts";
import { defaultStoreOptions, type StoreOptions } from "./store-options.ts";
import type { StoreInstruments, StoreStats } from "./store-stats.ts";
import { StoreTxn, type OperationCounters, type TxnHost } from "./store-txn.ts";
import type { LogSource } from "./watch/event-reader.ts";
import type { PreviousLookup } from "./watch/watch-event.ts";
import { WatchHub } from "./watch/watch-hub.ts";
import type { WatchSink, WatchStream } from "./watch/watch-stream.ts";
import type { WriteTxn } from "./write-txn.ts";

/** What a store needs from outside. */
export interface StoreDependencies {
  readonly backend: Backend;
  /** Pauses between slices of long work. */
  readonly timers: Timers;
  /** Durations for instruments only. */
  readonly clock: Clock;
  readonly logger?: Logger;
  readonly instruments?: StoreInstruments;
}

/** Answer of {@link MvccStore.hashKv}. */
export interface HashKvResult {
  /** CRC-32C, unsigned. */
  readonly hash: number;
  /** Revision that was hashed. */
  readonly hashRevision: number;
  /** -1 if never compacted. */
  readonly compactRevision: number;
  /** Current revision when the call began. */
  readonly revision: Revision;
}

/** Result of {@link MvccStore.hashHistory}. */
export interface HistoryHashes {
  /** CRC-32C, unsigned. */
  readonly hash: number;
  /** -1 if never compacted. */
  readonly compactRevision: number;
  /** What each compaction found, from the one before it up to its own revision; oldest first. */
  readonly compactions: readonly CompactionHash[];
}

/**
 * The multi-version store: every write makes a new revision, every revision stays readable until
 * compaction passes it.
 *
 * Single-threaded: all synchronous methods act at once; long work (physical compaction, hashing,
 * catch-up of watchers) runs in slices between turns of the event loop.
 */
export class MvccStore implements TxnHost, RangeSource, LogSource, HashSource {
  readonly backend: Backend;
  readonly timers: Timers;
  /** @internal */
  readonly counters: OperationCounters = {
    rangeTotal: 0,
    putTotal: 0,
    deleteTotal: 0,
    txnTotal: 0,
    putSizeBytes: 0,
  };
  /** @internal */
  keyCache: KeyCache = new KeyCache();
  /** @internal Limits what is read for clients, and never what is written. */
  memory: Memory = unlimitedMemory;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #instruments: StoreInstruments;
  readonly #hub: WatchHub;
  readonly #compactor: Compactor;
  #index: KeyIndex;
  #reader: RangeReader;
  #currentRevision: Revision;
  #compactRevision: number;
  #leases: Map<Key, bigint>;
  readonly #txn: StoreTxn;
  /** The last compaction whose removal has begun; -1 for none. */
  #removedRevision: number;
  #resumedRevision = -1;
  /** Grows when the content is replaced or the store closes. */
  #epoch = 0;
  readonly #compactionHashes: CompactionHash[] = [];
  /** Resolves when the history of the last compaction is hashed. */
  #compactionHash: Promise<void> | undefined;
  /** Resolves when the last hash requested is done. */
  #lastHash: Promise<unknown> = Promise.resolve();

  private constructor(options: StoreOptions, dependencies: StoreDependencies, state: RebuiltState) {
    this.backend = dependencies.backend;
    this.timers = dependencies.timers;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger ?? noopLogger;
    this.#instruments = dependencies.instruments ?? {};
    this.#index = state.index;
    this.#reader = new RangeReader(state.index, this.backend);
    this.#currentRevision = toRevision(state.currentRevision);
    this.#compactRevision = state.compactRevision;
    this.#leases = state.leases;
    this.#removedRevision = state.removedRevision;
    this.#hub = new WatchHub(this, this.timers, {
      maxRevisions: options.maxWatchBatchRevisions,
      maxBytes: options.maxWatchBatchBytes,
      maxWatchers: options.maxCatchUpWatchers,
      dispatcher: {
        maxWatchers: options.maxLiveWatchers,
        maxPendingBytes: 4 * options.maxWatchBatchBytes,
      },
    });
    this.#compactor = new Compactor(
      { batchLimit: options.compactionBatchLimit, pauseMillis: options.compactionPauseMillis },
      {
        backend: this.backend,
        timers: this.timers,
        clock: this.#clock,
        instruments: this.#instruments,
        index: () => this.#index,
        beforeRemoval: (bound) =>
          options.isHashingCompactions
            ? (this.#compactionHash = this.#hashCompaction(bound))
            : undefined,
      },
    );
    this.#txn = new StoreTxn(this);
    if (state.isCompactionDue) this.#resumeCompaction();
  }

  /**
   * Opens the store of a backend: rebuilds the index and continues an unfinished compaction.
   *
   * @throws StoreCorruptError if a row is damaged or missing.
   */
  static async open(
    options: Partial<StoreOptions>,
    dependencies: StoreDependencies,
  ): Promise<MvccStore> {
    const state = await rebuild(dependencies.backend, dependencies.timers);
    return new MvccStore({ ...defaultStoreOptions, ...options }, dependencies, state);
  }

  /** 1 when never written. */
  get currentRevision(): Revision {
    return this.#currentRevision;
  }

  /** Oldest readable revision; -1 before any compaction. */
  get compactRevision(): number {
    return this.#compactRevision;
  }

  /** @internal */
  get index(): KeyIndex {
    return this.#index;
  }

  /** @internal */
  get hasListeners(): boolean {
    return this.#hub.hasSynced;
  }

  /** Stored bytes (`mvccpb.KeyValue`) of a live key. */
  get(key: Key): Uint8Array | undefined {
    this.counters.rangeTotal++;
    const history = this.#index.findLive(key);
    return history === undefined ? undefined : this.#reader.row(history.main, history.sub);
  }

  /**
   * As {@link MvccStore.get}, and faster for keys that are read again. A result of up to 8 KiB is
   * valid only until the next `peek`.
   */
  peek(key: Key): Uint8Array | undefined {
    const cached = this.keyCache.get(key);
    if (cached !== undefined) {
      this.counters.rangeTotal++;
      return cached;
    }
    const row = this.get(key);
    if (row !== undefined) this.keyCache.add(key, row);
    return row;
  }

  /**
   * Whether nothing in a range was written after a revision. Say nothing was compacted since, for a
   * compaction removes the traces of deleted keys.
   *
   * @param maxKeys - Looks at no more keys, alive or not: beyond them the result is false.
   */
  isUnchangedSince(revision: number, key: Key, rangeEnd: Key, maxKeys: number): boolean {
    let left = maxKeys;
    let isSame = true;
    this.#index.visit(key, rangeEnd, (_key, history) => {
      isSame = history.main <= revision && left > 0;
      left--;
      return isSame;
    });
    return isSame;
  }

  /** Revisions and version of a live key, without reading its value. */
  versionOf(key: Key): KeyVersion | undefined {
    const history = this.#index.findLive(key);
    if (history === undefined) return undefined;
    const { create, main, version } = history;
    return { createRevision: create, modRevision: main, version };
  }

  /**
   * Reads everything applied so far.
   *
   * @throws CompactedError below the compact revision; FutureRevisionError above the current one.
   * @remarks O(log keys + pairs); a count at the current revision is O(log keys), at an older one
   *   O(keys in range).
   */
  range(query: RangeQuery, budget?: ReadBudget): RangeResult {
    this.counters.rangeTotal++;
    return readRange(
      this.#reader,
      query,
      this.#revisionToRead(query),
      this.#currentRevision,
      budget,
    );
  }

  /**
   * Pins a revision and reads the range piece by piece. The order asked for decides how: pairs in
   * key order come straight from the index, all others are found and sorted first.
   *
   * @throws as `range`
   */
  openRange(query: RangeQuery): RangeCursor {
    this.counters.rangeTotal++;
    const wanted = query.revision ?? 0;
    if (wanted > 0) this.checkReadable(wanted);
    const at = wanted > 0 ? wanted : this.#currentRevision;
    if (isInKeyOrder(query)) return new KeyOrderCursor(this, query, at, this.#currentRevision);
    const isNewest = at === this.#currentRevision;
    const rangeEnd = query.rangeEnd ?? rangeEndNone;
    const count = isNewest ? this.#reader.count(query.key, rangeEnd, newest) : undefined;
    return new SortedCursor(
      this,
      query,
      at,
      this.#currentRevision,
      count,
      new ReadBudget(this.memory),
    );
  }

  /**
   * Begins a write transaction, one at a time. Do not use the returned object after its `end`.
   *
   * @throws RevisionExhaustedError at revision 2^53 - 1.
   */
  beginWrite(): WriteTxn {
    this.#txn.begin(toRevision(this.#currentRevision + 1));
    return this.#txn;
  }

  /**
   * Makes history before `revision` unreadable and starts its removal.
   *
   * @returns Promise of the removal's end; also resolved when the store closes or is replaced.
   * @remarks Stages the scheduled revision in the backend; the caller ends the unit.
   * @throws CompactedError at or below the last compaction; FutureRevisionError above the newest.
   */
  scheduleCompaction(revision: number): Promise<void> {
    if (revision <= this.#compactRevision) {
      throw new CompactedError(revision, this.#compactRevision);
    }
    if (revision > this.#currentRevision) {
      throw new FutureRevisionError(revision, this.#currentRevision);
    }
    this.#compactRevision = revision;
    writeRevision(this.backend, metaKeys.scheduledCompactRevision, revision);
    this.#hub.compacted();
    return this.#compactor.schedule(revision);
  }

  /** Resolves when no compaction is removing versions. */
  compactionFinished(): Promise<void> {
    return this.#compactor.finished();
  }

  /**
   * Opens a snapshot of the backend. A removal would make the file grow meanwhile by every page
   * that it changes, so it waits: for two minutes at most, and not for one snapshot after another.
   */
  async openSnapshot(): Promise<OpenSnapshot> {
    const snapshot = await this.backend.openSnapshot();
    if (!this.#compactor.hasWaited) {
      void sleep(this.timers, maxRemovalWaitMillis, snapshot.signal).then(this.#compactor.hold());
    }
    return snapshot;
  }

  /**
   * Hashes all versions up to a revision (0: current), equal on all members.
   *
   * @throws CompactedError, FutureRevisionError (rejections).
   * @remarks O(stored versions), in slices of some milliseconds.
   */
  async hashKv(revision: number): Promise<HashKvResult> {
    const current = this.#currentRevision;
    const startMillis = this.#clock.monotonicMillis();
    const hashRevision = revision <= 0 ? current : revision;
    if (hashRevision === this.#compactRevision) await this.#compactionHash;
    for (;;) {
      const cached = this.#compactionHashes.find((entry) => entry.hashRevision === hashRevision);
      if (cached !== undefined) return { ...cached, revision: current };
      this.checkReadable(hashRevision);
      const compactRevision = this.#compactRevision;
      const index = this.#index;
      const isValid = (): boolean =>
        this.#compactRevision === compactRevision && this.#index === index;
      const bounds = { revision: hashRevision, compactRevision, isBeforeRemoval: false, isValid };
      const hash = await this.#hash(bounds);
      if (hash === undefined) continue;
      this.#instruments.hashSeconds?.observe((this.#clock.monotonicMillis() - startMillis) / 1000);
      return { hash, hashRevision, compactRevision, revision: current };
    }
  }

  /**
   * Hashes every version that can be read now, equal on all members. Writes and compactions may
   * follow meanwhile; only the removal of versions waits.
   *
   * @param isWanted - Asked before each slice; false ends the work.
   * @returns The hash, and those of the last compactions that this process has seen; undefined if
   *   it is no longer wanted, the content was replaced or the store has closed.
   * @remarks O(stored versions), in slices of some milliseconds.
   */
  async hashHistory(isWanted: () => boolean): Promise<HistoryHashes | undefined> {
    const epoch = this.#epoch;
    const isValid = (): boolean => this.#epoch === epoch && isWanted();
    const revision = this.#currentRevision;
    const compactRevision = this.#compactRevision;
    const bounds = { revision, compactRevision, isBeforeRemoval: false, isAllReadable: true };
    const hash = await this.#hash({ ...bounds, isValid }).finally(this.#compactor.hold());
    if (hash === undefined || !isValid()) return undefined;
    return { hash, compactRevision, compactions: [...this.#compactionHashes] };
  }

  /**
   * Keeps new events until {@link MvccStore.deliverEvents}, which the caller must call in this
   * turn. Watchers then get one batch for many revisions.
   */
  gatherEvents(): void {
    this.#hub.gather();
  }

  /** Delivers the events kept so far. From now on, those of each revision are delivered at once. */
  deliverEvents(): void {
    this.#hub.deliver();
  }

  /** Opens a watch connection. */
  openWatchStream(sink: WatchSink): WatchStream {
    return this.#hub.openStream(sink);
  }

  /**
   * Replaces all content by a database file (snapshot install). Watchers continue where they were:
   * they miss no event and get none twice.
   *
   * No other method may be called until it resolves.
   */
  async restoreFrom(path: string): Promise<void> {
    assert(this.#txn.isEnded, "no transaction is open while the store is replaced");
    const revisionBefore = this.#currentRevision;
    this.#epoch++;
    this.#hub.pause();
    this.#compactor.stop();
    await this.backend.replaceWith(path);
    const state = await rebuild(this.backend, this.timers);
    this.#index = state.index;
    this.#reader = new RangeReader(state.index, this.backend);
    this.keyCache = new KeyCache();
    this.#currentRevision = toRevision(state.currentRevision);
    this.#compactRevision = state.compactRevision;
    this.#leases = state.leases;
    this.#removedRevision = state.removedRevision;
    this.#compactionHashes.length = 0;
    this.#hub.restored(revisionBefore);
    if (state.isCompactionDue) this.#resumeCompaction();
  }

  /**
   * Live keys with a lease, as found by the last `open` or `restoreFrom`. Returned once, then
   * empty.
   */
  takeAttachedLeases(): ReadonlyMap<Key, bigint> {
    const leases = this.#leases;
    this.#leases = new Map();
    return leases;
  }

  /** Counts and sizes; O(unsynced watchers). */
  stats(): StoreStats {
    const { counters } = this;
    return {
      currentRevision: this.#currentRevision,
      compactRevision: this.#compactRevision,
      keysTotal: this.#index.liveSize,
      rangeTotal: counters.rangeTotal,
      putTotal: counters.putTotal,
      deleteTotal: counters.deleteTotal,
      txnTotal: counters.txnTotal,
      totalPutSizeBytes: counters.putSizeBytes,
      compactionKeysTotal: this.#compactor.removedTotal,
      ...this.#hub.stats(),
    };
  }

  /** Stops slices and watch streams; the backend stays open. Idempotent. */
  close(): void {
    this.#epoch++;
    this.#hub.close();
    this.#compactor.stop();
  }

  /** @internal */
  noteRangeDeletion(revision: Revision, deletedKeys: number): void {
    this.#instruments.onRangeDeleted?.({ revision, deletedKeys, keptKeys: this.#index.liveSize });
  }

  /** @internal */
  get reader(): RangeReader {
    return this.#reader;
  }

  /** @internal */
  checkReadable(revision: number): void {
    if (revision > this.#currentRevision) {
      throw new FutureRevisionError(revision, this.#currentRevision);
    }
    if (revision < this.#compactRevision) {
      throw new CompactedError(revision, this.#compactRevision);
    }
  }

  /** @internal */
  finish(txn: StoreTxn): void {
    if (txn.operations > 1) this.counters.txnTotal++;
    if (!txn.hasChanges) return;
    if (txn.hasDroppedEvents) this.#hub.pause();
    this.#currentRevision = txn.revision;
    if (txn.hasDroppedEvents) this.#hub.restored(txn.revision - 1);
    if (txn.events.length > 0) this.#hub.notify(txn.events);
  }

  /** @internal */
  previousLookup(): PreviousLookup {
    let budget: ReadBudget | undefined = new ReadBudget(this.memory);
    return (key, main) => {
      if (main - 1 < this.#compactRevision) return undefined;
      if (budget === undefined) return "refused";
      const row = this.#reader.rowAt(key, main - 1);
      try {
        budget.take(row?.length ?? 0);
        return row;
      } catch (error) {
        budget = undefined;
        this.noteRefusedEvents(main, messageOf(error));
        return "refused";
      }
    };
  }

  /** @internal */
  noteRefusedEvents(revision: number, reason: string): void {
    this.#logger.warn("events are too large, so their watches end as compacted", {
      revision,
      reason,
    });
  }

  /** @internal */
  brand(revision: number): Revision {
    return toRevision(revision);
  }

  /** Hashes run one after the other; side by side, each would take a slice of every turn. */
  #hash(bounds: HashBounds): Promise<number | undefined> {
    const hash = this.#lastHash.then(() => hashVersions(this, bounds));
    this.#lastHash = hash.catch(() => undefined);
    return hash;
  }

  /** Hashes the history that a compaction is about to remove, as of the compaction before. */
  async #hashCompaction(bound: number): Promise<void> {
    const compactRevision = this.#removedRevision;
    this.#removedRevision = bound;
    // A removal that was interrupted by a crash has already deleted part of the rows to hash.
    if (bound === this.#resumedRevision) return;
    const index = this.#index;
    const isValid = (): boolean => this.#index === index;
    const bounds = { revision: bound, compactRevision, isBeforeRemoval: true, isValid };
    const hash = await this.#hash(bounds);
    if (hash === undefined) return;
    this.#compactionHashes.push({ hash, hashRevision: bound, compactRevision });
    if (this.#compactionHashes.length > maxCompactionHashes) this.#compactionHashes.shift();
  }

  #revisionToRead(query: RangeQuery): number {
    const wanted = query.revision ?? 0;
    if (wanted <= 0) return newest;
    this.checkReadable(wanted);
    return wanted === this.#currentRevision ? newest : wanted;
  }

  #resumeCompaction(): void {
    this.#resumedRevision = this.#compactRevision;
    this.#logger.info("resuming compaction", { revision: this.#compactRevision });
    void this.#compactor.schedule(this.#compactRevision);
  }
}

/** A hash that outlives the versions it covers. */
type CompactionHash = Omit<HashKvResult, "revision">;

const maxRemovalWaitMillis = 120_000;

/** The number of hashes that etcd keeps, too. */
const maxCompactionHashes = 10;
