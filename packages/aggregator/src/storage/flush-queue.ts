import { dirname } from "node:path";
import type { Clock, FileSystem, Logger } from "@quorate/platform";
import { type Flush, type FlushWindow, passThroughWindow } from "../model/flush.ts";
import {
  flushFileName,
  parseFlushFileName,
  partSuffix,
  readFlushHead,
  readFlushRequests,
  writeFlush,
} from "./flush-file.ts";
import { type LogPlace, PassThroughLog } from "./pass-through-log.ts";

/** Where and how much a {@link FlushQueue} keeps. */
export interface FlushQueueOptions {
  /**
   * A directory for this queue alone, made if it is missing. One process uses it at a time. Without
   * it, what is in the queue ends with the process.
   */
  readonly directory?: string;
  /** What is kept in memory; without a directory, also the bound of the queue. @default 256 MiB */
  readonly memoryBytesMax?: number;
  /** Bound of what is in the directory. @default 4 GiB */
  readonly diskBytesMax?: number;
}

/** What a {@link FlushQueue} needs from outside. */
export interface FlushQueueDependencies {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Results that no receiver has accepted yet, for each window length in the order of their ends.
 *
 * The queue takes everything, even beyond its bounds: a window that is closed cannot wait elsewhere.
 * Whoever feeds the windows must look at {@link FlushQueue.isFull} and refuse input meanwhile.
 *
 * With a directory, each flush is written at once: results to a file of their own, and originals to a
 * log. The oldest results stay in memory, too, and the newest originals.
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
  /** By window length; each list in the order of the ends. */
  readonly #items = new Map<number, Item[]>();
  /** The last end that was dropped, by window length. */
  readonly #dropped = new Map<number, number>();
  /** Those that are not on disk, in the order in which they came. */
  readonly #unsaved = new Set<Item>();
  /** Originals that are on disk and in memory, the oldest first. */
  readonly #recentPassThrough = new Set<Item>();
  #recentBytes = 0;
  /** Bytes in memory; those of flushes that are not on disk; those of flushes that are. */
  #memoryBytes = 0;
  #unsavedBytes = 0;
  #savedBytes = 0;
  #samples = 0;
  /** What changes files, one after the other. Never rejects. */
  #changes: Promise<unknown> = Promise.resolve();

  private constructor(options: FlushQueueOptions, dependencies: FlushQueueDependencies) {
    this.#directory = options.directory;
    this.#memoryBytesMax = options.memoryBytesMax ?? 256 * 1024 * 1024;
    this.#diskBytesMax = options.diskBytesMax ?? 4 * 1024 * 1024 * 1024;
    this.#dependencies = dependencies;
    this.#log = new PassThroughLog(dependencies.files, options.directory ?? "");
  }

  /** Opens the queue with what is in its directory. @throws FileSystemError */
  static async open(
    options: FlushQueueOptions,
    dependencies: FlushQueueDependencies,
  ): Promise<FlushQueue> {
    const queue = new FlushQueue(options, dependencies);
    if (options.directory !== undefined) await queue.#recover(options.directory);
    return queue;
  }

  /** Bytes of all flushes. */
  get sizeBytes(): number {
    return this.#unsavedBytes + this.#savedBytes;
  }

  /** Samples of all flushes. */
  get samples(): number {
    return this.#samples;
  }

  /** The end of the oldest window of a length; undefined if there is none. */
  oldestEndMillis(windowMillis: number): number | undefined {
    return this.#first(windowMillis)?.endMillis;
  }

  /** The end of the newest window of a length that is there or was dropped; else -Infinity. */
  lastEndMillis(windowMillis: number): number {
    const last = this.#items.get(windowMillis)?.at(-1)?.endMillis ?? -Infinity;
    const dropped = this.#dropped.get(windowMillis) ?? -Infinity;
    // Infinity while the queue is being cleared.
    return dropped === Infinity ? last : Math.max(last, dropped);
  }

  /** Whether it has a window of a length that ends after a time. */
  has(windowMillis: number, afterMillis: number): boolean {
    return this.#first(windowMillis, afterMillis) !== undefined;
  }

  /** Whether it has a directory. */
  get isDurable(): boolean {
    return this.#directory !== undefined;
  }

