import { dirname } from "node:path";
import type { Clock, FileSystem, Logger } from "@quorate/platform";
import { type Flush, type FlushWindow, passThroughWindow } from "../model/flush.ts";
import { byTenant } from "../model/queued-request.ts";
import {
  flushFileName,
  parseFlushFileName,
  partSuffix,
  readFlush,
  writeFlush,
} from "./flush-file.ts";
import { type LogPlace, PassThroughLog } from "./pass-through-log.ts";

/** Where and how much a {@link FlushQueue} keeps. */
export interface FlushQueueOptions {
  /**
   * A directory for this queue alone, created if it is missing. Only one process may use it at a
   * time. Without a directory, the queue is lost when the process ends.
   */
  readonly directory?: string;
  /**
   * The most bytes kept in memory. Without a directory, the queue is full at this size.
   * @default 256 MiB
   */
  readonly memoryBytesMax?: number;
  /** The queue is full when its files hold this many bytes. @default 4 GiB */
  readonly diskBytesMax?: number;
}

export interface FlushQueueDependencies {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The flushes that are waiting for receivers, sorted by their end for each window length.
 *
 * The queue accepts every flush, even when it is full, because a closed window has nowhere else to
 * go. The caller must check {@link FlushQueue.isFull}, and ask senders to retry while it is true.
 *
 * With a directory, a flush that is pushed is written at once: results to a file of their own, and
 * pass-through samples to a log. The oldest results and the newest pass-through samples also stay
 * in memory.
 *
 * @example
 * ```ts
 * const queue = await FlushQueue.open({ directory: "/data/flushes" }, { files, clock, logger });
 * await queue.push(flush);
 * for (let next; (next = await queue.next(60_000)) !== undefined;) {
 *   await writer.send(next, signal);
 *   await queue.drop(60_000, next.endMillis);
 * }
 * ```
 */
export class FlushQueue {
  readonly #directory: string | undefined;
  readonly #memoryBytesMax: number;
  readonly #diskBytesMax: number;
  readonly #dependencies: FlushQueueDependencies;
  readonly #log: PassThroughLog;
  /** The queued flushes by window length, each list sorted by the windows' ends. */
  readonly #items = new Map<number, Item[]>();
  /** The windows in which each tenant has a part, by window length, and sorted likewise. */
  readonly #tenants = new Map<number, Map<string, FlushWindow[]>>();
  /** The end of the newest window that was dropped, by window length. */
  readonly #dropped = new Map<number, number>();
  /** The flushes that are not on disk yet, in the order of their arrival. */
  readonly #unsaved = new Set<Item>();
  /** The pass-through flushes that are on disk and also cached in memory, oldest first. */
  readonly #recentPassThrough = new Set<Item>();
  #recentBytes = 0;
  /**
   * The total sizes of the flushes that are in memory, that are not on disk, and that are on disk.
   */
  #memoryBytes = 0;
  #unsavedBytes = 0;
  #savedBytes = 0;
  #samples = 0;
  #added: PromiseWithResolvers<void> | undefined;
  /** Whether the last write has failed, and whether one is waiting for its turn. */
  #hasFailed = false;
  #isSaveDue = false;
  /** The promise chain that runs file operations one after the other. Never rejects. */
  #changes: Promise<unknown> = Promise.resolve();
  /**
   * The same for reading results, so that many readers do not have a whole flush each in memory.
   */
  #reads: Promise<unknown> = Promise.resolve();

  private constructor(options: FlushQueueOptions, dependencies: FlushQueueDependencies) {
    this.#directory = options.directory;
    this.#memoryBytesMax = options.memoryBytesMax ?? 256 * 1024 * 1024;
    this.#diskBytesMax = options.diskBytesMax ?? 4 * 1024 * 1024 * 1024;
    this.#dependencies = dependencies;
    this.#log = new PassThroughLog(dependencies.files, options.directory ?? "");
  }

