/**
 * A local copy of a range of keys that follows the store.
 *
 * It reads the range at one revision and watches from the next. If a compaction overtakes the
 * watch, or the store is restored or replaced, it reads the range again and reports what is gone,
 * so that no deletion is missed:
 *
 *     read at revision 40     web/a, web/b
 *     connection lost         web/a is deleted at 50, history is compacted at 60
 *     read at revision 70     web/b               reports web/a as deleted
 *
 * A watch can resume in a restored store without an error. So whenever it resumes, the mirror first
 * compares an outline of its rows with the store.
 */
import { isUtf8 } from "node:buffer";
import { Backoff, inBackground, messageOf, onAbort, sleep } from "@quorate/platform";

import type { Client } from "../client.ts";
import { EtcdError, InvalidArgumentError } from "../errors.ts";
import { toWireRange, type KeyRange } from "../calls/key-range.ts";
import type { KeyValue } from "../calls/key-value.ts";
import { checkOptions, type OptionNames } from "../option-names.ts";
import { callOptionNames, type CallOptions } from "../options.ts";
import { isHistoryGone } from "./range-outline.ts";
import { WatchAge } from "./watch-age.ts";
import type { WatchBatch, WatchEvent, Watcher } from "./watcher.ts";

/** Options of a {@link Mirror}. */
export interface MirrorOptions<Row> {
  /**
   * Makes the row that is kept of a pair. If it throws, that key keeps its last row, if it has one,
   * and `onError` gets an error that names the key. All other keys are followed as usual.
   */
  readonly parse: (kv: KeyValue) => Row;
  /** How often a quorum is asked whether the rows are current; `Infinity`: never. @default 2000 */
  readonly verifyMillis?: number;
  /**
   * How often the range is read again in any case. Without that, a restore is noticed by the
   * range's count, its last put and its last deletion. @default Infinity
   */
  readonly reloadMillis?: number;
  /**
   * The most keys to mirror. A larger range is taken for a mistake, and the old rows stay.
   *
   * @default Infinity
   */
  readonly maxRows?: number;
  /** Pairs in one response of a read. @default 1000 */
  readonly pageSize?: number;
  /** Closes the mirror. @default none */
  readonly signal?: AbortSignal | undefined;
  /** Keeps the age in place of the mirror's own; its owner has it verified. @internal */
  readonly age?: WatchAge | undefined;
  /** Rows from another source, with which the first read is compared. @internal */
  readonly known?: ReadonlyMap<string, Row> | undefined;
}

/** A change of one row. */
export interface MirrorChange<Row> {
  readonly key: string;
  /** The new row; undefined if the key was deleted. */
  readonly row: Row | undefined;
  readonly previous: Row | undefined;
  /** When it happened. For a deletion that a reload has found, the revision of the reload. */
  readonly revision: number;
}

/** Changes that took effect together. All changes of a revision are in the same update. */
export interface MirrorUpdate<Row> {
  readonly revision: number;
  /**
   * Whether the whole range was read. The changes then list the deleted keys and every present one,
   * changed or not, and the revision may be lower than before.
   */
  readonly isReload: boolean;
  readonly changes: readonly MirrorChange<Row>[];
}

/** What {@link Mirror.start} calls. Neither may throw. */
export interface MirrorListener<Row> {
  readonly onUpdate?: (update: MirrorUpdate<Row>) => void;
  /**
   * A pair cannot be parsed, or a read or a watch has failed and will be tried again.
   *
   * @default a warning, unless the error is transient
   */
  readonly onError?: (error: unknown) => void;
}

type ErrorListener = (error: unknown) => void;

/** The result of reading the whole range. */
interface Reading<Row> {
  readonly update: MirrorUpdate<Row>;
  /** The number of pairs, with those that cannot be parsed. */
  readonly count: number;
  /** The pair that was written last. */
  readonly newest: KeyValue | undefined;
}

class UnparsedPairError extends Error {}

const mirrorOptionNames: OptionNames<MirrorOptions<unknown>> = {
  parse: true,
  verifyMillis: true,
  reloadMillis: true,
  maxRows: true,
  pageSize: true,
  signal: true,
  age: true,
  known: true,
};

const listenerNames: OptionNames<MirrorListener<unknown>> = { onUpdate: true, onError: true };

const retryBounds = { firstMillis: 250, lastMillis: 2_000 };
/** How long a wait for a revision counts on an event before it asks how far the watch is. */
const progressMillis = 50;