  /** How long ago the oldest window ended; 0 if the queue is empty. */
  get ageMillis(): number {
    const oldest = this.#first();
    if (oldest === undefined) return 0;
    return Math.max(0, this.#dependencies.clock.wallMillis() - oldest.endMillis);
  }

  /** Whether input must be refused until flushes were dropped. */
  get isFull(): boolean {
    return this.#unsavedBytes >= this.#memoryBytesMax || this.#savedBytes >= this.#diskBytesMax;
  }

  /**
   * Adds a flush, which {@link FlushQueue.next} can return at once. Does nothing if that window is
   * there or was dropped, as after a restart that closes it again.
   *
   * @returns Whether a restart cannot lose it any more. False without a directory, and if it could
   *   not be written. Then it stays in memory and is written with the next change of the queue.
   */
  async push(flush: Flush): Promise<boolean> {
    const { windowMillis, endMillis } = flush;
    if (endMillis <= (this.#dropped.get(windowMillis) ?? -Infinity)) return true;
    const list = this.#items.get(windowMillis) ?? [];
    let item = list[indexAfter(list, endMillis) - 1];
    if (item?.endMillis !== endMillis) {
      item = unsavedItemOf(flush);
      this.#add(item);
    }
    await this.#change(() => this.#save());
    return item.state !== "unsaved";
  }

  /**
   * The flush to send next: the oldest of a window length, or of all.
   *
   * @param afterMillis - Those that end by then are left out.
   * @returns The same one until it is dropped; undefined if there is none.
   * @throws FileSystemError if its file cannot be read now.
   */
  async next(windowMillis?: number, afterMillis: number = -Infinity): Promise<Flush | undefined> {
    for (;;) {
      const item = this.#first(windowMillis, afterMillis);
      if (item === undefined) return undefined;
      const flush = await this.#load(item);
      if (flush !== undefined) return flush;
    }
  }

  /** Everything that nobody drops meanwhile. @throws FileSystemError */
  async *all(): AsyncGenerator<Flush> {
    for (const item of [...this.#items.values()].flat()) {
      const flush = await this.#load(item);
      if (flush !== undefined) yield flush;
    }
  }

  /** Removes the flushes of a window length up to an end, now and when they come later. */
  async drop(windowMillis: number, endMillis: number): Promise<void> {
    const last = Math.max(endMillis, this.#dropped.get(windowMillis) ?? -Infinity);
    this.#dropped.set(windowMillis, last);
    const list = this.#items.get(windowMillis) ?? [];
    const dropped = list.splice(0, indexAfter(list, endMillis));
    const saved = dropped.filter(({ state }) => state === "saved");
    for (const item of dropped) this.#forget(item);
    const removeAll = () => Promise.all(saved.map((item) => this.#removeSaved(item)));
    // The log takes one change at a time.
    const isLogged = saved.some(({ place }) => place !== undefined);
    const removed = isLogged ? this.#change(removeAll) : removeAll();
    // What could not be written may have room now. The caller does not wait for that.
    void this.#change(() => removed.then(() => this.#save()));
    await removed;
  }

  /** Puts a flush in the place of the one with the same window, if that is there. */
  async replace(flush: Flush): Promise<void> {
    const { windowMillis, endMillis } = flush;
    const list = this.#items.get(windowMillis) ?? [];
    const at = list.findIndex((item) => item.endMillis === endMillis);
    // It may have been dropped meanwhile.
    if (at === -1) return;
    const [before] = list.splice(at, 1);
    const wasSaved = before?.state === "saved";
    if (before !== undefined) this.#forget(before);
    const item = unsavedItemOf(flush);
    this.#add(item);
    await this.#change(async () => {
      await this.#save();
      // Results have replaced their own file.
      if (wasSaved && item.place !== undefined) await this.#removeSaved(before);
    });
  }

  /** Removes everything. What comes later is taken, whenever it ends. */
  async clear(): Promise<void> {
    for (const windowMillis of this.#items.keys()) await this.drop(windowMillis, Infinity);
    this.#dropped.clear();
  }

  /** Waits until the files are as they should be. */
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
      const head = await readFlushHead(files, path);
      if (head === undefined) {
        logger.error("Cannot read the results of a window: the file is damaged", { path });
        continue;
      }
      const { samples, sizeBytes } = head;
      await this.#addSaved({ ...window, samples, sizeBytes }, undefined);
    }
    for await (const [flush, place] of this.#log.recover(names, logger))
      await this.#addSaved(unsavedItemOf(flush), place);
  }

  /** Adds one that is only on disk, in the place of any with the same window. */
  async #addSaved(
    { windowMillis, endMillis, samples, sizeBytes }: Omit<Item, "flush" | "state" | "place">,
    place: LogPlace | undefined,
  ): Promise<void> {
    const list = this.#items.get(windowMillis) ?? [];
    const at = indexAfter(list, endMillis) - 1;
    for (const before of list[at]?.endMillis === endMillis ? list.splice(at, 1) : []) {
      this.#forget(before);
      await this.#removeSaved(before);
    }
    const state = "saved";
    this.#insert({ windowMillis, endMillis, samples, sizeBytes, flush: undefined, state, place });
    this.#savedBytes += sizeBytes;
  }

  /** Adds one that is only in memory. */
  #add(item: Item): void {
    this.#insert(item);
    this.#unsaved.add(item);
    this.#unsavedBytes += item.sizeBytes;
    this.#memoryBytes += item.sizeBytes;
  }

  /** Counts it no longer; its file stays. */
  #forget(item: Item): void {
    if (item.state === "saved") this.#savedBytes -= item.sizeBytes;
    else this.#unsavedBytes -= item.sizeBytes;
    this.#samples -= item.samples;
    this.#unsaved.delete(item);
    this.#release(item);
    item.state = "dropped";
  }

  #insert(item: Item): void {
    const list = this.#items.get(item.windowMillis) ?? [];
    this.#items.set(item.windowMillis, list);
    list.splice(indexAfter(list, item.endMillis), 0, item);
    this.#samples += item.samples;
  }

  #first(windowMillis?: number, afterMillis = -Infinity): Item | undefined {
    if (windowMillis !== undefined) {
      const list = this.#items.get(windowMillis) ?? [];
      return list[indexAfter(list, afterMillis)];
    }
    let first: Item | undefined;
    for (const [item] of this.#items.values()) {
      if (item !== undefined && !(item.endMillis >= (first?.endMillis ?? Infinity))) first = item;
    }
    return first;
  }

