import { assert } from "@quorate/encoding";
import type { Memory, ReadBudget } from "@quorate/platform";
import type { Backend } from "./backend/backend.ts";
import { FutureRevisionError } from "./errors.ts";
import type { KeyCache } from "./key-cache.ts";
import type { KeyIndex } from "./key-index/key-index.ts";
import { keyValueSize, tombstoneSize, writeKeyValue, writeTombstone } from "./key-value.ts";
import { rangeEndNone, type Key } from "./key.ts";
import type { KeyVersion, RangeQuery, RangeResult } from "./range.ts";
import { newest, type RangeReader } from "./range-reader.ts";
import { readRange } from "./read-range.ts";
import type { Revision } from "./revision.ts";
import { hasRoomForEvents, WatchEvent } from "./watch/watch-event.ts";
import type { WriteTxn } from "./write-txn.ts";

/** What a transaction needs of its store. */
export interface TxnHost {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly keyCache: KeyCache;
  readonly memory: Memory;
  readonly reader: RangeReader;
  readonly currentRevision: Revision;
  readonly compactRevision: number;
  readonly counters: OperationCounters;
  /** Whether any watcher needs events. */
  readonly hasListeners: boolean;
  /** @throws CompactedError, FutureRevisionError */
  checkReadable(revision: number): void;
  noteRangeDeletion(revision: Revision, deletedKeys: number): void;
  /** Takes the transaction's end. */
  finish(txn: StoreTxn): void;
}

/** Operations of a store so far. */
export interface OperationCounters {
  rangeTotal: number;
  putTotal: number;
  deleteTotal: number;
  txnTotal: number;
  putSizeBytes: number;
}

/** The store's {@link WriteTxn}. Hot: one object serves all transactions, one after another. */
export class StoreTxn implements WriteTxn {
  /**
   * Events for watchers, in order; empty if there are none to notify. Each transaction has a new
   * list.
   */
  #events: WatchEvent[] = noEvents;
  /**
   * Whether its events were dropped for lack of memory, so that watchers must read them from the
   * store.
   */
  hasDroppedEvents = false;
  readonly #host: TxnHost;
  #revision: Revision;
  #changes = 0;
  #operations = 0;
  #isEnded = true;

  constructor(host: TxnHost) {
    this.#host = host;
    this.#revision = host.currentRevision;
  }

  /** Opens it again; the one before has ended. */
  begin(revision: Revision): void {
    assert(this.#isEnded, "one write transaction at a time");
    this.#revision = revision;
    this.#events = noEvents;
    this.hasDroppedEvents = false;
    this.#changes = 0;
    this.#operations = 0;
    this.#isEnded = false;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  get revision(): Revision {
    return this.#revision;
  }

  get events(): readonly WatchEvent[] {
    return this.#events;
  }

  get hasChanges(): boolean {
    return this.#changes > 0;
  }

  /** Reads and writes so far. */
  get operations(): number {
    return this.#operations;
  }

  get(key: Key): Uint8Array | undefined {
    this.#host.counters.rangeTotal++;
    const history = this.#host.index.findLive(key);
    return history === undefined ? undefined : this.#host.reader.row(history.main, history.sub);
  }

  versionOf(key: Key): KeyVersion | undefined {
    const history = this.#host.index.findLive(key);
    if (history === undefined) return undefined;
    const { create, main, version } = history;
    return { createRevision: create, modRevision: main, version };
  }

  range(query: RangeQuery, budget?: ReadBudget): RangeResult {
    const host = this.#host;
    this.#operations++;
    host.counters.rangeTotal++;
    const revision = this.hasChanges ? this.revision : host.currentRevision;
    const wanted = query.revision ?? 0;
    if (wanted <= 0) return readRange(host.reader, query, newest, revision, budget);
    if (wanted > host.currentRevision) {
      throw new FutureRevisionError(wanted, host.currentRevision);
    }
    host.checkReadable(wanted);
    const isNewest = wanted === host.currentRevision && !this.hasChanges;
    return readRange(host.reader, query, isNewest ? newest : wanted, revision, budget);
  }

  put(key: Key, value: Uint8Array, lease: bigint): void {
    assert(!this.#isEnded, "a transaction is not written to after its end");
    const { backend, counters, hasListeners, index, keyCache } = this.#host;
    const main = this.revision;
    const sub = this.#changes++;
    this.#operations++;
    const { create, version } = index.put(key, main, sub);
    keyCache.forget(key);
    const size = keyValueSize(key, create, main, version, value, lease);
    const space = backend.stageVersion(main, sub, false, size);
    const { begin } = space;
    writeKeyValue(space.bytes, begin, key, create, main, version, value, lease);
    counters.putTotal++;
    counters.putSizeBytes += key.length + value.length;
    if (!hasListeners) return;
    const row = space.view(begin, begin + size);
    this.#addEvent(new WatchEvent(key, main, row, false, create === main));
  }

  deleteRange(key: Key, rangeEnd: Key): readonly Key[] {
    assert(!this.#isEnded, "a transaction is not written to after its end");
    const { counters, index } = this.#host;
    this.#operations++;
    counters.deleteTotal++;
    if (rangeEnd === rangeEndNone) return this.#delete(key) ? [key] : [];
    const keys: Key[] = [];
    index.visit(key, rangeEnd, (found, history) => {
      if (!history.isEnded) keys.push(found);
      return true;
    });
    for (const found of keys) this.#delete(found);
    if (keys.length > 0) this.#host.noteRangeDeletion(this.revision, keys.length);
    return keys;
  }

  end(): Revision {
    assert(!this.#isEnded, "a transaction ends once");
    this.#isEnded = true;
    this.#host.finish(this);
    return this.#host.currentRevision;
  }

  #delete(key: Key): boolean {
    const { backend, hasListeners, index, keyCache } = this.#host;
    const main = this.revision;
    if (!index.delete(key, main, this.#changes)) return false;
    keyCache.forget(key);
    const size = tombstoneSize(key);
    const space = backend.stageVersion(main, this.#changes++, true, size);
    const { begin } = space;
    writeTombstone(space.bytes, begin, key);
    if (hasListeners) {
      const row = space.view(begin, begin + size);
      this.#addEvent(new WatchEvent(key, main, row, true, false));
    }
    return true;
  }

  #addEvent(event: WatchEvent): void {
    if (this.hasDroppedEvents) return;
    if (this.#events === noEvents) this.#events = [event];
    else if (!hasRoomForEvents(this.#host.memory, this.#events.push(event))) {
      this.hasDroppedEvents = true;
      this.#events = noEvents;
    }
  }
}

/** The list of a transaction without events; never added to. */
const noEvents: WatchEvent[] = [];