/**
 * The rows of a range, kept up to date. Either call {@link Mirror.start}, or iterate it once.
 *
 * @example
 * ```ts
 * import { Mirror } from "@quorate/client";
 *
 * using limits = new Mirror(client, { prefix: "limits/" }, { parse: (kv) => Number(kv.text()) });
 * limits.start();
 * const { revision } = await client.put("limits/web", "10");
 * await limits.waitFor(revision);
 * console.log(limits.rows.get("limits/web"), `verified ${limits.ageMillis} ms ago`);
 * ```
 */
export class Mirror<Row> implements AsyncIterable<MirrorUpdate<Row>>, Disposable {
  readonly #client: Client;
  readonly #range: KeyRange;
  readonly #options: MirrorOptions<Row>;
  readonly #closer = new AbortController();
  readonly #closed: AbortSignal;
  readonly #age: WatchAge;
  readonly #waiters = new Set<() => void>();
  #rows = new Map<string, Row>();
  #watcher: Watcher | undefined;
  #changedRevision = 0;
  #lastWarning: string | undefined;
  /** Whether an update is on its way to the listener. No wait ends then: its views are behind. */
  #isTelling = (): boolean => false;

  constructor(client: Client, range: KeyRange, options: MirrorOptions<Row>) {
    checkOptions("mirror", options, mirrorOptionNames);
    if (typeof options?.parse !== "function")
      throw new InvalidArgumentError("Cannot mirror: expected a function parse among the options");
    // A mistake in the range would otherwise be retried for ever.
    toWireRange(range);
    this.#client = client;
    this.#range = range;
    this.#options = options;
    if (options.known !== undefined) this.#rows = new Map(options.known);
    this.#closed = AbortSignal.any(
      [this.#closer.signal, options.signal, client.closed].filter((each) => each !== undefined),
    );
    this.#age = options.age ?? new WatchAge(client, range);
  }

  /** The rows by key, as of {@link Mirror.revision}. A reload replaces the map. */
  get rows(): ReadonlyMap<string, Row> {
    return this.#rows;
  }