  /** Undefined if it was dropped. */
  async #load(item: Item): Promise<Flush | undefined> {
    if (isDropped(item)) return undefined;
    if (item.flush !== undefined) return item.flush;
    try {
      const flush = await this.#read(item);
      return isDropped(item) ? undefined : flush;
    } catch (error) {
      // Dropped while it was read.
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
    const found = place === undefined ? await readFlushRequests(files, path) : undefined;
    if (found === undefined || found.damaged > 0) {
      const damagedRequests = found?.damaged ?? "all";
      logger.error("Results of a window are lost: the file is damaged", { path, damagedRequests });
    }
    return { windowMillis, endMillis, samples, requests: found?.intact ?? [] };
  }

  /** Writes all flushes that are not on disk. */
  async #save(): Promise<void> {
    const { files, logger } = this.#dependencies;
    for (const item of Array.from(this.#unsaved)) {
      if (item.state !== "unsaved" || item.flush === undefined) continue;
      const isLogged = item.windowMillis === passThroughWindow;
      try {
        if (isLogged) item.place = await this.#log.append(item.flush);
        else await writeFlush(files, this.#pathOf(item), item.flush);
      } catch (error) {
        const path = isLogged ? this.#directory : this.#pathOf(item);
        logger.error("Cannot write the results of a window", { path, reason: String(error) });
        if (!isLogged) await this.#tryRemoving(files.remove(`${path}${partSuffix}`));
        return;
      }
      if (isDropped(item)) {
        await this.#removeSaved(item);
        continue;
      }
      item.state = "saved";
      this.#unsavedBytes -= item.sizeBytes;
      this.#savedBytes += item.sizeBytes;
      this.#unsaved.delete(item);
      if (this.#memoryBytes > this.#memoryBytesMax) this.#release(item);
      else if (isLogged) this.#keepRecent(item);
    }
  }

  /** Originals stay in the queue long after they were sent, for the next leader. */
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

  /** What stays is dropped again after the next start. */
  async #tryRemoving(removal: Promise<void>): Promise<void> {
    try {
      await removal;
    } catch (error) {
      this.#dependencies.logger.warn("Cannot remove a file", { reason: String(error) });
    }
  }

  /** Forgets what is in memory. */
  #release(item: Item): void {
    if (item.flush === undefined) return;
    item.flush = undefined;
    if (this.#recentPassThrough.delete(item)) this.#recentBytes -= item.sizeBytes;
    this.#memoryBytes -= item.sizeBytes;
  }

  /** Changes files when all earlier changes are done. */
  #change(change: () => Promise<unknown>): Promise<unknown> {
    if (this.#directory !== undefined) this.#changes = this.#changes.then(change);
    return this.#changes;
  }

  #pathOf(item: Item): string {
    return item.place?.file.path ?? `${this.#directory}/${flushFileName(item)}`;
  }
}

const recentBytesMax = 16 * 1024 * 1024;

/** The index of the first item that ends after a time. A backlog of originals has many. */
function indexAfter(list: readonly Item[], millis: number): number {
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
  /** Undefined if it is only on disk. */
  flush: Flush | undefined;
  state: "unsaved" | "saved" | "dropped";
  /** Undefined unless it is in the log. Earlier releases gave originals files of their own, too. */
  place: LogPlace | undefined;
}

function unsavedItemOf(flush: Flush): Item {
  const { windowMillis, endMillis, samples, requests } = flush;
  const sizeBytes = requests.reduce((sum, { length }) => sum + length, 0);
  return { windowMillis, endMillis, samples, sizeBytes, flush, state: "unsaved", place: undefined };
}

/** Asked where the state may have changed during a wait. */
function isDropped(item: Item): boolean {
  return item.state === "dropped";
}