  /** Opens the queue, and recovers the flushes in its directory. @throws FileSystemError */
  static async open(
    options: FlushQueueOptions,
    dependencies: FlushQueueDependencies,
  ): Promise<FlushQueue> {
    const queue = new FlushQueue(options, dependencies);
    if (options.directory !== undefined) await queue.#recover(options.directory);
    return queue;
  }

  /** The total size of the queued flushes. */
  get sizeBytes(): number {
    return this.#unsavedBytes + this.#savedBytes;
  }

  /** The number of samples in the queued flushes. */
  get samples(): number {
    return this.#samples;
  }

  /** Resolves when the empty queue gets a flush; undefined if it has one already. @internal */
  whenFilled(): Promise<void> | undefined {
    if (this.#first() !== undefined) return undefined;
    return (this.#added ??= Promise.withResolvers()).promise;
  }

  /** The end of the oldest queued window of length `windowMillis`; undefined if there is none. */
  oldestEndMillis(windowMillis: number): number | undefined {
    return this.#first(windowMillis)?.endMillis;
  }

  /**
   * The end of the newest window of length `windowMillis`, queued or already dropped; -Infinity if
   * there is none.
   */
  lastEndMillis(windowMillis: number): number {
    const last = this.#items.get(windowMillis)?.at(-1)?.endMillis ?? -Infinity;
    const dropped = this.#dropped.get(windowMillis) ?? -Infinity;
    // `clear` sets `dropped` to Infinity while it runs.
    return dropped === Infinity ? last : Math.max(last, dropped);
  }

  /**
   * The end of the oldest queued window that ends after `afterMillis`; Infinity if there is none.
   * @internal
   */
  nextEndMillis(windowMillis: number, afterMillis: number, tenant?: string): number {
    return this.#first(windowMillis, afterMillis, tenant)?.endMillis ?? Infinity;
  }

  /**
   * The end of the newest queued window that ends before `beforeMillis`; -Infinity if there is
   * none.
   * @internal
   */
  previousEndMillis(windowMillis: number, beforeMillis: number): number {
    const list = this.#items.get(windowMillis) ?? [];
    const at = indexAfter(list, beforeMillis) - 1;
    return list[list[at]?.endMillis === beforeMillis ? at - 1 : at]?.endMillis ?? -Infinity;
  }

  /** The tenants that have a part in the queued flushes of a window length. @internal */
  tenants(windowMillis: number): readonly string[] {
    return [...(this.#tenants.get(windowMillis)?.keys() ?? [])];
  }

  /**
   * While the queue is nine tenths full, the time halfway between its oldest and its newest flush.
   * @internal
   */
  get crowdedMillis(): number | undefined {
    const share = Math.max(
      this.#unsavedBytes / this.#memoryBytesMax,
      this.#savedBytes / this.#diskBytesMax,
    );
    if (share < 0.9) return undefined;
    const newestMillis = Math.max(
      ...[...this.#items.keys()].map((each) => this.lastEndMillis(each)),
    );
    return ((this.#first()?.endMillis ?? newestMillis) + newestMillis) / 2;
  }

  /** Whether a window of length `windowMillis` that ends after `afterMillis` is queued. */
  has(windowMillis: number, afterMillis: number): boolean {
    return this.#first(windowMillis, afterMillis) !== undefined;
  }

  /** Whether the queue has a directory, and so survives a restart. */
  get isDurable(): boolean {
    return this.#directory !== undefined;
  }

  /** How long ago the oldest queued window ended; 0 if the queue is empty. */
  get ageMillis(): number {
    const oldest = this.#first();
    if (oldest === undefined) return 0;
    return Math.max(0, this.#dependencies.clock.wallMillis() - oldest.endMillis);
  }

  /**
   * Whether the queue has reached a size limit. Senders must then be asked to retry until it
   * shrinks.
   */
  get isFull(): boolean {
    return this.#unsavedBytes >= this.#memoryBytesMax || this.#savedBytes >= this.#diskBytesMax;
  }

  /**
   * Adds a flush, which {@link FlushQueue.next} can return at once. A window that is already queued
   * or was dropped is ignored; that happens when a restart closes it again.
   *
   * @returns Whether the flush survives a restart. False without a directory, or if the write
   *   failed. The flush then stays in memory, and the write is retried with the next change of the
   *   queue.
   */
  async push(flush: Flush): Promise<boolean> {
    const { windowMillis, endMillis } = flush;
    if (endMillis <= (this.#dropped.get(windowMillis) ?? -Infinity)) return true;
    const item = this.#find(flush) ?? this.#add(flush);
    await this.#change(() => this.#save());
    return item.state !== "unsaved";
  }

  /**
   * Adds a flush that the caller can recover by itself, in place of any of the same window. Most
   * flushes are sent soon, so it is written only once many are waiting, or by
   * {@link FlushQueue.save}.
   *
   * @internal
   */
  hold(flush: Flush): void {
    const { windowMillis, endMillis } = flush;
    if (endMillis <= (this.#dropped.get(windowMillis) ?? -Infinity)) return;
    const before = this.#find(flush);
    if (before !== undefined && this.#take(before))
      void this.#change(() => this.#removeSaved(before));
    this.#add(flush);
    if (this.#unsavedBytes < recentBytesMax || this.#isSaveDue || this.#hasFailed) return;
    this.#isSaveDue = true;
    void this.save().finally(() => (this.#isSaveDue = false));
  }

  /** Writes the flushes that are only in memory. @returns Whether that has succeeded. @internal */
  async save(): Promise<boolean> {
    await this.#change(() => this.#save());
    return !this.#hasFailed;
  }

  /**
   * The flush to send next: the oldest of one window length, or of all lengths if none is given.
   *
   * @param afterMillis - Windows that end at or before this time are skipped.
   * @param tenant - If given with a window length, flushes without a part of this tenant are
   *   skipped.
   * @returns The same flush until it is dropped; undefined if there is none.
   * @throws FileSystemError if its file cannot be read now.
   */
  async next(
    windowMillis?: number,
    afterMillis: number = -Infinity,
    tenant?: string,
  ): Promise<Flush | undefined> {
    for (;;) {
      const item = this.#first(windowMillis, afterMillis, tenant);
      if (item === undefined) return undefined;
      const flush = await this.#load(item);
      if (flush !== undefined) return flush;
    }
  }

  /**
   * Yields every queued flush, except those dropped during the iteration. @throws FileSystemError
   */
  async *all(): AsyncGenerator<Flush> {
    for (const item of [...this.#items.values()].flat()) {
      const flush = await this.#load(item);
      if (flush !== undefined) yield flush;
    }
  }

  /**
   * Removes the flushes of one window length that end by `endMillis`. Later pushes of them are
   * ignored.
   */
  async drop(windowMillis: number, endMillis: number): Promise<void> {
    const last = Math.max(endMillis, this.#dropped.get(windowMillis) ?? -Infinity);
    this.#dropped.set(windowMillis, last);
    const list = this.#items.get(windowMillis) ?? [];
    const dropped = list.splice(0, indexAfter(list, endMillis));
    const tenants = dropped.length > 0 ? this.#tenants.get(windowMillis) : undefined;
    for (const [tenant, windows] of tenants ?? []) {
      windows.splice(0, indexAfter(windows, endMillis));
      if (windows.length === 0) tenants?.delete(tenant);
    }
    const saved = dropped.filter(({ state }) => state === "saved");
    for (const item of dropped) this.#forget(item);
    const removeAll = () => Promise.all(saved.map((item) => this.#removeSaved(item)));
    // The pass-through log allows only one operation at a time.
    const isLogged = saved.some(({ place }) => place !== undefined);
    const removed = isLogged ? this.#change(removeAll) : removeAll();
    // There may now be room for flushes whose write failed. Retry them in the background.
    void this.#change(() => removed.then(() => (this.#hasFailed ? this.#save() : undefined)));
    await removed;
  }

  /** Replaces the queued flush of the same window. Does nothing if there is none. */
  async replace(flush: Flush): Promise<void> {
    const before = this.#find(flush);
    if (before === undefined) return;
    const wasSaved = this.#take(before);
    const item = this.#add(flush);
    await this.#change(async () => {
      await this.#save();
      // A window's results have their own file, which saving has just overwritten. A pass-through
      // flush, which has a `place`, was appended to the pass-through log, so its old record must
      // still be freed.
      if (wasSaved && item.place !== undefined) await this.#removeSaved(before);
    });
  }

  /** Removes all flushes and forgets what was dropped, so that any window can be pushed again. */
  async clear(): Promise<void> {
    for (const windowMillis of this.#items.keys()) await this.drop(windowMillis, Infinity);
    this.#dropped.clear();
  }

  /** Waits for pending file operations, and closes the pass-through log. */
  async close(): Promise<void> {
    await this.#change(() => this.#log.close().catch(() => undefined));
  }

  async #recover(directory: string): Promise<void> {
    const { files, logger } = this.#dependencies;
    await files.makeDirectory(directory);
    await files.syncDirectory(dirname(directory));
    const names = await files.list(directory);
    for (const name of names) {
      const path = `${directory}/${name}`;
      if (name.endsWith(partSuffix)) {
        logger.warn("Removed the results of a window that were not completely written", { path });
        await files.remove(path);
      }
      const window = parseFlushFileName(name);
      if (window === undefined) continue;
      const content = await readFlush(files, path);
      if (content === undefined) {
        logger.error("Cannot read the results of a window: the file is damaged", { path });
        continue;
      }
      const { samples, sizeBytes, requests } = content;
      await this.#addSaved({ ...window, samples, requests }, sizeBytes, undefined);
    }
    for await (const [flush, place] of this.#log.recover(names, logger))
      await this.#addSaved(flush, sizeOf(flush), place);
  }

  #noteTenants(flush: Flush): void {
    const { windowMillis, endMillis } = flush;
    const tenants = this.#tenants.get(windowMillis) ?? new Map<string, FlushWindow[]>();
    this.#tenants.set(windowMillis, tenants);
    for (const tenant of byTenant(flush).keys()) {
      const windows = tenants.get(tenant) ?? [];
      tenants.set(tenant, windows);
      windows.splice(indexAfter(windows, endMillis), 0, { windowMillis, endMillis });
    }
  }

  /** Adds a flush that was found on disk. It replaces an earlier flush of the same window. */
  async #addSaved(flush: Flush, sizeBytes: number, place: LogPlace | undefined): Promise<void> {
    const before = this.#find(flush);
    if (before !== undefined && this.#take(before)) await this.#removeSaved(before);
    this.#insert(flush, { sizeBytes, flush: undefined, state: "saved", place });
    this.#savedBytes += sizeBytes;
  }

  /** Adds a flush that is not on disk yet. */
  #add(flush: Flush): Item {
    const sizeBytes = sizeOf(flush);
    const item = this.#insert(flush, { sizeBytes, flush, state: "unsaved", place: undefined });
    this.#unsaved.add(item);
    this.#unsavedBytes += sizeBytes;
    this.#memoryBytes += sizeBytes;
    this.#added?.resolve();
    this.#added = undefined;
    return item;
  }

  /** The queued flush of a window. */
  #find({ windowMillis, endMillis }: FlushWindow): Item | undefined {
    const list = this.#items.get(windowMillis) ?? [];
    const item = list[indexAfter(list, endMillis) - 1];
    return item?.endMillis === endMillis ? item : undefined;
  }

  /**
   * Removes a flush from the queue, to replace it with another of its window.
   * @returns Whether it is on disk.
   */
  #take(item: Item): boolean {
    const list = this.#items.get(item.windowMillis) ?? [];
    list.splice(indexAfter(list, item.endMillis) - 1, 1);
    const isSaved = item.state === "saved";
    this.#forget(item);
    return isSaved;
  }

  /** Marks a flush as dropped and subtracts it from the totals. Its file is not removed. */
  #forget(item: Item): void {
    if (item.state === "saved") this.#savedBytes -= item.sizeBytes;
    else this.#unsavedBytes -= item.sizeBytes;
    this.#samples -= item.samples;
    this.#unsaved.delete(item);
    this.#release(item);
    item.state = "dropped";
  }

  #insert(flush: Flush, kept: Pick<Item, "sizeBytes" | "flush" | "state" | "place">): Item {
    const { windowMillis, endMillis, samples } = flush;
    const item = { windowMillis, endMillis, samples, ...kept };
    const list = this.#items.get(windowMillis) ?? [];
    this.#items.set(windowMillis, list);
    list.splice(indexAfter(list, endMillis), 0, item);
    this.#samples += samples;
    this.#noteTenants(flush);
    return item;
  }

  #first(windowMillis?: number, afterMillis = -Infinity, tenant?: string): Item | undefined {
    if (windowMillis !== undefined) {
      const list = this.#items.get(windowMillis) ?? [];
      if (tenant === undefined) return list[indexAfter(list, afterMillis)];
      const windows = this.#tenants.get(windowMillis)?.get(tenant) ?? [];
      const window = windows[indexAfter(windows, afterMillis)];
      return window && list[indexAfter(list, window.endMillis) - 1];
    }
    let first: Item | undefined;
    for (const [item] of this.#items.values()) {
      if (item !== undefined && !(item.endMillis >= (first?.endMillis ?? Infinity))) first = item;
    }
    return first;
  }

  /** Returns a flush from memory or from disk; undefined if it has been dropped. */
  async #load(item: Item): Promise<Flush | undefined> {
    if (isDropped(item)) return undefined;
    if (item.flush !== undefined) return item.flush;
    try {
      if (item.place === undefined && item.reading === undefined) {
        const done = (): undefined => (item.reading = undefined);
        item.reading = this.#reads.then(() => this.#read(item));
        this.#reads = item.reading.then(done, done);
      }
      const flush = await (item.reading ?? this.#read(item));
      return isDropped(item) ? undefined : flush;
    } catch (error) {
      // The read may have failed because the flush was dropped, and its file removed, meanwhile.
      if (isDropped(item)) return undefined;
      throw error;
    }
  }

  async #read(item: Item): Promise<Flush> {
    const { windowMillis, endMillis, samples, place } = item;
    const { files, logger } = this.#dependencies;
    const path = this.#pathOf(item);
    const logged = place && (await this.#log.read(place));
    if (logged !== undefined) return logged;
    const found = place === undefined ? await readFlush(files, path) : undefined;
    if (found === undefined || found.damaged > 0) {
      const damagedRequests = found?.damaged ?? "all";
      logger.error("Results of a window are lost: the file is damaged", { path, damagedRequests });
    }
    return { windowMillis, endMillis, samples, requests: found?.requests ?? [] };
  }

  /** Writes all flushes that are not on disk. */
  async #save(): Promise<void> {
    const { files, logger } = this.#dependencies;
    const unsaved = [...this.#unsaved];
    let path = this.#directory;
    try {
      const logged = unsaved.filter(({ windowMillis }) => windowMillis === passThroughWindow);
      const flushes = logged.flatMap(({ flush }) => flush ?? []);
      const places = flushes.length === 0 ? [] : await this.#log.append(flushes);
      for (const [at, item] of logged.entries()) await this.#noteSaved(item, places[at]);
      for (const item of unsaved) {
        if (item.state !== "unsaved" || item.flush === undefined) continue;
        path = this.#pathOf(item);
        await writeFlush(files, path, item.flush);
        await this.#noteSaved(item, undefined);
      }
      this.#hasFailed = false;
    } catch (error) {
      this.#hasFailed = true;
      logger.error("Cannot write the results of a window", { path, reason: String(error) });
      if (path !== this.#directory) await this.#tryRemoving(files.remove(`${path}${partSuffix}`));
    }
  }

  async #noteSaved(item: Item, place: LogPlace | undefined): Promise<void> {
    item.place = place;
    if (isDropped(item)) return await this.#removeSaved(item);
    item.state = "saved";
    this.#unsavedBytes -= item.sizeBytes;
    this.#savedBytes += item.sizeBytes;
    this.#unsaved.delete(item);
    if (this.#memoryBytes > this.#memoryBytesMax) this.#release(item);
    else if (place !== undefined) this.#keepRecent(item);
  }

  /** Keeps only the newest pass-through flushes in memory. */
  #keepRecent(item: Item): void {
    this.#recentPassThrough.add(item);
    this.#recentBytes += item.sizeBytes;
    for (const oldest of this.#recentPassThrough) {
      if (this.#recentBytes <= recentBytesMax) return;
      this.#release(oldest);
    }
  }

  #removeSaved(item: Item): Promise<void> {
    const { place } = item;
    const { files } = this.#dependencies;
    return this.#tryRemoving(place ? this.#log.release(place) : files.remove(this.#pathOf(item)));
  }

  /** Only logs a failed removal. A file that is left over is dropped again after the next start. */
  async #tryRemoving(removal: Promise<void>): Promise<void> {
    try {
      await removal;
    } catch (error) {
      this.#dependencies.logger.warn("Cannot remove a file", { reason: String(error) });
    }
  }

  /** Frees the in-memory copy of a flush. */
  #release(item: Item): void {
    if (item.flush === undefined) return;
    item.flush = undefined;
    if (this.#recentPassThrough.delete(item)) this.#recentBytes -= item.sizeBytes;
    this.#memoryBytes -= item.sizeBytes;
  }

  /** Runs a file operation after all earlier ones. Without a directory, it is skipped. */
  #change(change: () => Promise<unknown>): Promise<unknown> {
    if (this.#directory !== undefined) this.#changes = this.#changes.then(change);
    return this.#changes;
  }

  #pathOf(item: Item): string {
    return item.place?.file.path ?? `${this.#directory}/${flushFileName(item)}`;
  }
}

const recentBytesMax = 16 * 1024 * 1024;

/**
 * The index of the first item that ends after `millis`. A binary search, as a backlog can be long.
 */
function indexAfter(list: readonly FlushWindow[], millis: number): number {
  let begin = 0;
  for (let end = list.length; begin < end;) {
    const middle = (begin + end) >>> 1;
    if ((list[middle]?.endMillis ?? Infinity) > millis) end = middle;
    else begin = middle + 1;
  }
  return begin;
}

interface Item extends FlushWindow {
  readonly samples: number;
  readonly sizeBytes: number;
  /** The flush's content; undefined if it is only on disk. */
  flush: Flush | undefined;
  /** The read of its file that is under way, which all readers share. */
  reading?: Promise<Flush> | undefined;
  state: "unsaved" | "saved" | "dropped";
  /**
   * The flush's position in the pass-through log. Undefined if it has a file of its own, as results
   * do, and as pass-through samples did in earlier releases.
   */
  place: LogPlace | undefined;
}

function sizeOf({ requests }: Flush): number {
  return requests.reduce((sum, { length }) => sum + length, 0);
}

/** A function, so that TypeScript does not assume the state to be unchanged after an `await`. */
function isDropped(item: Item): boolean {
  return item.state === "dropped";
}