  /** The rows hold all changes up to this revision; 0 before the first read. */
  get revision(): number {
    return Math.max(this.#age.revision, this.#changedRevision);
  }

  /** The revision of the last update; 0 before the first read. */
  get changedRevision(): number {
    return this.#changedRevision;
  }

  /**
   * How long ago the rows were known to be current; `Infinity` before the first read. A little more
   * than `verifyMillis` is normal.
   */
  get ageMillis(): number {
    return this.#changedRevision === 0 ? Infinity : this.#age.millis;
  }

  /** Follows the range in the background until the mirror is closed, whatever fails meanwhile. */
  start(listener: MirrorListener<Row> = {}): void {
    checkOptions("start the mirror", listener, listenerNames);
    const { onUpdate, onError = (error) => this.#warn(error) } = listener;
    let told = this.#changedRevision;
    inBackground(this.#client.runtime, async () => {
      this.#isTelling = () => told !== this.#changedRevision;
      for await (const update of this.updates(onError)) {
        onUpdate?.(update);
        told = this.#changedRevision;
      }
    });
  }

  /**
   * Iterates over {@link Mirror.updates}. It warns of pairs that cannot be parsed, and throws other
   * errors unless they are transient.
   */
  [Symbol.asyncIterator](): AsyncGenerator<MirrorUpdate<Row>, void, undefined> {
    return this.updates((error) => {
      if (error instanceof UnparsedPairError) this.#warn(error);
      else if (!isTransient(error)) throw error;
    });
  }

  /**
   * Follows the range as fast as the loop takes the updates. Leaving the loop closes the mirror,
   * and closing the mirror ends the loop.
   *
   * @param onError - Gets each failure. If it returns, the mirror goes on.
   */
  async *updates(
    onError: (error: unknown) => void,
  ): AsyncGenerator<MirrorUpdate<Row>, void, undefined> {
    const { timers, random } = this.#client.runtime;
    const signal = this.#closed;
    const { verifyMillis, age } = this.#options;
    const backoff = new Backoff(retryBounds, random);
    if (age === undefined && verifyMillis !== Infinity) {
      inBackground(this.#client.runtime, () => this.#age.keepAsking(signal, verifyMillis));
    }
    try {
      while (!signal.aborted) {
        try {
          for await (const update of this.#readAndWatch(onError)) {
            if (!update.isReload) backoff.reset();
            yield update;
            this.#wake();
          }
        } catch (error) {
          if (this.#closed.aborted || isHistoryGone(error)) continue;
          onError(error);
          await sleep(timers, backoff.next(), signal);
        }
      }
    } finally {
      this.close();
    }
  }

  /**
   * Waits until the rows hold all changes up to a revision, such as that of one's own write.
   *
   * @returns False if the signal aborted or the mirror was closed first.
   */
  waitFor(revision: number, signal?: AbortSignal): Promise<boolean> {
    return this.#untilProgress(() => this.revision >= revision, signal);
  }

  /**
   * Waits until {@link Mirror.changedRevision} is another than the given one: a blocking query.
   *
   * @returns False if the signal aborted or the mirror was closed first.
   */
  waitForChange(changedRevision: number, signal?: AbortSignal): Promise<boolean> {
    return this.#until(() => this.#changedRevision !== changedRevision, signal);
  }

  /**
   * Waits until the rows hold all changes that were made before this call.
   *
   * @returns False if the signal aborted or the mirror was closed first.
   * @throws Errors of the store, if no quorum responds.
   */
  async sync(options: CallOptions = {}): Promise<boolean> {
    checkOptions("sync the mirror", options, callOptionNames);
    const { revision } = await this.#client.range(this.#range, { ...options, countOnly: true });
    if (this.revision < revision) this.#watcher?.requestProgress();
    // A restored store can be at the revision that the rows have, with other rows.
    const isInDoubt = (): boolean => this.#watcher !== undefined && this.#age.isInDoubt;
    return await this.#untilProgress(
      () => this.revision >= revision && !isInDoubt(),
      options.signal,
    );
  }

  /** Stops following. The rows stay as they are. Idempotent. */
  close(): void {
    this.#closer.abort();
  }

  /** Calls {@link Mirror.close}. */
  [Symbol.dispose](): void {
    this.close();
  }

  /** Ends when the range has to be read again. */
  async *#readAndWatch(onError: ErrorListener): AsyncGenerator<MirrorUpdate<Row>, void, undefined> {
    const signal = this.#closed;
    const { maxRows = Infinity, reloadMillis = Infinity } = this.#options;
    const { clock, timers } = this.#client.runtime;
    const askedMillis = clock.monotonicMillis();
    const { update, count, newest } = await this.#read(onError);
    this.#watcher = undefined;
    const { revision } = update;
    const { epoch } = this.#client.clusterChoice;
    yield update;
    // The client may have switched to a cluster in which this revision means something else.
    if (epoch !== this.#client.clusterChoice.epoch) return;
    const watching = { startRevision: revision + 1, progress: true, resumptions: true, signal };
    await using watcher = this.#client.watch(this.#range, watching);
    this.#watcher = watcher;
    this.#age.begin(watcher, { revision, count, askedMillis }, newest);
    const reload =
      reloadMillis < Infinity ? timers.setTimer(reloadMillis, () => watcher.close()) : undefined;
    try {
      for await (const batch of watcher.batches()) {
        if (batch.kind === "events") yield this.#apply(batch.revision, batch.events, onError);
        else if (batch.breaks !== undefined && !(await this.#isSameHistory(batch))) return;
        this.#age.follow(batch);
        this.#wake();
        if (this.#rows.size > maxRows) return;
      }
    } finally {
      reload?.cancel();
    }
  }

  /**
   * Asks until the store responds. Reading all rows again would add to the load of a busy store.
   */
  async #isSameHistory(resumption: WatchBatch & { readonly kind: "progress" }): Promise<boolean> {
    const signal = this.#closed;
    const { timers, random } = this.#client.runtime;
    const backoff = new Backoff(retryBounds, random);
    for (;;) {
      try {
        return await this.#age.checkHistory(resumption, { signal });
      } catch (error) {
        if (!isTransient(error)) throw error;
        if (!(await sleep(timers, backoff.next(), signal))) throw error;
      }
    }
  }

  async #read(onError: ErrorListener): Promise<Reading<Row>> {
    const signal = this.#closed;
    const { maxRows = Infinity, pageSize = 1_000 } = this.#options;
    if (maxRows < Infinity) {
      // Below a wrong prefix there may be millions of keys, and this is tried again and again.
      const { count } = await this.#client.range(this.#range, { countOnly: true, signal });
      if (count > maxRows)
        throw new InvalidArgumentError(`Cannot mirror ${count} keys: expected at most ${maxRows}`);
    }
    const rows = new Map<string, Row>();
    const present: MirrorChange<Row>[] = [];
    let revision = 0;
    let count = 0;
    let newest: KeyValue | undefined;
    for await (const page of this.#client.pages(this.#range, { pageSize, signal })) {
      revision = page.revision;
      count += page.kvs.length;
      for (const kv of page.kvs) {
        if (kv.modRevision > (newest?.modRevision ?? 0)) newest = kv;
        const key = keyOf(kv);
        const previous = this.#rows.get(key);
        const parsed = this.#parse(kv, onError);
        const kept = parsed ?? (previous === undefined ? undefined : { row: previous });
        if (kept === undefined) continue;
        const { row } = kept;
        rows.set(key, row);
        present.push({ key, row, previous, revision: kv.modRevision });
      }
    }
    const gone = [...this.#rows]
      .filter(([key]) => !rows.has(key))
      .map(([key, previous]) => ({ key, row: undefined, previous, revision }));
    this.#rows = rows;
    this.#changedRevision = revision;
    const update = { revision, isReload: true, changes: [...gone, ...present] };
    return { update, count, newest };
  }

  #apply(
    revision: number,
    events: readonly WatchEvent[],
    onError: ErrorListener,
  ): MirrorUpdate<Row> {
    // All are parsed first: `onError` must not see half of a revision in the rows.
    const parsed = events.map(({ type, kv }) => ({
      kv,
      isDeleted: type === "delete",
      put: type === "delete" ? undefined : this.#parse(kv, onError),
    }));
    const changes: MirrorChange<Row>[] = [];
    for (const { kv, isDeleted, put } of parsed) {
      const key = keyOf(kv);
      const previous = this.#rows.get(key);
      if (put !== undefined) this.#rows.set(key, put.row);
      else if (!isDeleted || !this.#rows.delete(key)) continue;
      changes.push({ key, row: put?.row, previous, revision: kv.modRevision });
    }
    this.#changedRevision = revision;
    return { revision, isReload: false, changes };
  }

  /** @returns Undefined if the pair cannot be parsed. */
  #parse(kv: KeyValue, onError: ErrorListener): { readonly row: Row } | undefined {
    try {
      return { row: this.#options.parse(kv) };
    } catch (cause) {
      const key = JSON.stringify(kv.keyText());
      const message = `Cannot mirror the key ${key}: parse has thrown: ${messageOf(cause)}`;
      onError(new UnparsedPairError(message, { cause }));
      return undefined;
    }
  }

  /** Reports what does not pass by itself. A failure that is tried again is reported once. */
  #warn(error: unknown): void {
    const message = messageOf(error);
    if (isTransient(error) || message === this.#lastWarning) return;
    this.#lastWarning = error instanceof UnparsedPairError ? undefined : message;
    const { logger } = this.#client.runtime;
    if (logger === undefined) process.emitWarning(message, "Quorate");
    else logger.warn("a mirror lacks changes", { error: message });
  }

  /** Waits for something that the progress of the watch may bring about. */
  async #untilProgress(isSo: () => boolean, signal: AbortSignal | undefined): Promise<boolean> {
    const { timers } = this.#client.runtime;
    const ask = (): void => {
      this.#watcher?.requestProgress();
      timer = timers.setTimer(progressMillis, ask);
      this.#wake();
    };
    let timer = timers.setTimer(progressMillis, ask);
    try {
      return await this.#until(isSo, signal);
    } finally {
      timer.cancel();
    }
  }

  async #until(isSo: () => boolean, outer: AbortSignal | undefined): Promise<boolean> {
    const isDone = (): boolean => isSo() && !this.#isTelling();
    if (isDone()) return true;
    const linked = AbortSignal.any([outer, this.#closed].filter((each) => each !== undefined));
    if (linked.aborted) return false;
    return await new Promise<boolean>((resolve) => {
      const end = (hasHappened: boolean): void => {
        this.#waiters.delete(check);
        ignoreAbort();
        resolve(hasHappened);
      };
      const check = (): void => {
        if (isDone()) end(true);
      };
      this.#waiters.add(check);
      const ignoreAbort = onAbort(linked, () => end(false));
    });
  }

  #wake(): void {
    for (const check of this.#waiters) check();
  }
}

function isTransient(error: unknown): boolean {
  return error instanceof EtcdError && error.isTransient;
}

/**
 * Keys that are not UTF-8 could have the same text, so their bytes are appended in hexadecimal.
 * @internal
 */
export function keyOf(kv: KeyValue): string {
  const text = kv.keyText();
  const isText = !text.includes("\uFFFD") || isUtf8(kv.key);
  return isText ? text : `${text}\uFFFD${kv.key.toHex()}`;
}
